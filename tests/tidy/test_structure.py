"""The layout stays readable: few entries in ``nodedb/``, and no long chains of inheritance."""

import ast
import functools
import importlib
from collections.abc import Iterator
from typing import ClassVar

from tests.lib.repository import ROOT, python_files, text_of, tracked_files

PACKAGES = ("nodedb", "sql", "cluster")
ENTRIES_MAX = 18
STATEFUL_ANCESTORS_MAX = 2
THIS_FILE = "tests/tidy/test_structure.py"


def test_nodedb_has_few_entries() -> None:
    entries = {name.split("/")[1] for name in tracked_files() if name.startswith("nodedb/")}
    assert "txn" in entries
    assert len(entries) <= ENTRIES_MAX, sorted(entries)


def file_of(kind: type) -> str | None:
    """Return the file that defines a class of the product or of this test, None for others."""
    if kind.__module__ == __name__:
        return THIS_FILE
    if str(kind.__module__).partition(".")[0] not in PACKAGES:
        return None
    path = kind.__module__.replace(".", "/")
    return f"{path}/__init__.py" if (ROOT / path).is_dir() else f"{path}.py"


@functools.cache
def definitions(file: str) -> dict[str, ast.ClassDef]:
    nodes = ast.walk(ast.parse(text_of(file)))
    return {node.name: node for node in nodes if isinstance(node, ast.ClassDef)}


@functools.cache
def holds_state(kind: type) -> bool:
    """Tell whether a class itself declares slots or instance fields, or assigns to ``self.x``."""
    if set(vars(kind).get("__slots__", ())) - {"__dict__", "__weakref__"}:
        return True
    definition = definitions(file_of(kind)).get(kind.__name__)
    if definition is None:  # Made by a call, as by namedtuple().
        return bool(vars(kind).get("_fields") or vars(kind).get("__annotations__"))
    declares = any(
        isinstance(node, ast.AnnAssign) and "ClassVar" not in ast.unparse(node.annotation)
        for node in definition.body
    )
    return declares or any(
        isinstance(node, ast.Attribute)
        and isinstance(node.ctx, ast.Store)
        and ast.unparse(node.value) == "self"
        for node in ast.walk(definition)
    )


def too_many_ancestors(kind: type) -> list[str]:
    """Return the names of a class's ancestors of ours that hold state, if they are too many."""
    ours = [each for each in kind.__mro__[1:] if file_of(each)]
    if len(ours) <= STATEFUL_ANCESTORS_MAX:
        return []  # No source has to be parsed.
    stateful = [each.__name__ for each in ours if holds_state(each)]
    return stateful if len(stateful) > STATEFUL_ANCESTORS_MAX else []


def descendants(kind: type) -> Iterator[type]:
    for each in type.__subclasses__(kind):
        yield each
        yield from descendants(each)


def is_exempt(kind: type) -> bool:
    """Raft is layered as its paper is, and a parser has one layer for each part of its grammar."""
    if kind.__module__.startswith("cluster.raft."):
        return True
    return kind.__module__.startswith(("sql.parser.", "sql.plpgsql.")) and any(
        each.__name__ == "TokenCursor" for each in kind.__mro__
    )


def test_no_class_has_more_than_two_ancestors_that_hold_state() -> None:
    for file in python_files(*PACKAGES):
        if not file.endswith("__main__.py"):
            importlib.import_module(
                file.removesuffix(".py").removesuffix("/__init__").replace("/", ".")
            )
    classes = {kind for kind in descendants(object) if file_of(kind) not in (None, THIS_FILE)}
    assert len(classes) > 1000, "the search finds nothing any more"
    found = {
        f"{kind.__module__}.{kind.__qualname__}": ancestors
        for kind in classes
        if not is_exempt(kind) and (ancestors := too_many_ancestors(kind))
    }
    assert not found, "give the class a member object in place of a base class"


def test_each_way_to_hold_state_counts() -> None:
    class Slotted:
        __slots__ = ("slot",)

    class Declaring(Slotted):
        field: int

    class Stateless(Declaring):
        __slots__ = ()
        CONSTANT: ClassVar[int] = 1

    class Assigning(Stateless):
        def start(self) -> None:
            self.count = 0

    class TooDeep(Assigning):
        pass

    assert too_many_ancestors(Assigning) == []
    assert too_many_ancestors(TooDeep) == ["Assigning", "Declaring", "Slotted"]
