"""Whether the rows that a table has fit a bound; they are not read if its constraints tell.

Source: PostgreSQL docs, "ALTER TABLE" (ATTACH PARTITION).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.ast import query as q
from sql.ast.walk import walk
from sql.binder.analysis.volatility import is_immutable
from sql.binder.implication import is_true, none_false, proof
from sql.catalog.base import Check
from sql.catalog.key_versions.key_changes import reliable_checks
from sql.ddl.expressions.binding import bind_over
from sql.ddl.expressions.rewrite import columns_in
from sql.errors import CheckViolation

if TYPE_CHECKING:
    from sql.binder.bound import BoundExpr
    from sql.catalog.descriptor import Table
    from sql.ddl.environment import DdlEnvironment

NEW_PARTITION: Final = 'partition constraint of relation "{}" is violated by some row'
DEFAULT_PARTITION: Final = (
    'updated partition constraint for default partition "{}" would be violated by some row'
)


async def require_rows(
    env: DdlEnvironment, table: Table, condition: q.Expression, message: str, name: str = ""
) -> None:
    """Raise CheckViolation (23514) with ``message`` unless all rows, of partitions too, fit.

    The message names the table that holds the row, unless a ``name`` is given.
    """
    await env.locks.lock_table(table.id, "access exclusive")
    if table.foreign is not None:
        # Its bound is taken on trust, as its checks are.
        if name:
            text = f'"{table.name}" which is a partition of default partition "{name}"'
            env.notice("WARNING", "23514", f"skipped scanning foreign table {text}")
        return
    if await is_implied(env, table, condition):
        text = f'partition constraint for table "{table.name}" is implied by existing constraints'
        env.notice("DEBUG", "00000", text)
        return
    if table.partitioning is not None:
        for child in filter(None, map(env.overlay.snapshot.table, table.child_ids)):
            await require_rows(env, child, condition, message, name)
        return
    try:
        await env.rows.validate_check(table, Check(id=0, name="", expression=condition))
    except CheckViolation as error:
        if error.constraint or error.table != table.name:  # Raised by a key's function.
            raise
        raise CheckViolation(
            message.format(name or table.name), schema=error.schema, table=table.name
        ) from None


async def is_implied(env: DdlEnvironment, table: Table, condition: q.Expression) -> bool:
    """Tell whether a table's constraints prove a condition. A check also holds where it is NULL."""
    is_collated = any(table.column_by_name[name].collation for name in columns_in(condition))
    is_collated |= bool(env.catalog.default_locale().order)
    if is_collated or any(isinstance(n, q.Collate) for n in walk(condition)):
        return False  # Constants are compared without a collation.
    columns = table.visible_columns

    def bound(expression: q.Expression) -> BoundExpr:
        return bind_over(env, expression, columns, relation=table.name, purpose="check")

    checks = [check.expression for check in reliable_checks(table)]
    checks += [q.IsNull(q.ColumnRef((c.name,)), negated=True) for c in columns if c.not_null]
    if not checks:
        return False
    test = proof(none_false(list(map(bound, checks))), is_true(bound(condition)))
    return (
        test
        if isinstance(test, bool)
        else is_immutable(test) and bool(await env.rows.evaluate(test))
    )
