"""Expressions as analysis leaves them.

Literals have their types, implicit casts are spelled out, LIKE and IN are operators. Stored
defaults, checks, index keys and predicates are kept in this form, so that psql and pg_dump show
what PostgreSQL shows. What has no counterpart in the bound tree stays as it was written. Source:
PostgreSQL docs, "System Catalog Information Functions".
"""

from __future__ import annotations

from itertools import chain, repeat
from typing import TYPE_CHECKING, Any, Final

import msgspec

from sql.ast import query as q
from sql.ast.sql_json import PREDICATE, QUERIES
from sql.binder import bound as b
from sql.binder.sql_json.clauses import unconverted, unenclosed
from sql.catalog.lookup.types import stored_type_name
from sql.functions.sql_json.form import JsonForm
from sql.types.base import NO_TYPMOD
from sql.types.catalog import (
    ANY,
    BOOL,
    BPCHAR,
    FLOAT4,
    INT2VECTOR,
    INT4,
    NAME,
    NUMERIC,
    OIDVECTOR,
    TEXT,
    UNKNOWN,
    type_by_name,
)
from sql.types.io import text_input, text_output

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.functions.registry import Operator

_HIDING_CASTS: Final = (
    "trim",
    "substring",
    "overlay",
    "position",
    "normalize",
    "is_normalized",
    "at_time_zone",
)
"""The special forms of calls in which PostgreSQL shows no implicit casts."""


def analyzed(
    expression: q.Expression, bound: b.BoundExpr, *, implicit: bool = False
) -> q.Expression:
    """Return the expression with the types that binding found.

    ``implicit`` shows its outermost implicit casts too.
    """
    casts: list[b.CastExpr] = []
    while isinstance(bound, b.CastExpr) and not bound.explicit:
        casts.append(bound)
        bound = bound.operand
    literal = expression
    while isinstance(literal, q.TypeCast):
        literal = literal.operand
    if isinstance(literal, q.StringLiteral) and casts and _reads_literal(casts[-1]):
        bound = casts.pop()  # A literal that is read only when it is used, like 'epoch'.
    change = _CHANGES.get(type(expression))
    result = expression if change is None else change(expression, bound)
    if not implicit:
        return result
    if isinstance(expression, q.NullLiteral):
        result = _null(expression, bound)
    elif isinstance(expression, q.IntegerLiteral | q.NumericLiteral):
        result = _folded(expression, result, bound)
    elif (isinstance(expression, q.TypeCast) and _has_folded_cast(expression, bound)) or (
        isinstance(expression, q.RowConstructor) and bound.type.kind == "c" and not _may_cut(bound)
    ):
        result = q.TypeCast(result, stored_type_name(bound.type))
    for cast in reversed(casts):
        if cast.type.descriptor_id and _may_cut(cast):
            break
        if cast.method == "relabel" and cast.operand.type in (INT2VECTOR, OIDVECTOR):
            continue  # PostgreSQL takes these for arrays as they are.
        if cast.method != "typmod" and cast.operand.type is not cast.type:
            result = q.TypeCast(result, stored_type_name(cast.type))
    return result


def analyzed_in_statement(
    expression: q.Expression,
    bound: b.BoundExpr,
    is_argument: bool = False,  # noqa: FBT001, FBT002 - ``sql.binder.stored.view.Analyze``
) -> q.Expression:
    """Return an expression of a view, rule or standard body: there a bare NULL has a type too."""
    if is_argument:
        return analyzed(expression, bound, implicit=True)
    if isinstance(expression, q.NullLiteral):
        return _null(expression, bound.operand if isinstance(bound, b.CastExpr) else bound)
    return analyzed(expression, bound)


def _reads_literal(cast: b.CastExpr) -> bool:
    is_text = isinstance(cast.operand, b.Const) and cast.operand.type in (TEXT, UNKNOWN)
    return cast.method == "text" and is_text


