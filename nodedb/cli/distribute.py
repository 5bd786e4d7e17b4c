"""``nodedb distribute``: prints advice on sharding a database by tenant, and follows it."""

from __future__ import annotations

import json
import sys
from typing import TYPE_CHECKING, Any, Final

from nodedb.cli import formats
from nodedb.cli.address import SQL_URL_DEFAULT, add_url, parse_sql_url, url_of
from nodedb.cli.failure import CommandFailed
from nodedb.cli.sql_client import ConnectionFailed, SqlClient, SqlFailed
from nodedb.cli.visible import visible
from sql.ast.deparse_names import quote_identifier, quote_literal

if TYPE_CHECKING:
    import argparse
    from collections.abc import Iterator

STATEMENTS_SHOWN: Final = 20
QUERY_LENGTH_SHOWN: Final = 200
LEAVING_SHARE_MIN: Final = 0.5
"""If fewer calls leave the home, it stays the limit, and forwarding eats up much of the gain."""
_NO_CONNECTION: Final = 2
_SETTINGS: Final = (
    "standard_conforming_strings = on",
    "search_path = pg_catalog",
    "statement_timeout = 0",
    "transaction_timeout = 0",
    "default_transaction_isolation = 'read committed'",
)
_GROUPS: Final = {"all": "up to all groups", "several": "several groups", "unknown": "not known"}
_Rows = list[dict[str, Any]]


def add_parser(commands: Any) -> None:
    """Add ``distribute``."""
    parser = commands.add_parser(
        "distribute",
        help="shard a database's tables by tenant",
        description="Say which tables of the URL's database would be sharded by tenant, replicated "
        "or left, and which recorded statements would still ask several groups. Tenant columns "
        "with other names are found through foreign keys. Nothing changes without --apply.",
        epilog="Exit status: 0 on success, 1 if a statement failed or no table has the column, 2 "
        "without a connection. After an interruption, the same command does what is left.",
    )
    add_url(parser)
    parser.add_argument("--by", required=True, metavar="COLUMN", help="the tenant column's name")
    parser.add_argument(
        "--also-by",
        action="append",
        default=[],
        metavar="COLUMN",
        help="another name of that column; may be repeated",
    )
    parser.add_argument(
        "--nullable",
        action="store_true",
        help="also shard by columns that may be NULL; such rows are one more tenant",
    )
    parser.add_argument(
        "--apply",
        action="store_true",
        help="change the tables online, one at a time, and have new tables follow the same rule",
    )
    parser.add_argument(
        "--existing-only", action="store_true", help="do not set the rule for new tables"
    )
    parser.add_argument("--format", choices=("text", "json"), default="text", help="of the report")


def run(arguments: argparse.Namespace) -> int:
    """Print the advice, and follow it if asked to."""
    try:
        client = SqlClient(parse_sql_url(url_of(arguments, SQL_URL_DEFAULT)), may_ask=True)
    except ConnectionFailed as error:
        print(f"nodedb: {error}", file=sys.stderr)
        return _NO_CONNECTION
    try:
        _distribute(client, arguments)
    except SqlFailed as error:
        raise CommandFailed(error.whole_message) from error
    except KeyboardInterrupt:
        client.cancel()
        raise
    finally:
        client.close()
    return 0


def _rule(arguments: argparse.Namespace) -> Iterator[str]:
    """Yield the settings that the flags ask for. The one that starts the rule comes last."""
    if aliases := ", ".join(map(quote_identifier, arguments.also_by)):
        yield f"nodedb.distribute_also_by = {quote_literal(aliases)}"
    if arguments.nullable:
        yield "nodedb.distribute_nullable = on"
    yield f"nodedb.distribute_by = {quote_literal(arguments.by)}"


def _distribute(client: SqlClient, arguments: argparse.Namespace) -> None:
    rule, database = list(_rule(arguments)), client.target.database
    for setting in (*_SETTINGS, *rule):
        client.run(f"SET {setting}")
    tables = _rows(client, "TABLE nodedb_internal.distribution_advice")
    if not any(row["tenant_column"] for row in tables):
        raise CommandFailed(f'no table of database "{database}" has a column "{arguments.by}"')
    statements = _rows(client, "TABLE nodedb_internal.distribution_statements")
    if arguments.format == "json":
        print(json.dumps({"tables": tables, "statements": statements}, indent=2), flush=True)
    else:
        lines = *_table_lines(tables), "", *_statement_lines(statements), ""
        print(*map(_one_line, lines), sep="\n", flush=True)
    commands = [row["command"] for row in tables if row["command"]]
    if not arguments.apply:
        _tell(
            "Nothing was changed. Add --apply to do so." if commands else "No table would change."
        )
    elif arguments.existing_only:
        _apply(client, commands)
    else:
        stored = [f"ALTER DATABASE {quote_identifier(database)} SET {each}" for each in rule]
        _apply(client, [*stored, *commands])


def _apply(client: SqlClient, commands: list[str]) -> None:
    for number, command in enumerate(commands, 1):
        _tell(f"[{number}/{len(commands)}] {command}")
        try:
            _rows(client, command)
        except (SqlFailed, ConnectionFailed, KeyboardInterrupt):
            _tell("The earlier steps stay in force. Run the command again to do the rest.")
            raise
    _tell("Done.")


def _rows(client: SqlClient, statement: str) -> _Rows:
    result = client.run(statement)
    for message in dict.fromkeys(f"{each['S']}: {each['M']}" for each in client.take_notices()):
        _tell(message)
    rows: _Rows = json.loads(formats.as_json(result.columns or [], result.rows))
    return rows


def _table_lines(tables: _Rows) -> Iterator[str]:
    for row in tables:
        column = f" by {row['tenant_column']}" if row["action"] == "shard" else ""
        yield f"{row['action']:9} {row['schema_name']}.{row['table_name']}{column}: {row['reason']}"
    left = (row["reason"].startswith(f"{row['tenant_column']} may be NULL") for row in tables)
    if count := sum(left):
        yield f"Left because of NULLs: {count}. Add --nullable to include them."


def _statement_lines(statements: _Rows) -> Iterator[str]:
    if not (calls := sum(row["calls"] for row in statements)):
        yield "No statements are recorded, so the gain is unknown. Let the application run first."
        return
    if "leaves_home" in statements[0]:  # An older node does not tell.
        leaving = sum(row["calls"] for row in statements if row["leaves_home"])
        share = leaving / calls
        yield f"{leaving} of {calls} recorded calls ({share:.0%}) would leave the home."
        if share < LEAVING_SHARE_MIN:
            yield "That is too little to gain much: one process would keep most of the work."
    others = [row for row in statements if row["groups"] != "one"]
    local_calls = calls - sum(row["calls"] for row in others)
    yield f"{local_calls} of {calls} recorded calls would ask one group."
    for row in others[:STATEMENTS_SHOWN]:
        query = " ".join(row["query"].split())
        cut = "..." * (len(query) > QUERY_LENGTH_SHOWN)
        yield f"{row['calls']:9} {query[:QUERY_LENGTH_SHOWN]}{cut}"
        yield f"{'':9} {_GROUPS[row['groups']]}: {row['reason']}"
    if len(others) > STATEMENTS_SHOWN:
        yield f"--format json lists {len(others) - STATEMENTS_SHOWN} more."


def _one_line(text: str) -> str:
    """Make a line safe for a terminal, because the names in it are anybody's."""
    return visible(text).replace("\n", "\\n")


def _tell(text: str) -> None:
    print(_one_line(text), file=sys.stderr, flush=True)
