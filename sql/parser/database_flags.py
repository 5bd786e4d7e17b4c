"""The one UPDATE of a system table that is understood: pg_dump's, before it drops a template.

    UPDATE pg_catalog.pg_database SET datistemplate = false WHERE datname = 'name'

Before ALTER DATABASE had IS_TEMPLATE and ALLOW_CONNECTIONS this was the way to set them.
"""

from typing import Final

from sql.ast.ddl import UpdateDatabase
from sql.ast.indexes import StorageOption
from sql.ast.query import BinaryOp, BooleanLiteral, ColumnRef, StringLiteral, Update

_OPTIONS: Final = {("datistemplate",): "is_template", ("datallowconn",): "allow_connections"}


def as_alter_database(update: Update) -> Update | UpdateDatabase:
    """Return the ALTER DATABASE that an UPDATE stands for, or else the UPDATE."""
    table, where = update.table.name, update.where
    if table.name != "pg_database" or table.schema not in ("pg_catalog", ""):
        return update
    if update.from_items or update.returning or update.with_clause:
        return update
    if not (
        isinstance(where, BinaryOp)
        and where.operator.name == "="
        and isinstance(where.left, ColumnRef)
        and where.left.parts == ("datname",)
        and isinstance(where.right, StringLiteral)
    ):
        return update
    options = tuple(
        StorageOption(_OPTIONS[each.columns], "true" if each.value.value else "false", each.span)
        for each in update.assignments
        if each.columns in _OPTIONS and isinstance(each.value, BooleanLiteral)
    )
    if len(options) < len(update.assignments):
        return update
    return UpdateDatabase(where.right.value, options, update.span)
