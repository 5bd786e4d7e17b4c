"""crosstab: neighbouring rows of one name become one row, their values its columns."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.errors import (
    DatatypeMismatch,
    DuplicateObject,
    FeatureNotSupported,
    InvalidParameterValue,
    SqlError,
    SqlSyntaxError,
)
from sql.extensions.tablefunc.rows import NO_COLUMNS, ResultRows, Texts, query

if TYPE_CHECKING:
    from sql.functions.programs import RowFields
    from sql.programs.host import ProgramHost, ReturnedSet
    from sql.programs.language import ProgramSource


def by_position(
    source: ProgramSource, host: ProgramHost, text: str, _obsolete_count: int = 0
) -> ReturnedSet:
    """Fill the columns from the left; categories are not looked at."""
    result = ResultRows(source, host)
    width = len(result.fields)
    row: Texts = []

    def finish_row() -> None:
        if row:
            result.add(row + [None] * (width - len(row)))

    def receive(fields: RowFields, rows: list[Texts]) -> None:
        _check_types(fields, result.fields)
        for name, _, value in rows:
            if not row or name != row[0]:
                finish_row()
                row[:] = [name]
            if len(row) < width:
                row.append(value)

    query(host, text, receive)
    finish_row()
    return result.rows


def _check_types(given: RowFields, asked: RowFields) -> None:
    if len(given) != 3:
        raise InvalidParameterValue(
            "invalid source data SQL statement",
            detail="The provided SQL must return 3 columns: rowid, category, and values.",
        )
    if len(asked) > 1 and asked[0][1] is not given[0][1]:
        raise DatatypeMismatch(
            "invalid return type", detail="SQL rowid datatype does not match return rowid datatype."
        )
    if len(asked) < 2 or any(field[1] is not given[2][1] for field in asked[1:]):
        raise SqlSyntaxError("return and sql tuple descriptions are incompatible")


def by_category(
    source: ProgramSource, host: ProgramHost, text: str, categories_text: str
) -> ReturnedSet:
    """Put each value into its category's column; extra columns are those of a name's first row."""
    if not source.result_fields:
        raise FeatureNotSupported(NO_COLUMNS)
    result = ResultRows(source, host)
    width = len(result.fields)
    if width < 2:
        raise SqlSyntaxError(
            "query-specified return tuple and crosstab function are not compatible"
        )
    places = _categories(host, categories_text)
    row: Texts = []

    def receive(fields: RowFields, rows: list[Texts]) -> None:
        if not places:
            raise _wrong_categories()
        if len(fields) < 3:
            raise InvalidParameterValue(
                "invalid source data SQL statement",
                detail="The provided SQL must return 3  columns; rowid, category, and values.",
            )
        first = len(fields) - 2
        if width != first + len(places):
            raise SqlSyntaxError(
                "invalid return type",
                detail=f"Query-specified return tuple has {width} columns"
                f" but crosstab returns {first + len(places)}.",
            )
        for given in rows:
            if not row or given[0] != row[0]:
                if row:
                    result.add(row)
                row[:] = given[:first] + [None] * len(places)
            if given[-2] in places:
                row[first + places[given[-2]]] = given[-1]

    query(host, text, receive)
    if row:
        result.add(row)
    return result.rows


def _categories(host: ProgramHost, text: str) -> dict[str | None, int]:
    """Return the place of each category."""
    places: dict[str | None, int] = {}

    def receive(fields: RowFields, rows: list[Texts]) -> None:
        if len(fields) != 1:
            raise _wrong_categories()
        for (name,) in rows:
            if name is None:
                raise SqlSyntaxError('provided "categories" SQL must not return NULL values')
            if name in places:
                raise DuplicateObject("duplicate category name")
            host.context.memory.check(len(places) * (len(name) + 100))
            places[name] = len(places)

    query(host, text, receive)
    return places


def _wrong_categories() -> SqlError:
    return SqlSyntaxError('provided "categories" SQL must return 1 column of at least one row')
