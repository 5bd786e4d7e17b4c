"""Every option that a message of the import advises is one that the import has."""

import argparse
import ast
import re
from pathlib import Path

import pytest

from nodedb.cli.importer import command

OPTION = re.compile(r"(?:(\w+) )?(?<![\w-])(--[a-z][a-z-]*)(?:[ =]([a-z]+)\b)?")
OTHER_PROGRAMS = ("pg_dump", "pg_dumpall", "pg_restore", "mysqldump")
PASSED_TO_PG_DUMP = re.compile(
    r"--(?:(?:section|file|dbname|snapshot)=\S*|create|no-(?:password|tablespaces|acl))"
)
NO_VALUES = ("needs", "says", "names", "or", "and")
"""Words with which a sentence goes on after an option."""


def unknown_options(texts: list[str]) -> list[str]:
    commands = argparse.ArgumentParser().add_subparsers()
    command.add_parser(commands)
    actions = commands.choices["import"]._option_string_actions

    def is_known(option: str, value: str) -> bool:
        return option in actions and value in (
            "",
            *NO_VALUES,
            *(actions[option].choices or [value]),
        )

    return [
        f"{option} {value}".strip()
        for text in texts
        for before, option, value in OPTION.findall(text)
        if before not in OTHER_PROGRAMS and not is_known(option, value)
    ]


def test_the_options_in_all_texts_exist() -> None:
    texts = [
        node.value
        for path in Path(command.__file__).parent.rglob("*.py")
        for node in ast.walk(ast.parse(path.read_text("utf-8")))
        if isinstance(node, ast.Constant) and isinstance(node.value, str)
        if not PASSED_TO_PG_DUMP.fullmatch(node.value)
    ]
    assert any("give --assume-complete" in text for text in texts)
    assert unknown_options(texts) == []


def test_a_wrong_option_or_value_would_be_found() -> None:
    text = "give --hex-blob, --from oracle or --from csv, or run mysqldump --compact"
    assert unknown_options([text]) == ["--hex-blob", "--from oracle"]


@pytest.mark.parametrize(
    "rows", ["COPY t FROM stdin;\n1|2\n\\.\n", "INSERT IGNORE INTO t VALUES (1, '');"]
)
def test_the_servers_hints_at_options_of_copy_are_not_passed_on(importer, rows) -> None:
    errors = importer.fails(importer.file(f"CREATE TABLE t (a int, b int);\n{rows}"))
    assert "refused: a row of" in errors
    assert "the option" not in errors
