"""Binding of scalar expressions: literals, column references, casts, conditionals, arrays, rows.

Calls are in ``calls``, comparisons of rows and lists in ``comparison``, sub-queries in
``subquery``.

Source: PostgreSQL docs, "Value Expressions", "Conditional Expressions".
"""

from __future__ import annotations

from decimal import Decimal
from typing import TYPE_CHECKING, Final

from sql.ast.query import (
    And,
    ArrayConstructor,
    BinaryOp,
    BitStringLiteral,
    BooleanLiteral,
    BooleanTest,
    Case,
    Coalesce,
    Collate,
    ColumnRef,
    DefaultMarker,
    Expression,
    FieldSelect,
    IntegerLiteral,
    IsNull,
    MinMax,
    Not,
    NullLiteral,
    NumericLiteral,
    Or,
    Parameter,
    Pinned,
    RowConstructor,
    SqlValueFunction,
    Star,
    StringLiteral,
    TypeCast,
    UnaryOp,
)
from sql.binder.bound import (
    ArrayExpr,
    BooleanTestExpr,
    BoolExpr,
    BoundExpr,
    CaseExpr,
    CaseOperand,
    CastExpr,
    CoalesceExpr,
    CollateExpr,
    Const,
    MinMaxExpr,
    NullTestExpr,
    RowExpr,
)
from sql.binder.calling.operators import EQUALS, make_operator
from sql.binder.coerce import (
    checked_input,
    coerce,
    coerce_explicit,
    coerce_to_boolean,
    coerce_to_common,
    common_type_of,
    common_typmod,
    with_typmod,
)
from sql.binder.dispatch import HANDLERS, bind
from sql.binder.expressions.calls import call_by_name, forbid_sets
from sql.binder.expressions.comparison import bind_row_operator
from sql.binder.expressions.system_columns import has_version_column, version_column
from sql.binder.item_references import qualified_item, row_item, whole_row
from sql.binder.literals.literal import bit_const, with_built_in_oid
from sql.binder.row_shapes import field_named, note_field
from sql.binder.scopes.scope import (
    find_column,
    find_item,
    is_hidden,
    located,
    missing_column,
    system_column,
)
from sql.binder.sorting import require_ordering
from sql.binder.state import note_column, note_qualifier
from sql.binder.system_tables import bare_unlisted_column, unlisted_column
from sql.binder.targets import expand_row_items
from sql.binder.tree import location
from sql.binder.variables import bind_numbered, bind_variable
from sql.catalog.base import FIRST_USER_ID
from sql.catalog.descriptor import PG_CATALOG_ID
from sql.catalog.descriptors.collations import user_collation_id
from sql.catalog.lookup.collation_names import collation_by_id, collation_in, collation_named
from sql.catalog.lookup.type_names import resolve_type
from sql.errors import (
    AmbiguousColumn,
    CannotCoerce,
    DatatypeMismatch,
    FeatureNotSupported,
    IndeterminateDatatype,
    SqlError,
    SqlSyntaxError,
    UndefinedColumn,
    UndefinedObject,
    UndefinedParameter,
    WrongObjectType,
)
from sql.functions.texts.collated import collatable
from sql.types.base import NO_TYPMOD
from sql.types.catalog import (
    BOOL,
    DATE,
    INT4,
    INT8,
    INTERVAL,
    NUMERIC,
    RECORD,
    TEXT,
    TIME,
    TIMESTAMP,
    TIMESTAMPTZ,
    TIMETZ,
    UNKNOWN,
    is_row,
)
from sql.types.numbers.numeric import numeric_in
from sql.types.typmod import typmod_in

if TYPE_CHECKING:
    from sql.binder.scopes.scope import Scope
    from sql.binder.state import BindState
    from sql.span import Span
    from sql.types.base import SqlType

INT4_MAX: Final = 2**31 - 1
INT8_MAX: Final = 2**63 - 1
PARAMETERS_MAX: Final = 65535


# --- literals and parameters ---


