"""Access paths of one table: which index, which spans of its keys, which order comes out.

A path takes the longest prefix of an index's keys fixed by equality (or IN lists, IS NULL),
then one range on the next key, or on the next ones where rows are compared. Conditions that the
spans fulfil exactly are taken from the filter; how a text begins, a network or a row's bound only
narrows. Values may be constants, parameters, outer columns or anything else that does not depend on
the table; they are computed when the scan starts. They may be of any type of the column's family:
integers, floats and texts have one form of key each, and ``mixed_times`` converts times.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.binder.analysis.labels import without_label
from sql.catalog.descriptor import Index, IndexKey, Table
from sql.catalog.key_orders import key_equality, ordered_type
from sql.catalog.key_versions.key_changes import is_readable
from sql.catalog.keys import has_all_rows
from sql.functions.builtin import REGISTRY
from sql.functions.registry import Function
from sql.functions.tables import SIGNATURE_BY_KEY
from sql.planner.analysis.collated import collated_column, column_of, plain_column
from sql.planner.analysis.mixed_times import Restated, are_mixed, is_wider, restated, restated_list
from sql.planner.analysis.prefixes import PREFIXES
from sql.planner.compiler.codegen import is_hashable
from sql.planner.walk import is_volatile, used_columns
from sql.types.base import SqlType
from sql.types.catalog import INET, INT4, is_row
from sql.types.collated import is_collated
from sql.types.compare import compatible, has_one_form
from sql.types.locales.names import PLAIN

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.executor.node import OrderKey

_FLIPPED: Final = {"=": "=", "<": ">", ">": "<", "<=": ">=", ">=": "<="}


def hashable_operator(operator: Any) -> bool:
    """Tell whether equal operands of an = operator have equal hash keys."""
    if operator is None or operator.comparison != "=" or operator.left is None:
        return False
    return compatible(operator.left, operator.right) and is_hashable(operator.left)


def hashed_type(operator: Any, left: Any, right: Any) -> SqlType | None:
    """Return the type by whose hash keys ``left = right`` can be decided, if there is one."""
    is_plain = hashable_operator(operator)
    own: SqlType = operator.left if is_plain else left.type.base
    is_same = operator.comparison == "=" and own is right.type.base and own.kind in "cerm"
    return own if is_plain or is_same else None


@dataclass(slots=True)
class Sargable:
    """A condition on one column that an index may serve: operator and value expressions."""

    column: int
    comparison: str
    """=, <, <=, >, >=, in, null, not null, begins"""
    values: tuple[Any, ...]
    condition: Any
    exact: bool = True
    share: float | None = None
    """Estimated share of the rows, if not the condition's usual one (IN of a sub-query)."""
    prefix_of: Callable[[str], str] | None = None
    """With "begins": what the value, a pattern, says of how the text begins."""
    row: tuple[int, ...] = ()
    """With a range: the columns that are compared as a row, ``column`` first."""


@dataclass(slots=True)
class AccessKey:
    """One key of an index as the planner sees it."""

    column: int
    """Column id, -1 for an expression."""
    type: SqlType
    descending: bool
    nulls_first: bool
    not_null: bool
    equal_column: int = -1
    """Of a key in the order of a locale: the plain column, if equal values have equal bytes."""


