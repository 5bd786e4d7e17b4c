"""Which indexes a scan may read: partial ones whose predicate holds, expressions as key columns.

A partial index serves when each conjunct of its predicate stands among the conditions, or says
IS NOT NULL of a column that some condition refuses as NULL. An expression of an index becomes a
column of its own: a *pseudo column* with a negative id, put in the place of the expression in
copies of the conditions, so that the access paths need no rule for expressions.

Source: PostgreSQL docs, "Partial Indexes" and "Indexes on Expressions".
"""

from __future__ import annotations

from dataclasses import dataclass, field
from decimal import Decimal
from typing import TYPE_CHECKING, Any

from sql.binder import bound as b
from sql.binder.strictness import refused_nulls
from sql.catalog.descriptor import Index
from sql.catalog.key_changes import is_readable
from sql.planner.compiler.tables import bind_target
from sql.planner.estimates.estimate import unlabelled
from sql.planner.walk import conjuncts, rewrite, same_expression, substitute, used_columns, walk
from sql.types.base import SqlType
from sql.types.catalog import BOOL
from sql.types.compare import compatible

if TYPE_CHECKING:
    from sql.catalog.catalog import Catalog
    from sql.planner.estimates.estimate import ColumnOrigins


@dataclass(slots=True)
class ReadableIndexes:
    """The indexes of one scan, in the table's order, and the conditions in their terms."""

    indexes: list[Index]
    conditions: list[Any]
    """Parallel to the scan's conditions, expressions of indexes replaced by pseudo columns."""
    pseudo: dict[int, tuple[tuple[int, SqlType], ...]] = field(default_factory=dict)
    """Index id: (id, type) per expression key, in key order."""
    implied: dict[int, list[Any]] = field(default_factory=dict)
    """Index id: the conditions on columns of its predicate."""
    originals: dict[int, Any] = field(default_factory=dict)
    """``id`` of a rewritten condition: the condition as it was."""

    @property
    def columns(self) -> set[int]:
        """Ids of the pseudo columns."""
        return {column for keys in self.pseudo.values() for column, _ in keys}


def readable_indexes(
    catalog: Catalog, scan: b.TableScan, conditions: list[Any], origins: ColumnOrigins
) -> ReadableIndexes:
    """Return the indexes that may serve a scan with these conditions."""
    public = [i for i in scan.table.indexes if is_readable(scan.table, i) and i.is_ordered]
    special = [i for i in public if i.predicate is not None or any(k.position < 0 for k in i.keys)]
    if not special or not conditions:
        return ReadableIndexes([i for i in public if i.predicate is None], conditions)
    target = bind_target(scan.table, catalog)
    own = {
        row.id: b.ColumnVar(c.id, c.type, c.typmod)
        for row, c in zip(target.row_columns, scan.columns, strict=True)
    }
    refused: set[int] = set().union(*map(refused_nulls, conditions))
    result = ReadableIndexes([], conditions)
    for index in public:
        predicate = target.index_predicates.get(index.index_id)
        if predicate is not None:
            parts = conjuncts(substitute(predicate, own))
            if not all(follows_from(part, conditions, refused, origins) for part in parts):
                continue
            about = used_columns(tuple(parts))
            result.implied[index.index_id] = [c for c in conditions if used_columns(c) <= about]
        result.indexes.append(index)
        expressions = target.index_expressions.get(index.index_id, ())
        if len(expressions) == len(index.keys):
            keys = zip(index.keys, expressions, strict=True)
            expressions = tuple(e for key, e in keys if key.position < 0)
        if expressions:
            _replace(result, index, [substitute(e, own) for e in expressions], origins)
    for new, old in zip(result.conditions, conditions, strict=True):
        result.originals[id(new)] = old
    return result


def follows_from(
    part: Any, conditions: list[Any], refused: set[int], origins: ColumnOrigins
) -> bool:
    """Tell whether conditions, which refuse some columns as NULL, imply a part of a predicate."""
    return _holds(part, conditions, refused) or _holds_now(part, conditions, origins)


def is_key(expression: Any, key: Any, origins: ColumnOrigins) -> bool:
    """Tell whether an expression is an index's, if need be for the values of its parameters.

    So ``data ->> $1`` may be ``data ->> 'name'``: the literals of a simple query are parameters
    too. The plan is then one for these values, and no others.
    """
    if type(expression) is not type(key):
        return False
    if same_expression(expression, key):
        return True
    pairs: list[tuple[b.ParameterRef, b.Const]] = []
    given, wanted = (
        (node for node in walk(tree) if isinstance(node, b.Const | b.ParameterRef))
        for tree in (expression, key)
    )
    for node, constant in zip(given, wanted, strict=False):
        if not isinstance(constant, b.Const):
            return False
        # Numbers that are equal may still be written differently.
        if isinstance(node, b.ParameterRef) and not isinstance(constant.value, Decimal | float):
            if node.type is not constant.type:
                return False
            pairs.append((node, constant))
    constants = {id(parameter): constant for parameter, constant in pairs}
    if not pairs or not same_expression(rewrite(expression, lambda n: constants.get(id(n))), key):
        return False
    # Each is asked for, so that each is looked at before an execution.
    answers = [origins.is_value(parameter, constant.value) for parameter, constant in pairs]
    return all(answers)


def _holds(part: Any, conditions: list[Any], refused: set[int]) -> bool:
    if any(same_expression(part, condition) for condition in conditions):
        return True
    return (
        isinstance(part, b.NullTestExpr)
        and part.negated
        and isinstance(part.operand, b.ColumnVar)
        and part.operand.id in refused
    )


def _holds_now(part: Any, conditions: list[Any], origins: ColumnOrigins) -> bool:
    """Tell whether ``a = 1`` holds where ``a = $1`` is asked, since the parameter is 1.

    The plan is then one for this value, and no other.
    """
    wanted = _equality(part)
    if wanted is None or not isinstance(wanted[1], b.Const):
        return False
    column, constant = wanted
    found = filter(None, map(_equality, conditions))
    return any(
        other.id == column.id
        and compatible(value.type, constant.type)
        and origins.is_value(value, constant.value)
        for other, value in found
    )


def _equality(condition: Any) -> tuple[b.ColumnVar, Any] | None:
    """Return column and value of ``column = value``; a truth value by itself is one, too."""
    if isinstance(condition, b.ColumnVar) and condition.type is BOOL:
        return condition, b.Const(True, BOOL)  # noqa: FBT003
    if not isinstance(condition, b.CallExpr) or condition.operator is None:
        return None
    column, value = unlabelled(condition.args[0]), unlabelled(condition.args[-1])
    is_equality = condition.operator.comparison == "=" and isinstance(column, b.ColumnVar)
    return (column, value) if is_equality else None


def _replace(
    result: ReadableIndexes, index: Index, expressions: list[Any], origins: ColumnOrigins
) -> None:
    """Put pseudo columns in the place of an index's expressions."""
    keys: list[tuple[int, SqlType]] = []
    for expression in expressions:
        column = -2 - len(result.columns) - len(keys)
        keys.append((column, expression.type))
        variable = b.ColumnVar(column, expression.type, expression.typmod)

        def change(node: Any, wanted: Any = expression, variable: Any = variable) -> Any | None:
            return variable if is_key(node, wanted, origins) else None

        result.conditions = [rewrite(c, change) for c in result.conditions]
    result.pseudo[index.index_id] = tuple(keys)