def _may_cut(bound: b.BoundExpr) -> bool:
    """Tell whether a cast, once spelled out, would cut a string that it now refuses as too long."""
    if isinstance(bound, b.RowExpr):
        return any(map(_may_cut, bound.items))
    if not isinstance(bound, b.CastExpr) or bound.explicit:
        return False
    has_length = bound.typmod >= 0 and (bound.type.element or bound.type).category in "SV"
    return has_length or _may_cut(bound.element or bound.operand)


def _null(node: q.NullLiteral, bound: b.BoundExpr) -> q.Expression:
    return node if bound.type is UNKNOWN else q.TypeCast(node, stored_type_name(bound.type))


def _operands(
    expressions: tuple[q.Expression, ...], bounds: tuple[b.BoundExpr, ...]
) -> tuple[q.Expression, ...] | None:
    """Return operands with their implicit casts; None if the trees differ."""
    if len(expressions) != len(bounds):
        return None
    return tuple(
        analyzed(e, bound, implicit=True) for e, bound in zip(expressions, bounds, strict=True)
    )


def _string(node: q.StringLiteral, bound: b.BoundExpr) -> q.Expression:
    sql_type = bound.type
    if sql_type.name == "unknown" or bound.type.kind == "p" or isinstance(bound, b.ArrayExpr):
        return node
    text = node.value
    if isinstance(bound, b.Const) and bound.value is not None:
        if sql_type.name == "bool":
            return q.BooleanLiteral(bool(bound.value))
        if sql_type.category not in "SZE" and not sql_type.name.startswith("reg"):
            text = text_output(sql_type)(bound.value)
        if sql_type is INT4 and text.isdecimal():
            return q.IntegerLiteral(bound.value)
        if sql_type is NUMERIC and text[0].isdecimal() and "." in text:
            return q.NumericLiteral(text)
    return q.TypeCast(q.StringLiteral(text, node.span), stored_type_name(sql_type))


def _integer_type(node: q.IntegerLiteral) -> str:
    return "int4" if -(2**31) <= node.value < 2**31 else "int8"


def _integer(node: q.IntegerLiteral, _bound: b.BoundExpr) -> q.Expression:
    name = _integer_type(node)
    if node.value < 0 or name == "int8":
        return q.TypeCast(q.StringLiteral(str(node.value)), q.TypeName(name))
    return node


def _numeric(node: q.NumericLiteral, _bound: b.BoundExpr) -> q.Expression:
    if node.text.startswith("-"):
        return q.TypeCast(q.StringLiteral(node.text), q.TypeName("numeric"))
    return node


def _folded(
    literal: q.IntegerLiteral | q.NumericLiteral, shown: q.Expression, bound: b.BoundExpr
) -> q.Expression:
    """Show the implicit cast that binding has carried out on a literal."""
    own: tuple[str, ...] = "numeric", "int8"
    if isinstance(literal, q.IntegerLiteral):
        own = (_integer_type(literal),)
    if not isinstance(bound, b.Const) or bound.type.name in own:
        return shown
    return q.TypeCast(shown, stored_type_name(bound.type))


def _has_folded_cast(node: q.TypeCast, bound: b.BoundExpr) -> bool:
    """Tell whether binding has gone on to convert a constant from the type that is written."""
    if not isinstance(bound, b.Const) or bound.type.descriptor_id:
        return False
    written, found = node.type_name, stored_type_name(bound.type)
    if written.name == UNKNOWN.name:
        return False
    if written.type_id:
        return written.type_id != found.type_id
    named = bound.type.element if written.array_dimensions else bound.type
    return named is None or written.name != named.name


def _before_folding(node: q.TypeCast) -> q.Expression:
    """Return a typed literal as its written type prints it, such as ``'10.1.0.0/16'::cidr``.

    No setting changes how it reads, or binding would not have folded it.
    """
    name, literal = node.type_name, node.operand
    written = None if name.array_dimensions or name.modifiers else type_by_name(name.name)
    if written is None or not isinstance(literal, q.StringLiteral):
        return node
    if written.category not in "DIN" or written.name.startswith("reg"):
        return node
    return _cast(node, b.Const(text_input(written)(literal.value, NO_TYPMOD), written))


