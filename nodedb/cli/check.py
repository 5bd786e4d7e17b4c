"""``nodedb check``: runs CHECK CLUSTER, prints its rows, and turns them into an exit status."""

from __future__ import annotations

import argparse
import json
import sys
from typing import TYPE_CHECKING, Any, Final

from nodedb.cli.address import SQL_URL_DEFAULT, add_url, parse_sql_url, url_of
from nodedb.cli.failure import CommandFailed

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.cli.sql_client import ResultSet

EXIT_STATUS: Final = {"ok": 0, "incomplete": 3, "faulty": 4}
"""By the verdicts of CHECK CLUSTER, the worst last. 1 and 2 mean what they do for every command."""
_NO_CONNECTION: Final = 2
_SECONDS_MAX: Final = 2_000_000


def add_parser(commands: Any) -> None:
    """Add ``check``."""
    parser = commands.add_parser(
        "check",
        help="compare replicas, and verify checksums and indexes",
        description="Compare the replicas of every group, verify checksums, and compare the "
        "indexes of all databases with their tables. A replica that differs from the majority, or "
        "is damaged, is replaced. It needs a superuser.",
        epilog="Exit status: 0 if all is well or was repaired, 3 if something could not be "
        "checked, 4 for a fault that is still there; 1 if the statement failed, 2 without a "
        "connection.",
    )
    add_url(parser)
    parser.add_argument("--only", choices=("replicas", "indexes"), help="check just these")
    parser.add_argument(
        "--wait", action="store_true", help="go on until the replaced replicas are equal again"
    )
    parser.add_argument(
        "--timeout", type=_seconds, default=0, metavar="SECONDS", help="give up then; 0: never"
    )
    parser.add_argument("--format", choices=("text", "json"), default="text", help="of the report")


def _seconds(text: str) -> int:
    if not (text.isascii() and text.isdigit() and int(text) <= _SECONDS_MAX):
        raise argparse.ArgumentTypeError(f"{text!r}: expected a number from 0 to {_SECONDS_MAX}")
    return int(text)


def run(arguments: argparse.Namespace) -> int:
    """Print the report, and return the status of its worst verdict."""
    from nodedb.cli import formats  # noqa: PLC0415  only this command
    from nodedb.cli.sql_client import ConnectionFailed, SqlFailed  # noqa: PLC0415  needs pg8000
    from nodedb.cli.visible import visible  # noqa: PLC0415

    try:
        result = _ask(arguments)
    except ConnectionFailed as error:
        print(f"nodedb: {error}", file=sys.stderr)
        return _NO_CONNECTION
    except SqlFailed as error:
        raise CommandFailed(error.whole_message) from error
    rows = json.loads(formats.as_json(result.columns or [], result.rows))
    verdicts = {row["status"] for row in rows}
    worst = [status for status in EXIT_STATUS if status in verdicts][-1]
    if arguments.format == "json":
        print(json.dumps({"status": worst, "rows": rows}, indent=2))
    else:
        for line in _lines(rows):
            print(visible(line).replace("\n", "\\n"))  # The names in it are anybody's.
    return EXIT_STATUS[worst]


def _ask(arguments: argparse.Namespace) -> ResultSet:
    from nodedb.cli.sql_client import SqlClient  # noqa: PLC0415  needs pg8000

    client = SqlClient(parse_sql_url(url_of(arguments, SQL_URL_DEFAULT)), may_ask=True)
    wait = "WAIT" if arguments.wait and arguments.only != "indexes" else ""
    try:
        client.run(f"SET statement_timeout = '{arguments.timeout}s'")
        return client.run(f"CHECK CLUSTER {arguments.only or ''} {wait}")
    except KeyboardInterrupt:
        client.cancel()
        raise
    finally:
        client.close()


def _lines(rows: list[dict[str, Any]]) -> Iterator[str]:
    for row in rows:
        if row["status"] in EXIT_STATUS:
            figures = f"{row['keys']} keys in {row['seconds']:.1f} s"
            yield f"{row['subject']}: {row['status']}, {row['detail']} ({figures})"
            continue
        yield f"    {row['status'].upper()}: {row['detail']}"
        if row["action"]:
            yield f"        {row['action']}"
