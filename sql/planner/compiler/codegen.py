"""Bound expressions to Python functions, by way of source text.

The source consists of fixed words, numbers made here and templates of built-in functions;
constants, names and whatever else a user wrote travel in the namespace (``c0``, ``c1``...),
never in the text. The code is statements over local names, so that AND, OR, CASE and COALESCE
evaluate lazily; strict functions answer None without a call. A column that is not in the given
layout belongs to an enclosing query and is read from the slots (``sql.executor.node``).

Shapes: batch function ``f(rows, context) -> list``, row function ``f(row, context)``, value
function ``f(context)``. A function is ``async def`` when it must await (sequences, sub-
queries): ``Compiled.is_async``.
"""

from __future__ import annotations

from contextlib import AbstractContextManager, nullcontext
from functools import lru_cache
from operator import itemgetter
from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.errors import SqlError
from sql.executor.row_errors import attach_rows, can_wait
from sql.functions.collated_fields import collated_row_maker, with_collations
from sql.functions.sql_json.form import DEFERRED
from sql.planner.analysis.draws import drawn_sequences, may_interfere
from sql.planner.analysis.fallible import TENTATIVE
from sql.planner.compiler import runtime
from sql.planner.compiler.parameter_lists import ParameterList, parameter_list
from sql.planner.compiler.parts import AllTrue, Outlined, TupleOf, regrouped
from sql.planner.compiler.version_reads import read_versions_first
from sql.planner.compiler.writer import (
    FALSE,
    NULL,
    TRUE,
    Compiled,
    LocalExpr,
    SourceWriter,
    SubPlanner,
    Value,
    null_tests,
    seal,
)
from sql.planner.walk import (
    called_functions,
    free_columns,
    has_effects,
    has_subquery,
    is_decided,
    row_subquery_id,
    used_columns,
)
from sql.types.array import ArrayValue
from sql.types.base import NO_TYPMOD, SqlType
from sql.types.catalog import INT2, INT4, INT8
from sql.types.compare import compatible, hash_key, sort_key
from sql.types.io import is_own_text, plain_text_input, text_input, text_output
from sql.types.record import RecordValue
from sql.types.typmod import apply_typmod

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.planner.compiler.subplan import SubPlan

OR_CHAIN_MAX: Final = 8


class Writer(SourceWriter):
    """Writes every class of bound expression."""

    __slots__ = ()

    def _emit_by_class(self, expression: Any) -> Value:
        return _HANDLERS[type(expression)](self, expression)


# One function per class of bound expression.


def _const(writer: Writer, expression: b.Const) -> Value:
    value = expression.value
    if value is None:
        return NULL
    if value is True:
        return TRUE
    if value is False:
        return FALSE
    return Value(writer.constant(value), nullable=False)


def _parameter(writer: Writer, expression: b.ParameterRef) -> Value:
    writer.uses_parameters = True
    return writer.assign(f"p[{expression.index:d}]")


def _column(writer: Writer, expression: b.ColumnVar) -> Value:
    return writer.column(expression)


def _local(_writer: Writer, expression: LocalExpr) -> Value:
    return Value(expression.code, expression.nullable)


def _call(writer: Writer, expression: b.CallExpr) -> Value:
    """Chains such as ``a || b || c`` nest to the left: they are followed without recursion."""
    if expression.function is DEFERRED:
        return writer.emit_deferred(expression.args[0])
    if expression.function is TENTATIVE:
        return _tentative(writer, expression.args[0])
    spine = [expression]
    while spine[-1].args and isinstance(spine[-1].args[0], b.CallExpr):
        if writer.is_fixed(spine[-1].args[0]):
            break
        spine.append(spine[-1].args[0])
    value: Value | None = None
    for call in reversed(spine):
        args = [] if value is None else [value]
        args += [writer.emit(arg) for arg in call.args[len(args) :]]
        types = tuple(arg.type for arg in call.args)
        value = writer.call(call.function, args, call, types)
    assert value is not None
    return value