def _cast(node: q.TypeCast, bound: b.BoundExpr) -> q.Expression:
    operand = node.operand
    if _has_folded_cast(node, bound):
        return _before_folding(node)
    if isinstance(bound, b.CastExpr):
        inner = bound.operand
        if bound.method == "text" and isinstance(operand, q.StringLiteral):
            return node  # A literal that is read only when it is used, and has a modifier.
        while bound.type.kind == "d" and isinstance(inner, b.CastExpr) and inner.span == bound.span:
            inner = inner.operand  # The way to the domain's base type is not shown.
        return msgspec.structs.replace(node, operand=analyzed_in_statement(operand, inner))
    if isinstance(operand, q.ArrayConstructor) and isinstance(bound, b.ArrayExpr):
        is_flat = not any(e.type.is_array or e.type.descriptor_id for e in bound.elements)
        is_plain = not node.type_name.modifiers and bound.type not in (INT2VECTOR, OIDVECTOR)
        if operand.elements and is_flat and is_plain and bound.typmod < 0:
            return q.ArrayConstructor(tuple(map(_element, operand.elements, bound.elements)))
    if isinstance(operand, q.RowConstructor):
        return msgspec.structs.replace(node, operand=_row(operand, bound))
    if isinstance(operand, q.StringLiteral) and isinstance(bound, b.Const):
        shown = _string(operand, bound)
        if isinstance(shown, q.TypeCast):
            return msgspec.structs.replace(node, operand=shown.operand)
        return node if node.type_name.modifiers else shown
    return node


def _element(node: q.Expression, bound: b.BoundExpr) -> q.Expression:
    """Return an element of ``ARRAY[...]::type[]`` with the cast, which is each element's."""
    wanted = stored_type_name(bound.type)
    if isinstance(node, q.TypeCast):
        own = node.type_name
        is_alike = (own.name, own.type_id) == (wanted.name, wanted.type_id)
        may_differ = own.modifiers or own.fields or own.schema not in ("", "pg_catalog")
        return _cast(node, bound) if is_alike and not may_differ else q.TypeCast(node, wanted)
    if isinstance(node, q.StringLiteral):
        return _cast(q.TypeCast(node, wanted), bound)
    if isinstance(bound, b.CastExpr):
        return q.TypeCast(analyzed(node, bound.operand), wanted)
    shown = analyzed(node, bound)
    return shown if _needs_no_cast(node, bound) else q.TypeCast(shown, wanted)


def _needs_no_cast(node: q.Expression, bound: b.BoundExpr) -> bool:
    """Tell whether an element is known to have the array's type by itself, without a modifier.

    Binding folds a cast into a constant, as in ``ARRAY[-1.5::float8]::integer[]``. The bound
    constant then says nothing of the type that was written, which only a literal reveals.
    """
    if not isinstance(bound, b.Const):
        return bound.typmod < 0
    if isinstance(node, q.IntegerLiteral):
        return bound.type.name == _integer_type(node)
    if isinstance(node, q.NumericLiteral):
        return bound.type is NUMERIC
    return isinstance(node, q.BooleanLiteral) and bound.type is BOOL


def _unary(node: q.UnaryOp, bound: b.BoundExpr) -> q.Expression:
    found = _operands((node.operand,), bound.args) if isinstance(bound, b.CallExpr) else None
    return node if found is None else msgspec.structs.replace(node, operand=found[0])


def _binary(node: q.BinaryOp, bound: b.BoundExpr) -> q.Expression:
    found = (
        _operands((node.left, node.right), bound.args) if isinstance(bound, b.CallExpr) else None
    )
    return node if found is None else msgspec.structs.replace(node, left=found[0], right=found[1])