def integer_const(value: int, span: Span) -> Const:
    """Make an int4, int8 or numeric constant, whichever holds the value."""
    if -INT4_MAX - 1 <= value <= INT4_MAX:
        return Const(value, INT4, span=span)
    if -INT8_MAX - 1 <= value <= INT8_MAX:
        return Const(value, INT8, span=span)
    return Const(Decimal(value), NUMERIC, span=span)


def _integer(_: BindState, node: IntegerLiteral, __: Scope) -> BoundExpr:
    return integer_const(node.value, node.span)


def _numeric(_: BindState, node: NumericLiteral, __: Scope) -> BoundExpr:
    return numeric_const(node.text, node.span)


def numeric_const(text: str, span: Span) -> Const:
    """Make the constant of a number's text.

    An integer type where it has the form of one and fits.
    """
    value = numeric_in(text)
    if text.lstrip("-").isdigit() and value.copy_abs() <= INT8_MAX + 1:
        return integer_const(int(value), span)
    return Const(value, NUMERIC, span=span)


def _string(_: BindState, node: StringLiteral, __: Scope) -> BoundExpr:
    return Const(node.value, UNKNOWN, span=node.span)


def _bit_string(_: BindState, node: BitStringLiteral, __: Scope) -> BoundExpr:
    return bit_const(node.digits, node.span)


def _boolean(_: BindState, node: BooleanLiteral, __: Scope) -> BoundExpr:
    return Const(node.value, BOOL, span=node.span)


def _null(_: BindState, node: NullLiteral, __: Scope) -> BoundExpr:
    return Const(None, UNKNOWN, span=node.span)


def _parameter(state: BindState, node: Parameter, __: Scope) -> BoundExpr:
    if state.variables is not None:
        return bind_numbered(state, node)
    is_beyond = state.parameters.is_count_fixed and node.number > len(state.parameters.types)
    if is_beyond or not 0 < node.number <= PARAMETERS_MAX:
        raise UndefinedParameter(f"there is no parameter ${node.number}", span=node.span)
    reference = state.parameters.reference(node.number, node.span)
    return checked_input(state.catalog, reference) if reference.type.descriptor_id else reference


# --- columns ---


def _column(state: BindState, node: ColumnRef, scope: Scope) -> BoundExpr:
    if state.forbidden_column:
        if node.parts == ("system_user",):
            return _system_user(state, node, scope)
        raise FeatureNotSupported(state.forbidden_column, span=node.span)
    parts = node.parts
    if state.variables is not None and (variable := bind_variable(state, parts, node.span, scope)):
        return variable
    if len(parts) == 1:
        name = parts[0]
        found = find_column(scope, name, node.span)
        if found is not None:
            level, item, position = found
            expression = item.expressions[position]
            note_column(state, level, item, expression)
            if state.recorder is not None:
                note_qualifier(state.recorder, node, level, item, scope)
            return located(expression, node.span)
        return _unqualified_other(state, node, scope)
    return _qualified(state, parts, node.span, scope)


def _unqualified_other(state: BindState, node: ColumnRef, scope: Scope) -> BoundExpr:
    (name,), span = node.parts, node.span
    level: Scope | None = scope
    while level is not None:
        having = [
            item
            for item in level.items
            if item.columns_visible
            and (level.lateral_active or not item.lateral_only)
            and has_version_column(level, item, name)
        ]
        if len(having) > 1:
            raise AmbiguousColumn(f'column reference "{name}" is ambiguous', span=span)
        if having:
            if state.recorder is not None and not is_hidden(having[0], level, scope):
                state.recorder.qualifiers[id(node)] = having[0].alias
            return version_column(state, level, having[0], name, span)
        for item in level.items:
            if item.columns_visible and not item.lateral_only:
                system = system_column(item, name, span)
                if system is not None:
                    state.needs.note_system_column(item, name)
                    note_column(state, level, item, system)
                    return system
        level = level.parent
    relation = find_item(scope, name, span)
    if relation is not None:
        if state.recorder is not None and not relation[1].whole_row_scalar:
            state.recorder.rows.add(id(node))
        return whole_row(state, *relation, span)
    if unlisted := bare_unlisted_column(state, node, scope):
        return unlisted
    if name == "system_user":
        return _system_user(state, node, scope)
    raise missing_column(scope, "", name, span)


