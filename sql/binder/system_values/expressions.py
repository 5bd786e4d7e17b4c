"""The allow-list for expressions: what may be computed from a ``ctid`` or an ``xmin``.

A value may be passed on, cast without loss, packed into a larger value, tested for NULL, and
compared for equality. A ``ctid`` may also be compared by order (``ordering``).
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.binder.system_values import ordering
from sql.binder.system_values.marks import Mark, merged, of_row
from sql.binder.system_values.refusals import refused, refused_for_storing
from sql.binder.system_values.sources import given, given_rows, is_unrenewed, read_column
from sql.binder.tree import walk
from sql.catalog.base import FIRST_USER_ID
from sql.functions.columns import system_columns as calls
from sql.functions.registry import Function
from sql.types.catalog import BOOL, FLOAT8, INT4, INT8, JSON, JSONB, NUMERIC, OID, TID, XID, XID8

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.binder.system_values.flow import ValueFlow
    from sql.functions.registry import Operator
    from sql.types.base import Datum, SqlType

_IGNORING: Final = frozenset(
    (
        *("array_length", "array_lower", "array_upper", "cardinality", "count", "num_nonnulls"),
        *("num_nulls", "pg_typeof"),
    )
)
"""Functions, aggregates and window functions whose results do not depend on the values."""
_PASSING: Final = frozenset(
    (
        *("any_value", "array_agg", "array_append", "array_cat", "array_prepend", "first_value"),
        *("lag", "last_value", "lead", "nth_value", "unnest"),
    )
)
"""Those that return their arguments, or put them into arrays, or take them out."""
_PACKING: Final = frozenset(
    (
        *("anytextcat", "array_to_json", "array_to_string", "concat", "concat_ws", "format", "md5"),
        *("json_agg", "json_build_array", "json_build_object", "json_object_agg", "jsonb_agg"),
        *("jsonb_build_array", "jsonb_build_object", "jsonb_concat", "jsonb_delete", "jsonb_set"),
        *("jsonb_object_agg", "quote_literal", "quote_nullable", "row_to_json", "string_agg"),
        *("textanycat", "textcat", "to_json", "to_jsonb"),
    )
)
"""Those whose results contain the values."""
_NUMBERS: Final = frozenset((INT4, INT8, NUMERIC, FLOAT8, OID, XID8))
_ORDERS: Final = frozenset(("<", "<=", ">", ">="))
_ORDERING_TIDS: Final = frozenset(
    ("bttidcmp", "tidge", "tidgt", "tidlarger", "tidle", "tidlt", "tidsmaller")
)


def _element(sql_type: SqlType) -> SqlType:
    return (sql_type.base.element or sql_type).base


def is_number(mark: Mark, sql_type: SqlType) -> bool:
    """Tell whether a value is an ``xmin`` as a number, with which anything could be computed."""
    return mark.kind != "ctid" and _element(sql_type) in _NUMBERS


def call_result(
    flow: ValueFlow, oid: int, name: str, args: Sequence[b.BoundExpr]
) -> tuple[tuple[b.BoundExpr, ...], Mark | None]:
    """Return the arguments of a call of any kind, refused if need be, and its result's mark."""
    mark, is_builtin = flow.any_mark(args), oid < FIRST_USER_ID
    if is_builtin and name in _IGNORING:
        return tuple(map(flow.address, args)), None
    if mark is None or (is_builtin and name in _PASSING):
        return tuple(given(flow, each, mark) for each in args), mark
    if is_builtin and name in _PACKING:
        return tuple(args), mark.packed()
    if is_builtin or any((m := flow.mark(each)) and is_number(m, each.type) for each in args):
        return tuple(flow.refusing(each, f"calling {name} with") for each in args), None
    flow.hand_out(mark)
    return tuple(args), None