def _call(node: q.FunctionCall, bound: b.BoundExpr) -> q.Expression:
    bound = unenclosed(bound)
    if isinstance(bound, b.CallExpr) and isinstance(bound.function, JsonForm) and node.json:
        return _json_form(node, bound.function, bound.args)
    if not isinstance(bound, b.CallExpr) or node.syntax == "extract":
        return node
    function, given = bound.function, bound.args
    is_called = function.call is not None or function.name == node.name[-1]
    if any(node.arg_names):
        by_name = dict(zip(function.arg_names, given, strict=False))
        if not by_name.keys() >= set(node.arg_names) - {""}:
            return node
        given = tuple(
            by_name[name] if name else given[at] for at, name in enumerate(node.arg_names)
        )
    elif is_called and len(node.args) < len(given):
        given = given[: len(node.args)]  # The others are defaults.
    elif is_called and function.variadic and not node.variadic and _is_packed(bound):
        fixed = len(given) - 1
        args = *node.args[:fixed], q.ArrayConstructor(node.args[fixed:])
        node = msgspec.structs.replace(node, args=args, variadic=True)
    if len(node.args) != len(given):
        return node
    declared = chain(function.arg_types, repeat(function.arg_types[-1] if given else ANY))
    if node.syntax == "substring" and [each.category for each in function.arg_types] == ["S", "S"]:
        node = msgspec.structs.replace(node, name=("substring",), syntax="")  # By a pattern.
    hides_casts = node.syntax in _HIDING_CASTS
    args = tuple(
        _untyped(arg)
        if wanted is ANY and not node.syntax and isinstance(arg, q.StringLiteral | q.NullLiteral)
        else analyzed_in_statement(arg, each, not hides_casts)
        for arg, each, wanted in zip(node.args, given, declared, strict=False)
    )
    return msgspec.structs.replace(node, args=args)


def _untyped(literal: q.StringLiteral | q.NullLiteral) -> q.Expression:
    """Return a literal for a parameter of type "any", which gives it no type."""
    is_null = isinstance(literal, q.NullLiteral)
    return q.TypeCast(literal, stored_type_name(UNKNOWN)) if is_null else literal


def _json_form(
    node: q.FunctionCall, form: JsonForm, given: tuple[b.BoundExpr, ...]
) -> q.Expression:
    """Show the casts of paths, DEFAULTs and tested strings, but no conversions to JSON."""
    if form.name != node.name[-1]:  # The node is json(x) as a cast that changes nothing.
        return node
    args = []
    for at, (arg, bound) in enumerate(zip(node.args, map(unenclosed, given), strict=True)):
        if form.name in QUERIES:
            shows_casts = at == 1 or at >= 2 + len(form.clauses.passing)
        else:
            is_test = form.name == PREDICATE or (form.name == "json" and form.clauses.unique_keys)
            shows_casts = is_test and unconverted(bound).type.category == "S"
        args.append(
            analyzed(arg, bound, implicit=True)
            if shows_casts
            else analyzed_in_statement(arg, bound)
        )
    return msgspec.structs.replace(node, args=tuple(args))


def _is_packed(call: b.CallExpr) -> bool:
    """Tell whether the last arguments of a variadic function have become one array."""
    declared = call.function.arg_types
    return declared[-1] is not ANY and len(call.args) == len(declared)


def _row(node: q.RowConstructor, bound: b.BoundExpr) -> q.Expression:
    has_star = any(
        isinstance(item, q.Star) or (isinstance(item, q.FieldSelect) and item.field == "*")
        for item in node.items
    )
    if has_star or not isinstance(bound, b.RowExpr):
        return node
    if bound.type.kind != "c":
        return msgspec.structs.replace(node, explicit=True)
    found = _operands(node.items, bound.items)
    return node if found is None else q.RowConstructor(found, explicit=True)


def _field(node: q.FieldSelect, bound: b.BoundExpr) -> q.Expression:
    if not isinstance(bound, b.FieldExpr) or not isinstance(node.operand, q.FunctionCall):
        return node
    shown = node.operand if node.field == "*" else analyzed(node.operand, bound.operand)
    return node if shown is node.operand else msgspec.structs.replace(node, operand=shown)


