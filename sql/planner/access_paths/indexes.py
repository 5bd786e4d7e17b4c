"""Which indexes a scan may read: partial ones whose predicate holds, expressions as key columns.

A partial index serves a scan whose conditions imply its predicate, or a branch of an OR that does.
An expression of an index becomes a column of its own: a *pseudo column* with a negative id, put in
the place of the expression in copies of the conditions, so that the access paths need no rule for
expressions.

Source: PostgreSQL docs, "Partial Indexes" and "Indexes on Expressions".
"""

from __future__ import annotations

from dataclasses import dataclass, field
from decimal import Decimal
from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.catalog.descriptor import Index
from sql.catalog.key_versions.key_changes import is_readable
from sql.planner.access_paths.access import AccessPath, Sargable, match_index, sargables
from sql.planner.access_paths.predicates import Premises, over_scan, predicate_of
from sql.planner.compiler.tables import bind_target
from sql.planner.walk import (
    conjuncts,
    disjuncts,
    rewrite,
    same_expression,
    walk,
)
from sql.types.base import SqlType

if TYPE_CHECKING:
    from collections.abc import Mapping

    from sql.catalog.catalog import Catalog
    from sql.planner.estimates.estimate import ColumnOrigins

_NO_ORDER: Final[Mapping[int, Any]] = {}
_BRANCHES_MAX: Final = 32
"""Of an OR whose branches are given partial indexes of their own."""


@dataclass(slots=True)
class ReadableIndexes:
    """The indexes of one scan, in the table's order, and the conditions in their terms."""

    indexes: list[Index]
    conditions: list[Any]
    """Parallel to the scan's conditions, expressions of indexes replaced by pseudo columns."""
    pseudo: dict[int, tuple[tuple[int, SqlType], ...]] = field(default_factory=dict)
    """Index id: (id, type) per expression key, in key order."""
    predicates: dict[int, list[Any]] = field(default_factory=dict)
    """Index id: the conjuncts of its predicate."""
    of_branches: dict[Any, list[Index]] = field(default_factory=dict)
    """A branch of an OR, as it was: the partial indexes that may serve it besides."""
    replaced: list[Any] = field(default_factory=list)
    """The expressions that the pseudo columns stand for."""
    originals: dict[int, Any] = field(default_factory=dict)
    """``id`` of a rewritten condition: the condition as it was."""

    @property
    def columns(self) -> set[int]:
        """Ids of the pseudo columns."""
        return {column for keys in self.pseudo.values() for column, _ in keys}

    def path(self, scan: b.TableScan, index: Index | None, found: list[Sargable]) -> AccessPath:
        """Return the way through one of the indexes, or through the clustering key."""
        if index is None:
            return match_index(scan, None, found)
        path = match_index(scan, index, found, self.pseudo.get(index.index_id, ()))
        path.predicate = self.predicates.get(index.index_id, [])
        return path


def readable_indexes(
    catalog: Catalog,
    scan: b.TableScan,
    conditions: list[Any],
    origins: ColumnOrigins,
    ordered: Mapping[int, Any] = _NO_ORDER,
) -> ReadableIndexes:
    """Return the indexes that may serve a scan with these conditions.

    ``ordered`` has the expressions that orders name; an index's key gets the id of its equal.
    """
    public = [i for i in scan.table.indexes if is_readable(scan.table, i) and i.is_ordered]
    special = [i for i in public if i.predicate is not None or any(k.position < 0 for k in i.keys)]
    if not special or not (conditions or ordered):
        return ReadableIndexes([i for i in public if i.predicate is None], conditions)
    target = bind_target(scan.table, catalog)
    # A proof may cost each execution a test, and no index is better than the row's key.
    if _has_one_row(scan, conditions):
        public = [index for index in public if index.predicate is None]
    premises = Premises(origins, conditions)
    branches = {
        branch: premises.with_also(branch)
        for parts in map(disjuncts, conditions)
        if 1 < len(parts) <= _BRANCHES_MAX
        for branch in parts
    }
    result = ReadableIndexes([], conditions)
    for index in public:
        predicate = predicate_of(index, target, scan)
        if premises.imply(predicate):
            result.indexes.append(index)
        elif served := [branch for branch, own in branches.items() if own.imply(predicate)]:
            for branch in served:
                result.of_branches.setdefault(branch, []).append(index)
        else:
            continue
        result.predicates[index.index_id] = conjuncts(predicate)
        expressions = target.index_expressions.get(index.index_id, ())
        if len(expressions) == len(index.keys):
            keys = zip(index.keys, expressions, strict=True)
            expressions = tuple(e for key, e in keys if key.position < 0)
        if expressions:
            _replace(result, index, over_scan(expressions, target, scan), origins, ordered)
    for new, old in zip(result.conditions, conditions, strict=True):
        result.originals[id(new)] = old
    return result


def _has_one_row(scan: b.TableScan, conditions: list[Any]) -> bool:
    found = sargables(conditions, {column.id for column in scan.columns})
    return match_index(scan, None, [each for each in found if each.comparison == "="]).is_point


def is_key(expression: Any, key: Any, origins: ColumnOrigins) -> bool:
    """Tell whether an expression is an index's, if need be for the values of its parameters.

    So ``data ->> $1`` may be ``data ->> 'name'``: the literals of a simple query are parameters
    too. The plan is then one for these values, and no others.
    """
    if same_expression(expression, key):
        return True
    if type(expression) is not type(key):
        return False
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


def _replace(
    result: ReadableIndexes,
    index: Index,
    expressions: tuple[Any, ...],
    origins: ColumnOrigins,
    ordered: Mapping[int, Any],
) -> None:
    """Put pseudo columns in the place of an index's expressions."""
    keys: list[tuple[int, SqlType]] = []
    for expression in expressions:
        result.replaced.append(expression)
        # Indexes of the same expression share its column.
        column = -2 - [same_expression(expression, each) for each in result.replaced].index(True)
        column = next((c for c, e in ordered.items() if is_key(e, expression, origins)), column)
        keys.append((column, expression.type))
        variable = b.ColumnVar(column, expression.type, expression.typmod)

        def change(node: Any, wanted: Any = expression, variable: Any = variable) -> Any | None:
            return variable if is_key(node, wanted, origins) else None

        result.conditions = [rewrite(c, change) for c in result.conditions]
    result.pseudo[index.index_id] = tuple(keys)
