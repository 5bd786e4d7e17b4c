"""Whether the rows that a table has fit a bound; they are not read if its constraints tell.

Source: PostgreSQL docs, "ALTER TABLE" (ATTACH PARTITION).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.ast import query as q
from sql.ast.walk import walk
from sql.binder.implication import proof
from sql.binder.statement import new_state
from sql.binder.volatility import is_immutable
from sql.catalog.base import Check
from sql.catalog.key_changes import reliable_checks
from sql.ddl.expressions.binding import bind_over
from sql.ddl.expressions.rewrite import columns_in
from sql.errors import CheckViolation
from sql.functions.builtin import REGISTRY
from sql.functions.partition_constraints import conjunction

if TYPE_CHECKING:
    from sql.catalog.descriptor import Table
    from sql.ddl.environment import DdlEnvironment

NEW_PARTITION: Final = 'partition constraint of relation "{}" is violated by some row'
DEFAULT_PARTITION: Final = (
    'updated partition constraint for default partition "{}" would be violated by some row'
)
_NEGATED: Final = {"=": "<>", "<>": "=", "<": ">=", "<=": ">", ">": "<=", ">=": "<"}
_LISTED_MAX: Final = 100
"""Longer lists are not taken apart: a proof compares every pair."""


async def require_rows(
    env: DdlEnvironment, table: Table, condition: q.Expression, message: str, name: str = ""
) -> None:
    """Raise CheckViolation (23514) with ``message`` unless all rows, of partitions too, fit.

    The message names the table that holds the row, unless a ``name`` is given.
    """
    await env.lock_table(table.id, "access exclusive")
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
        await env.validate_check(table, Check(id=0, name="", expression=condition))
    except CheckViolation as error:
        if error.constraint or error.table != table.name:  # Raised by a key's function.
            raise
        raise CheckViolation(
            message.format(name or table.name), schema=error.schema, table=table.name
        ) from None


async def is_implied(env: DdlEnvironment, table: Table, condition: q.Expression) -> bool:
    """Tell whether a table's constraints prove a condition that is never NULL.

    A check holds where it is NULL, so it proves that a column has a value only by saying so.
    """
    facts = [_normal(check.expression) for check in reliable_checks(table)]
    facts += [
        q.IsNull(q.ColumnRef((column.name,)), negated=True)
        for column in table.visible_columns
        if column.not_null
    ]
    is_collated = any(table.column_by_name[name].collation for name in columns_in(condition))
    is_collated |= bool(env.catalog.default_locale().order)
    if not facts or is_collated or any(isinstance(n, q.Collate) for n in walk(condition)):
        return False  # Constants are compared without a collation.
    while nested := [each for each in facts if isinstance(each, q.And)]:
        facts = [each for each in facts if not isinstance(each, q.And)]
        facts += [part for each in nested for part in each.operands]
    wanted = _without_null_tests(_normal(condition), facts)
    if isinstance(wanted, bool):
        return wanted
    known, predicate = (
        bind_over(env, each, table.visible_columns, relation=table.name, purpose="check")
        for each in (conjunction(facts), wanted)
    )
    tests = proof(new_state(env.catalog, REGISTRY, ()), predicate, known)
    if tests is None or not all(map(is_immutable, tests)):
        return False
    return all([await env.evaluate(test) for test in tests])


def _normal(node: q.Expression, *, negated: bool = False) -> q.Expression:
    """Return a condition as AND and OR of comparisons, as far as it goes."""
    match node:
        case q.Not(operand):
            return _normal(operand, negated=not negated)
        case q.And(operands) | q.Or(operands):
            parts = tuple(_normal(each, negated=negated) for each in operands)
            return q.And(parts) if isinstance(node, q.And) != negated else q.Or(parts)
        case q.QuantifiedComparison(operator, left, word, q.ArrayConstructor(items)) if 0 < len(
            items
        ) <= _LISTED_MAX and not any(isinstance(each, q.ArrayConstructor) for each in items):
            parts = tuple(q.BinaryOp(operator, left, each) for each in items)
            return _normal(q.Or(parts) if word == "any" else q.And(parts), negated=negated)
        case q.IsNull(operand, is_not):
            return q.IsNull(operand, is_not != negated)
        case q.BinaryOp(q.OperatorName(name, "", 0), left, right) if negated and name in _NEGATED:
            return q.BinaryOp(q.OperatorName(_NEGATED[name]), left, right)
        case _:
            return q.Not(node) if negated else node


def _without_null_tests(node: q.Expression, facts: list[q.Expression]) -> q.Expression | bool:
    """Take IS NOT NULL for true where it is a fact, and for false elsewhere."""
    if isinstance(node, q.IsNull) and node.negated:
        return node in facts
    if not isinstance(node, q.And | q.Or):
        return node
    deciding = isinstance(node, q.Or)
    parts = [_without_null_tests(each, facts) for each in node.operands]
    if deciding in parts:
        return deciding
    left = tuple(each for each in parts if not isinstance(each, bool))
    return type(node)(left) if len(left) > 1 else left[0] if left else not deciding
