"""Putting values and rows of any type into variables, and taking them out."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.binder.bound import ColumnVar
from sql.binder.overloads.user_routines import check_execute
from sql.binder.statement import new_state
from sql.catalog.lookup.row_types import fields_of
from sql.errors import DatatypeMismatch, NullValueNotAllowed, UndefinedObject
from sql.functions.builtin import REGISTRY
from sql.planner.compiler.codegen import row_function
from sql.plpgsql.arrays import settled
from sql.plpgsql.checks import RunningChecks, report_finding
from sql.plpgsql.conversions import converted, converted_by_text
from sql.plpgsql.records import RecordLayout, anonymous_layout, assigned, record_layout
from sql.types.base import NO_TYPMOD
from sql.types.catalog import RECORD, TEXT, UNKNOWN, is_row
from sql.types.io import text_output

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.plpgsql.frame import Frame
    from sql.plpgsql.syntax import PlVariable, Targets, VariableRef
    from sql.programs.host import ProgramHost
    from sql.types.base import Datum, Row, SqlType
    from sql.types.record import RecordValue


def value_of(frame: Frame, variable: PlVariable) -> Datum:
    """Return a variable's value as SQL knows it."""
    value = settled(frame, variable.slot)
    if value is not None and variable.is_record:
        return frame[variable.slot + 1].datum(value)
    return value


class Assigner:
    """Assigns values whose types are known only at run time, with cached casts and layouts."""

    def __init__(self, host: ProgramHost) -> None:
        self.host = host
        self._epoch = host.epoch
        self._casts: dict[tuple[SqlType, SqlType, int], Callable[..., Datum]] = {}
        self._layouts: dict[SqlType, RecordLayout] = {}
        self._checks = RunningChecks(host)

    def store(self, frame: Frame, target: VariableRef, value: Datum, source: SqlType) -> None:
        """Assign a value of type ``source``."""
        variable, field = target
        slot = variable.slot
        if field:
            layout = assigned(variable, frame[slot + 1])
            at, row = layout.position(variable, field), list(frame[slot] or layout.nulls)
            row[at] = self.cast(value, source, *layout.fields[at][1:])
            self._put_record(frame, variable, tuple(row), layout)
        elif value is None and variable.is_not_null:
            raise NullValueNotAllowed(
                f'null value cannot be assigned to variable "{variable.name}" declared NOT NULL'
            )
        elif not variable.is_record:
            frame[slot] = self.cast(value, source, variable.type, variable.typmod)
        elif value is None:
            self._put_record(frame, variable, None, self.declared_layout(variable))
        elif is_row(source):
            self.store_row(frame, (target,), value, self.layout_of_value(value, source))
        else:
            raise DatatypeMismatch("cannot assign non-composite value to a record variable")

    def store_row(
        self, frame: Frame, targets: Targets, row: Row | None, layout: RecordLayout
    ) -> None:
        """Assign a row by position; None, for a row that was not found, gives NULLs."""
        if not targets[0].is_record:
            values, types = self._columns(row, layout, len(targets))
            for target, value, source in zip(targets, values, types, strict=False):
                self.store(frame, target, value, source)
            return
        variable = targets[0].variable
        own = self.declared_layout(variable) or layout
        if row is None:
            row = own.nulls
        elif own is not layout and own.fields != layout.fields:
            columns = zip(own.fields, *self._columns(row, layout, len(own.fields)), strict=False)
            row = tuple(self.cast(value, source, *field[1:]) for field, value, source in columns)
        self._put_record(frame, variable, row, own)

    def declared_layout(self, variable: PlVariable) -> RecordLayout | None:
        """Return the layout of a record variable's type; None if it takes any."""
        return None if variable.type is RECORD else self.layout_of_type(variable.type)

    def follow_type(self, frame: Frame, variable: PlVariable) -> None:
        """Give a record the fields that its type has now: the program may have altered it."""
        slot = variable.slot
        row, old = frame[slot : slot + 2]
        if old is None or old.type is RECORD:
            return
        fields = fields_of(self.host.context.catalog, old.type)
        if fields == old.fields:
            return
        new = record_layout(*((RECORD, old.fields) if fields is None else (old.type, fields)))
        if row is not None and new.types != old.types:
            at = {name: position for position, name in enumerate(old.names)}
            row = tuple(
                self.cast(row[at[name]], old.types[at[name]], each, typmod) if name in at else None
                for name, each, typmod in new.fields
            )
        frame[slot : slot + 2] = row, new

    def _put_record(
        self, frame: Frame, variable: PlVariable, row: Row | None, layout: RecordLayout | None
    ) -> None:
        if variable.type.kind == "d" and layout is not None:
            self.cast(layout.datum(row), variable.type.base, variable.type)
        frame[variable.slot] = row
        frame[variable.slot + 1] = layout

    def _columns(
        self, row: Row | None, layout: RecordLayout, count: int
    ) -> tuple[Row, tuple[SqlType, ...]]:
        """Return at least ``count`` values with their types; missing ones are NULL."""
        if row is not None and len(row) == count:
            return row, layout.types
        asker = row is not None and self._checks.asked_by("strict_multi_assignment")
        if row is not None and asker:
            for _ in range(max(count - len(row), 1)):
                finding = DatatypeMismatch(
                    "number of source and target fields in assignment does not match",
                    detail=f"strict_multi_assignment check of {asker} is active.",
                    hint="Make sure the query returns the exact list of columns.",
                )
                report_finding(self.host, asker, finding)
        return (row or layout.nulls) + (None,) * count, layout.types + (UNKNOWN,) * count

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
        if value.collated_fields:
            return record_layout(RECORD, value.collated_fields)
        return anonymous_layout(value.types, value.names)

    def _follow_catalog(self) -> None:
        if self._epoch is not self.host.epoch:
            self._epoch = self.host.epoch
            self._casts.clear()
            self._layouts.clear()

    def _compile_cast(self, source: SqlType, target: SqlType, typmod: int) -> Callable[..., Datum]:
        state = new_state(self.host.context.catalog, REGISTRY, ())
        convert = converted_by_text if source in (RECORD, UNKNOWN) else converted
        bound = convert(state, ColumnVar(0, TEXT if source is UNKNOWN else source), target, typmod)
        check_execute(state.catalog, state.needs.routines)
        compiled = row_function([bound], {0: "row"}, None, single=True)
        if compiled.is_async:
            return lambda value, context: self.host.wait(compiled.call(value, context))
        return compiled.call
