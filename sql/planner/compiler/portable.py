"""Conditions and aggregations in a form that other nodes compute: a *pushdown*.

Where a table's rows are spread over nodes, a scan need not fetch all of them. Storage may drop rows
that no condition lets through, and send groups instead of rows. The statement's own node applies
all conditions again, so a pushdown need not have them all.

Portable is what has the same value on every node of this release: the table's columns, constants,
immutable built-in functions and operators, and the boolean forms. What has no column of the table
(parameters, ``now()``, columns of an enclosing query) travels as the value that it has here, beside
the pushdown: so that one pushdown serves many executions, and is compiled once where it arrives.

A call whose results a release has changed travels with the version of that change. A node of
another release then does not know the form, and sends the rows as they are. The same holds for
a call with an outside input, such as the time zones, of which that node has another release.

An expression's form is a list that begins with a letter; see ``_Writer`` and ``_FormReader``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import msgspec

from sql.binder import bound as b
from sql.binder.tree import called_function
from sql.catalog.key_versions.key_changes import last_change_of
from sql.catalog.key_versions.outside_inputs import releases_behind
from sql.errors import SqlError
from sql.executor.lanes import is_of_row
from sql.executor.spilling.ordering import SortSpec
from sql.executor.store import PushdownMessage
from sql.functions.builtin import REGISTRY
from sql.planner.analysis.effects import comparisons_first
from sql.planner.compiler.codegen import Writer, positions, value_function
from sql.planner.compiler.loops import accumulate_function, key_rows_function, sums_of_averages
from sql.planner.compiler.writer import seal
from sql.planner.walk import called_functions, has_subquery, is_volatile, used_columns
from sql.types.base import NO_TYPMOD
from sql.types.catalog import BOOL, known_type
from sql.types.collated import is_collated
from sql.types.compare import has_one_form, sort_key
from sql.types.portable import NotPortable, pack, unpack

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from sql.catalog.descriptor import Table
    from sql.functions.context import ExecutionContext
    from sql.functions.registry import AggregateFunction, Function, Operator
    from sql.planner.compiler.writer import Compiled
    from sql.types.base import Datum, Row, SqlType

_MERGED: Final = {
    "count_star",
    "count",
    "sum_int",
    "sum_numeric",
    "avg_int",
    "avg_numeric",
    "bool_and",
    "bool_or",
}
"""Aggregates whose value does not depend on the order of their input."""


class PushdownForm(msgspec.Struct, frozen=True, array_like=True):
    """Conditions on rows of a shape, and perhaps how to group them.

    ``columns`` are (type's OID, value in older rows) as the table's descriptor has them, OID 0 for
    dropped ones. ``aggregates`` are (OID, arguments, filter); with ``is_grouping`` groups are
    wanted, even if ``groups`` is empty. ``order`` has (expression, descending, nulls first) of a
    query that wants the first rows only.
    """

    columns: tuple[tuple[int, bytes], ...]
    conditions: tuple[Any, ...]
    is_grouping: bool = False
    groups: tuple[Any, ...] = ()
    aggregates: tuple[tuple[int, tuple[Any, ...], Any], ...] = ()
    order: tuple[tuple[Any, bool, bool], ...] = ()


_encode = msgspec.msgpack.Encoder().encode
_pushdown: Final = msgspec.msgpack.Decoder(PushdownForm)
_values: Final = msgspec.msgpack.Decoder(list[Any])


# Sending


class _Writer:
    """Writes expressions over one table's columns; ``values`` are the parts without any."""

    def __init__(self, layout: Sequence[int]) -> None:
        self._positions = {column_id: at for at, column_id in enumerate(layout)}
        self.values: list[Any] = []
        self._writers: dict[type, Callable[[Any], list[Any]]] = {
            b.ColumnVar: lambda e: ["c", self._positions[e.id], e.type.oid],
            b.CallExpr: self._call,
            b.BoolExpr: lambda e: ["b", e.kind, *map(self.write, e.operands)],
            b.NullTestExpr: self._null_test,
            b.BooleanTestExpr: lambda e: ["t", e.value, e.negated, self.write(e.operand)],
            b.DistinctExpr: self._distinct,
            b.ScalarArrayExpr: self._scalar_array,
            b.CastExpr: self._cast,
            b.CoalesceExpr: lambda e: ["o", e.type.oid, *map(self.write, e.args)],
        }

    def write(self, expression: Any) -> list[Any]:
        """Return an expression's form. Raises NotPortable."""
        if is_collated(expression.type):
            raise NotPortable("its OID is that of the plain type")
        if not used_columns(expression) & self._positions.keys():
            return self._value(expression)
        writer = self._writers.get(type(expression))
        if writer is None:
            raise NotPortable(type(expression).__name__)
        version = _last_change(expression)
        return ["since", version, writer(expression)] if version else writer(expression)

    def _value(self, expression: Any) -> list[Any]:
        if isinstance(expression, b.Const):
            return ["k", expression.type.oid, pack(expression.value)]
        if is_volatile(expression) or has_subquery(expression):
            raise NotPortable("its value is not one for all rows")
        if any(function.call or function.is_async for function in called_functions(expression)):
            raise NotPortable("a routine, or a function that waits, runs only if a row asks for it")
        self.values.append(expression)
        return ["v", len(self.values) - 1, expression.type.oid]

    def _call(self, expression: b.CallExpr) -> list[Any]:
        function, operator = expression.function, expression.operator
        _check(function)
        oid = operator.oid if operator is not None and operator.is_builtin else 0
        return ["f", function.oid, oid, expression.type.oid, *map(self.write, expression.args)]

    def _null_test(self, expression: b.NullTestExpr) -> list[Any]:
        if expression.row:
            raise NotPortable("a test of a whole row")
        return ["n", expression.negated, self.write(expression.operand)]

    def _distinct(self, expression: b.DistinctExpr) -> list[Any]:
        oid = _oid_of(expression.equals)
        return ["d", oid, expression.negated, *map(self.write, (expression.left, expression.right))]

    def _scalar_array(self, expression: b.ScalarArrayExpr) -> list[Any]:
        oid = _oid_of(expression.operator)
        array = expression.array
        if isinstance(array, b.ArrayExpr) and not array.nested:
            elements = [self.write(element) for element in array.elements]
            right = ["a", array.type.oid, *elements]
        else:
            right = self.write(array)
        return ["s", oid, expression.use_any, self.write(expression.left), right]

    def _cast(self, expression: b.CastExpr) -> list[Any]:
        source = expression.operand.type
        if expression.typmod != NO_TYPMOD or expression.method not in {"relabel", "function"}:
            raise NotPortable("a cast with settings or a length")
        if expression.method == "function":
            cast = expression.cast
            if cast is None or REGISTRY.find_cast(source.base, expression.type.base) is not cast:
                raise NotPortable("not a cast of the registry")
            assert cast.function is not None
            _check(cast.function)
        return ["x", expression.method, expression.type.oid, self.write(expression.operand)]


def _last_change(expression: Any) -> int | str:
    function = called_function(expression)
    if function is None:
        return 0
    version = last_change_of(function.name, (each.name for each in function.arg_types))
    releases = releases_behind(function.name, len(function.arg_types))
    return f"{version} {releases}" if releases else version


def _check(function: Function) -> None:
    """Refuse functions whose result depends on more than their arguments (collations too)."""
    if (
        REGISTRY.by_oid.get(function.oid) is not function
        or function.volatility != "immutable"
        or function.needs_context
        or function.is_async
        or function.returns_set
    ):
        raise NotPortable(function.name)


def _oid_of(operator: Operator) -> int:
    if REGISTRY.operator_by_oid.get(operator.oid) != operator:
        raise NotPortable(operator.name)
    _check(operator.function)
    return operator.oid


class ScanPushdown:
    """What a planned scan may leave to storage elsewhere; written down when it is first asked for.

    ``grouping`` is (group expressions, aggregate calls) of an aggregation right above the scan:
    then all conditions must be portable. ``order`` is that of a sort right above it.
    """

    __slots__ = ("_arguments", "_compute", "_form", "_is_ordered")

    def __init__(
        self,
        table: Table,
        layout: Sequence[int],
        conditions: Sequence[Any],
        grouping: tuple[Sequence[Any], Sequence[b.AggregateCall]] | None = None,
        order: Sequence[b.SortItem] = (),
    ) -> None:
        self._arguments: Any = table, layout, conditions, grouping, order
        self._form = b""
        self._is_ordered = False
        self._compute: Compiled | None = None

    def message(self, context: ExecutionContext, first: int = 0) -> PushdownMessage | None:
        """Return it for one execution; None when nothing would be gained.

        ``first``: how many rows the sort above wants, 0 for all.
        """
        if self._arguments is not None:
            self._write(*self._arguments)
            self._arguments = None
        if not self._form:
            return None
        assert self._compute is not None
        try:
            values = _encode([pack(value) for value in self._compute.call(context)])
        except NotPortable:
            return None
        except SqlError as error:
            if not is_of_row(error):
                raise
            return None  # It counts only if a row comes as far as that value.
        return PushdownMessage(self._form, values, first if self._is_ordered else 0)

    def _write(
        self,
        table: Table,
        layout: Sequence[int],
        conditions: Sequence[Any],
        grouping: tuple[Sequence[Any], Sequence[b.AggregateCall]] | None,
        order: Sequence[b.SortItem],
    ) -> None:
        if any(_holds_rows(column.type) for column in table.visible_columns):
            return  # Their OIDs do not tell how they are stored.
        writer = _Writer(layout)
        columns = tuple(
            (0, b"") if column.dropped else (column.type_oid, column.missing_value)
            for column in table.columns
        )
        written = []
        for condition in comparisons_first(list(conditions)):
            count = len(writer.values)
            try:
                written.append(writer.write(condition))
            except NotPortable:
                if grouping is not None:
                    return
                del writer.values[count:]
        if grouping is None:
            keys = _order_form(writer, order) if len(written) == len(conditions) else ()
            if not written and not keys:
                return
            pushdown = PushdownForm(columns, tuple(written), order=keys)
            self._is_ordered = bool(keys)
        else:
            groups, calls = grouping
            try:
                forms = tuple(writer.write(group) for group in groups)
                aggregates = tuple(_aggregate_form(writer, call) for call in calls)
            except NotPortable:
                return
            pushdown = PushdownForm(
                columns, tuple(written), is_grouping=True, groups=forms, aggregates=aggregates
            )
        self._compute = value_function(writer.values, None)
        self._form = _encode(pushdown)


def _holds_rows(sql_type: SqlType) -> bool:
    inner = sql_type.element or sql_type.subtype or sql_type.member
    return sql_type.category == "C" or (inner is not None and _holds_rows(inner))


def _order_form(writer: _Writer, order: Sequence[b.SortItem]) -> tuple[tuple[Any, bool, bool], ...]:
    count = len(writer.values)
    try:
        return tuple(
            (writer.write(item.expression), item.descending, item.nulls_first) for item in order
        )
    except NotPortable:
        del writer.values[count:]
        return ()


def _aggregate_form(writer: _Writer, call: b.AggregateCall) -> tuple[int, tuple[Any, ...], Any]:
    condition = None if call.filter is None else writer.write(call.filter)
    return call.aggregate.oid, tuple(writer.write(arg) for arg in call.args), condition


def can_merge(groups: Sequence[Any], calls: Sequence[b.AggregateCall]) -> bool:
    """Tell whether groups made in parts become what one pass over all rows would make."""
    return all(has_one_form(group.type) for group in groups) and all(
        _is_mergeable(call) for call in calls
    )


def _is_mergeable(call: b.AggregateCall) -> bool:
    aggregate: AggregateFunction = call.aggregate
    if call.distinct or call.order_by or call.direct or aggregate.combine is None:
        return False
    if REGISTRY.by_oid.get(aggregate.oid) is not aggregate:
        return False
    if aggregate.code in {"min", "max"}:
        return has_one_form(call.args[0].type)
    return aggregate.code in _MERGED


# Receiving


class _FormReader:
    """Makes bound expressions of forms; columns have their positions as ids."""

    def __init__(self) -> None:
        self.columns: set[int] = set()
        self._readers: dict[str, Callable[..., Any]] = {
            "c": self._column,
            "k": lambda oid, form: b.Const(unpack(form), known_type(oid)),
            "v": lambda index, oid: b.ParameterRef(index, known_type(oid)),
            "f": self._call,
            "b": lambda kind, *forms: b.BoolExpr(kind, self.read_all(forms), BOOL),
            "n": lambda negated, form: b.NullTestExpr(self.read(form), negated, BOOL),
            "t": lambda value, negated, form: b.BooleanTestExpr(
                self.read(form), value, negated, BOOL
            ),
            "d": self._distinct,
            "a": lambda oid, *forms: b.ArrayExpr(self.read_all(forms), known_type(oid)),
            "s": self._scalar_array,
            "x": self._cast,
            "o": lambda oid, *forms: b.CoalesceExpr(self.read_all(forms), known_type(oid)),
        }

    def read(self, form: list[Any]) -> Any:
        """Return the expression of a form."""
        version, form = form[1:] if form[0] == "since" else (0, form)
        expression = self._readers[form[0]](*form[1:])
        if version != _last_change(expression):
            raise KeyError(version)
        return expression

    def read_all(self, forms: Iterable[list[Any]]) -> tuple[Any, ...]:
        """Return several."""
        return tuple([self.read(form) for form in forms])

    def _column(self, position: int, oid: int) -> b.ColumnVar:
        self.columns.add(position)
        return b.ColumnVar(position, known_type(oid))

    def _call(self, oid: int, operator_oid: int, type_oid: int, *forms: list[Any]) -> b.CallExpr:
        function: Any = REGISTRY.by_oid[oid]
        operator = REGISTRY.operator_by_oid[operator_oid] if operator_oid else None
        return b.CallExpr(function, self.read_all(forms), known_type(type_oid), operator)

    def _distinct(
        self,
        oid: int,
        negated: bool,  # noqa: FBT001  a member of the form
        *sides: list[Any],
    ) -> b.DistinctExpr:
        left, right = self.read_all(sides)
        return b.DistinctExpr(left, right, REGISTRY.operator_by_oid[oid], negated, BOOL)

    def _scalar_array(
        self,
        oid: int,
        use_any: bool,  # noqa: FBT001  a member of the form
        *sides: list[Any],
    ) -> b.ScalarArrayExpr:
        left, array = self.read_all(sides)
        return b.ScalarArrayExpr(REGISTRY.operator_by_oid[oid], left, array, use_any, BOOL)

    def _cast(self, method: Any, type_oid: int, form: list[Any]) -> b.CastExpr:
        operand, target = self.read(form), known_type(type_oid)
        cast = REGISTRY.find_cast(operand.type.base, target.base) if method == "function" else None
        return b.CastExpr(operand, target, method, cast)


class Arguments:
    """Stands for the context of an execution: a pushdown looks at nothing but its values."""

    __slots__ = ("parameters",)

    def __init__(self, values: bytes) -> None:
        self.parameters = tuple(map(unpack, _values.decode(values)))


class CompiledPushdown:
    """A pushdown as functions. ``positions`` are those of the columns that are looked at.

    ``filter_rows(things, rows, arguments)`` returns those things whose rows pass; ``keys(rows,
    arguments)`` the sort keys of rows, whose rules are ``specs``.
    """

    def __init__(self, form: bytes) -> None:
        """Compile a pushdown. Raises msgspec.MsgspecError."""
        pushdown = _pushdown.decode(form)
        reader = _FormReader()
        self.columns = pushdown.columns
        layout = range(len(pushdown.columns))
        conditions = reader.read_all(pushdown.conditions)
        self.filter_rows: Any = None
        self.keys: Any = None
        self.specs: list[SortSpec] = []
        if not pushdown.is_grouping:
            self.filter_rows = _filter_function(conditions, layout).call
            expressions = reader.read_all(form for form, _, _ in pushdown.order)
            self.keys = key_rows_function(expressions, layout, None, hashed=False).call
            self.specs = [
                SortSpec(sort_key(expression.type), descending, nulls_first)
                for expression, (_, descending, nulls_first) in zip(
                    expressions, pushdown.order, strict=True
                )
            ]
        else:
            groups = reader.read_all(pushdown.groups)
            calls = [self._aggregate(reader, *form) for form in pushdown.aggregates]
            sums = sums_of_averages(calls)
            self._accumulate = accumulate_function(
                groups, calls, layout, None, conditions=conditions, sums=sums
            ).call
            self._creators = [call.aggregate.create for call in calls]
        self.positions = frozenset(reader.columns)

    @staticmethod
    def _aggregate(
        reader: _FormReader, oid: int, args: tuple[Any, ...], condition: Any
    ) -> b.AggregateCall:
        aggregate: Any = REGISTRY.by_oid[oid]
        kept = None if condition is None else reader.read(condition)
        return b.AggregateCall(aggregate, reader.read_all(args), aggregate.return_type, filter=kept)

    def accumulate(
        self, rows: list[Row], arguments: Arguments, groups: dict[Any, list[Datum]]
    ) -> None:
        """Add rows to groups: lists of the group's values, then one state per aggregate."""
        creators = self._creators
        self._accumulate(rows, arguments, groups, lambda: [create() for create in creators])


def _filter_function(conditions: Sequence[Any], layout: Sequence[int]) -> Compiled:
    writer = Writer(None, columns=positions(layout))
    writer.line("out = []")
    with writer.block("for thing, r in zip(things, rows):"):
        writer.guard_all(conditions, "continue")
        writer.line("out.append(thing)")
    writer.line("return out")
    return seal(writer, "filter_rows(things, rows, context)")


def pack_groups(groups: Iterable[list[Datum]]) -> list[Any]:
    """Return the form of groups."""
    return [[pack(datum) for datum in group] for group in groups]


def unpack_groups(forms: Iterable[list[Any]]) -> list[list[Datum]]:
    """Return groups of their form."""
    return [[unpack(form) for form in group] for group in forms]
