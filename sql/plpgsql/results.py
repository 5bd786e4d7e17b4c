"""What a routine returns: RETURN in its three forms, and the checks against the declared type."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from sql.errors import DatatypeMismatch, FeatureNotSupported, SqlSyntaxError
from sql.functions.collated_fields import as_record
from sql.plpgsql.expressions import TypedSite
from sql.plpgsql.frame import FOUND, PLACE, RESULT, ROW_COUNT, Action, Frame
from sql.plpgsql.queries import compile_query, is_select_into
from sql.plpgsql.records import RecordLayout, anonymous_layout, assigned, record_layout
from sql.plpgsql.storing import value_of
from sql.types.catalog import RECORD, VOID, is_row

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.plpgsql import syntax as s
    from sql.plpgsql.sites import BodyEnvironment
    from sql.programs.language import ProgramSource
    from sql.types.base import Datum, Row, SqlType
    from sql.types.record import Fields

_CASTING: Final = " while casting return value to function's return type"
_OTHER_RECORD: Final = "returned record type does not match expected record type"


class RoutineResult:
    """The result of one routine, with the types of one call."""

    def __init__(
        self, environment: BodyEnvironment, source: ProgramSource, outputs: Sequence[s.PlVariable]
    ) -> None:
        self._environment = environment
        self._assigner = environment.assigner
        self._source = source
        self._outputs = outputs
        self._type = source.result_type
        self._is_row = is_row(self._type) or source.kind == "trigger"
        self._record = record_layout(RECORD, source.result_fields) if source.result_fields else None
        self.needs_return = not (outputs or source.returns_set or self._type is VOID)

    def final_value(self, frame: Frame) -> Datum:
        """Return the result of a body that has ended.

        It is converted only here, where no handler of the body catches what that raises.
        """
        if self.needs_return:
            value, sql_type = frame[RESULT]
            if sql_type is self._type and not self._is_row:
                return value
            frame[PLACE] = _CASTING
            return self._converted(value, sql_type)
        if self._source.returns_set:
            return frame[RESULT]
        return self._output_value(frame) if self._outputs else ""

    def trigger_row(self, frame: Frame, expected: RecordLayout) -> Row | None:
        """Return the row that a trigger's body has ended with."""
        row, layout = frame[RESULT]
        if row is None:
            return None
        if not isinstance(layout, RecordLayout):
            layout = self._assigner.layout_of_value(row, layout)
        frame[PLACE] = " during function exit"
        message = "returned row structure does not match the structure of the triggering table"
        return self._fitted(row, layout, expected, message)

    def compile_return(self, value: s.Fragment) -> Action:
        """Compile what RETURN does before it leaves."""
        site, wants_row = TypedSite(self._environment, value), self._is_row

        def run(frame: Frame) -> None:
            frame[RESULT] = site.run(frame)
            if wants_row:
                _require_row(*frame[RESULT])

        return run

    def compile_next(self, node: s.PlReturnNext) -> Action:
        """Compile RETURN NEXT."""
        record = self._outputs[0] if len(self._outputs) == 1 else node.record
        if record is not None and self._is_row:
            return partial(self._add_record, record)
        if node.value is None:
            return lambda frame: frame[RESULT].append(self._output_value(frame))
        site = TypedSite(self._environment, node.value)
        return partial(self._add_row if self._is_row else self._add_value, site)

    def compile_query(self, node: s.PlReturnQuery) -> Action:
        """Compile RETURN QUERY."""
        query = compile_query(self._environment, node.query)
        message = "structure of query does not match function result type"

        def run(frame: Frame) -> None:
            expected, append = self._set_layout(), frame[RESULT].append

            def receive(fields: Fields, rows: Sequence[Row]) -> None:
                expected.require(record_layout(RECORD, fields), message, typmods=True)
                for row in rows:
                    append(self._row_value(row, expected) if self._is_row else row[0])

            statement, values = query(frame)
            outcome = statement.stream(values, receive)
            if outcome.fields is None:
                command = "SELECT INTO" if is_select_into(statement.statement) else outcome.command
                error = SqlSyntaxError(f"{command} query does not return tuples")
                raise error.add_context(f'SQL statement "{statement.text}"')
            frame[FOUND], frame[ROW_COUNT] = outcome.row_count > 0, outcome.row_count

        return run

    def _add_value(self, site: TypedSite, frame: Frame) -> None:
        value, sql_type = site.run(frame)
        frame[RESULT].append(self._assigner.cast(value, sql_type, self._type))

    def _add_row(self, site: TypedSite, frame: Frame) -> None:
        expected, (row, sql_type) = self._set_layout(), site.run(frame)
        _require_row(row, sql_type)
        layout = expected if row is None else self._assigner.layout_of_value(row, sql_type)
        row = self._fitted(row or layout.nulls, layout, expected, _OTHER_RECORD)
        frame[RESULT].append(self._row_value(row, expected))

    def _add_record(self, record: s.PlVariable, frame: Frame) -> None:
        expected, layout = self._set_layout(), assigned(record, frame[record.slot + 1])
        message = "wrong record type supplied in RETURN NEXT"
        row = self._fitted(frame[record.slot] or layout.nulls, layout, expected, message)
        frame[RESULT].append(self._row_value(row, expected))

    def _output_value(self, frame: Frame) -> Datum:
        values = tuple([value_of(frame, variable) for variable in self._outputs])
        if len(values) == 1 and self._source.kind != "procedure":
            return self._converted(values[0], self._type)
        assert self._record is not None
        return self._record.datum(values)

    def _converted(self, value: Datum, sql_type: SqlType) -> Datum:
        if value is None or not self._is_row:
            return self._assigner.cast(value, sql_type, self._type)
        expected = self._row_layout()
        if expected is None:
            carrying = as_record(self._environment.host.context.catalog, sql_type)
            return value if carrying is None else carrying(value)
        layout = self._assigner.layout_of_value(value, sql_type)
        return self._row_value(self._fitted(value, layout, expected, _OTHER_RECORD), expected)

    def _row_layout(self) -> RecordLayout | None:
        return self._record if self._type is RECORD else self._assigner.layout_of_type(self._type)

    def _set_layout(self) -> RecordLayout:
        layout = self._row_layout() if self._is_row else anonymous_layout((self._type,), ("",))
        if layout is None:
            message = "materialize mode required, but it is not allowed in this context"
            raise FeatureNotSupported(message)
        return layout

    def _fitted(self, row: Row, layout: RecordLayout, expected: RecordLayout, message: str) -> Row:
        """Return a row whose types have to be the expected ones; lengths are applied."""
        if layout.fields == expected.fields:
            return tuple(row)
        expected.require(layout, message)
        cast, fields = self._assigner.cast, zip(row, expected.fields, strict=True)
        return tuple([cast(value, each, each, typmod) for value, (_, each, typmod) in fields])

    def _row_value(self, row: Row, layout: RecordLayout) -> Datum:
        return self._assigner.cast(layout.datum(row), self._type.base, self._type)


def _require_row(value: Datum, sql_type: SqlType) -> None:
    if value is not None and not is_row(sql_type):
        message = "cannot return non-composite value from function returning composite type"
        raise DatatypeMismatch(message)
