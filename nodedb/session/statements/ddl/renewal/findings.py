"""What keeps a table from being renewed, and the words and conditions that name its rows."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from sql.access import acl
from sql.ast.deparse_names import quote_identifier, quote_literal
from sql.catalog.keys import identifying_positions
from sql.types.compare import is_comparable
from sql.types.io import text_output

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.catalog.base import InSchema
    from sql.catalog.descriptor import Column, Table
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row

ROWS_MAX: Final = 20
"""A finding names so many rows. The next ones come up when these are mended."""
VALUE_CHARACTERS_MAX: Final = 200


class RenewalFinding(NamedTuple):
    """``statement`` mends the fault; there is none where a user has to choose between rows."""

    summary: str
    advice: str
    statement: str = ""


def full_name(context: ExecutionContext, owner: InSchema) -> str:
    """Return the name of a table or a domain as SQL takes it."""
    schema = context.catalog.schema_name(owner.schema_id)
    return f"{quote_identifier(schema)}.{quote_identifier(owner.name)}"


def run_by_owner(context: ExecutionContext, table: Table, statement: str) -> str:
    """Return a statement with which a superuser lends no rights to a table's triggers or checks."""
    snapshot = context.catalog.snapshot
    if acl.is_superuser(snapshot, table.owner):
        return statement
    body = quote_literal(f"BEGIN {statement}; SET CONSTRAINTS ALL IMMEDIATE; END")
    owner = quote_identifier(acl.role_name(snapshot, table.owner))
    return (
        f"CREATE PROCEDURE pg_temp.mend() LANGUAGE plpgsql SECURITY DEFINER AS {body}; "
        f"ALTER PROCEDURE pg_temp.mend OWNER TO {owner}; CALL pg_temp.mend(); "
        "DROP PROCEDURE pg_temp.mend"
    )


def _literal(context: ExecutionContext, column: Column, row: Row) -> str:
    value = row[column.position]
    if value is None:
        return "NULL"
    return quote_literal(text_output(column.type, context.format)(value))


def row_names(
    context: ExecutionContext, table: Table, rows: Sequence[Row], read: Sequence[Column]
) -> str:
    """Name rows by their primary keys, and by the columns that are at fault."""
    positions = dict.fromkeys((*identifying_positions(table), *(each.position for each in read)))
    columns = [table.columns[at] for at in positions]
    values = (
        ", ".join(_literal(context, each, row)[:VALUE_CHARACTERS_MAX] for each in columns)
        for row in rows[:ROWS_MAX]
    )
    names = ", ".join(quote_identifier(each.name) for each in columns)
    return f"({names})=({'), ('.join(values)})" + " and more" * (len(rows) > ROWS_MAX)


def condition_for(context: ExecutionContext, rows: Sequence[Row], read: Sequence[Column]) -> str:
    """Return a condition that is true for just these values, and never NULL; "" if it is long."""

    def test(column: Column, row: Row) -> str:
        name = quote_identifier(column.name) + "::text" * (
            not is_comparable(column.type, ordered=False)
        )
        return f"{name} IS NOT DISTINCT FROM {_literal(context, column, row)}"

    tests = (" AND ".join(test(column, row) for column in read) for row in rows)
    text = " OR ".join(dict.fromkeys(tests))
    return text if len(rows) <= ROWS_MAX and len(text) <= ROWS_MAX * VALUE_CHARACTERS_MAX else ""
