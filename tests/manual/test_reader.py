"""The reader notices a page that is wrong: else the pages' tests would show nothing."""

from collections.abc import Iterator

import pytest

from tests.manual.page import Block
from tests.manual.reader import NotAsWritten, Reader, reading


@pytest.fixture(scope="module")
def reader(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Reader]:
    with reading(tmp_path_factory.mktemp("page")) as reader:
        reader.type("nodedb start --store data --insecure")
        yield reader


@pytest.mark.parametrize(
    ("kind", "text"),
    [
        ("sh", "a='x # y'   # it's kept\nfor n in 1 2; do\n  test \"$a\" = \\\n 'x # y'\ndone\n"),
        ("sh", "cat >f <<EOF\nit's\nEOF\ngrep -q it f\n"),
        (
            "console",
            "$ nodedb sql -c 'SELECT 6 * 7 AS n' --format csv\nn\n42\n$ echo a b c\na ...\n",
        ),
        ("sql", "SELECT 1 / 0;  -- ERROR: division by zero\nSELECT 1;\n"),
        ("psql", "nodedb=# SELECT\nnodedb-# 1 AS n;\n n\n---\n 1\n(1 row)\n"),
        ("python", "import socket\nsocket.create_connection(('127.0.0.1', 6432)).close()\n"),
    ],
)
def test_a_right_block_passes(reader: Reader, kind: str, text: str) -> None:
    block = Block("page", 1, kind, {}, text)
    assert block.steps()
    reader.do(block)


@pytest.mark.parametrize(
    ("kind", "text", "said"),
    [
        ("sh", "false\ntrue\n", "status 1"),
        ("sh", "false | cat\n", "status 1"),
        ("sh", "nodedb start --no-such-flag &\n", "does not become ready"),
        ("sh", "echo psql -h db1\n", "other hosts"),
        ("sh", "echo postgresql://ada@db1/shop\n", "other hosts"),
        ("console", "$ echo a b\na\n", "was to print"),
        ("console", "$ echo a\n", "was to print"),
        ("sql", "SELECT 1;\nSELECT 1 / 0;\n", "was to have the errors"),
        ("sql", "SELECT 1;  -- ERROR: division by zero\n", "was to have the errors"),
        ("sql", "SELECT x;  -- ERROR: division by zero\n", "was to have the errors"),
        ("psql", "nodedb=# SELECT 1 AS n;\n n\n---\n 2\n(1 row)\n", "was to print"),
        ("python", "raise SystemExit(3)\n", "status 3"),
    ],
)
def test_a_wrong_block_is_named(reader: Reader, kind: str, text: str, said: str) -> None:
    with pytest.raises(NotAsWritten, match=rf"(?s)^page:7: .*{said}"):
        reader.do(Block("page", 7, kind, {}, text))
