"""What a partition's rows satisfy, as an expression over column names; it is never NULL.

Source: PostgreSQL docs, "Table Partitioning", "ALTER TABLE" (ATTACH PARTITION).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.ast import query as q
from sql.catalog.lookup.types import stored_type_name
from sql.functions.partition_bounds import bound_value, bounds_of
from sql.types.catalog import BOOL, INT4, NUMERIC, is_row

if TYPE_CHECKING:
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Table
    from sql.catalog.descriptors.partitions import PartitionEntry, RangeEnd
    from sql.functions.partition_bounds import Bounds, PartitionKey


def partition_parent(catalog: Catalog, table: Table) -> Table | None:
    """Return the table that a table is a partition of."""
    return catalog.snapshot.table(table.parent_ids[0]) if table.is_partition else None


def partition_ancestors(catalog: Catalog, table: Table) -> list[Table]:
    """Return a partition's parent, that one's parent, and so on to the root."""
    found = [table]
    while (parent := partition_parent(catalog, found[-1])) is not None:
        found.append(parent)
    return found[1:]


def partition_constraint(catalog: Catalog, table: Table) -> q.Expression | None:
    """Return what a table's bound and those of its ancestors ask; None if they ask nothing."""
    terms: list[q.Expression] = []
    child = table
    for parent in partition_ancestors(catalog, table):
        terms[:0] = bound_terms(catalog, parent, bounds_of(catalog, parent).entries[child.id])
        child = parent
    return conjunction(terms) if terms else None


def bound_terms(catalog: Catalog, parent: Table, entry: PartitionEntry) -> list[q.Expression]:
    """Return the conditions of one bound, which need not be the parent's yet; all must hold."""
    bounds = bounds_of(catalog, parent)
    if entry.is_default:
        return _default_terms(catalog, bounds)
    if bounds.strategy == "list":
        return _list_terms(bounds.keys[0], list(entry.values))
    if bounds.strategy == "range":
        return [*map(_not_null, bounds.keys), *_range_terms(catalog, bounds, entry)]
    arguments = (
        q.TypeCast(q.StringLiteral(str(parent.id)), q.TypeName("oid")),
        q.IntegerLiteral(entry.modulus),
        q.IntegerLiteral(entry.remainder),
        *(key.expression for key in bounds.keys),
    )
    return [q.FunctionCall(("pg_catalog", "satisfies_hash_partition"), arguments)]


def conjunction(terms: list[q.Expression]) -> q.Expression:
    """Return the AND of one or more conditions."""
    return terms[0] if len(terms) == 1 else q.And(tuple(terms))


def _disjunction(terms: list[q.Expression]) -> q.Expression:
    return terms[0] if len(terms) == 1 else q.Or(tuple(terms))


def _default_terms(catalog: Catalog, bounds: Bounds) -> list[q.Expression]:
    others = [bounds.entries[each] for each in bounds.ids if each != bounds.default_id]
    if not others:
        return []
    if bounds.strategy == "list":
        (key,) = bounds.keys

        def order(text: str | None) -> tuple[object, ...]:
            value = bound_value(catalog, text, key.type)
            return (1,) if value is None else (0, key.ordered(value))

        values = sorted((value for entry in others for value in entry.values), key=order)
        return [q.Not(conjunction(_list_terms(key, values)))]
    ranges = [
        conjunction(_range_terms(catalog, bounds, entry) or [q.BooleanLiteral(value=True)])
        for entry in others
    ]
    return [q.Not(conjunction([*map(_not_null, bounds.keys), _disjunction(ranges)]))]


def _not_null(key: PartitionKey) -> q.Expression:
    if is_row(key.type):  # IS NOT NULL would look at the fields.
        return q.IsDistinctFrom(key.expression, q.NullLiteral(), negated=False)
    return q.IsNull(key.expression, negated=True)


def _compared(key: PartitionKey, operator: str, text: str) -> q.Expression:
    return q.BinaryOp(q.OperatorName(operator), key.compared, _constant(key, text))


def _constant(key: PartitionKey, text: str) -> q.Expression:
    """Return a bound's value with a cast, unless a literal has the type by itself."""
    sql_type = key.type.base
    if sql_type is BOOL:
        return q.BooleanLiteral(text == "t")
    if sql_type is INT4 and text.isdecimal():
        return q.IntegerLiteral(int(text))
    if sql_type is NUMERIC and text[0].isdecimal() and "." in text:
        return q.NumericLiteral(text)
    return q.TypeCast(q.StringLiteral(text), stored_type_name(sql_type))


def _list_terms(key: PartitionKey, constants: list[str | None]) -> list[q.Expression]:
    values = [each for each in constants if each is not None]
    terms = [_compared(key, "=", each) for each in values]
    if len(values) > 1 and not key.type.is_array:
        array = q.ArrayConstructor(tuple(_constant(key, each) for each in values))
        terms = [q.QuantifiedComparison(q.OperatorName("="), key.compared, "any", array)]
    if len(values) == len(constants):
        return [_not_null(key), _disjunction(terms)]
    is_null = q.Not(_not_null(key)) if is_row(key.type) else q.IsNull(key.expression, negated=False)
    return [_disjunction([is_null, _disjunction(terms)]) if terms else is_null]


def _range_terms(catalog: Catalog, bounds: Bounds, entry: PartitionEntry) -> list[q.Expression]:
    """Compare the keys that both ends agree on for equality, the others with each end."""
    keys = bounds.keys
    [(lower, upper, _)] = bounds.ranges_of(catalog, [entry])
    terms: list[q.Expression] = []
    for key, end, low, high in zip(keys, entry.lower, lower, upper, strict=True):
        if isinstance(end, int) or low != high:
            break
        terms.append(_compared(key, "=", end))
    same = len(terms)
    for ends, operator in ((entry.lower, ">"), (entry.upper, "<")):
        if arms := _arms(keys[same:], ends[same:], operator):
            terms.append(_disjunction(arms))
    return terms


def _arms(
    keys: tuple[PartitionKey, ...], ends: tuple[RangeEnd, ...], operator: str
) -> list[q.Expression]:
    """Return the ways to lie on the right side of an end: by its first key, by its second..."""
    arms: list[q.Expression] = []
    equal: list[q.Expression] = []
    outward = -1 if operator == ">" else 1
    for at, (key, end) in enumerate(zip(keys, ends, strict=True)):
        if isinstance(end, int):
            break
        is_last = at + 1 == len(ends)
        is_inclusive = operator == ">" if is_last else ends[at + 1] == outward
        arms.append(conjunction([*equal, _compared(key, operator + "=" * is_inclusive, end)]))
        equal.append(_compared(key, "=", end))
    return arms
