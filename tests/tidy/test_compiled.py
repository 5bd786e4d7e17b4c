"""What a wheel compiles behaves as its source does, as far as the source shows (ADR 0063)."""

import ast
import functools
import importlib
import pkgutil
from pathlib import Path

import msgspec
import pytest

from tests.lib.compiled_files import COMPILED

ROOT = Path(__file__).parents[2]
FOLDERS = (
    "cluster/",
    "nodedb/kv/",
    "nodedb/storage/",
    "nodedb/pgwire/",
    "nodedb/runtime/version.py",
)
"""Apart from sessions and statements: the timer suspends nothing that these have called."""
NEED_FRAMES = ("inspect", "greenlet", "nodedb.runtime.fibers", "nodedb.runtime.preemption")
OF_FRAMES = {"_getframe", "__code__"}


def faults_of(source: str) -> list[str]:
    """Return why a module may not be compiled."""
    found = []
    for node in ast.walk(ast.parse(source)):
        imported = []
        if isinstance(node, ast.Import):
            imported = [alias.name for alias in node.names]
        elif isinstance(node, ast.ImportFrom):
            imported = [f"{node.module}.{alias.name}" for alias in node.names]
        elif isinstance(node, ast.AsyncFunctionDef):
            found.append(f"the coroutine {node.name}")
        elif isinstance(node, ast.Attribute) and node.attr in OF_FRAMES:
            found.append(f"looks at {node.attr}")
        for name in imported:
            is_sql = name.split(".")[0] == "sql" and not name.startswith("sql.errors")
            if is_sql or name.startswith(NEED_FRAMES):
                found.append(f"imports {name}")
    return found


@pytest.mark.parametrize("file", COMPILED)
def test_nothing_depends_on_its_frames(file: str) -> None:
    assert file.startswith(FOLDERS)
    assert not faults_of((ROOT / file).read_text(encoding="utf-8"))


@pytest.mark.parametrize(
    ("source", "fault"),
    [
        ("from sql.functions.long_calls import falls_back", "sql.functions.long_calls.falls_back"),
        ("def late():\n    from sql import types", "sql.types"),
        ("from nodedb.runtime.fibers import own_fiber", "nodedb.runtime.fibers.own_fiber"),
        ("async def wait(): ...", "the coroutine wait"),
        ("import sys\nsys._getframe()", "_getframe"),
    ],
)
def test_faults_are_found(source: str, fault: str) -> None:
    (found,) = faults_of(source)
    assert found.endswith(fault)


@functools.cache
def classes() -> tuple[type, ...]:
    """Return the classes of the node."""
    names = [
        module.name
        for package in ("nodedb", "cluster")
        for module in pkgutil.walk_packages([str(ROOT / package)], f"{package}.")
        if not module.name.endswith("__main__")
    ]
    return tuple(
        value
        for name in names
        for value in vars(importlib.import_module(name)).values()
        if isinstance(value, type) and value.__module__ == name
    )


def is_compiled(kind: type) -> bool:
    return f"{kind.__module__.replace('.', '/')}.py" in COMPILED


def test_no_struct_is_compiled() -> None:
    """mypyc drops the keywords of a class, and the types that fields are decoded by."""
    structs = [kind for kind in classes() if issubclass(kind, msgspec.Struct)]
    assert len(structs) > 100
    assert not list(filter(is_compiled, structs))


def test_subclasses_of_compiled_classes_are_compiled() -> None:
    """Another could be defined, but would raise TypeError when its first object is made."""
    successors = [
        kind
        for kind in classes()
        if any(is_compiled(base) and not vars(base).get("_is_protocol") for base in kind.__bases__)
    ]
    assert successors
    assert all(map(is_compiled, successors)), successors