def _tentative(writer: Writer, condition: Any) -> Value:
    result = writer.assign("True")
    with writer.block("try:"):
        writer.line(f"{result.code} = {writer.emit(condition).code}")
    with writer.block(f"except {writer.constant(SqlError)} as error:"):
        writer.line(f"if not {writer.constant(can_wait)}(error): raise")
    return result


def _cast(writer: Writer, expression: b.CastExpr) -> Value:
    value = writer.emit(expression.operand)
    if value.code == "None" and expression.method != "function":
        return NULL
    source = expression.operand.type
    if expression.method == "function":
        assert expression.cast is not None
        assert expression.cast.function is not None
        value = writer.call(expression.cast.function, [value], expression, (source,))
    elif expression.method == "text":
        value = _cast_by_text(writer, expression, value)
    elif expression.method == "array":
        assert expression.element is not None
        element = row_function(
            _cast_element_body(expression.element), {}, writer.plan_subquery, single=True
        )
        convert = writer.constant(element.call)
        code = f"{writer.constant(runtime.cast_array)}({convert}, {value.code}, context)"
        value = writer.assign(_unless_null(value, code), nullable=value.nullable)
    if expression.typmod != NO_TYPMOD and value.code != "None":
        apply = writer.constant(apply_typmod)
        target = writer.constant(expression.type)
        code = f"{apply}({target}, {value.code}, {expression.typmod:d}, {expression.explicit!r})"
        value = writer.assign(_unless_null(value, code), nullable=value.nullable)
    return value


def _cast_element_body(element: b.CastExpr) -> Any:
    return [element]


def _cast_by_text(writer: Writer, expression: b.CastExpr, value: Value) -> Value:
    write = writer.constant(text_output)
    target = writer.constant(expression.type)
    operand = expression.operand
    if type(operand) is b.Const and operand.span == expression.span and operand.span.start >= 0:
        # A literal that waited for the session's settings: its errors have its place.
        literal = writer.constant(runtime.read_literal)
        place = writer.constant(operand.span)
        code = f"{literal}({target}, context.format, {value.code}, {place})"
        return writer.assign(_unless_null(value, code), nullable=value.nullable)
    text = value.code
    if not is_own_text(operand.type):
        text = f"{write}({writer.constant(operand.type)}, context.format)({text})"
    plain = plain_text_input(expression.type)
    if plain is None:
        code = f"{writer.constant(text_input)}({target}, context.format)({text}, -1)"
    else:
        code = f"{writer.constant(plain)}({text}, -1)"
    digits = _SHORT_INTEGERS.get(expression.type)
    if digits is not None and text == value.code:
        is_short = f"len({text}) < {digits:d} and {text}.isascii() and {text}.isdigit()"
        code = f"int({text}) if {is_short} else {code}"
    return writer.assign(_unless_null(value, code), nullable=value.nullable)


_SHORT_INTEGERS: Final = {INT2: 5, INT4: 10, INT8: 19}
"""So many digits may be too large for these types; fewer need no look at the limits."""


def _unless_null(value: Value, code: str) -> str:
    if value.code == "None":
        return "None"
    return f"None if {value.code} is None else {code}" if value.nullable else code


def _cast_element(writer: Writer, _expression: b.CastElement) -> Value:
    return Value("row") if not writer.cast_elements else writer.cast_elements[-1]


