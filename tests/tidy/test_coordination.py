"""Few files ask which kind of coordination is in force (``nodedb.txn.coordination``).

Other code calls a method of the ``Coordination``, or reads the one fact that it depends on.
"""

import ast
from pathlib import Path

import pytest

from nodedb.txn.coordination_facts import CoordinationFacts

ROOT = Path(__file__).parents[2]
FILES_MAX = 10
FACTS_MAX = 8
KINDS = ("Standalone", "SingleGroup", "OneLog", "Central", "Distributed", "Routed")


def _last_name(node: ast.AST) -> str:
    return getattr(node, "attr", None) or getattr(node, "id", "")


def _is_router(node: ast.AST) -> bool:
    return _last_name(node.target if isinstance(node, ast.NamedExpr) else node) == "router"


def _asks(node: ast.AST) -> bool:
    match node:
        case ast.Attribute(attr="is_distributed" | "is_replicated" | "is_central", ctx=ast.Load()):
            return True
        case ast.Attribute(value=owner, attr="is_on"):
            return "liveness" in _last_name(owner)
        case ast.Compare(left=left, comparators=[ast.Constant(value=None)]):
            return _is_router(left)
        case ast.If(test=test) | ast.IfExp(test=test) | ast.UnaryOp(operand=test):
            return _is_router(test)
        case ast.BoolOp(values=values):
            return any(map(_is_router, values))
        case ast.Call(func=ast.Name(id="isinstance"), args=[_, classes]):
            return any(f"{kind}Coordination" in ast.unparse(classes) for kind in KINDS)
    return False


def asks_for_the_kind(source: str) -> bool:
    """Tell whether code branches on the kind. An assertion is no branch."""
    todo: list[ast.AST] = [ast.parse(source)]
    while todo:
        node = todo.pop()
        if _asks(node):
            return True
        if not isinstance(node, ast.Assert):
            todo += ast.iter_child_nodes(node)
    return False


@pytest.mark.parametrize(
    "source",
    [
        "x = manager.coordination.is_distributed",
        "x = cluster.is_distributed",
        "x = self._liveness.is_on",
        "x = manager.router is None",
        "x = 1 if self.router else 2",
        "x = router and router.routing",
        "x = isinstance(kind, CentralCoordination)",
    ],
)
def test_each_way_to_ask_is_recognized(source: str) -> None:
    assert asks_for_the_kind(source)


def test_few_files_ask_for_the_kind() -> None:
    words = ("is_distributed", "is_replicated", "is_central", "is_on", "router", "Coordination")
    asking = [
        str(path.relative_to(ROOT))
        for package in ("nodedb", "cluster")
        for path in sorted((ROOT / package).rglob("*.py"))
        for source in [path.read_text(encoding="utf-8")]
        if any(word in source for word in words) and asks_for_the_kind(source)
    ]
    assert "nodedb/server/member/data_groups.py" in asking, "the switch has to ask"
    assert len(asking) <= FILES_MAX, "\n".join(["These files ask for the kind:", *asking])


def test_the_facts_do_not_multiply() -> None:
    """One more synonym for a kind would satisfy the count above, and explain nothing."""
    facts = [name for name, value in vars(CoordinationFacts).items() if isinstance(value, bool)]
    facts = [name for name in facts if name != "is_distributed"]
    assert 0 < len(facts) <= FACTS_MAX, facts
