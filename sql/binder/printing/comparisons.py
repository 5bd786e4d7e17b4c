"""Syntax that implies a lost operator, written in a way that does not depend on the search path.

Most forms become the operators that they stand for. That would compute the operands of IS DISTINCT
FROM, NULLIF and CASE twice, so these are *boxed* where possible: arrays of one element are compared
by the default operator class of the element's type, which no search path changes.

Source: PostgreSQL docs, "Comparison Functions and Operators", "Row and Array Comparisons".
"""

from __future__ import annotations

from itertools import count
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.ast import query as q
from sql.ast.walk import walk
from sql.binder import bound as b
from sql.binder.analysis.volatility import is_volatile
from sql.binder.expressions.comparison import has_columns, may_be_list
from sql.binder.printing.reader import as_type, exact
from sql.span import NO_SPAN
from sql.types.catalog import BPCHAR, FLOAT4, is_row

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.ast.node import Node
    from sql.binder.printing.reader import DefinitionReader
    from sql.binder.trace import OperatorUse
    from sql.types.base import SqlType

_EQUALS: Final = q.OperatorName("=")


def spelled_out(reader: DefinitionReader, node: Node) -> Node:
    """Return a node with its lost operators written out; they have no schemas yet."""
    if isinstance(node, q.QuantifiedComparison) and may_be_list(node):
        return _with_item_casts(reader, node)
    parts = node.whens if isinstance(node, q.Case) else (node,)
    noted = [reader.trace.operators.get(getattr(each, "span", NO_SPAN), []) for each in parts]
    uses = [each[0] for each in noted if each] if isinstance(node, q.Case) else noted[0]
    if not uses:
        return node
    if isinstance(node, q.BinaryOp | q.QuantifiedSubquery):
        return _rows(reader, node, uses)
    if isinstance(node, q.Between) and isinstance(node.operand, q.RowConstructor):
        uses = [use._replace(siblings=("<=", ">=")) for use in uses]
    if all(map(reader.finds, uses)):
        return node
    made = node
    match node:
        case q.Between():
            made = _between(node)
        case q.Like():
            made = _like(node, uses[0])
        case q.InList():
            made = _in_list(reader, node, uses[0])
        case q.InSubquery():
            test = q.QuantifiedSubquery(_EQUALS, node.operand, "any", node.query)
            made = q.Not(test) if node.negated else test
        case q.IsDistinctFrom():
            made = _distinct(reader, node, uses[0])
        case q.NullIf():
            made = _null_if(reader, node, uses[0])
        case q.Case():
            made = _case(reader, node, uses)
        case _:
            pass
    return made


def _with_item_casts(reader: DefinitionReader, node: q.QuantifiedComparison) -> Node:
    """Add the casts without which the text of an IN from before 0.6.0 would mean something else."""
    whole = reader.trace.bound.get(node.span)
    wanted = whole.array.type.element if isinstance(whole, b.ScalarArrayExpr) else None
    if wanted not in (FLOAT4, BPCHAR) or not isinstance(node.array, q.ArrayConstructor):
        return node
    given = reader.trace.bound.get(node.array.span)
    if given is None or given.type.element is wanted:
        return node
    items = tuple(as_type(each, None, wanted) for each in node.array.elements)
    return replace(node, array=replace(node.array, elements=items))


def joined(parts: Sequence[q.Expression], *, by_and: bool) -> q.Expression:
    """Return the conjunction or disjunction of one or more conditions."""
    if len(parts) == 1:
        return parts[0]
    return q.And(tuple(parts)) if by_and else q.Or(tuple(parts))


def _between(node: q.Between) -> q.Expression:
    names = ("<", ">") if node.negated else (">=", "<=")

    def inside(*limits: q.Expression) -> q.Expression:
        pairs = zip(names, limits, strict=True)
        tests = [q.BinaryOp(q.OperatorName(name), node.operand, limit) for name, limit in pairs]
        return joined(tests, by_and=not node.negated)

    swapped = [inside(node.high, node.low)] if node.symmetric else []
    return joined([inside(node.low, node.high), *swapped], by_and=node.negated)


def _like(node: q.Like, use: OperatorUse) -> q.Expression:
    pattern = node.pattern
    if node.escape is not None or node.kind == "similar":
        function = "similar_to_escape" if node.kind == "similar" else "like_escape"
        args = (pattern,) if node.escape is None else (pattern, node.escape)
        pattern = q.FunctionCall((function,), args)
    return q.BinaryOp(use.name, node.operand, pattern)


def _in_list(reader: DefinitionReader, node: q.InList, use: OperatorUse) -> q.Expression:
    """Spell IN out. The items without columns may have become one array of a common type."""
    bound = reader.trace.bound
    whole, single = bound[node.span], node.items
    parts: list[q.Expression] = []
    if isinstance(whole.operands[0] if isinstance(whole, b.BoolExpr) else whole, b.ScalarArrayExpr):
        single = tuple(each for each in node.items if has_columns(bound[each.span]))
        listed = (each for each in node.items if not has_columns(bound[each.span]))
        array = q.ArrayConstructor(tuple(as_type(e, bound[e.span].type, use.right) for e in listed))
        parts.append(
            q.QuantifiedComparison(use.name, node.operand, "all" if node.negated else "any", array)
        )
    parts += [q.BinaryOp(use.name, node.operand, each) for each in single]
    return joined(parts, by_and=node.negated)