def _bool(writer: Writer, expression: b.BoolExpr) -> Value:
    if expression.kind == "not":
        value = writer.emit(expression.operands[0])
        return writer.assign(_unless_null(value, f"not {value.code}"), nullable=value.nullable)
    is_and = expression.kind == "and"
    if is_decided(expression):
        return FALSE if is_and else TRUE
    expression = regrouped(expression)
    first = writer.emit(expression.operands[0])
    result = writer.temp()
    writer.line(f"{result} = {first.code}")
    nullable = first.nullable
    for operand in expression.operands[1:]:
        if not nullable:
            header = f"if {result}:" if is_and else f"if not {result}:"
        else:
            header = f"if {result} is not {not is_and}:"
        with writer.block(header):
            value = writer.emit(operand)
            if not nullable:
                writer.line(f"{result} = {value.code}")
            elif is_and:
                writer.line(
                    f"{result} = {value.code} if {result} or {value.code} is False else None"
                )
            else:
                writer.line(
                    f"{result} = {value.code} if {result} is False or {value.code} else None"
                )
        nullable = nullable or value.nullable
    return Value(result, nullable)


def _all_true(writer: Writer, expression: AllTrue) -> Value:
    writer.guard_all(expression.conditions, "return False")
    return TRUE


def _null_test(writer: Writer, expression: b.NullTestExpr) -> Value:
    value = writer.emit(expression.operand)
    if expression.row:
        test = runtime.row_is_not_null if expression.negated else runtime.row_is_null
        return writer.assign(f"{writer.constant(test)}({value.code})", nullable=False)
    if not value.nullable:
        return TRUE if expression.negated else FALSE
    word = "is not" if expression.negated else "is"
    return writer.assign(f"{value.code} {word} None", nullable=False)


_BOOLEAN_WORDS: Final = {"true": "True", "false": "False", "unknown": "None"}


def _boolean_test(writer: Writer, expression: b.BooleanTestExpr) -> Value:
    value = writer.emit(expression.operand)
    word = "is not" if expression.negated else "is"
    return writer.assign(f"{value.code} {word} {_BOOLEAN_WORDS[expression.value]}", nullable=False)


def _distinct(writer: Writer, expression: b.DistinctExpr) -> Value:
    left, right = writer.emit(expression.left), writer.emit(expression.right)
    function = expression.equals.function
    call = writer.call_code(
        function, [left, right], expression, (expression.left.type, expression.right.type)
    )
    tests = " or ".join(null_tests([left, right]))
    both = f"{left.code} is {right.code}"
    if function.call is not None:  # A user's = may be NULL for two values, and then so is this.
        same = writer.assign(f"({both} if {tests} else {call})" if tests else call, nullable=True)
        differs = f"(None if {same.code} is None else not {same.code})"
        return same if expression.negated else writer.assign(differs, nullable=True)
    if expression.negated:
        code = f"({both} if {tests} else {call})" if tests else call
    else:
        code = f"(not {both} if {tests} else not {call})" if tests else f"not {call}"
    return writer.assign(code, nullable=False)


def _case(writer: Writer, expression: b.CaseExpr) -> Value:
    expression = regrouped(expression)
    if expression.operand is not None:
        writer.case_operands.append(writer.emit(expression.operand))
    result, done = writer.temp(), writer.temp()
    writer.line(f"{done} = False")
    nullable = expression.default is None
    for number, (condition, consequence) in enumerate(expression.whens):
        with writer.block(f"if not {done}:" if number else "if True:"):
            test = writer.emit(condition)
            with writer.block(f"if {test.code}:"):
                value = writer.emit(consequence)
                nullable = nullable or value.nullable
                writer.line(f"{result} = {value.code}")
                writer.line(f"{done} = True")
    with writer.block(f"if not {done}:"):
        value = NULL if expression.default is None else writer.emit(expression.default)
        nullable = nullable or value.nullable
        writer.line(f"{result} = {value.code}")
    if expression.operand is not None:
        writer.case_operands.pop()
    return Value(result, nullable)


def _case_operand(writer: Writer, _expression: b.CaseOperand) -> Value:
    return writer.case_operands[-1]


def _coalesce(writer: Writer, expression: b.CoalesceExpr) -> Value:
    expression = regrouped(expression)
    first = writer.emit(expression.args[0])
    if not first.nullable or len(expression.args) == 1:
        return first
    result = writer.temp()
    writer.line(f"{result} = {first.code}")
    nullable = True
    for arg in expression.args[1:]:
        with writer.block(f"if {result} is None:"):
            value = writer.emit(arg)
            writer.line(f"{result} = {value.code}")
        if not value.nullable:
            nullable = False
            break
    return Value(result, nullable)


