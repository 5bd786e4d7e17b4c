"""What the manual's tables state is what the code has."""

import ast
import functools
import re

import psycopg
import pytest

from cluster.ids import VSHARD_COUNT
from cluster.metadata.command import COMMAND_VERSION
from cluster.metadata.data import DATA_FORMAT
from cluster.metadata.settings import BY_NAME as CLUSTER_SETTINGS
from cluster.transport.config import WIRE_VERSION
from nodedb.backup.repository import REPOSITORY_FORMAT
from nodedb.runtime.config.node_config import PROCESSES_MAX, described_settings
from nodedb.session.context.notifications import BACKLOG_BYTES_MAX
from nodedb.storage.snapshot_format import SNAPSHOT_FORMAT_VERSION
from nodedb.storage.store import STORE_FORMAT_VERSION
from sql import errors
from sql.release import RELEASE
from tests.lib.node_process import running
from tests.lib.releases import LAST_COMMITS, RELEASES
from tests.lib.repository import markdown_files, python_files
from tests.manual.page import prose_of, text_of

RELEASES_PAGE = "docs/reference/releases.md"


def rows(page: str, heading: str = "") -> list[list[str]]:
    """Return the rows of a page's tables, or of those of one section, without their heads."""
    text = text_of(page)
    if heading:
        text = text.split(f"\n## {heading}\n")[1].split("\n## ")[0]
    bodies = re.findall(r"^\| --- .*\n((?:\|.*\n)+)", text, re.M)
    lines = "".join(bodies).splitlines()
    return [[cell.strip() for cell in re.split(r"(?<!\\)\|", line)[1:-1]] for line in lines]


@functools.cache
def sentences(name: str) -> str:
    """Return a module's strings but for docstrings, one a line; what is filled in is a blank."""
    nodes = list(ast.walk(ast.parse(text_of(name))))
    documentation = {id(node.value) for node in nodes if isinstance(node, ast.Expr)}
    found = []
    for node in nodes:
        if isinstance(node, ast.JoinedStr):
            parts = (p.value if isinstance(p, ast.Constant) else " " for p in node.values)
            found.append("".join(map(str, parts)))
        elif isinstance(node, ast.Constant) and id(node) not in documentation:
            found.append(str(node.value))
    return "\n".join(found)


def is_said(quoted: str) -> bool:
    """Tell whether the product has a message; ``...`` stands for what is filled in."""
    pattern = re.compile(".*".join(re.escape(part) for part in quoted.split("...")))
    words = re.findall(r"\w+", quoted)
    sources = [
        name for name in python_files("nodedb", "cluster") if all(w in text_of(name) for w in words)
    ]
    # A message may be broken over lines: those who have it in one are only asked first.
    sources.sort(key=lambda name: pattern.search(text_of(name)) is None)
    return any(pattern.search(sentences(name)) for name in sources)


def test_each_message_of_the_page_of_errors_is_in_the_source() -> None:
    quoted = [
        text
        for row in rows("docs/reference/errors.md")
        for text in re.findall(r"`([^`]+)`", row[0])
    ]
    assert quoted
    quoted += re.findall(
        r"`([a-z ]+ [a-z]+)`",
        text_of("docs/reference/errors.md").split("## A full")[1].split("##")[0],
    )
    assert not [text for text in quoted if not is_said(text)]
    assert not is_said("the store is on fire")


def test_each_sqlstate_of_the_manual_is_one_that_is_raised() -> None:
    known = {getattr(value, "sqlstate", "") for value in vars(errors).values()}
    for page in ("docs/reference/errors.md", "docs/reference/consistency.md"):
        assert set(re.findall(r"\b\d\d[\dP]\d\d\b", text_of(page))) <= known


def test_every_cluster_version_is_listed() -> None:
    listed = [int(row[0]) for row in rows("docs/tasks/upgrades.md", "Cluster versions")]
    assert listed == list(range(1, WIRE_VERSION + 1))
    for page in ("docs/tasks/upgrades.md", "CHANGELOG.md"):
        assert set(re.findall(r"SET version = (\d+)", text_of(page))) == {str(WIRE_VERSION)}


