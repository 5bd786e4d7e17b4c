"""PL/pgSQL's conversions: a cast for assignment where there is one, else by way of the text."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.binder.bound import BoundExpr, CastExpr, ColumnVar
from sql.binder.coerce import coerce_with_typmod
from sql.binder.statement import new_state
from sql.binder.user_routines import check_execute
from sql.catalog.row_types import fields_of
from sql.errors import UndefinedObject
from sql.functions.builtin import REGISTRY
from sql.functions.domains import has_domains, input_cast
from sql.planner.codegen import row_function
from sql.plpgsql.records import RecordLayout, anonymous_layout, record_layout
from sql.types.base import NO_TYPMOD
from sql.types.catalog import RECORD, TEXT, UNKNOWN
from sql.types.io import text_output

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.binder.state import BindState
    from sql.programs.host import ProgramHost
    from sql.types.base import Datum, SqlType
    from sql.types.record import RecordValue


def converted(state: BindState, value: BoundExpr, target: SqlType, typmod: int) -> BoundExpr:
    """Return an expression as one of any type; what does not fit fails when it is evaluated."""
    result = coerce_with_typmod(state, value, target, typmod, "assignment")
    return _by_text(state, value, target, typmod) if result is None else result


def _by_text(state: BindState, value: BoundExpr, target: SqlType, typmod: int) -> BoundExpr:
    base = target.base
    read = CastExpr(value, base, "text")
    if has_domains(state.catalog, base):
        read = CastExpr(read, base, "function", input_cast(base, None))
    return converted(state, read, target, typmod)


class Conversions:
    """Converts values whose types are known only when they are there."""

    def __init__(self, host: ProgramHost) -> None:
        self.host = host
        self._epoch = host.epoch
        self._casts: dict[tuple[SqlType, SqlType, int], Callable[..., Datum]] = {}
        self._layouts: dict[SqlType, RecordLayout] = {}

    def cast(
        self, value: Datum, source: SqlType, target: SqlType, typmod: int = NO_TYPMOD
    ) -> Datum:
        """Return a value as one of another type."""
        if source is target and typmod < 0:
            return value
        self._follow_catalog()
        key = source, target, typmod
        cast = self._casts.get(key)
        if cast is None:
            cast = self._casts[key] = self._compile_cast(*key)
        return cast(value, self.host.context)

    def text(self, value: Datum, sql_type: SqlType) -> str | None:
        """Return a value as a client would see it."""
        return None if value is None else text_output(sql_type, self.host.context.format)(value)

    def layout_of_type(self, sql_type: SqlType) -> RecordLayout:
        """Return the layout of a composite type, or of a domain over one; 42704 if it is gone."""
        self._follow_catalog()
        layout = self._layouts.get(sql_type)
        if layout is None:
            fields = fields_of(self.host.context.catalog, sql_type)
            if fields is None:
                raise UndefinedObject(f'type "{sql_type.display_name}" does not exist')
            layout = self._layouts[sql_type] = record_layout(sql_type, fields)
        return layout

    def layout_of_value(self, value: RecordValue, sql_type: SqlType) -> RecordLayout:
        """Return the layout of a row."""
        if sql_type is not RECORD:
            layout = self.layout_of_type(sql_type.base)
            if layout.types == value.types:
                return layout
        return anonymous_layout(value.types, value.names)

    def _follow_catalog(self) -> None:
        if self._epoch is not self.host.epoch:
            self._epoch = self.host.epoch
            self._casts.clear()
            self._layouts.clear()

    def _compile_cast(self, source: SqlType, target: SqlType, typmod: int) -> Callable[..., Datum]:
        state = new_state(self.host.context.catalog, REGISTRY, ())
        convert = _by_text if source in (RECORD, UNKNOWN) else converted
        bound = convert(state, ColumnVar(0, TEXT if source is UNKNOWN else source), target, typmod)
        check_execute(state.catalog, state.routines)
        compiled = row_function([bound], {0: "row"}, None, single=True)
        if compiled.is_async:
            return lambda value, context: self.host.wait(compiled.call(value, context))
        return compiled.call
