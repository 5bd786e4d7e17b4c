"""Whatever the documents name exists, and no command of theirs escapes the tests.

Links, anchors and dotted names of modules are checked by ``tests/tidy``.
"""

import argparse
import functools
import re
import shlex
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

import psycopg
import pytest

from cluster.metadata.settings import BY_NAME as CLUSTER_SETTINGS
from nodedb.cli.main import _parser
from nodedb.runtime.config.node_config import field_names
from tests.lib.node_process import running
from tests.lib.repository import text_of, tracked_files
from tests.manual.page import (
    MARKS,
    PRELUDES,
    ROOT,
    RUN_KINDS,
    blocks_of,
    pages,
    prelude_name,
    prelude_of,
    prose_of,
)
from tools.make_reference import commands_of

FILE_KINDS = ("text", "toml", "ini", "yaml", "json", "haproxy", "mermaid")
COMMAND = re.compile(
    r"^(?:\$ |\w+=\S+ )*(?:nodedb [a-z]|make [a-z]|pip |psql |pg_dump |docker |curl |python |sudo "
    r"|(?:SELECT|CREATE|ALTER|INSERT|SHOW) )",
    re.M,
)
BASES = (ROOT, ROOT / "tests/unit")  # docs/design/protocol.md names unit tests without their folder
MANUAL = [*pages(), "CHANGELOG.md"]
RECORDS = [name for name in tracked_files() if name.startswith("docs/adr/")]
# Of other programs or earlier releases, and nowhere in this repository but in its documents.
FOREIGN_NAMES = frozenset(text_of("tests/manual/foreign_names.txt").split())


def spans(documents: Iterable[str]) -> Iterator[tuple[str, str]]:
    """Yield (place, text) of each piece of inline code."""
    for document in documents:
        prose = prose_of(document)
        for found in re.finditer(r"(`+)((?:(?!\n\n).)+?)\1", prose, re.S):
            line = prose.count("\n", 0, found.start()) + 1
            yield f"{document}:{line}", " ".join(found[2].replace("\\|", "|").split())


def commands() -> Iterator[tuple[str, str]]:
    """Yield inline code, and the commands of the blocks that other tests run."""
    yield from spans([*MANUAL, *RECORDS])
    for page in pages():
        for block in blocks_of(page):
            if "test" in block.marks:
                yield from ((block.place, s.typed.replace("\\\n", " ")) for s in block.steps())


@functools.cache
def source_words() -> frozenset[str]:
    """Return the words of all files but the documents, with flags as they are typed."""
    words: set[str] = set()
    for name in tracked_files():
        if not name.endswith(".md") and not name.startswith("tests/oracle/recorded"):
            words.update(re.findall(r"--[a-z][\w-]*|\w+", f"{name} {text_of(name)}"))
    words.update(f"NODEDB_{name.upper()}" for name, _ in field_names())
    for parser, _ in commands_of(_parser()):
        words.update(parser._option_string_actions)
    return frozenset(words)


def faults(check: Callable[[str], object], found: Iterable[tuple[str, str]]) -> list[str]:
    wrong = [f"{place}: `{text}`: {fault}" for place, text in found if (fault := check(text))]
    print(*wrong, sep="\n", end="\n" * bool(wrong))
    return wrong


# Blocks


@pytest.mark.parametrize("page", pages())
def test_each_block_is_run_or_names_its_test(page: str) -> None:
    wrong = []
    for block in blocks_of(page):
        if block.kind not in (*RUN_KINDS, *FILE_KINDS) or not block.marks.keys() <= set(MARKS):
            wrong.append(f"{block.place}: no kind or marks that tests/manual/page.py knows")
        elif (
            block.kind == "text"
            and COMMAND.search(block.text)
            and page != "docs/reference/commands.md"
        ):
            wrong.append(f"{block.place}: a command that is not run")
        elif "test" in block.marks:
            path, _, test = block.marks["test"].partition("::")
            if path not in tracked_files() or f"def {test}(" not in text_of(path):
                wrong.append(f"{block.place}: no such test")
        elif "before" in block.marks and f"{block.marks['before']}()" not in prelude_of(page):
            wrong.append(f"{block.place}: no such function in the prelude")
    prose = prose_of(page)
    wrong += [f"indented: {line}" for line in re.findall(r"\n\n(?: {4}|\t)\s*(\S.*)", prose)]
    wrong += [f"unclosed: {line}" for line in re.findall(r"^ *(?:```|~~~).*", prose, re.M)]
    assert not wrong


def test_each_prelude_has_its_page() -> None:
    assert {path.name for path in PRELUDES.glob("*.sh")} <= {prelude_name(p) for p in pages()}


# Commands


@functools.cache
def _root_parser() -> argparse.ArgumentParser:
    return _parser()


def command_fault(text: str) -> str:
    """Return what ``nodedb`` would not understand; required arguments may be left out."""
    command = re.match(r"(?:\w+=\S* )*(?:\S*/)?nodedb ([a-z-][^|;&<>]*)", text)
    if command is None:
        return ""
    parser = _root_parser()
    words = shlex.split(re.sub(r"[\[\]]|--\S*-\.\.\.|\.\.\.|,(?= )", "", command[1]))
    while words:
        word = words.pop(0)
        below = [a for a in parser._actions if isinstance(a, argparse._SubParsersAction)]
        positionals = [a for a in parser._actions if not a.option_strings and a not in below]
        if word.startswith("-") and word != "-":
            action = parser._option_string_actions.get(word.partition("=")[0])
            if action is None:
                return f"{parser.prog} has no {word}"
            has_value = action.nargs != 0 and "=" not in word and words and words[0][:2] != "--"
            value = words.pop(0) if has_value else ""
            if action.choices and value.islower() and value not in map(str, action.choices):
                return f"{word} does not take {value}"
        elif below and word in below[0].choices:
            parser = below[0].choices[word]
        elif not positionals and not (below and word.isupper()):
            return f"{parser.prog} does not take {word}"
        elif not positionals:
            break
    return ""