def _null_if(writer: Writer, expression: b.NullIfExpr) -> Value:
    left = writer.emit(expression.left)
    writer.case_operands.append(left)
    test = writer.emit(expression.comparison)
    writer.case_operands.pop()
    return writer.assign(f"None if {test.code} else {left.code}")


def _min_max(writer: Writer, expression: b.MinMaxExpr) -> Value:
    args = writer.emit_tuple(expression.args)
    pick = writer.constant(max if expression.kind == "greatest" else min)
    key = sort_key(expression.type)
    key_code = "None" if key is None else writer.constant(key)
    return writer.assign(f"{writer.constant(runtime.extreme)}({pick}, {key_code}, {args})")


def _array(writer: Writer, expression: b.ArrayExpr) -> Value:
    alike = parameter_list(expression.elements)
    elements = (
        writer.emit_tuple(expression.elements) if alike is None else _parameters(writer, alike)
    )
    make = writer.constant(runtime.nest_arrays if expression.nested else ArrayValue)
    return writer.assign(f"{make}({elements})", nullable=False)


def _parameters(writer: Writer, alike: ParameterList) -> str:
    """Return what makes a tuple of many parameters, in one piece whatever their number."""
    writer.uses_parameters = True
    picked = f"{writer.constant(itemgetter(*alike.indexes))}(p)"
    if alike.cast is None:
        return picked
    convert = writer.constant(
        row_function([alike.cast], {}, writer.plan_subquery, single=True).call
    )
    return f"tuple([{convert}(element, context) for element in {picked}])"


def _row(writer: Writer, expression: b.RowExpr) -> Value:
    types = writer.constant(tuple(item.type for item in expression.items))
    names = writer.constant(expression.names)
    make = writer.constant(RecordValue)
    values = writer.emit_tuple(expression.items)
    code = f"{make}({values}, {types}, {names})"
    if expression.collations:
        pairs = zip(expression.names, expression.items, strict=True)
        fields = tuple((name, item.type, item.typmod) for name, item in pairs)
        collated = collated_row_maker(with_collations(fields, expression.collations))
        code = f"{writer.constant(collated)}({values})"
    presence = [writer.emit(e) for e in expression.presence]
    if not presence or not all(value.nullable for value in presence):
        return writer.assign(code, nullable=False)
    missing = " and ".join(f"{value.code} is None" for value in presence)
    return writer.assign(f"None if {missing} else {code}")


def _field(writer: Writer, expression: b.FieldExpr) -> Value:
    value = writer.emit(expression.operand)
    return writer.assign(_unless_null(value, f"{value.code}[{expression.index:d}]"))


def _subscript(writer: Writer, expression: b.SubscriptExpr) -> Value:
    array = writer.emit(expression.operand)
    parts = []
    is_slice = any(s[2] for s in expression.subscripts)
    for lower, upper, sliced in expression.subscripts:
        low = NULL if lower is None else writer.emit(lower)
        up = NULL if upper is None else writer.emit(upper)
        if not is_slice:
            parts.append(low.code if lower is not None else up.code)
        elif sliced:
            parts.append(f"({low.code}, {up.code}, {lower is not None!r}, {upper is not None!r})")
        else:  # In a slice, a plain subscript n means 1:n.
            code = low.code if lower is not None else up.code
            parts.append(f"(1, {code}, True, True)")
    if not is_slice and len(parts) == 1 and "None" not in (array.code, parts[0]):
        return _list_element(writer, array, parts[0])
    function = writer.constant(runtime.array_slice if is_slice else runtime.array_element)
    code = f"{function}({array.code}, ({', '.join(parts)},))"
    return writer.assign(_unless_null(array, code))