def _distinct(node: q.IsDistinctFrom, bound: b.BoundExpr) -> q.Expression:
    if not isinstance(bound, b.DistinctExpr) or isinstance(node.left, q.RowConstructor):
        return node
    left = analyzed(node.left, bound.left, implicit=True)
    made = q.IsDistinctFrom(left, analyzed(node.right, bound.right, implicit=True), negated=False)
    return q.Not(made) if node.negated else made


def _null_if(node: q.NullIf, bound: b.BoundExpr) -> q.Expression:
    if not isinstance(bound, b.NullIfExpr) or not isinstance(bound.comparison, b.CallExpr):
        return node
    right = analyzed(node.right, bound.comparison.args[1], implicit=True)
    return q.NullIf(analyzed(node.left, bound.left, implicit=True), right)


def _boolean(node: q.And | q.Or, bound: b.BoundExpr) -> q.Expression:
    found = _operands(node.operands, bound.operands) if isinstance(bound, b.BoolExpr) else None
    return node if found is None else msgspec.structs.replace(node, operands=found)


def _not(node: q.Not, bound: b.BoundExpr) -> q.Expression:
    if not isinstance(bound, b.BoolExpr) or bound.kind != "not":
        return node
    return q.Not(analyzed(node.operand, bound.operands[0]))


def _test(node: q.IsNull | q.BooleanTest, bound: b.BoundExpr) -> q.Expression:
    if isinstance(node.operand, q.RowConstructor):
        node = msgspec.structs.replace(
            node, operand=msgspec.structs.replace(node.operand, explicit=True)
        )
    if not isinstance(bound, b.NullTestExpr | b.BooleanTestExpr):
        return node
    return msgspec.structs.replace(
        node, operand=analyzed(node.operand, bound.operand, implicit=True)
    )


def _between(node: q.Between, bound: b.BoundExpr) -> q.Expression:
    if node.symmetric or not isinstance(bound, b.BoolExpr) or len(bound.operands) != 2:
        return node
    names = ("<", ">") if node.negated else (">=", "<=")
    if bound.kind != ("or" if node.negated else "and"):
        return node
    made = tuple(
        _binary(q.BinaryOp(q.OperatorName(name), node.operand, limit), part)
        for name, limit, part in zip(names, (node.low, node.high), bound.operands, strict=True)
    )
    return q.Or(made) if node.negated else q.And(made)


def _operator_name(operator: Operator) -> q.OperatorName:
    return q.OperatorName(operator.name, operator_id=0 if operator.is_builtin else operator.oid)


def _like(node: q.Like, bound: b.BoundExpr) -> q.Expression:
    if node.escape is not None or node.kind == "similar" or not isinstance(bound, b.CallExpr):
        return node
    if bound.operator is None or len(bound.args) != 2:
        return node
    name = _operator_name(bound.operator)
    return _binary(q.BinaryOp(name, node.operand, node.pattern), bound)


def _in_list(node: q.InList, bound: b.BoundExpr) -> q.Expression:
    if isinstance(bound, b.CallExpr) and bound.operator is not None and len(node.items) == 1:
        name = _operator_name(bound.operator)
        return _binary(q.BinaryOp(name, node.operand, node.items[0]), bound)
    if not isinstance(bound, b.ScalarArrayExpr):
        return node
    array, cast = bound.array, None
    if isinstance(array, b.CastExpr):
        array, cast = array.operand, stored_type_name(array.type)
    items = _operands(node.items, array.elements) if isinstance(array, b.ArrayExpr) else None
    if items is None or not isinstance(array, b.ArrayExpr):
        return node
    made = q.ArrayConstructor(tuple(map(_list_item, items, array.elements)))
    return q.QuantifiedComparison(
        _operator_name(bound.operator),
        analyzed(node.operand, bound.left, implicit=True),
        "any" if bound.use_any else "all",
        made if cast is None else q.TypeCast(made, cast),
    )