@pytest.mark.parametrize(
    "text", ["nodedb stop", "nodedb start --stor x", "nodedb sql --format xml", "nodedb version 2"]
)
def test_a_wrong_command_is_noticed(text: str) -> None:
    assert command_fault(text)


def test_commands_parse() -> None:
    assert not faults(command_fault, commands())


def test_targets_modules_and_packages_exist() -> None:
    def check(text: str) -> list[str]:
        targets = re.findall(r"^([a-z0-9-]+):", text_of("Makefile"), re.M)
        named = re.match(r"(?:\w+=\S* )*make((?: [a-z0-9-]+\b(?!=))+)", text)
        wrong = [target for target in (named[1].split() if named else ()) if target not in targets]
        for module in re.findall(r"(?:^|-m )((?:bench|tests|tools)(?:\.[a-z_]\w*)+)", text):
            path = ROOT.joinpath(*module.split("."))
            if not any(
                p.with_suffix(".py").exists() for p in (path, path.parent, path / "__main__")
            ):
                wrong.append(module)
        # That name on PyPI is another project's.
        return wrong + re.findall(r"pip install ['\"]?nodedb\b(?![-/])", text)

    assert not faults(check, commands())


# Names


def test_paths_exist() -> None:
    def base_has(base: Path, path: str) -> bool:
        return any(base.glob(path.rstrip("./")))

    def check(text: str) -> list[str]:
        paths = re.findall(
            r"(?<![\w/.-])(?:nodedb|sql|cluster|tests|bench|tools|deploy|docs)/[\w/.*-]*", text
        )
        return [path for path in paths if not any(base_has(base, path) for base in BASES)]

    assert not faults(check, commands())


def test_flags_settings_metrics_and_names_of_the_code_exist() -> None:
    """Each word that can only be a name is one in the code, or in a block of the same page."""
    known = source_words() | FOREIGN_NAMES
    name = re.compile(
        r"(?<![\w-])(?:--[a-z][a-z-]+|[A-Za-z]\w*_[A-Za-z][A-Za-z0-9]*"
        r"|(?:[A-Z][a-z]+){2,})(?![\w*-])"
    )
    wrong = []
    for document in (*MANUAL, *RECORDS):
        shown = " ".join(block.text for block in blocks_of(document))

        def check(text: str, shown: str = shown) -> list[str]:
            return [
                word
                for word in name.findall(text)
                if not {word, word.lower()} & known and word not in shown and not _is_metric(word)
            ]

        wrong += faults(check, spans([document]))
    assert not wrong


def _is_metric(word: str) -> bool:
    """Tell whether the generated page of metrics has it: the source puts names together."""
    return "docs/reference/metrics.md" in pages() and f"`{word}`" in text_of(
        "docs/reference/metrics.md"
    )


def test_members_of_classes_exist() -> None:
    sources: dict[str, str] = {}
    for file in tracked_files():
        if file.endswith(".py") and file.startswith(("nodedb/", "sql/", "cluster/")):
            for class_name in re.findall(r"^class (\w+)", text_of(file), re.M):
                sources[class_name] = text_of(file)

    def has(class_name: str, member: str) -> bool:
        source = sources.get(class_name, "")
        bases = re.search(rf"^class {class_name}\(([^)]*)\)", source, re.M)
        return bool(re.search(rf"\b{member}\b", source)) or any(
            has(base, member) for base in re.findall(r"\w+", bases[1] if bases else "")
        )

    def check(text: str) -> list[str]:
        members = re.findall(r"\b([A-Z][a-z]\w+)\.(\w+)", text)
        return [member for owner, member in members if owner in sources and not has(owner, member)]

    assert not faults(check, spans([*MANUAL, *RECORDS]))


def test_settings_of_the_cluster_exist() -> None:
    def check(text: str) -> list[str]:
        names = re.findall(r"ALTER (?:CLUSTER|NODE \w+) (?:RE)?SET ([a-z_]+)", text)
        return [name for name in names if name not in {*CLUSTER_SETTINGS, "version", "name"}]

    assert not faults(check, commands())


def test_a_node_knows_the_show_statements_and_views(
    tmp_path_factory: pytest.TempPathFactory,
) -> None:
    with running(tmp_path_factory.mktemp("names") / "store") as node, node.connect() as connection:

        def check(text: str) -> str:
            if view := re.fullmatch(r"nodedb_internal\.\w+", text):
                text = f"SELECT * FROM {view[0]} LIMIT 0"
            elif not re.match(r"SHOW \w", text) or "..." in text:
                return ""
            try:
                connection.execute(re.sub(r"\b[nN]\b", "1", re.sub(r"[\[\]]", "", text)).encode())
            except (psycopg.errors.SyntaxError, psycopg.errors.UndefinedObject) as error:
                return str(error)
            except psycopg.errors.UndefinedTable as error:
                return str(error) if view else ""
            return ""

        assert check("SHOW NO SUCH")
        assert check("nodedb_internal.no_such")
        assert not faults(check, spans([*MANUAL, *RECORDS]))