def test_the_formats_are_those_of_the_code() -> None:
    table = {row[0]: row[1:] for row in rows(RELEASES_PAGE, "Formats")}
    formats = {
        "store": STORE_FORMAT_VERSION,
        "wire": WIRE_VERSION,
        "metadata log": COMMAND_VERSION,
        "cluster state": DATA_FORMAT,
        "snapshot": SNAPSHOT_FORMAT_VERSION,
        "backup repository": REPOSITORY_FORMAT,
    }
    assert {name: int(table[name][0]) for name in formats} == formats
    assert table["wire"][1] == "; ".join(f"{n}: {commit}" for n, commit in LAST_COMMITS.items())
    assert not re.search(r"\b(?:wire|store)(?: version| format)? \d", text_of("CHANGELOG.md"))


def test_each_release_has_its_row_and_its_section_in_the_changelog() -> None:
    table = [row for row in rows(RELEASES_PAGE) if re.fullmatch(r"\d+\.\d+\.\d+", row[0])]
    assert [row[0] for row in table] == re.findall(r"^## (.+)", text_of("CHANGELOG.md"), re.M)
    name, _, *formats = table[0]
    assert name == RELEASE
    assert list(map(int, formats)) == [
        WIRE_VERSION,
        STORE_FORMAT_VERSION,
        DATA_FORMAT,
        REPOSITORY_FORMAT,
    ]
    assert [row[1] for row in reversed(table) if "`" not in row[1]] == list(RELEASES)
    assert f"at version {RELEASE}," in text_of("README.md")


def test_only_the_page_of_releases_names_commits() -> None:
    commit = re.compile(r"(?<![\w.-])(?=\d*[a-f])(?=[a-f]*\d)[0-9a-f]{7,8}(?![\w-])")
    manual = [name for name in markdown_files() if name.startswith("docs/") or "/" not in name]
    assert [name for name in manual if commit.search(prose_of(name))] == [RELEASES_PAGE]


def test_the_limits_are_those_of_the_code() -> None:
    table = {row[0]: row[1].split()[0].replace(",", "") for row in rows("docs/reference/limits.md")}
    limits = {
        "processes of a node": PROCESSES_MAX,
        "data groups": VSHARD_COUNT,
        "voters of a group": CLUSTER_SETTINGS["replication_factor"].maximum,
        "sessions of a node": int(described_settings()["max_connections"][0]),
        "data file of a process": int(described_settings()["map_bytes"][0]) >> 40,
        "undelivered notifications of a process": BACKLOG_BYTES_MAX >> 20,
    }
    assert {name: int(table[name]) for name in limits} == limits


def test_each_figure_has_its_benchmark() -> None:
    """The table of round trips has no column of commands, because one test pins all of it."""
    figures = [
        row for row in rows("docs/reference/performance.md") if not re.match(r"[\d; ]+$", row[-1])
    ]
    assert figures
    programs = python_files("bench", "tests")
    for row in figures:
        command = re.match(r"`(?:python -m ([\w.]+)|pytest -m slow -s ([\w/]+)\.py)", row[-1])
        assert command, row
        path = (command[1] or command[2]).replace(".", "/")
        assert f"{path}.py" in programs or f"{path}/__main__.py" in programs, row


def test_the_operators_statements_are_understood(tmp_path_factory: pytest.TempPathFactory) -> None:
    """A standalone node refuses some for want of other nodes or groups, but only after parsing."""
    statements = [
        s for row in rows("docs/reference/operators_sql.md") for s in re.findall(r"`(.+?)`", row[0])
    ]
    assert statements
    refused = {}
    with running(tmp_path_factory.mktemp("sql") / "store") as node, node.connect() as connection:
        connection.execute("CREATE TABLE t (id int PRIMARY KEY)")
        connection.execute("CREATE ROLE watcher IN ROLE pg_monitor")
        for statement in statements:
            connection.execute("SET ROLE watcher" if statement[:4] == "SHOW" else "RESET ROLE")
            try:
                connection.execute(statement.encode())
            except psycopg.Error as error:
                refused[statement] = str(error).splitlines()[0]
    wanting = re.compile(r"(?:node|group) \d|by itself|connection|data groups?")
    assert not {s: why for s, why in refused.items() if s[:4] == "SHOW" or not wanting.search(why)}