def _system_user(state: BindState, node: ColumnRef, scope: Scope) -> BoundExpr:
    """Bind SYSTEM_USER. The word is not reserved, so a column of that name goes first."""
    function = SqlValueFunction("system_user", span=node.span)
    if state.recorder is not None:
        state.recorder.system_users.add(id(node))
    return _value_function(state, function, scope)


def _qualified(state: BindState, parts: tuple[str, ...], span: Span, scope: Scope) -> BoundExpr:
    name = parts[-1]
    level, item = qualified_item(state.catalog, parts[:-1], span, scope, name)
    position = item.index.get(name)
    if position is None:
        if has_version_column(level, item, name):
            return version_column(state, level, item, name, span)
        system = system_column(item, name, span)
        if system is not None:
            state.needs.note_system_column(item, name)
            note_column(state, level, item, system)
            return system
        notation = _column_function(state, whole_row(state, level, item, span), name, span)
        if notation is not None:
            return notation
        if unlisted := unlisted_column(state, level, item, name):
            return located(unlisted, span)
        raise missing_column(scope, parts[-2], name, span)
    if position < 0:
        # The one check that is left to references through an alias: duplicate names inside it.
        raise AmbiguousColumn(f'column reference "{name}" is ambiguous', span=span)
    expression = item.expressions[position]
    note_column(state, level, item, expression)
    return located(expression, span)


def _column_function(
    state: BindState, operand: BoundExpr, name: str, span: Span
) -> BoundExpr | None:
    return call_by_name(state, name, (operand,), span)


def _field(state: BindState, node: FieldSelect, scope: Scope) -> BoundExpr:
    if scope.clause == "generated" and type(node.operand) is ColumnRef:
        # A generated column may not use the whole row t, but (t).a is just the column a.
        found = find_item(scope, node.operand.parts[-1], node.span)
        if found is not None and node.field in found[1].index:
            return bind(state, ColumnRef((node.field,), node.span), scope)
    operand = bind(state, node.operand, scope)
    if node.field == "*":
        raise FeatureNotSupported('row expansion via "*" is not supported here', span=node.span)
    note_field(state, node, operand)
    found = row_item(state.catalog, node.operand, operand, scope)
    if found is None:
        return select_field(state, operand, node.field, node.span)
    position = found[1].index.get(node.field, -1)
    if position >= 0:
        return located(found[1].expressions[position], node.span)
    notation = _column_function(state, operand, node.field, node.span)
    if notation is not None:
        return notation
    # For a field of a table's row, PostgreSQL's message names the table.
    raise UndefinedColumn(
        f"column {found[1].alias}.{node.field} does not exist", span=node.operand.span
    )


def select_field(state: BindState, operand: BoundExpr, name: str, span: Span) -> BoundExpr:
    """Take a field of a record, or call the function of that name (``(x).f`` is ``f(x)``)."""
    found = field_named(state, operand, name, span) or _column_function(state, operand, name, span)
    if found is not None:
        return found
    if operand.type is RECORD:
        raise UndefinedColumn(
            f'could not identify column "{name}" in record data type', span=location(operand)
        )
    if is_row(operand.type):
        raise UndefinedColumn(
            f'column "{name}" not found in data type {operand.type.display_name}',
            span=location(operand),
        )
    raise WrongObjectType(
        f"column notation .{name} applied to type {operand.type.display_name}, "
        "which is not a composite type",
        span=location(operand),
    )


# --- casts and collations ---