def _call(flow: ValueFlow, original: b.CallExpr) -> b.BoundExpr:
    if (column := read_column(flow, original)) is not None:
        return column
    call: b.CallExpr = flow.below(original)
    function, operator, mark = call.function, call.operator, flow.any_mark(call.args)
    is_order = function.name in _ORDERING_TIDS or (operator and operator.name in _ORDERS)
    if mark is None and is_order and function.oid < FIRST_USER_ID:
        return replace(call, args=_self_ordered(flow, call.args))
    if mark is not None and operator is not None and operator.is_builtin:
        if operator.name in ("=", "<>"):
            if id(original) in flow.hashed:
                return replace(call, args=tuple(map(flow.bare, call.args)))
            test = replace(call, args=_equated(flow, *call.args))
            return _of_versions(flow, test, [call.args], is_equal=operator.name == "=")
        if operator.name in _ORDERS:
            return _ordered(flow, call, operator.name)
        if function.name not in _PASSING | _PACKING:
            return flow.refusing_all(call, f"applying {operator.name} to")  # type: ignore[no-any-return]
    is_age = function.name == "age" and function.arg_types == (XID,)
    if is_age and mark is not None and mark.kind == "xmin" and not mark.is_packed:
        if id(original) in flow.known.shown_makers:
            call = flow.refusing_all(call, "calling age with")
        mark = Mark("age", makers=frozenset((id(original),)))
    elif not is_domain_check(call):
        args, mark = call_result(flow, function.oid, function.name, call.args)
        if any(new is not old for new, old in zip(args, call.args, strict=True)):
            call = replace(call, args=args)
    found: b.BoundExpr = flow.marked(call, mark)
    return found


def is_domain_check(call: b.CallExpr) -> bool:
    """Tell whether a call returns its first argument as a value of a domain."""
    return call.type.kind == "d" and not call.function.oid


def _sign(age: Datum) -> Datum:
    return age if age == 0 else type(age)(1)


def _ordered(flow: ValueFlow, call: b.CallExpr, comparison: str) -> b.BoundExpr:
    """Allow ``xmin > 0``, and ``age(xmin) > 0``, which tells the transaction's own rows."""
    marks = [flow.mark(each) for each in call.args]
    if all(
        m is None or ordering.is_ctid(m, each) for m, each in zip(marks, call.args, strict=True)
    ):
        return ordering.compared(flow, call, comparison)
    for step in (1, -1):
        (value, bound), (mark, other) = call.args[::step], marks[::step]
        if mark is None or other is not None or mark.is_packed or value.type.category != "N":
            continue
        is_age = mark.kind == "age"
        if is_age:
            sign = Function(0, "sign", (value.type,), value.type, _sign)
            value = b.CallExpr(sign, (value,), value.type)
        bound = refused(bound, mark.kind, "ordering rows by", _is_zero if is_age else _is_first)
        return replace(call, args=(value, bound)[::step])
    found: b.BoundExpr = flow.refusing_all(call, "ordering rows by")
    return found


def _is_zero(bound: Datum) -> bool:
    return bool(bound == 0)


def _is_first(bound: Datum) -> bool:
    return bool(bound < calls.FIRST_XID)


def _equated(
    flow: ValueFlow, left: b.BoundExpr, right: b.BoundExpr
) -> tuple[b.BoundExpr, b.BoundExpr]:
    """Return the operands of a test for equality."""
    first, second = given(flow, left, flow.mark(right)), given(flow, right, flow.mark(left))
    return flow.bare(first), flow.bare(second)


def _of_versions(
    flow: ValueFlow, test: b.BoundExpr, pairs: Sequence[Sequence[b.BoundExpr]], *, is_equal: bool
) -> b.BoundExpr:
    """Complete a test for equality, which a row fails if it has changed during a wait.

    The row's new ``ctid`` alone would leave a small chance that it does not.
    """
    unchanged: list[b.BoundExpr] = []
    for pair in pairs:
        marks = [flow.mark(each) for each in pair]
        mark = merged(marks)
        if mark is None:
            continue
        if mark.kind == "age":
            unchanged += _only_with_zero(pair, marks)
        if not all(each and each.sources for each in marks):
            flow.found.probed |= mark.sources
        locked = [s for m in filter(None, marks) for s in m.sources if s.scan in flow.facts.locked]
        if len(locked) == 1 and locked[0] in mark.direct:  # Another lock may have the new ctid.
            unchanged += filter(None, (is_unrenewed(flow, locked[0]),))
    if not unchanged:
        return test
    tests = (b.BooleanTestExpr(each, "false", is_equal, BOOL) for each in unchanged)
    return b.BoolExpr("and" if is_equal else "or", (test, *tests), BOOL, span=test.span)