# --- forms that compute each operand once ---


def _can_box(use: OperatorUse) -> bool:
    operator = use.operator
    is_default = operator.comparison == operator.name and operator.left is operator.right
    return is_default and operator.right.kind != "p" and operator.right.array is not None


def _box(node: q.Expression, actual: SqlType | None, use: OperatorUse) -> q.Expression:
    return q.ArrayConstructor((as_type(node, actual, use.operator.right),))


def _box_or_null(node: q.Expression, actual: SqlType | None, use: OperatorUse) -> q.Expression:
    """Box a value but leave NULL as it is, because NULLs in arrays are equal."""
    return q.NullIf(_box(node, actual, use), _box(q.NullLiteral(), None, use))


def _check_repeatable(reader: DefinitionReader, use: OperatorUse, *nodes: q.Expression) -> None:
    found = (reader.trace.bound.get(each.span) for each in nodes)
    if any(each is not None and is_volatile(each) for each in found):
        raise reader.refusal(use, "on the result of a volatile function")


def _is_null(node: q.Expression, sql_type: SqlType | None) -> q.Expression:
    if sql_type is not None and is_row(sql_type.base):  # IS NULL would look at its fields.
        return q.BinaryOp(_EQUALS, q.FunctionCall(("num_nulls",), (node,)), q.IntegerLiteral(1))
    return q.IsNull(node, negated=False)


def _distinct(reader: DefinitionReader, node: q.IsDistinctFrom, use: OperatorUse) -> q.Expression:
    left, right = node.left, node.right
    if isinstance(left, q.RowConstructor) and isinstance(right, q.RowConstructor):
        pairs = zip(_fields(reader, left), _fields(reader, right), strict=True)
        return joined([q.IsDistinctFrom(*p, node.negated) for p in pairs], by_and=node.negated)
    if _can_box(use):
        return replace(node, left=_box(left, use.left, use), right=_box(right, use.right, use))
    _check_repeatable(reader, use, left, right)
    nulls = _is_null(left, use.left), _is_null(right, use.right)
    when = q.WhenClause(q.Or(nulls), q.And(nulls))
    is_same = q.Case(None, (when,), q.BinaryOp(_EQUALS, left, right))
    return is_same if node.negated else q.Not(is_same)


def _null_if(reader: DefinitionReader, node: q.NullIf, use: OperatorUse) -> q.Expression:
    if _can_box(use):
        boxed = q.NullIf(_box(node.left, use.left, use), _box(node.right, use.right, use))
        return q.Subscript(boxed, q.IntegerLiteral(1), None, is_slice=False)
    _check_repeatable(reader, use, node.left)
    result = reader.trace.bound[node.span].type
    null = as_type(q.NullLiteral(), None, result)
    when = q.WhenClause(q.BinaryOp(_EQUALS, node.left, node.right), null)
    return q.Case(None, (when,), as_type(node.left, use.left, result))


def _case(reader: DefinitionReader, node: q.Case, uses: list[OperatorUse]) -> q.Expression:
    assert node.operand is not None, node
    first, bound = uses[0], reader.trace.bound[node.operand.span]
    operand = as_type(node.operand, bound.type, first.left)
    is_uniform = all(use.operator.oid == first.operator.oid for use in uses)
    if is_volatile(bound) and is_uniform and _can_box(first):
        pairs = zip(node.whens, uses, strict=False)
        whens = (replace(w, condition=_box(w.condition, use.right, use)) for w, use in pairs)
        return q.Case(_box_or_null(operand, first.left, first), tuple(whens), node.default)
    if len(node.whens) > 1:
        _check_repeatable(reader, first, node.operand)
    tests = (replace(w, condition=q.BinaryOp(_EQUALS, operand, w.condition)) for w in node.whens)
    return q.Case(None, tuple(tests), node.default)


# --- rows ---


def _fields(reader: DefinitionReader, row: q.RowConstructor) -> tuple[q.Expression, ...]:
    """Return a row's fields, with ``t.*`` and ``(value).*`` expanded."""
    fields: list[q.Expression] = []
    for item in row.items:
        if isinstance(item, q.Star):
            fields += [q.ColumnRef((name,)) for name in reader.column_names()]
        elif isinstance(item, q.FieldSelect) and item.field == "*":
            names = reader.column_names(reader.trace.bound[item.operand.span].type)
            fields += [q.FieldSelect(item.operand, name) for name in names]
        else:
            fields.append(item)
    return tuple(fields)


