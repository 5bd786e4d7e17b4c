"""``target := value``, to a variable, a field, or elements and fields below those."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.ast.query import (
    ColumnRef,
    Expression,
    FieldSelect,
    NullLiteral,
    Parameter,
    Select,
    StringLiteral,
    Subscript,
    Target,
)
from sql.binder.bound import BoundExpr, CallExpr, ParameterRef
from sql.binder.parts.composite import resolve_path, with_part
from sql.binder.scopes.scope import Scope
from sql.errors import SqlSyntaxError
from sql.functions.context import UNCHECKED_CHARACTERS_MAX, check_buffer
from sql.plpgsql.arrays import changes_one_element, put_in_list, put_in_matrix
from sql.plpgsql.conversions import converted
from sql.plpgsql.expressions import ExpressionWriter, has_query
from sql.plpgsql.mentions import Mentions, mentioned_in
from sql.plpgsql.sites import BodyEnvironment, Site
from sql.span import Span
from sql.types.catalog import BYTEA, JSONB, is_row

if TYPE_CHECKING:
    from sql.planner.compiler.codegen import Writer
    from sql.planner.compiler.writer import Value
    from sql.plpgsql.syntax import PlAssign, VariableRef
    from sql.types.base import SqlType

_Path = list[str | Subscript]
_TARGET_SPAN: Final = Span(0, 1)
_ELEMENT_BYTES: Final = 16


class AssignmentSite(Site):
    """An assignment: ``run`` does all of it."""

    def __init__(self, environment: BodyEnvironment, node: PlAssign) -> None:
        super().__init__(environment, node.source)
        self._target = node.target
        self._name_count = node.name_count

    def find_references(self) -> list[VariableRef]:
        """Add the target, and what its subscripts name."""
        assert self.parsed.target is not None
        left = mentioned_in(self.parsed.target, self.fragment.names)
        return [*super().find_references(), *left, self._target]

    def write(self, writer: Writer, mentions: Mentions) -> None:
        """Compute the target's new value, and store it."""
        expressions = ExpressionWriter(self, writer, mentions)
        value = self._new_value(expressions, mentions)
        if not (isinstance(value, CallExpr) and self._changes_own_element(value, mentions)):
            self._write_store(writer, mentions, expressions.emit(value), value.type)
            return
        rest = [expressions.emit(argument) for argument in value.args[1:]]
        codes, slot = ", ".join(each.code for each in rest), self._target.variable.slot
        put = writer.constant(put_in_matrix if len(rest) > 2 else put_in_list)
        writer.line(f"if {put}(v, {slot:d}, {codes}): return")
        copied = writer.call(value.function, [expressions.emit(value.args[0]), *rest], value, ())
        self._write_store(writer, mentions, copied, value.type)

    def _new_value(self, expressions: ExpressionWriter, mentions: Mentions) -> BoundExpr:
        query, left = self.parsed
        assert isinstance(query, Select)
        assert left is not None
        with self.binding():
            whole, old = _steps(left), mentions.parameter(self._target)
        path, state = whole[self._name_count :], expressions.state
        values = None if has_query(left) else expressions.without_tables(query)
        if values is None:
            path, bounds = _with_bounds_as_columns(path)
            values = expressions.fetched(replace(query, targets=(*query.targets, *bounds)))
            values = values[: len(values) - len(bounds)]
        with self.binding():
            if len(values) != 1:
                raise SqlSyntaxError(f"assignment source returned {len(values)} columns")
            value = values[0]
            if path:
                container = ParameterRef(old.index, old.type, old.typmod)
                steps = resolve_path(state, container, path, str(whole[0]), _TARGET_SPAN)
                value = converted(state, value, steps[-1].type, steps[-1].typmod)
                value = with_part(state, container, steps, value, Scope(None, "select"))
            elif not (is_row(old.type) and is_row(value.type)):
                value = converted(state, value, old.type, old.typmod)
        return expressions.planned(value)

    def _changes_own_element(self, call: CallExpr, mentions: Mentions) -> bool:
        if self._target.field or not changes_one_element(call):
            return False
        array, own = call.args[0], mentions.parameter(self._target)
        return isinstance(array, ParameterRef) and array.index == own.index

    def _write_store(
        self, writer: Writer, mentions: Mentions, value: Value, sql_type: SqlType
    ) -> None:
        (variable, field), code = self._target, value.code
        place = f"v[{variable.slot:d}]"
        if sql_type.is_array or sql_type.category == "S" or sql_type in (BYTEA, JSONB):
            is_large = f"{code} is not None and len({code}) > {UNCHECKED_CHARACTERS_MAX:d}"
            size = f"len({code}) * {_ELEMENT_BYTES if sql_type.is_array else 1:d}"
            writer.line(f"if {is_large}: {writer.constant(self._check_size)}({size})")
        if is_row(sql_type) or variable.is_not_null or (field and variable.type.kind == "d"):
            store = writer.constant(self.environment.assigner.store)
            target = writer.constant(self._target)
            writer.line(f"{store}(v, {target}, {code}, {writer.constant(sql_type)})")
        elif field:
            layout = mentions.shapes[variable]
            fields = [f"f{at:d}" for at in range(len(layout.fields))]
            writer.line(f"{', '.join(fields)}, = {place} or {writer.constant(layout.nulls)}")
            fields[layout.position(variable, field)] = code
            writer.line(f"{place} = {', '.join(fields)},")
        else:
            writer.line(f"{place} = {code}")

    def _check_size(self, byte_count: int) -> None:
        """Stop a loop that doubles a value before it has taken the node's memory."""
        check_buffer(byte_count)
        self.environment.host.context.memory.check(byte_count)


def _steps(left: Expression) -> _Path:
    """Return the names and subscripts of a left side, from the left."""
    match left:
        case ColumnRef():
            return list(left.parts)
        case Parameter():
            return [f"${left.number}"]
        case FieldSelect():
            return [*_steps(left.operand), left.field]
        case Subscript():
            return [*_steps(left.operand), left]
        case _:
            raise SqlSyntaxError("invalid target of assignment", span=left.span)


def _with_bounds_as_columns(path: _Path) -> tuple[_Path, list[Target]]:
    """Have the query compute the subscripts too, after the value: they may need its tables."""
    bounds: list[Target] = []

    def column(bound: Expression | None) -> Expression | None:
        if bound is None or isinstance(bound, StringLiteral | NullLiteral):
            return bound
        bounds.append(Target(bound))
        return Parameter(-1 - len(bounds), bound.span)

    return [
        step
        if isinstance(step, str)
        else replace(step, lower=column(step.lower), upper=column(step.upper))
        for step in path
    ], bounds
