"""Referential actions on a table that has rules: they run as statements, which the rules rewrite.

Source: PostgreSQL docs, "Rules Versus Triggers", "CREATE RULE".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.ast.deparse_names import quote_identifier
from sql.catalog.descriptors.triggers import is_active

if TYPE_CHECKING:
    from collections.abc import Mapping

    from sql.executor.constraints.key_lookups import Constraint
    from sql.executor.constraints.key_partitions import Key
    from sql.functions.context import ExecutionContext


def has_rules(constraint: Constraint, event: str, context: ExecutionContext) -> bool:
    """Tell whether a rule applies to an "update" or "delete" of the referencing table."""
    return any(
        rule.event == event and is_active(rule, is_replica=context.catalog.is_replica)
        for rule in constraint.child.rules
    )


async def act_by_statements(
    constraint: Constraint,
    action: str,
    keys: Mapping[Key, Key | None],
    columns: tuple[int, ...],
    context: ExecutionContext,
) -> None:
    """Run one statement for each old key, as the table's owner; without ``columns`` a DELETE."""
    child, key = constraint.child, constraint.key
    table = f"{quote_identifier(constraint.child_schema)}.{quote_identifier(child.name)}"
    if child.partitioning is None:
        table = f"ONLY {table}"
    names = [quote_identifier(column.name) for column in child.columns]
    # The caller's search path must not choose code that runs as the owner.
    condition = " AND ".join(
        f"${number} OPERATOR(pg_catalog.=) {names[position]}"
        for number, position in enumerate(key.columns, 1)
    )
    types = [constraint.parent.columns[position].type for position in key.referenced_columns]
    rows, text = list(keys), f"DELETE FROM {table}"
    if columns:
        values = [action.removeprefix("set ")] * len(columns)
        if action == "cascade":
            values = [f"${len(types) + number}" for number in range(1, len(types) + 1)]
            types, rows = types * 2, [(*old, *(new or ())) for old, new in keys.items()]
        pairs = zip(columns, values, strict=True)
        text = f"UPDATE {table} SET " + ", ".join(f"{names[at]} = {value}" for at, value in pairs)
    await context.store.catch_up()
    context.store = context.store.following()
    with context.session.programs.referential_action(child.owner):
        context.session.programs.write(f"{text} WHERE {condition}", types, rows, context)
    await context.store.catch_up()
    context.store = context.store.following()
