"""Offers ``sql`` and ``cluster`` under these names, where nothing else has them (ADR 0167).

A wheel holds the two as ``nodedb._sql`` and ``nodedb._cluster``, and its code uses only those
names. The old ones serve programs that were written against a checkout, such as nodedb's own tests.
They are aliases: ``sql.errors`` is the same module object as ``nodedb._sql.errors``.

The wheel's ``nodedb-old-names.pth`` appends a finder to ``sys.meta_path``. That finder imports this
module and calls ``last_resort`` only when a program asks for one of the two names.
"""

from __future__ import annotations

import importlib
import importlib.util
import sys
from importlib.abc import Loader
from importlib.machinery import ModuleSpec
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Sequence
    from types import ModuleType

_PREFIX: Final = "nodedb._"
_STUB: Final = "NodedbOldNames"
"""The name of the finder in the .pth file. Python may read that file twice."""


def last_resort(name: str) -> ModuleSpec | None:
    """Return the alias of a top-level name, unless a finder that was appended later has it."""
    for finder in sys.meta_path:
        is_another = getattr(finder, "__name__", "") != _STUB and hasattr(finder, "find_spec")
        if is_another and finder.find_spec(name, None) is not None:
            return None
    return _spec_of_alias(name)


def take(name: str) -> None:
    """Import a module of the wheel, and register it under its old name."""
    real = _PREFIX + name
    importlib.import_module(real)
    # The modules below it are registered too. If the import system loaded one of them later, it
    # would bind that in its package a second time, perhaps over a function of the same name.
    for each, module in list(sys.modules.items()):
        if each == real or each.startswith(f"{real}."):
            sys.modules[each.removeprefix(_PREFIX)] = module
    if _ALIASES not in sys.meta_path:
        sys.meta_path.insert(0, _ALIASES)


def _spec_of_alias(name: str) -> ModuleSpec | None:
    real = importlib.util.find_spec(_PREFIX + name)
    if real is None:
        return None
    spec = ModuleSpec(name, _ALIASES, origin=real.origin)
    spec.submodule_search_locations = real.submodule_search_locations
    return spec


class _Aliases(Loader):
    """Finds the modules below an alias, before the usual finder would load a second copy."""

    def find_spec(
        self,
        name: str,
        path: Sequence[str] | None = None,  # noqa: ARG002
        target: ModuleType | None = None,  # noqa: ARG002
    ) -> ModuleSpec | None:
        """Answer only if the top-level name still stands for nodedb's package."""
        top, dot, _ = name.partition(".")
        ours = sys.modules.get(_PREFIX + top)
        is_below = dot and ours is not None and ours is sys.modules.get(top)
        return _spec_of_alias(name) if is_below else None

    def exec_module(self, module: ModuleType) -> None:
        """Replace the empty module: an import returns what it then finds in ``sys.modules``."""
        take(module.__name__)


_ALIASES: Final = _Aliases()