def _list_item(node: q.Expression, bound: b.BoundExpr) -> q.Expression:
    """Show the cast of a computed constant where a comparison without it gives another answer.

    In ``c IN ('a' || 'b ', 'x')``, for a ``c`` of type character, the array would be of texts.
    """
    is_computed = isinstance(bound, b.Const) and not isinstance(node, q.TypeCast)
    is_lossy = bound.type in (BPCHAR, FLOAT4, NAME)
    return q.TypeCast(node, stored_type_name(bound.type)) if is_computed and is_lossy else node


def _array(node: q.ArrayConstructor, bound: b.BoundExpr) -> q.Expression:
    found = _operands(node.elements, bound.elements) if isinstance(bound, b.ArrayExpr) else None
    return node if found is None else msgspec.structs.replace(node, elements=found)


def _quantified(node: q.QuantifiedComparison, bound: b.BoundExpr) -> q.Expression:
    if not isinstance(bound, b.ScalarArrayExpr):
        return node
    return msgspec.structs.replace(
        node,
        left=analyzed(node.left, bound.left, implicit=True),
        array=analyzed(node.array, bound.array, implicit=True),
        is_written=False,
    )


def _coalesce(node: q.Coalesce | q.MinMax, bound: b.BoundExpr) -> q.Expression:
    found = None
    if isinstance(bound, b.CoalesceExpr | b.MinMaxExpr):
        found = _operands(node.args, bound.args)
    return node if found is None else msgspec.structs.replace(node, args=found)


def _case(node: q.Case, bound: b.BoundExpr) -> q.Expression:
    if not isinstance(bound, b.CaseExpr):
        return node
    operand = node.operand
    if operand is not None and bound.operand is not None:
        operand = analyzed(operand, bound.operand)
    whens = tuple(
        q.WhenClause(
            analyzed(
                when.condition,
                condition if operand is None else _compared(condition),
                implicit=operand is None or not isinstance(when.condition, q.TypeCast),
            ),
            analyzed(when.result, result, implicit=True),
        )
        for when, (condition, result) in zip(node.whens, bound.whens, strict=True)
    )
    default: q.Expression
    if node.default is None or bound.default is None:
        default = q.TypeCast(q.NullLiteral(), stored_type_name(bound.type))
    else:
        default = analyzed(node.default, bound.default, implicit=True)
    return q.Case(operand, whens, default)


def _subscript(node: q.Subscript, bound: b.BoundExpr) -> q.Expression:
    is_keyed = isinstance(bound, b.CallExpr) and bound.function.name == "key_subscript"
    if not isinstance(bound, b.CallExpr) or not is_keyed or node.lower is None:
        return node
    return msgspec.structs.replace(node, lower=analyzed(node.lower, bound.args[1], implicit=True))


def _compared(condition: b.BoundExpr) -> b.BoundExpr:
    """Return what a branch of ``CASE operand`` compares with."""
    return condition.args[1] if isinstance(condition, b.CallExpr) else condition


def _collate(node: q.Collate, bound: b.BoundExpr) -> q.Expression:
    if not isinstance(bound, b.CollateExpr):
        return node
    return msgspec.structs.replace(
        node, operand=analyzed(node.operand, bound.operand, implicit=True)
    )


_CHANGES: dict[type, Callable[[Any, Any], q.Expression]] = {
    q.Collate: _collate,
    q.StringLiteral: _string,
    q.IntegerLiteral: _integer,
    q.NumericLiteral: _numeric,
    q.TypeCast: _cast,
    q.UnaryOp: _unary,
    q.BinaryOp: _binary,
    q.FunctionCall: _call,
    q.And: _boolean,
    q.Or: _boolean,
    q.Not: _not,
    q.IsNull: _test,
    q.BooleanTest: _test,
    q.Between: _between,
    q.Like: _like,
    q.InList: _in_list,
    q.Coalesce: _coalesce,
    q.MinMax: _coalesce,
    q.Case: _case,
    q.Subscript: _subscript,
    q.RowConstructor: _row,
    q.FieldSelect: _field,
    q.IsDistinctFrom: _distinct,
    q.NullIf: _null_if,
    q.ArrayConstructor: _array,
    q.QuantifiedComparison: _quantified,
}
