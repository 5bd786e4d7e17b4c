"""Finds the suspension class of a file, which tells ``preemption`` what it may do with its frames.

A module or a package declares its class before its imports, as ``__suspension_class__ = "values"``.
A module without one has the class of the nearest package that has one. So a declaration moves with
the code that it concerns. docs/design/event_loop.md explains the classes, and a golden test records
the outcome.
"""

from __future__ import annotations

import sys
from pathlib import Path
from typing import Final

import cluster
import sql

NAMES: Final = ("outside", "sql", "values", "catalog", "preparing", "programs", "session", "node")
OUTSIDE, SQL, VALUES, CATALOG, PREPARING, PROGRAMS, SESSION, NODE = range(len(NAMES))
"""The signal handler relies on this order. It compares plain integers, which is cheapest."""

_PACKAGES: Final = {
    f"{sql.__path__[0]}/": sql.__name__,
    f"{cluster.__path__[0]}/": cluster.__name__,
    f"{Path(__file__).parents[1]}/": "nodedb",
}
"""By their folders. ``nodedb`` comes last, because an installed one holds the other two."""


def class_of_file(filename: str) -> int:
    """Return the class of the code with this ``co_filename``.

    The signal handler calls this for each file that it meets, so it imports and reads nothing.
    """
    if filename == "<plan>":  # Compiled expressions (``sql.planner.compiler.compiling``).
        return VALUES
    if filename.startswith("<frozen importlib"):  # Other sessions would find half a module.
        return NODE
    for folder, package in _PACKAGES.items():
        if filename.startswith(folder):
            path = f"{package}/{filename.removeprefix(folder)}".removesuffix(".py")
            return _class_of_module(path.removesuffix("/__init__").replace("/", "."))
    return OUTSIDE


def _class_of_module(name: str) -> int:
    while module := sys.modules.get(name):
        if declared := vars(module).get("__suspension_class__"):
            return NAMES.index(declared)
        name = name.rpartition(".")[0]
    return NODE
