"""A file has the suspension class that it declares, or that of its nearest package."""

import ast

import pytest

import sql.planner.compiled_plans
import sql.types.array
import sql.types.locales.icu_call
from nodedb.runtime.preemption import Watch
from nodedb.runtime.suspension_classes import NAMES, class_of_file
from tests.lib.repository import ROOT, python_files, text_of

CALL = sql.types.locales.icu_call.__file__


@pytest.mark.parametrize(
    ("filename", "expected"),
    [
        (CALL, "node"),
        (sql.types.array.__file__, "values"),
        (sql.planner.compiled_plans.__file__, "sql"),
        ("<plan>", "values"),
        ("<frozen importlib._bootstrap>", "node"),
        ("<string>", "outside"),
        (f"{ROOT}/sqlalchemy/engine.py", "outside"),
        (__file__, "outside"),
    ],
)
def test_the_nearest_declaration_counts(filename: str, expected: str) -> None:
    assert NAMES[class_of_file(filename)] == expected


def test_a_file_that_is_not_imported_is_never_suspended() -> None:
    assert NAMES[class_of_file(f"{ROOT}/sql/types/removed.py")] == "node"


def test_a_tick_before_the_declaration_leaves_no_trace(monkeypatch: pytest.MonkeyPatch) -> None:
    watch, body = Watch(), compile("lambda: 0", CALL, "eval")
    with monkeypatch.context() as patch:
        patch.delattr(sql.types.locales.icu_call, "__suspension_class__")
        assert NAMES[watch._kind(body)] == "values"
    assert NAMES[watch._kind(eval(body).__code__)] == "node"


def test_declarations_come_first() -> None:
    """Then no function of a module, and no module of a package, runs before its declaration."""
    files = python_files("nodedb", "sql", "cluster")
    declaring = [name for name in files if "\n__suspension_class__" in text_of(name)]
    assert len(declaring) > 30
    for name in declaring:
        body = ast.parse(text_of(name)).body[1:]
        first = next(each for each in body if getattr(each, "module", "") != "__future__")
        assert ast.unparse(first) in {f"__suspension_class__ = {each!r}" for each in NAMES}, name
