"""Records the ORMs' statements in ``sql/recorded.sql``: ``python -m bench.cliffs.orms``.

It needs Ruby with ActiveRecord and pg, and a Python with Django, SQLAlchemy and psycopg.
Of statements that differ only in their literals, the first is kept.
"""

import argparse
import json
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

from bench.cliffs import tables
from bench.cliffs.sides import running_postgres
from bench.cliffs.statements import RECORDED, Statement
from bench.servers import Server
from tests.lib.repository import ROOT

_HEAD: Final = "-- Written by python -m bench.cliffs.orms. Change the query code, not this file."
_KINDS: Final = ("SELECT", "WITH", "INSERT", "UPDATE", "DELETE", "(")


def _commands(python: str) -> dict[str, list[str]]:
    return {
        "django": [python, "-m", "bench.cliffs.orms.with_django"],
        "sqlalchemy": [python, "-m", "bench.cliffs.orms.with_sqlalchemy"],
        "activerecord": ["ruby", str(Path(__file__).with_name("with_active_record") / "main.rb")],
    }


def _statements_of(source: str, command: Sequence[str], server: Server) -> Iterator[Statement]:
    """Run an ORM's program, and number the statements of each topic."""
    printed = subprocess.check_output(command, cwd=ROOT, env=server.environment(), text=True)
    numbers: Counter[str] = Counter()
    for topic, text in map(json.loads, printed.splitlines()):
        if text.startswith(_KINDS):
            numbers[topic] += 1
            yield Statement(f"{source}.{topic}.{numbers[topic]}", " ".join(text.split()))


def main() -> None:
    """Write the file anew."""
    parser = argparse.ArgumentParser(prog="bench.cliffs.orms", description=__doc__)
    parser.add_argument("--python", default=sys.executable, help="the one that has the ORMs")
    python = parser.parse_args().python
    by_shape: dict[str, Statement] = {}
    with running_postgres() as server:
        with server.connect() as connection:
            tables.fill(connection)
        for source, command in _commands(python).items():
            for statement in _statements_of(source, command, server):
                by_shape.setdefault(statement.shape, statement)
    RECORDED.write_text("\n\n".join([_HEAD, *map(str, by_shape.values())]) + "\n")
    print(dict(Counter(statement.source for statement in by_shape.values())))


if __name__ == "__main__":
    main()