def _cast(state: BindState, node: TypeCast, scope: Scope) -> BoundExpr:
    operand = (with_built_in_oid(state.catalog, node) if state.is_stored else node).operand
    target, typmod = resolve_type(state.catalog, node.type_name)
    if type(operand) is ArrayConstructor and target.element is not None:
        bound = bind_array(state, operand, scope, target.base, typmod)
    else:
        bound = bind(state, operand, scope)
    if bound.type is target and typmod < 0:
        if bound.typmod < 0:
            return bound
        # A cast without a length drops the operand's length limit.
        return CastExpr(bound, target, "relabel", span=node.span)
    return coerce_explicit(state, bound, target, typmod, node.span)


def _collate(state: BindState, node: Collate, scope: Scope) -> BoundExpr:
    operand = bind(state, node.operand, scope)
    # An unknown literal keeps its type: what gives it one does so below the clause.
    if operand.type is not UNKNOWN and not collatable(operand.type):
        raise DatatypeMismatch(
            f"collations are not supported by type {operand.type.display_name}", span=node.span
        )
    try:
        oid = node.collation_id
        found = collation_by_id(state.catalog.snapshot, oid) if oid else None
        if found is None and state.is_stored:
            found = collation_in(state.catalog, PG_CATALOG_ID, node.collation[-1])
        found = found or collation_named(state.catalog, node.collation)
    except SqlError as error:
        raise error.at(node.span) from None
    if found.id >= FIRST_USER_ID:
        state.note_pin(node.collation, found.id)
    state.collated = True
    # The bounds of partitions may be in an order that a predefined collation had earlier.
    has_order = 0 < oid < FIRST_USER_ID and user_collation_id(node.collation[-1]) == oid
    reference = node.collation[-1] if has_order else found.reference
    return CollateExpr(operand, reference, operand.type, operand.typmod, node.span)


# --- operators and logic ---


def _unary(state: BindState, node: UnaryOp, scope: Scope) -> BoundExpr:
    if node.operator.name == "-" and not node.operator.schema:
        operand_node = node.operand
        if type(operand_node) is IntegerLiteral:
            return integer_const(-operand_node.value, node.span)
        if type(operand_node) is NumericLiteral:
            return numeric_const("-" + operand_node.text, node.span)
    operand = bind(state, node.operand, scope)
    return make_operator(state, node.operator, None, operand, node.span)


def _binary(state: BindState, node: BinaryOp, scope: Scope) -> BoundExpr:
    left_node, right_node = node.left, node.right
    if type(left_node) is RowConstructor:
        compared = bind_row_operator(state, node, scope)
        if compared is not None:
            return compared
    left = bind(state, left_node, scope)
    right = bind(state, right_node, scope)
    return make_operator(state, node.operator, left, right, node.span)


def _and(state: BindState, node: And, scope: Scope) -> BoundExpr:
    return _logic(state, "AND", node.operands, scope, node.span)


def _or(state: BindState, node: Or, scope: Scope) -> BoundExpr:
    return _logic(state, "OR", node.operands, scope, node.span)


def _logic(
    state: BindState, word: str, operands: tuple[Expression, ...], scope: Scope, span: Span
) -> BoundExpr:
    bound = tuple(coerce_to_boolean(state, bind(state, o, scope), word) for o in operands)
    return BoolExpr("and" if word == "AND" else "or", bound, BOOL, span=span)


def _not(state: BindState, node: Not, scope: Scope) -> BoundExpr:
    operand = coerce_to_boolean(state, bind(state, node.operand, scope), "NOT")
    return BoolExpr("not", (operand,), BOOL, span=node.span)


def _is_null(state: BindState, node: IsNull, scope: Scope) -> BoundExpr:
    operand = bind(state, node.operand, scope)
    if operand.type is UNKNOWN and isinstance(operand, Const):
        operand = coerce(state, operand, TEXT)
    return NullTestExpr(operand, node.negated, BOOL, is_row(operand.type), span=node.span)


def _boolean_test(state: BindState, node: BooleanTest, scope: Scope) -> BoundExpr:
    word = f"IS {'NOT ' if node.negated else ''}{node.value.upper()}"
    operand = coerce_to_boolean(state, bind(state, node.operand, scope), word)
    return BooleanTestExpr(operand, node.value, node.negated, BOOL, span=node.span)