@dataclass(slots=True)
class AccessPath:
    """One way to read the table: the spans' parts and what remains to filter.

    Or several ways, ``branches``, through one index, for what ``union_of`` joins by OR.
    """

    table: Table
    index: Index | None
    keys: list[AccessKey]
    fixed: list[Sargable] = field(default_factory=list)
    ranges: list[Sargable] = field(default_factory=list)
    predicate: list[Any] = field(default_factory=list)
    """Conditions that hold for every row of a partial index."""
    implied: list[Any] = field(default_factory=list)
    """Conditions of the scan that follow from those, and are not tested."""
    branches: list[AccessPath] = field(default_factory=list)
    union_of: Any = None
    is_exact_union: bool = False
    skipped: range = range(0)
    """In a skip scan: the first key's usual values. ``fixed`` then begins with the second key."""

    @property
    def used(self) -> list[Any]:
        """Conditions that shape the spans."""
        if self.branches:
            return [self.union_of]
        return [s.condition for s in [*self.fixed, *self.ranges]]

    @property
    def fulfilled(self) -> list[Any]:
        """Conditions that hold for every row of the spans."""
        if self.branches:
            return [self.union_of] if self.is_exact_union else []
        exact = [s.condition for s in [*self.fixed, *self.ranges] if s.exact and not self.skipped]
        return exact + self.implied

    @property
    def is_point(self) -> bool:
        """True when every key is fixed by an equality."""
        return not self.branches and len(self.fixed) == len(self.keys)

    def covers(self, read: set[int], columns: Sequence[b.OutputColumn]) -> bool:
        """Tell whether the index alone has what is read of the table's ``columns``."""
        if self.index is None:
            return False
        found = {columns[position].id for position in self.table.clustering_key}
        found |= {key.column for key in self.keys if has_one_form(key.type)}
        return read & {column.id for column in columns} <= found

    def order(self) -> tuple[OrderKey, ...]:
        """Return the order of the keys that come out."""
        result = []
        for key in self.keys:
            if key.column == -1:
                break
            result.append((key.column, key.descending, key.nulls_first))
        return tuple(result)

    def constants(self) -> frozenset[int]:
        """Columns that have one value in the whole scan."""
        found: set[int] = set()
        for sargable, key in zip(self.fixed, self.keys, strict=False):
            if self.skipped or sargable.comparison not in {"=", "null"}:
                break
            found |= {sargable.column, key.column}
        return frozenset(found)


def sargables(conditions: Sequence[Any], own: set[int]) -> list[Sargable]:
    """Find the conditions of the form column-operator-value.

    Value being free of the table's columns.
    """
    found = []
    for condition in conditions:
        item = _sargable(condition, own)
        if item is not None:
            found += item
    return found


def _own_column(expression: Any, own: set[int], operator: Any) -> b.ColumnVar | None:
    """Return the table's column that an expression is, also where it is only labelled anew.

    Operators on texts see a varchar column as text: the same values in the same order.
    """
    if is_collated(operator.right):
        column = column_of(expression) if expression.type is operator.right else None
        if column is None or column in own or plain_column(column) not in own:
            return None
        return b.ColumnVar(column, expression.type)
    expression = without_label(expression)
    return expression if type(expression) is b.ColumnVar and expression.id in own else None


def _is_value(expression: Any, own: set[int]) -> bool:
    return not (used_columns(expression) & own) and not is_volatile(expression)


def _has_same_fields(one: SqlType, other: SqlType) -> bool:
    """Rule out rows of two types: the operators take them, but their keys are encoded otherwise."""
    return not is_row(one) or one.base is other.base


def _sargable(condition: Any, own: set[int]) -> list[Sargable] | None:
    kind = type(condition)
    if kind is b.CallExpr and condition.operator is not None and len(condition.args) == 2:
        is_known = condition.operator.is_builtin or condition.operator.comparison
        return _sargable_call(condition, own) if is_known else None
    if kind is b.NullTestExpr and isinstance(condition.operand, b.ColumnVar):  # noqa: SIM102
        if condition.operand.id in own and not condition.row:
            word = "not null" if condition.negated else "null"
            return [Sargable(condition.operand.id, word, (), condition)]
    if kind is b.ScalarArrayExpr and condition.use_any and condition.operator.comparison == "=":
        left = _own_column(condition.left, own, condition.operator)
        operator = condition.operator
        if left is not None and _is_value(condition.array, own):
            if are_mixed(operator.left, operator.right):
                array = restated_list(left.type, operator.right, condition.array)
                return [Sargable(left.id, "in", (array,), condition)]
            if (
                operator.left is not None
                and compatible(operator.left, operator.right)
                and _has_same_fields(left.type, condition.array.type.element)
            ):
                return [Sargable(left.id, "in", (condition.array,), condition)]
    if kind is b.RowCompareExpr:
        return _row_range(condition, own)
    if kind is b.ColumnVar and condition.id in own and condition.type.name == "bool":
        return [Sargable(condition.id, "=", (b.Const(True, condition.type),), condition)]  # noqa: FBT003
    return None