def _only_with_zero(pair: Sequence[b.BoundExpr], marks: Sequence[Mark | None]) -> list[b.BoundExpr]:
    """Return tests that fail if an age is compared with a number other than 0."""
    others = (each for each, mark in zip(pair, marks, strict=True) if mark is None)
    checked = (refused(each, "age", "calling age with", _is_zero) for each in others)
    return [b.NullTestExpr(each, negated=True, type=BOOL) for each in checked]


def _is_equality(operator: Operator) -> bool:
    return operator.is_builtin and operator.name in ("=", "<>")


def _scalar_array(flow: ValueFlow, node: b.ScalarArrayExpr) -> Any:
    node = flow.below(node)
    if flow.any_mark((node.left, node.array)) is None:
        is_order = node.operator.name in _ORDERS
        return replace(node, left=ordering.self_ordered(flow, node.left)) if is_order else node
    if not _is_equality(node.operator):
        return flow.refusing_all(node, f"applying {node.operator.name} to")
    left, array = _equated(flow, node.left, node.array)
    test = replace(node, left=left, array=array)
    return _of_versions(flow, test, [(node.left, node.array)], is_equal=node.operator.name == "=")


def _distinct(flow: ValueFlow, node: b.DistinctExpr) -> Any:
    node = flow.below(node)
    if flow.any_mark(pair := (node.left, node.right)) is None:
        return node
    left, right = _equated(flow, *pair)
    return _of_versions(flow, replace(node, left=left, right=right), [pair], is_equal=node.negated)


def _row_comparison(flow: ValueFlow, node: b.RowCompareExpr) -> Any:
    """Allow paging by a row that ends in a ``ctid``."""
    node = flow.below(node)
    pairs = [list(pair) for pair in zip(node.left, node.right, strict=True)]
    for pair in pairs:
        marked = [(each, mark) for each in pair if (mark := flow.mark(each)) is not None]
        if not all(ordering.is_ctid(mark, each) for each, mark in marked):
            return flow.refusing_all(node, "comparing rows that contain")
        if marked:
            pair[:] = ordering.compared_fields(flow, pair[0], pair[1], node.comparison)
        else:
            pair[:] = _self_ordered(flow, pair)
    left, right = zip(*pairs, strict=True)
    return replace(node, left=left, right=right)


def _self_ordered(flow: ValueFlow, values: Sequence[b.BoundExpr]) -> tuple[b.BoundExpr, ...]:
    return tuple(ordering.self_ordered(flow, each) for each in values)


def _extreme_of(flow: ValueFlow, node: b.MinMaxExpr) -> Any:
    node = flow.refusing_all(flow.below(node), "this use of")
    return replace(node, args=_self_ordered(flow, node.args))


def _below(flow: ValueFlow, node: Any, *, is_negation: bool) -> Any:
    """Visit a node's children. Under a negation, a LIMIT chooses the rows that a purge keeps."""
    flow.negations += is_negation
    node = flow.below(node)
    flow.negations -= is_negation
    return node


def _subquery(flow: ValueFlow, node: b.SubqueryExpr) -> Any:
    if node.equalities:
        tests = node.test.operands if type(node.test) is b.BoolExpr else (node.test,)
        flow.hashed.update(map(id, tests))
    node = _below(flow, node, is_negation=node.kind == "all")
    if node.kind in ("scalar", "array"):
        marks = [flow.found.columns.get(column.id) for column in node.plan.columns]
        return flow.marked(node, marks[0] if len(marks) == 1 else of_row(marks))
    pairs = [each[:2] for each in node.equalities]
    if flow.any_mark(each for pair in pairs for each in pair) is None:
        return node
    rows, equalities = node.plan, []
    for left, right, by in node.equalities:
        rows = given_rows(flow, rows, right, flow.mark(left))
        equalities.append((_equated(flow, left, right)[0], right, by))
    node = replace(node, plan=rows, equalities=tuple(equalities))
    return _of_versions(flow, node, pairs, is_equal=True)


