"""Few files ask which kind of coordination is in force (``nodedb.txn.coordination``).

Other code calls a method of a part of the ``Coordination``, or of the store that it makes for a statement.
"""

import ast
import re
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
FILES_MAX = 15
ROUTERS = ("router", "routed")
KINDS = ("Standalone", "Distributed", "Routed")


def _is_flag(statement: ast.stmt) -> bool:
    match statement:
        case ast.Assign(value=ast.Constant(bool())) | ast.AnnAssign(value=ast.Constant(bool())):
            return True
    return False


def _is_synonym(function: ast.stmt, names: set[str]) -> bool:
    """Tell whether a function only returns one of the names, or its negation."""
    match function:
        case ast.FunctionDef(body=[*docs, ast.Return(value=value)]) if len(docs) <= 1:
            return _last_name(getattr(value, "operand", value)) in names
    return False


def names_of_the_kind(*sources: str) -> set[str]:
    """Return the flags of the coordination classes, and all functions that only repeat one."""
    nodes = [node for source in sources for node in ast.walk(ast.parse(source))]
    names = {"is_distributed"}
    for node in nodes:
        if isinstance(node, ast.ClassDef) and "Coordination" in node.name:
            flags = filter(_is_flag, node.body)
            names |= {
                _last_name(getattr(each, "target", None) or each.targets[0]) for each in flags
            }
    while more := {node.name for node in nodes if _is_synonym(node, names)} - names:
        names |= more
    return names


def _last_name(node: ast.AST) -> str:
    return getattr(node, "attr", None) or getattr(node, "id", "")


def _is_router(node: ast.AST) -> bool:
    return _last_name(node.target if isinstance(node, ast.NamedExpr) else node) in ROUTERS


def _asks(node: ast.AST, names: set[str]) -> bool:
    match node:
        case ast.Attribute(attr=name, ctx=ast.Load()) if name in names:
            return True
        case ast.Attribute(value=owner, attr="is_on"):
            return "liveness" in _last_name(owner)
        case ast.Compare(left=left, comparators=[ast.Constant(value=None)]):
            return _is_router(left) or _last_name(left) == "at_leaders"
        case ast.Compare(left=left):
            return _last_name(left) == "id_step"
        case ast.If(test=test) | ast.IfExp(test=test) | ast.UnaryOp(operand=test):
            return _is_router(test)
        case ast.BoolOp(values=values):
            return any(map(_is_router, values))
        case ast.Call(func=ast.Name(id="isinstance"), args=[_, classes]):
            return bool(
                re.search(
                    f"({'|'.join(KINDS)})(Snapshots|Rows|Locks|Committer|Store|Keys|Locker)",
                    ast.unparse(classes),
                )
            )
    return False


def asks_for_the_kind(source: str, names: set[str]) -> bool:
    """Tell whether code branches on the kind. An assertion is no branch."""
    todo: list[ast.AST] = [ast.parse(source)]
    while todo:
        node = todo.pop()
        if _asks(node, names):
            return True
        if not isinstance(node, ast.Assert):
            todo += ast.iter_child_nodes(node)
    return False


@pytest.mark.parametrize(
    "source",
    [
        "x = manager.coordination.is_distributed",
        "x = cluster.is_distributed",
        "class NewCoordination: has_it = True\nx = kind.has_it",
        "class Coordination: has_it: bool = False\ndef same(c): return not c.has_it\nx = y.same",
        "x = self._liveness.is_on",
        "x = manager.router is None",
        "x = 1 if self.router else 2",
        "x = store.routed is None",
        "x = isinstance(store, RoutedStore)",
        "x = router and router.routing",
        "x = isinstance(kind.rows, DistributedRows)",
    ],
)
def test_each_way_to_ask_is_recognized(source: str) -> None:
    assert asks_for_the_kind(source.splitlines()[-1], names_of_the_kind(source))


def asking_files(root: Path = ROOT) -> list[str]:
    paths = (path for package in ("nodedb", "cluster") for path in (root / package).rglob("*.py"))
    sources = {path: path.read_text(encoding="utf-8") for path in sorted(paths)}
    words = ("oordination", "is_distributed", "router", "outed", "is_on", "at_leaders")
    names = names_of_the_kind(*(text for text in sources.values() if any(w in text for w in words)))
    return [
        str(path.relative_to(root))
        for path, text in sources.items()
        if any(word in text for word in (*words, *names))
        if asks_for_the_kind(text, names)
    ]


def test_few_files_ask_for_the_kind() -> None:
    asking = asking_files()
    assert "nodedb/session/execution/admission.py" in asking
    assert len(asking) <= FILES_MAX, "\n".join(["These files ask for the kind:", *asking])