# --- conditionals ---


def _case(state: BindState, node: Case, scope: Scope) -> BoundExpr:
    with forbid_sets(scope, "CASE"):
        operand: BoundExpr | None = None
        if node.operand is not None:
            operand = bind(state, node.operand, scope)
            if operand.type is UNKNOWN:
                operand = coerce(state, operand, TEXT)
        conditions: list[BoundExpr] = []
        results: list[BoundExpr] = []
        for when in node.whens:
            condition = bind(state, when.condition, scope)
            if operand is not None:
                placeholder = CaseOperand(operand.type, operand.typmod, operand.span)
                condition = make_operator(state, EQUALS, placeholder, condition, when.span)
            conditions.append(coerce_to_boolean(state, condition, "CASE/WHEN"))
            results.append(bind(state, when.result, scope))
        default = None if node.default is None else bind(state, node.default, scope)
    # The default counts first when types are matched, as error messages show.
    ordered = [Const(None, UNKNOWN) if default is None else default, *results]
    target = common_type_of(state.resolver, ordered, "CASE")
    if default is not None:
        default = coerce_to_common(state, default, target, "CASE/ELSE")
    results = [coerce_to_common(state, r, target, "CASE/WHEN") for r in results]
    return CaseExpr(
        operand,
        tuple(zip(conditions, results, strict=True)),
        default,
        target,
        NO_TYPMOD if default is None else common_typmod([*results, default], target),
        node.span,
    )


def _coalesce(state: BindState, node: Coalesce, scope: Scope) -> BoundExpr:
    with forbid_sets(scope, "COALESCE"):
        args = [bind(state, a, scope) for a in node.args]
    target = common_type_of(state.resolver, args, "COALESCE")
    bound = tuple(coerce_to_common(state, a, target, "COALESCE") for a in args)
    return CoalesceExpr(bound, target, common_typmod(bound, target), node.span)


def _min_max(state: BindState, node: MinMax, scope: Scope) -> BoundExpr:
    word = node.kind.upper()
    args = [bind(state, a, scope) for a in node.args]
    target = common_type_of(state.resolver, args, word)
    bound = tuple(coerce_to_common(state, a, target, word) for a in args)
    require_ordering(state, bound[0], comparison=True)
    return MinMaxExpr(node.kind, bound, target, common_typmod(bound, target), node.span)


# --- arrays and rows ---


def _array(state: BindState, node: ArrayConstructor, scope: Scope) -> BoundExpr:
    return bind_array(state, node, scope, None)


def bind_array(
    state: BindState,
    node: ArrayConstructor,
    scope: Scope,
    target: SqlType | None,
    typmod: int = NO_TYPMOD,
) -> BoundExpr:
    """Bind ARRAY[...]. ``target`` and ``typmod`` are those of a cast around it, if there is one."""
    elements: list[BoundExpr] = []
    nested = False
    for element in node.elements:
        if type(element) is ArrayConstructor:
            nested = True
            elements.append(bind_array(state, element, scope, target, typmod))
        else:
            bound = bind(state, element, scope)
            if bound.type.element is not None and bound.type.element.array is bound.type:
                nested = True
            elements.append(bound)
    if target is not None:
        if target.element is INTERVAL and typmod >= 0 and not nested:
            # The fields of ``interval hour[]`` decide how a literal reads.
            elements = [
                coerce_explicit(state, e, INTERVAL, typmod, e.span) if e.type is UNKNOWN else e
                for e in elements
            ]
        return _array_of_target(state, node, elements, target, nested=nested)
    if not elements:
        raise IndeterminateDatatype(
            "cannot determine type of empty array",
            span=node.span,
            hint="Explicitly cast to the desired type, for example ARRAY[]::integer[].",
        )
    common = common_type_of(state.resolver, elements, "ARRAY")
    array = common if nested else common.array
    if array is None:
        raise UndefinedObject(
            f"could not find array type for data type {common.display_name}", span=node.span
        )
    items = tuple(coerce_to_common(state, e, common, "ARRAY") for e in elements)
    return ArrayExpr(items, array, nested, common_typmod(items, common), node.span)


