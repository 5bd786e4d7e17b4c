"""Finds the suspension class of a file, which tells ``preemption`` what it may do with its frames.

A module or a package declares its class by a line of its docstring, such as
``Suspension class: values.`` A module without one has the class of the nearest package that has
one. So a declaration moves with the code that it concerns. docs/design/event_loop.md explains the
classes, and a golden test records the outcome.
"""

from __future__ import annotations

import re
import sys
from pathlib import Path
from typing import Final

NAMES: Final = ("outside", "sql", "values", "catalog", "preparing", "programs", "session", "node")
OUTSIDE, SQL, VALUES, CATALOG, PREPARING, PROGRAMS, SESSION, NODE = range(len(NAMES))
"""The signal handler relies on this order. It compares plain integers, which is cheapest."""

_ROOT: Final = Path(__file__).parents[2]
_PACKAGES: Final = tuple(f"{_ROOT / name}/" for name in ("nodedb", "sql", "cluster"))
_DECLARATION: Final = re.compile(r"^Suspension class: (\w+)\.", re.MULTILINE)


def class_of_file(filename: str) -> int:
    """Return the class of the code with this ``co_filename``.

    The signal handler calls this once for each file that it meets, so it imports nothing.
    """
    if filename == "<plan>":  # Compiled expressions (``sql.planner.compiler.compiling``).
        return VALUES
    if filename.startswith("<frozen importlib"):  # Other sessions would find half a module.
        return NODE
    if not filename.startswith(_PACKAGES):
        return OUTSIDE
    file = filename.removeprefix(str(_ROOT)).lstrip("/")  # Not with pathlib, which is slow.
    folders = [file.rsplit("/", up + 1)[0] for up in range(file.count("/"))]
    for each in (file, *[f"{folder}/__init__.py" for folder in folders]):
        try:
            declaration = _DECLARATION.search(_docstring_or_source(each))
        except OSError:  # Raised by the handler, it would strike whatever is running.
            break
        if declaration:
            return NAMES.index(declaration[1])
    return NODE


def _docstring_or_source(file: str) -> str:
    """Read the file only if its docstring is not in memory, as under ``python -OO``."""
    name = file.removesuffix(".py").removesuffix("/__init__").replace("/", ".")
    module = sys.modules.get(name)
    return (module and module.__doc__) or (_ROOT / file).read_text(encoding="utf-8")