def _list_element(writer: Writer, array: Value, index: str) -> Value:
    name, offset = array.code, writer.temp()
    is_there = (
        f"{index} is not None and len({name}.dims) == 1"
        f" and 0 <= ({offset} := {index} - {name}.lower_bounds[0]) < {name}.dims[0]"
    )
    return writer.assign(_unless_null(array, f"{name}.elements[{offset}] if {is_there} else None"))


def _scalar_array(writer: Writer, expression: b.ScalarArrayExpr) -> Value:
    operator = expression.operator
    hashed = _constant_set(expression)
    if hashed is not None:
        return _emit_in_set(writer, expression, *hashed)
    array = expression.array
    function = operator.function
    if (
        isinstance(array, b.ArrayExpr)
        and not array.nested
        and 0 < len(array.elements) <= OR_CHAIN_MAX
        and not has_effects(array.elements)
    ):
        left = writer.emit(expression.left)
        local = LocalExpr(left.code, expression.left.type, left.nullable)
        calls = tuple(
            b.CallExpr(function, (local, element), expression.type, operator)  # type: ignore[arg-type]
            for element in array.elements
        )
        if len(calls) == 1:
            return writer.emit(calls[0])
        kind: Any = "or" if expression.use_any else "and"
        return writer.emit(b.BoolExpr(kind, calls, expression.type))
    # Functions without sub-queries may be those of a point plan, whose context outlives them.
    if writer.plan_subquery is not None and _may_hash(expression):
        return _emit_in_array(writer, expression)
    left, right = writer.emit(expression.left), writer.emit(array)
    fold = writer.constant(runtime.compare_elements)
    callee = _plain_callable(writer, expression)
    options = f"strict={function.strict!r}, stop={expression.use_any!r}"
    return writer.assign(f"{fold}({callee}, {left.code}, {right.code}, {options})")


def _plain_callable(writer: Writer, expression: b.ScalarArrayExpr) -> str:
    function = expression.operator.function
    name = writer.constant(function.implementation)
    context = "context, " if function.needs_context else ""
    types = ""
    if function.needs_types:
        element = expression.array.type.element or expression.array.type
        types = f", types={writer.constant((expression.left.type, element))}"
    if not context and not types:
        return name
    return f"lambda a, b: {name}({context}a, b{types})"


def constant_elements(array: Any) -> list[Any] | None:
    """Return the elements of a constant array expression, or None."""
    if isinstance(array, b.Const) and isinstance(array.value, ArrayValue):
        return list(array.value.elements)
    if (
        isinstance(array, b.ArrayExpr)
        and not array.nested
        and all(isinstance(e, b.Const) for e in array.elements)
    ):
        return [e.value for e in array.elements]  # type: ignore[union-attr]
    return None


def _constant_set(expression: b.ScalarArrayExpr) -> tuple[frozenset[Any], bool] | None:
    """Hash a constant IN list: (keys, has NULL)."""
    operator = expression.operator
    wanted = "=" if expression.use_any else "<>"
    if (
        operator.comparison != wanted
        or operator.left is None
        or not compatible(operator.left, operator.right)
    ):
        return None
    elements = constant_elements(expression.array)
    if elements is None or len(elements) < 2 or not is_hashable(operator.left):
        return None
    to_key = hash_key(operator.left)
    keys = frozenset(e if to_key is None else to_key(e) for e in elements if e is not None)
    return keys, None in elements


def _emit_in_set(
    writer: Writer,
    expression: b.ScalarArrayExpr,
    keys: frozenset[Any],
    has_null: bool,  # noqa: FBT001
) -> Value:
    left = writer.emit(expression.left)
    to_key = hash_key(expression.operator.right)
    key = left.code if to_key is None else f"{writer.constant(to_key)}({left.code})"
    name = writer.constant(keys)
    if has_null:
        hit = "True" if expression.use_any else "False"
        code = f"{hit} if {key} in {name} else None"
        code = f"None if {left.code} is None else ({code})" if left.nullable else code
        return writer.assign(code)
    word = "in" if expression.use_any else "not in"
    return writer.assign(_unless_null(left, f"{key} {word} {name}"), nullable=left.nullable)


