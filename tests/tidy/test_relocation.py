"""The source still works when a wheel moves ``sql`` and ``cluster`` below ``nodedb`` (ADR 0167)."""

from pathlib import Path

import pytest

from tests.lib.repository import python_files, text_of
from tools.wheel.relocation import left_over, relocate, rewritten


def test_every_reference_is_rewritten() -> None:
    files = python_files("nodedb", "sql", "cluster")
    assert not {name: lines for name in files if (lines := left_over(rewritten(text_of(name))))}


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        ("from sql.ast import query", "from nodedb._sql.ast import query"),
        ("if x:\n    from cluster import ids", "if x:\n    from nodedb._cluster import ids"),
        ("import sql  # why", "import nodedb._sql as sql  # why"),
        ("from sqlglot import exp", None),
        ("from nodedb.cli import sql", None),
        ('"""See ``sql.errors``, and import sql."""', None),
        ('logging.getLogger("cluster.transport")', None),
        ('language = "sql"', None),
    ],
)
def test_what_is_rewritten(source: str, expected: str | None) -> None:
    assert rewritten(source) == (expected or source)
    assert left_over(rewritten(source)) == []


@pytest.mark.parametrize(
    "source",
    [
        "import sql.errors",
        "import os, cluster",
        "import sql as engine",
        "if x: from sql import errors",
        'import_module(f"sql.extensions.{name}")',
        'importlib.import_module("sql")',
        'sys.modules["cluster"]',
        'name.startswith("cluster.")',
        'ROOT / "sql/types"',
        'run([python, "-c", "from sql.errors import SqlError"])',
    ],
)
def test_what_cannot_be_rewritten_ends_the_build(source: str, tmp_path: Path) -> None:
    (tmp_path / "nodedb").mkdir()
    (tmp_path / "nodedb/module.py").write_text(f"\n{source}\n")
    with pytest.raises(SystemExit, match=r"nodedb/module\.py:2$"):
        relocate(tmp_path)