def field_uses(
    reader: DefinitionReader, node: q.BinaryOp | q.QuantifiedSubquery, uses: list[OperatorUse]
) -> list[OperatorUse]:
    """Return the operator of each field if a node compares field by field, else []."""
    if not isinstance(node.left, q.RowConstructor):
        return uses[:1] if isinstance(node, q.QuantifiedSubquery) else []
    if isinstance(node, q.BinaryOp) and type(node.right) not in (
        q.RowConstructor,
        q.ScalarSubquery,
    ):
        return []
    own = [use for use in uses if use.name.name == uses[0].name.name]
    if len(own) < len(uses):
        own = [use._replace(siblings=("=", node.operator.name)) for use in own]
    return own[: len(_fields(reader, node.left))]


def common_schema(reader: DefinitionReader, uses: list[OperatorUse]) -> str | None:
    """Return the schema with which one name finds all these operators; "" if it needs none."""
    schemas = "", reader.schema_of(uses[0].operator)
    return next((s for s in schemas if all(reader.finds(use, s) for use in uses)), None)


def _rows(
    reader: DefinitionReader, node: q.BinaryOp | q.QuantifiedSubquery, every: list[OperatorUse]
) -> Node:
    """Respell a comparison of rows, or with a sub-query: it has one name for all its operators."""
    uses = field_uses(reader, node, every)
    if not uses or (schema := common_schema(reader, uses)) == "":
        return node
    symbol = node.operator.name
    lefts = _fields(reader, node.left) if isinstance(node.left, q.RowConstructor) else (node.left,)
    right = node.right if isinstance(node, q.BinaryOp) else q.ScalarSubquery(node.query)
    alias = None
    if isinstance(right, q.RowConstructor):
        rights = _fields(reader, right)
        if symbol in ("=", "<>"):
            return _by_fields(symbol, lefts, rights, uses)
    else:
        taken = {name for each in walk(node.left) for name in getattr(each, "parts", ())}
        fresh = (each for n in count(1) if (each := f"compared_{n}") not in taken)
        alias = q.Alias(next(fresh), tuple(next(fresh) for _ in uses))
        rights = tuple(q.ColumnRef((alias.name, name)) for name in alias.columns)
    if schema is not None:
        return node
    name = node.operator
    if adapted := _adapted(reader, lefts, rights, uses):
        lefts, rights = zip(*adapted, strict=True)
        name = name if len(uses) == 1 else q.OperatorName(symbol)
    else:
        lost = next(use for use in uses if not reader.finds(use))
        _check_repeatable(reader, lost, *lefts, *rights)
        test = _by_fields(symbol, lefts, rights, uses)
        if isinstance(right, q.RowConstructor):
            return test
        _check_movable(reader, lost, node.left)
        name, lefts, rights = _EQUALS, (q.BooleanLiteral(value=True),), (test,)
    left = lefts[0] if len(lefts) == 1 else q.RowConstructor(lefts, explicit=True)
    if not isinstance(right, q.ScalarSubquery):
        other = rights[0] if len(rights) == 1 else q.RowConstructor(rights, explicit=True)
        return q.BinaryOp(name, left, other)
    query = q.Select(tuple(map(q.Target, rights)), (q.SubqueryRef(right.query, alias),))
    if isinstance(node, q.BinaryOp):
        return q.BinaryOp(name, left, q.ScalarSubquery(query))
    return q.QuantifiedSubquery(name, left, node.quantifier, query)


def _adapted(
    reader: DefinitionReader,
    lefts: Sequence[q.Expression],
    rights: Sequence[q.Expression],
    uses: list[OperatorUse],
) -> list[tuple[q.Expression, q.Expression]]:
    """Cast or box pairs of fields, so that one name serves all; [] if that cannot be done."""
    casts_suffice = common_schema(reader, list(map(exact, uses))) is not None
    pairs = []
    for left, right, use in zip(lefts, rights, uses, strict=True):
        wanted = exact(use)
        if casts_suffice or reader.finds(wanted):
            pair = as_type(left, use.left, wanted.left), as_type(right, use.right, wanted.right)
        elif _can_box(use):
            pair = _box_or_null(left, use.left, use), _box_or_null(right, use.right, use)
        else:
            return []
        pairs.append(pair)
    return pairs


def _check_movable(reader: DefinitionReader, use: OperatorUse, row: q.Expression) -> None:
    """Refuse to move a call into a sub-query if its own query level computes it."""
    for node in walk(row):
        if (
            isinstance(node, q.FunctionCall)
            and type(reader.trace.bound.get(node.span)) is b.ColumnVar
        ):
            raise reader.refusal(
                use, "in a row with an aggregate, window or set-returning function"
            )


def _by_fields(
    symbol: str,
    lefts: Sequence[q.Expression],
    rights: Sequence[q.Expression],
    uses: list[OperatorUse],
) -> q.Expression:
    tests = [q.BinaryOp(u.name, x, y) for x, y, u in zip(lefts, rights, uses, strict=True)]
    if symbol in ("=", "<>") or len(tests) == 1:
        return joined(tests, by_and=symbol == "=")
    made: q.Expression = q.BooleanLiteral("=" in symbol)
    for test in reversed(tests):
        made = q.Case(None, (q.WhenClause(replace(test, operator=_EQUALS), made),), test)
    return made