def _cast(flow: ValueFlow, original: b.CastExpr) -> Any:
    operand = flow.visit(original.operand)
    node = original if operand is original.operand else replace(original, operand=operand)
    mark, target = flow.mark(operand), _element(node.type)
    if mark is None:
        return node
    if mark.fields and target.category in ("C", "P"):
        return flow.marked(node, mark)
    if target.category == "S" or target in (JSON, JSONB):
        is_whole = target.category == "S" and not mark.fields
        return flow.marked(node, mark if is_whole else mark.packed())
    allowed = (TID,) if mark.kind == "ctid" else (XID, *_NUMBERS)
    if mark.is_packed or target not in allowed:
        return replace(node, operand=flow.refusing(operand, f"a cast to {target.name} of"))
    if mark.kind == "xmin" and target in _NUMBERS and flow.state.is_in_program:
        # Nothing follows a number from one statement of a routine to the next, or to its caller.
        mark = mark._replace(makers=mark.makers | {id(original)})
        if id(original) in flow.known.shown_makers:
            return flow.marked(refused_for_storing(node), mark)
    return flow.marked(node, mark)


def _case(flow: ValueFlow, node: b.CaseExpr) -> Any:
    flow.operands.append(None if node.operand is None else flow.mark(flow.visit(node.operand)))
    node = flow.below(node)
    flow.operands.pop()
    mark = flow.any_mark((*(value for _, value in node.whens), node.default))
    if mark is not None:
        whens = tuple((test, given(flow, value, mark)) for test, value in node.whens)
        node = replace(node, whens=whens, default=node.default and given(flow, node.default, mark))
    return flow.marked(node, mark)


def _null_if(flow: ValueFlow, node: b.NullIfExpr) -> Any:
    flow.operands.append(flow.mark(flow.visit(node.left)))
    return flow.marked(flow.below(node), flow.operands.pop())


def _case_operand(flow: ValueFlow, node: b.CaseOperand) -> Any:
    return flow.marked(node, flow.operands[-1] if flow.operands else None)


def _passing(field: str) -> Callable[[ValueFlow, Any], Any]:
    """Return the rule for a node whose value is that of a field, or of any in it."""

    def rule(flow: ValueFlow, node: Any) -> Any:
        node = flow.below(node)
        values = getattr(node, field)
        mark = flow.any_mark(values if type(values) is tuple else (values,))
        if mark is not None and type(values) is tuple:
            node = replace(node, **{field: tuple(given(flow, each, mark) for each in values)})
        return flow.marked(node, mark)

    return rule


def _row(flow: ValueFlow, node: b.RowExpr) -> Any:
    node = flow.below(node)
    return flow.marked(node, of_row([flow.mark(each) for each in node.items]))


def _field(flow: ValueFlow, node: b.FieldExpr) -> Any:
    node = flow.below(node)
    mark = flow.mark(node.operand)
    return flow.marked(node, mark and mark.field(node.index))


def _null_test(flow: ValueFlow, node: b.NullTestExpr) -> Any:
    node = flow.below(node)
    bare = flow.address(node.operand)
    return node if bare is node.operand else replace(node, operand=bare)


def _boolean(flow: ValueFlow, node: b.BoolExpr) -> Any:
    """Test the order of two rows last, so that only the duplicates among them are asked for it."""
    node = _below(flow, node, is_negation=node.kind == "not")
    if node.kind != "and" or not flow.fallible:
        return node
    order = sorted(node.operands, key=lambda each: any(id(n) in flow.fallible for n in walk(each)))
    return replace(node, operands=tuple(order))


RULES: Final[dict[type, Callable[[ValueFlow, Any], Any]]] = {
    b.ArrayExpr: _passing("elements"),
    b.BoolExpr: _boolean,
    b.CallExpr: _call,
    b.CaseExpr: _case,
    b.CaseOperand: _case_operand,
    b.CastExpr: _cast,
    b.CoalesceExpr: _passing("args"),
    b.CollateExpr: _passing("operand"),
    b.DistinctExpr: _distinct,
    b.FieldExpr: _field,
    b.MinMaxExpr: _extreme_of,
    b.NullIfExpr: _null_if,
    b.NullTestExpr: _null_test,
    b.RowCompareExpr: _row_comparison,
    b.RowExpr: _row,
    b.ScalarArrayExpr: _scalar_array,
    b.SubqueryExpr: _subquery,
    b.SubscriptExpr: _passing("operand"),
}
