"""Imports a table file without a node, and records what a node would have been sent."""

import argparse
import re
import shlex
from pathlib import Path
from typing import NamedTuple

from nodedb.cli.importer.choices import ImportChoices
from nodedb.cli.importer.command import add_parser
from nodedb.cli.importer.findings import Grade, ImportFindings, ImportStopped
from nodedb.cli.importer.progress import ImportProgress
from nodedb.cli.importer.sources import read_sources
from nodedb.cli.importer.table_options import table_options

_PARSER = argparse.ArgumentParser()
add_parser(_PARSER.add_subparsers())


class Recording(NamedTuple):
    table: list[str]
    """The columns with their types, and then the rows. It is empty if the import has stopped."""
    said: str


class _Staging:
    search_path = "public"

    def __init__(self, findings: ImportFindings) -> None:
        self.findings = findings
        self.progress = ImportProgress(is_quiet=True)
        self.rows: list[str] = []

    def add_row(self, row: bytes, _line: int) -> None:
        self.rows.append(row.decode().replace("\t", "|"))

    def reachable_type(self, name: str) -> str:
        return name

    def query(self, *_: object) -> list:
        return []

    attempt = reserve_table = rows_into = set_everywhere = settle = query


def recorded(path: Path, flags: str = "") -> Recording:
    given = _PARSER.parse_args(["import", str(path), *shlex.split(flags)])
    choices = ImportChoices(
        encoding=given.encoding, types=dict(given.type), tables=table_options(given)
    )
    staging = _Staging(ImportFindings(None if given.keep_going else Grade.REFUSED))
    try:
        read_sources(given.sources, staging, choices)
    except ImportStopped as error:
        return Recording([], str(error))
    definition, *listed = staging.findings.lines()
    return Recording([re.search(r"\((.*)\)$", definition)[1], *staging.rows], "\n".join(listed))