def _may_hash(expression: b.ScalarArrayExpr) -> bool:
    """Tell whether = ANY or <> ALL may look into an array that is the same for every row."""
    operator = expression.operator
    return (
        operator.comparison == ("=" if expression.use_any else "<>")
        and operator.left is not None
        and compatible(operator.left, operator.right)
        and is_hashable(operator.left)
        and not used_columns(expression.array)
        and not has_subquery(expression.array)
        and not any(f.volatility == "volatile" for f in called_functions(expression.array))
    )


def _emit_in_array(writer: Writer, expression: b.ScalarArrayExpr) -> Value:
    """Hash an array when the first row asks for it.

    One that may depend on a setting is hashed again in each call of the generated function.
    """
    to_key = hash_key(expression.operator.right)
    left = writer.emit(expression.left)
    if all(each.volatility == "immutable" for each in called_functions(expression.array)):
        site = writer.constant(expression)
        found = writer.assign(f"context.cache.get({site})", nullable=False)
        kept = f"{found.code} = context.cache[{site}]"
    else:
        found = Value(kept := writer.temp(), nullable=False)
        writer.starts.append(f"    {kept} = None")
    with writer.block(f"if {found.code} is None:"):
        array = writer.emit(expression.array)
        make = writer.constant(runtime.HashedArray)
        key = "None" if to_key is None else writer.constant(to_key)
        made = f"{make}({array.code}, {key}, use_any={expression.use_any!r})"
        writer.line(f"{kept} = {made}")
    key = left.code if to_key is None else f"{writer.constant(to_key)}({left.code})"
    code = f"{found.code}.hit if {key} in {found.code}.keys else {found.code}.miss"
    if left.nullable:
        code = f"{found.code}.of_null if {left.code} is None else ({code})"
    return writer.assign(code)


_UNHASHABLE: Final = {"json", "jsonpath", "unknown", "record", "void"}


def is_hashable(sql_type: SqlType) -> bool:
    """Tell whether equality of the type is equality of its hash keys."""
    return sql_type.base.name not in _UNHASHABLE and sql_type.base.kind in "be"


def _row_compare(writer: Writer, expression: b.RowCompareExpr) -> Value:
    bool_type = expression.type
    result = writer.temp()
    done = writer.temp()
    writer.line(f"{done} = False")
    strict = expression.comparison in {"<", ">"}
    last = len(expression.left) - 1
    for at in range(last + 1):
        # Later fields are computed only if the earlier ones are equal.
        with writer.block(f"if not {done}:") if at else nullcontext():
            left, right = writer.emit(expression.left[at]), writer.emit(expression.right[at])
            a = LocalExpr(left.code, expression.left[at].type, left.nullable)
            z = LocalExpr(right.code, expression.right[at].type, right.nullable)
            equal = writer.emit(b.CallExpr(expression.equals[at].function, (a, z), bool_type))  # type: ignore[arg-type]
            with writer.block(f"if {equal.code}:"):
                if at == last:
                    writer.line(f"{result} = {not strict}")
            with writer.block("else:"):
                decide = expression.less[at]
                same = decide.comparison[:1] == expression.comparison[:1]
                sides = (a, z) if same else (z, a)
                decided = writer.emit(b.CallExpr(decide.function, sides, bool_type))  # type: ignore[arg-type]
                writer.line(f"{result} = {decided.code}")
                writer.line(f"{done} = True")
    return Value(result)


def _subquery(writer: Writer, expression: b.SubqueryExpr) -> Value:
    row_id = row_subquery_id(expression)
    if row_id is None:
        return _run_subquery(writer, expression)
    return writer.once(-row_id, lambda: _run_subquery(writer, expression))