def _array_of_target(
    state: BindState,
    node: ArrayConstructor,
    elements: list[BoundExpr],
    target: SqlType,
    *,
    nested: bool,
) -> BoundExpr:
    element_type = target if nested else target.element
    assert element_type is not None
    items: list[BoundExpr] = []
    for element in elements:
        wanted = element_type
        if not state.resolver.can_coerce(element.type, wanted, "explicit"):
            raise CannotCoerce(
                f"cannot cast type {element.type.display_name} to {wanted.display_name}",
                span=location(element),
            )
        items.append(coerce(state, element, wanted, "explicit"))
    return ArrayExpr(tuple(items), target, nested, span=node.span)


def _row(state: BindState, node: RowConstructor, scope: Scope) -> BoundExpr:
    items = expand_row_items(state, node.items, scope)
    names = tuple(f"f{n}" for n in range(1, len(items) + 1))
    # Unknown literals stay so: a comparison field by field may still give them a type.
    return RowExpr(tuple(items), names, RECORD, span=node.span)


# --- special values ---

_USER_FUNCTIONS: Final = {
    "current_role": "current_user",
    "current_user": "current_user",
    "user": "current_user",
    "session_user": "session_user",
    "system_user": "system_user",
    "current_catalog": "current_database",
    "current_schema": "current_schema",
}
_CLOCK_TYPES: Final = {
    "current_date": DATE,
    "current_time": TIMETZ,
    "current_timestamp": TIMESTAMPTZ,
    "localtime": TIME,
    "localtimestamp": TIMESTAMP,
}


def _value_function(state: BindState, node: SqlValueFunction, _: Scope) -> BoundExpr:
    name = _USER_FUNCTIONS.get(node.name)
    if name is not None:
        call = call_by_name(state, name, (), node.span, "pg_catalog")
        assert call is not None, name
        return call
    target = _CLOCK_TYPES[node.name]
    now = call_by_name(state, "now", (), node.span, "pg_catalog")
    assert now is not None
    result = coerce(state, now, target, "assignment", node.span)
    if node.precision is None:
        return result
    typmod = typmod_in(target, (node.precision,), ())
    return with_typmod(result, typmod, explicit=True, span=node.span)


def _star(state: BindState, node: Star, scope: Scope) -> BoundExpr:
    """Bind ``t.*`` where no list takes its columns: it is t's row."""
    if node.qualifier:
        if variable := bind_variable(state, (*node.qualifier, "*"), node.span, scope):
            return variable
        level, item = qualified_item(state.catalog, node.qualifier, node.span, scope)
        return whole_row(state, level, item, node.span)
    raise SqlSyntaxError('syntax error at or near "*"', span=node.span)


def _pinned(state: BindState, node: Pinned, scope: Scope) -> BoundExpr:
    with state.stored(node.pins):
        return bind(state, node.operand, scope)


def _default_marker(_: BindState, node: DefaultMarker, __: Scope) -> BoundExpr:
    raise SqlSyntaxError("DEFAULT is not allowed in this context", span=node.span)


HANDLERS.update(
    {
        IntegerLiteral: _integer,
        NumericLiteral: _numeric,
        StringLiteral: _string,
        BitStringLiteral: _bit_string,
        BooleanLiteral: _boolean,
        NullLiteral: _null,
        Parameter: _parameter,
        ColumnRef: _column,
        FieldSelect: _field,
        TypeCast: _cast,
        Collate: _collate,
        UnaryOp: _unary,
        BinaryOp: _binary,
        And: _and,
        Or: _or,
        Not: _not,
        IsNull: _is_null,
        BooleanTest: _boolean_test,
        Case: _case,
        Coalesce: _coalesce,
        MinMax: _min_max,
        ArrayConstructor: _array,
        RowConstructor: _row,
        SqlValueFunction: _value_function,
        Star: _star,
        DefaultMarker: _default_marker,
        Pinned: _pinned,
    }
)