def _sargable_call(condition: b.CallExpr, own: set[int]) -> list[Sargable] | None:
    operator = condition.operator
    assert operator is not None
    left, right = condition.args
    left_column, right_column = _own_column(left, own, operator), _own_column(right, own, operator)
    if operator.name in PREFIXES and operator.is_builtin and left_column is not None:
        return _text_range(condition, left_column, right, own)
    if operator.right is INET:
        if operator.name in {"<<", "<<="} and left_column is not None:
            return _network_range(condition, left_column, right, own)
        if operator.name in {">>", ">>="} and right_column is not None:
            return _network_range(condition, right_column, left, own)
    if operator.comparison not in _FLIPPED:
        return None
    for column, comparison, value in (
        (left_column, operator.comparison, right),
        (right_column, _FLIPPED[operator.comparison], left),
    ):
        if column is not None and _is_value(value, own):
            found = _for_keys(column, operator, comparison, value)
            if found is not None:
                values = (found.value,)
                return [Sargable(column.id, found.comparison, values, condition, found.is_exact)]
    return None


def _for_keys(column: b.ColumnVar, operator: Any, comparison: str, value: Any) -> Restated | None:
    """Return a comparison as one with a value that the column's keys can be made of."""
    if are_mixed(operator.left, operator.right):
        return restated(column.type, comparison, value)
    is_alike = operator.left is not None and compatible(operator.left, operator.right)
    if is_alike and _has_same_fields(column.type, value.type):
        return Restated(comparison, value)
    return None


def _row_range(condition: b.RowCompareExpr, own: set[int]) -> list[Sargable] | None:
    """Return the range of rows above or below one, which begins with its first column's."""
    sides, comparison = (condition.left, condition.right), str(condition.comparison)
    if _own_column(condition.left[0], own, condition.equals[0]) is None:
        sides, comparison = (condition.right, condition.left), _FLIPPED[comparison]
    columns: list[int] = []
    values: list[Any] = []
    is_whole = False
    for left, right, operator in zip(*sides, condition.equals, strict=True):
        column = _own_column(left, own, operator)
        if column is None or not _is_value(right, own):
            break
        found = _for_keys(column, operator, comparison[0] + "=", right)
        if found is None:
            break
        columns.append(column.id)
        values.append(found.value)
        if are_mixed(column.type, right.type) and is_wider(right.type, column.type):
            break  # The bound need not equal the value, so later columns say nothing.
    else:
        is_whole = True
    if not columns:
        return None
    if not is_whole:
        comparison = comparison[0] + "="
    # Where later columns are NULL, or no part of the index, more rows are found than wanted.
    row = tuple(columns)
    return [Sargable(columns[0], comparison, tuple(values), condition, exact=False, row=row)]


def _text_range(
    condition: b.CallExpr, text: b.ColumnVar, pattern: Any, own: set[int]
) -> list[Sargable] | None:
    """Return the range of texts that begin as a pattern does."""
    assert condition.operator is not None
    if text.type.name not in {"text", "varchar"} or not _is_value(pattern, own):
        return None
    prefix_of = PREFIXES[condition.operator.name]
    if isinstance(pattern, b.Const):
        if not isinstance(pattern.value, str) or not prefix_of(pattern.value):
            return None
        if condition.operator.name == "~~" and not set(pattern.value) & set("%_\\"):
            return [Sargable(text.id, "=", (pattern,), condition)]
    return [Sargable(text.id, "begins", (pattern,), condition, exact=False, prefix_of=prefix_of)]