def _run_subquery(writer: Writer, expression: b.SubqueryExpr) -> Value:
    assert writer.plan_subquery is not None, "a sub-query where none may stand"
    sub_plan = writer.plan_subquery(expression)
    writer.sub_plans.append(sub_plan)
    writer.is_async = True
    name = writer.constant(sub_plan)
    if sub_plan.hash_keys is not None:
        return _hashed_any(writer, expression, sub_plan, name)
    outer = free_columns((expression.plan, expression.test))
    for column_id in sorted(outer):
        code = writer.columns.get(column_id)
        if code is not None:
            writer.uses_slots = True
            writer.line(f"o[{column_id:d}] = {code}")
    if sub_plan.few:
        value = writer.assign(f"{name}.value_now(context)")
        writer.line(f"if {value.code} is missing: {value.code} = await {name}.evaluate(context)")
        return value
    if sub_plan.correlated or expression.kind in {"any", "all"}:
        return writer.assign(f"await {name}.evaluate(context)")
    result = writer.temp()
    writer.line(f"{result} = cached({name}, missing)")
    with writer.block(f"if {result} is missing:"):
        writer.line(f"{result} = await {name}.evaluate(context)")
    return Value(result, nullable=expression.kind == "scalar")


def _hashed_any(writer: Writer, expression: b.SubqueryExpr, sub_plan: SubPlan, name: str) -> Value:
    assert sub_plan.hash_keys is not None
    codes = []
    for (left, _, _), to_key in zip(expression.equalities, sub_plan.hash_keys, strict=True):
        value = writer.emit(left)
        if to_key is not None:
            value = writer.assign(_unless_null(value, f"{writer.constant(to_key)}({value.code})"))
        codes.append(value.code)
    hashed = writer.temp()
    writer.line(f"{hashed} = cached({name})")
    with writer.block(f"if {hashed} is None:"):
        writer.line(f"{hashed} = await {name}.hashed_result(context)")
    if len(codes) == 1:
        return writer.assign(
            f"(True if {codes[0]} in {hashed}.keys else (None if {hashed}.partial else False)) "
            f"if {codes[0]} is not None else (False if {hashed}.is_empty else None)"
        )
    return writer.assign(f"{hashed}.probe(({', '.join(codes)},))")


_HANDLERS: Final[dict[type, Callable[[Writer, Any], Value]]] = {
    b.Const: _const,
    b.ParameterRef: _parameter,
    b.ColumnVar: _column,
    LocalExpr: _local,
    Outlined: lambda writer, part: writer.emit_outlined(part.expression),
    TupleOf: lambda writer, items: writer.assign(
        writer.emit_tuple(items.expressions), nullable=False
    ),
    AllTrue: _all_true,
    b.CallExpr: _call,
    b.CastExpr: _cast,
    b.CollateExpr: lambda writer, expression: writer.emit(expression.operand),
    b.CastElement: _cast_element,
    b.BoolExpr: _bool,
    b.NullTestExpr: _null_test,
    b.BooleanTestExpr: _boolean_test,
    b.DistinctExpr: _distinct,
    b.CaseExpr: _case,
    b.CaseOperand: _case_operand,
    b.CoalesceExpr: _coalesce,
    b.NullIfExpr: _null_if,
    b.MinMaxExpr: _min_max,
    b.ArrayExpr: _array,
    b.RowExpr: _row,
    b.FieldExpr: _field,
    b.SubscriptExpr: _subscript,
    b.ScalarArrayExpr: _scalar_array,
    b.RowCompareExpr: _row_compare,
    b.SubqueryExpr: _subquery,
}

# Whole functions.


def positions(layout: Sequence[int], row: str = "r") -> dict[int, str]:
    """Map column ids to subscripts of a row variable."""
    return dict(zip(layout, _subscripts(row, len(layout)), strict=True))


@lru_cache(256)
def _subscripts(row: str, count: int) -> tuple[str, ...]:
    return tuple([f"{row}[{at:d}]" for at in range(count)])


