"""Lets tests and benchmarks import a wheel's ``nodedb._sql`` and ``nodedb._cluster`` (ADR 0167).

They name the two as the checkout does, and get the same module objects as the wheel's own code.
``make compiled`` copies this file into its environment as ``sql.py`` and as ``cluster.py``.
"""

import importlib
import importlib.util
import sys
from importlib.abc import Loader
from importlib.machinery import ModuleSpec

_PREFIX = "nodedb._"


def take(name: str) -> None:
    """Import a module of the wheel, and register it under the name that it has in the checkout."""
    real = _PREFIX + name
    importlib.import_module(real)
    # The modules below it are registered too. If the import system loaded one of them later, it
    # would bind that in its package a second time, perhaps over a function of the same name.
    for each, module in list(sys.modules.items()):
        if each == real or each.startswith(f"{real}."):
            sys.modules[each.removeprefix(_PREFIX)] = module
    if _ALIASES not in sys.meta_path:
        sys.meta_path.insert(0, _ALIASES)


class _Aliases(Loader):
    """Finds the modules below an alias, before the usual finder would load a second copy."""

    def find_spec(self, name, _path=None, _target=None) -> ModuleSpec | None:
        top, dot, _ = name.partition(".")
        ours = sys.modules.get(_PREFIX + top)
        is_below = dot and ours is not None and ours is sys.modules.get(top)
        if not is_below or (real := importlib.util.find_spec(_PREFIX + name)) is None:
            return None
        spec = ModuleSpec(name, self, origin=real.origin)
        spec.submodule_search_locations = real.submodule_search_locations
        return spec

    def exec_module(self, module) -> None:
        """Replace the empty module: an import returns what it then finds in ``sys.modules``."""
        take(module.__name__)


_ALIASES = _Aliases()

if __name__ in ("sql", "cluster"):
    take(__name__)