def _network_range(
    condition: b.CallExpr, address: b.ColumnVar, network: Any, own: set[int]
) -> list[Sargable] | None:
    """Return the range from the network itself to the last host in it."""
    if not _is_value(network, own):
        return None
    last = _call("broadcast(inet)", network)
    bounds = (
        (">=", _call("network(inet)", network)),
        ("<=", _call("set_masklen(inet,int4)", last, b.Const(-1, INT4))),
    )
    return [Sargable(address.id, kind, (value,), condition, exact=False) for kind, value in bounds]


def _call(signature: str, *args: Any) -> b.CallExpr:
    function = REGISTRY.by_oid[SIGNATURE_BY_KEY[signature].oid]
    assert isinstance(function, Function)
    return b.CallExpr(function, args, function.return_type)


def index_keys(
    scan: b.TableScan, index: Index | None, pseudo: Sequence[tuple[int, SqlType]] = ()
) -> list[AccessKey]:
    """Return an index's keys in terms of the scan's columns.

    ``pseudo`` has the columns that stand for its expressions, in order, if they may be used.
    """
    table, nullable = scan.table, scan.table.nullable_tenant
    expressions = iter(pseudo)
    if index is None:
        return [
            AccessKey(scan.columns[p].id, table.columns[p].type, False, False, p not in nullable)  # noqa: FBT003
            for p in table.clustering_key
        ]
    keys = []
    for key in index.keys:
        if key.position < 0:
            column_id, sql_type = next(expressions, (-1, scan.columns[0].type))
            keys.append(
                AccessKey(column_id, sql_type, key.descending, key.nulls_first, not_null=False)
            )
        else:
            column = table.columns[key.position]
            keys.append(
                AccessKey(
                    scan.columns[key.position].id,
                    column.type,
                    key.descending,
                    key.nulls_first,
                    column.not_null,
                )
            )
        if key.ordering:
            _put_in_order(keys[-1], key)
    return keys


def _put_in_order(made: AccessKey, key: IndexKey) -> None:
    """Have a key serve what is in its locale's order."""
    if made.column == -1:
        return
    made.equal_column = made.column if key_equality(key) == PLAIN else -1
    made.type = ordered_type(key, made.type)
    made.column = collated_column(made.column, made.type)


def _serves(key: AccessKey, sargable: Sargable) -> bool:
    if sargable.column == key.column:
        return True
    if sargable.comparison in {"null", "not null"}:
        return sargable.column == plain_column(key.column)
    return sargable.column == key.equal_column and sargable.comparison in {"=", "in"}


def match_index(
    scan: b.TableScan,
    index: Index | None,
    found: list[Sargable],
    pseudo: Sequence[tuple[int, SqlType]] = (),
) -> AccessPath:
    """Choose the conditions that an index serves."""
    path = AccessPath(scan.table, index, index_keys(scan, index, pseudo))
    take_conditions(path, path.keys, found)
    return path


def take_conditions(path: AccessPath, keys: list[AccessKey], found: list[Sargable]) -> None:
    """Give a path the equalities with the first of some keys, and a range of the next one."""
    for key in keys:
        here = [s for s in found if _serves(key, s)]
        if not here:
            break
        equal = next((s for s in here if s.comparison == "="), None) or next(
            (
                s
                for s in here
                if s.comparison == "in" or (s.comparison == "null" and not key.not_null)
            ),
            None,
        )
        if equal is not None:
            path.fixed.append(equal)
            continue
        begins = [s for s in here if s.comparison == "begins"][:1]
        lower = [s for s in here if s.comparison in {">", ">="}][:1]
        upper = [s for s in here if s.comparison in {"<", "<="}][:1]
        path.ranges = begins or lower + upper
        if not path.ranges and not key.not_null:
            path.ranges = [s for s in here if s.comparison == "not null"][:1]
        break


def usable_indexes(table: Table, present: Sequence[int] = ()) -> list[Index]:
    """Return the indexes that hold every row with values at the positions ``present``.

    The module ``indexes`` finds other partial ones too.
    """
    ordered = (index for index in table.indexes if is_readable(table, index) and index.is_ordered)
    return [index for index in ordered if has_all_rows(table, index, present)]