def row_function(
    expressions: Sequence[Any],
    columns: dict[int, str],
    plan_subquery: SubPlanner | None,
    *,
    single: bool = False,
    non_null: frozenset[int] = frozenset(),
) -> Compiled:
    """Compile ``f(row, context)``.

    A tuple of the expressions, or with ``single`` the only one's value.
    """
    writer = Writer(plan_subquery, non_null, columns)
    if single:
        writer.line(f"return {writer.emit(expressions[0]).code}")
    else:
        writer.line(f"return {writer.emit_row(expressions)}")
    return seal(writer, "compute(row, context)")


def value_function(
    expressions: Sequence[Any], plan_subquery: SubPlanner | None, *, single: bool = False
) -> Compiled:
    """Compile ``f(context)`` over constants, parameters and slots only."""
    writer = Writer(plan_subquery)
    if single:
        writer.line(f"return {writer.emit(expressions[0]).code}")
    else:
        writer.line(f"return {writer.emit_tuple(expressions)}")
    return seal(writer, "compute(context)")


def condition_function(
    condition: Any, columns: dict[int, str], plan_subquery: SubPlanner | None
) -> Compiled:
    """Compile ``f(row, context) -> bool``: whether the condition is true."""
    writer = Writer(plan_subquery, columns=columns)
    writer.guard(condition, "return False")
    writer.line("return True")
    return seal(writer, "check(row, context)")


def batch_function(
    conditions: Sequence[Any],
    expressions: Sequence[Any] | None,
    layout: Sequence[int],
    plan_subquery: SubPlanner | None,
    non_null: frozenset[int] = frozenset(),
    stage_mark: object = None,
) -> Compiled:
    """Compile ``f(rows, context) -> list``.

    Rows that satisfy all conditions, projected if expressions are given. With ``stage_mark`` an
    error carries the rows that were made before it.
    """
    writer = Writer(plan_subquery, non_null, positions(layout))
    simple = _itemgetter_source(writer, conditions, expressions)
    if simple is not None:
        writer.line(simple)
        return seal(writer, "process(rows, context)")
    writer.line("out = []")
    writer.line("append = out.append")
    drawing: AbstractContextManager[None] = nullcontext()
    if (drawn := drawn_sequences(expressions or ())) and not may_interfere(conditions):
        if conditions:  # They go first, because only the rows that pass will draw.
            writer.line("passed = []")
            with writer.block("for r in rows:"):
                writer.guard_all(conditions, "continue")
                writer.line("passed.append(r)")
            writer.line("rows = passed")
            conditions = ()
        drawing = writer.block(
            f"with context.session.drawing({writer.constant(drawn)}, len(rows)):"
        )
    trying = nullcontext() if stage_mark is None else writer.block("try:")
    with trying, drawing, writer.block("for r in rows:"):
        writer.guard_all(conditions, "continue")
        writer.line(f"append({'r' if expressions is None else writer.emit_row(expressions)})")
    if stage_mark is not None:
        with writer.block(f"except {writer.constant(SqlError)} as error:"):
            attach, mark = writer.constant(attach_rows), writer.constant(stage_mark)
            writer.line(f"{attach}(error, {mark}, out)")
            writer.line("raise")
    writer.line("return out")
    read_versions_first(writer, (*conditions, *(expressions or ())), layout)
    return seal(writer, "process(rows, context)")


def _itemgetter_source(
    writer: Writer, conditions: Sequence[Any], expressions: Sequence[Any] | None
) -> str | None:
    """Plain column picking is a comprehension."""
    if conditions or expressions is None:
        return None
    codes = []
    for expression in expressions:
        if not isinstance(expression, b.ColumnVar) or expression.id not in writer.columns:
            return None
        codes.append(writer.columns[expression.id])
    display = f"({', '.join(codes)},)" if codes else "()"
    return f"return [{display} for r in rows]"
