"""JSON_EXISTS, JSON_VALUE and JSON_QUERY, which are also the columns of JSON_TABLE.

The arguments of a call are the document, the path, the values of PASSING, and the DEFAULTs.

Source: PostgreSQL docs, "SQL/JSON Query Functions".
"""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from functools import partial
from typing import Final, NamedTuple

from sql.errors import (
    DatatypeMismatch,
    InvalidParameterValue,
    JsonScalarRequired,
    MoreThanOneJsonItem,
    NoJsonItem,
    SqlError,
    StatementTooComplex,
)
from sql.functions.containers.domains import check_value
from sql.functions.context import ExecutionContext
from sql.functions.json.functions import as_text
from sql.functions.json.records import from_container, from_text, is_bad_input
from sql.functions.json.writer import write_json
from sql.functions.jsonpath.datetimes import DATETIME_TYPES, JsonDatetime
from sql.functions.jsonpath.evaluation import SILENCED, Evaluation, Item
from sql.functions.jsonpath.functions import as_json, in_session_zone
from sql.functions.numbers.casts import float_to_numeric
from sql.types.base import Datum, SqlType
from sql.types.catalog import FLOAT4, FLOAT8, INT4, JSON, JSONB, TEXT, TIMETZ, VARCHAR
from sql.types.domains import DomainType
from sql.types.io import text_output
from sql.types.json.text import JsonTree, jsonb_canonical, jsonb_parse, jsonb_tree
from sql.types.jsonpath import parse_jsonpath
from sql.types.jsonpath.node import JsonPath

Variables = tuple[tuple[str, SqlType], ...]
"""The names and types of what is passed."""
_FIXED_ANSWERS: Final = {
    "true": "true",
    "false": "false",
    "empty array": "[]",
    "empty object": "{}",
}
_FLOAT_DIGITS: Final = {FLOAT4: 6, FLOAT8: 15}
_EMPTY: Final = object()


class Invocation:
    """What all paths of one call share."""

    __slots__ = ("_convert", "_variables", "args", "context")

    def __init__(
        self, variables: Variables, context: ExecutionContext, args: tuple[Datum, ...]
    ) -> None:
        self.context, self.args = context, args
        self._convert = partial(in_session_zone, context)
        self._variables: dict[str, Item] = {}
        for (name, sql_type), value in zip(variables, args[2:], strict=False):
            self._variables.setdefault(name, _passed(context, sql_type, value))

    def evaluation(self, path: JsonPath, document: JsonTree) -> Evaluation:
        """Return a path's evaluation with the call's variables."""
        return Evaluation(path, document, self._variables, self._convert)


def _passed(context: ExecutionContext, sql_type: SqlType, value: Datum) -> Item:
    """Return a value as an item, or the error that a path gets if it uses the value."""
    if value is None or sql_type in (TEXT, VARCHAR):
        return value
    if sql_type in DATETIME_TYPES:
        return JsonDatetime(sql_type, value, -value[1] if sql_type is TIMETZ else 0)
    if sql_type.category == "S":
        name = sql_type.display_name
        return InvalidParameterValue(f"could not convert value of type {name} to jsonpath")
    if sql_type in _FLOAT_DIGITS and value - value == 0.0:
        return float_to_numeric(value, _FLOAT_DIGITS[sql_type])
    return jsonb_parse(write_json(context, value, sql_type))


class Fallback(NamedTuple):
    """What ON EMPTY or ON ERROR gives."""

    event: str
    kind: str
    argument: int = 0
    """Which of the call's arguments the DEFAULT is."""
    is_json: bool = False
    """The DEFAULT is jsonb or boolean, and is converted like an item."""
    is_deferred: bool = False


@dataclass(frozen=True, slots=True)
class _Pending:
    """Stands in a result for a volatile DEFAULT, which may have to wait, as ``nextval`` does."""

    compute: Callable[[], Awaitable[Datum]]
    convert: Callable[[Datum], Datum]


async def settled(value: Datum) -> Datum:
    """Return a result of ``PathQuery``, computing the volatile DEFAULT that it may stand for."""
    return value.convert(await value.compute()) if type(value) is _Pending else value


@dataclass(frozen=True, slots=True)
class PathQuery:
    """How the items that a path finds become one SQL value."""

    form: str
    type: SqlType
    typmod: int
    wrapper: str
    omits_quotes: bool
    on_empty: Fallback
    on_error: Fallback
    column: str = ""

    def call(self, variables: Variables, context: ExecutionContext, *args: Datum) -> Datum:
        """Compute the function."""
        call = Invocation(variables, context, args)
        if args[0] is None or args[1] is None:
            return self._result(call, None)
        return self.answer(call, parse_jsonpath(args[1]), jsonb_tree(args[0]))

    async def call_waiting(
        self, variables: Variables, context: ExecutionContext, *args: Datum
    ) -> Datum:
        """Compute the function if it has a volatile DEFAULT."""
        return await settled(self.call(variables, context, *args))

    def answer(self, call: Invocation, path: JsonPath, document: JsonTree) -> Datum:
        """Return the value for one document."""
        try:
            found = self._find(call.evaluation(path, document))
        except (*SILENCED, MoreThanOneJsonItem, JsonScalarRequired):
            if self.on_error.kind == "error":
                raise
            return self._fall_back(call, self.on_error)
        except RecursionError:
            raise StatementTooComplex("stack depth limit exceeded") from None
        if found is not _EMPTY:
            return self._result(call, found)
        if self.on_empty.kind == "error":
            place = self.column and f' of column "{self.column}"'
            raise NoJsonItem(f"no SQL/JSON item found for specified path{place}")
        return self._fall_back(call, self.on_empty)

    def _find(self, evaluation: Evaluation) -> Item:
        """Return a scalar for JSON_VALUE, and a JSON text for the others."""
        if self.form == "json_exists":
            return jsonb_canonical(evaluation.exists())
        items = list(evaluation.items())
        if not items:
            return _EMPTY
        if self.form == "json_value":
            if len(items) > 1 or isinstance(items[0], list | dict):
                error = MoreThanOneJsonItem if len(items) > 1 else JsonScalarRequired
                raise error(self._must_return("single scalar item"))
            return items[0]
        if len(items) == 1 and self.wrapper != "unconditional":
            return jsonb_canonical(as_json(items[0]))
        if self.wrapper == "without":
            raise MoreThanOneJsonItem(
                self._must_return("single item when no wrapper is requested"),
                hint="Use the WITH WRAPPER clause to wrap SQL/JSON items into an array.",
            )
        return jsonb_canonical(list(map(as_json, items)))

    def _must_return(self, what: str) -> str:
        place = f'for column "{self.column}"' if self.column else f"in {self.form.upper()}"
        return f"JSON path expression {place} must return {what}"

    def _result(self, call: Invocation, found: Item) -> Datum:
        try:
            if self.form == "json_value" and found is not None:
                return self._read(call.context, self._scalar_text(call.context, found))
            return self._of_json(call.context, found)
        except SqlError as error:
            if self.on_error.kind == "error" or not is_bad_input(error):
                raise
        return self._fall_back(call, self.on_error)

    def _scalar_text(self, context: ExecutionContext, item: Item) -> str:
        if self.type in (JSON, JSONB):
            return jsonb_canonical(as_json(item))
        if isinstance(self.type, DomainType):
            item = as_json(item)
        elif isinstance(item, JsonDatetime):
            return text_output(item.sql_type, context.format)(item.value)
        elif isinstance(item, bool):
            return "t" if item else "f"
        return item if isinstance(item, str) else jsonb_canonical(item)

    def _of_json(self, context: ExecutionContext, text: str | None) -> Datum:
        base = self.type.base
        if text is None:
            return check_value(context, self.type, None)
        if self.form == "json_exists" and base is INT4:
            return check_value(context, self.type, int(text == "true"))
        if self.omits_quotes:
            return self._read(context, (as_text(text) or "") if text[0] == '"' else text)
        if base.element is not None or base.kind == "c":
            value = from_container(context, text, base, self.typmod)
            return check_value(context, self.type, value)
        return text if self.type is JSONB else self._read(context, text)

    def _read(self, context: ExecutionContext, text: str) -> Datum:
        if self.type is TEXT:
            return text
        value = from_text(context, text, self.type.base, self.typmod)
        return check_value(context, self.type, value)

    def _fall_back(self, call: Invocation, fallback: Fallback) -> Datum:
        value: Datum = call.args[fallback.argument] if fallback.argument else None
        if fallback.is_deferred:
            return _Pending(value, partial(self._of_fallback, call.context, fallback))
        return self._of_fallback(call.context, fallback, value)

    def _of_fallback(self, context: ExecutionContext, fallback: Fallback, value: Datum) -> Datum:
        try:
            if fallback.argument and not fallback.is_json:
                return check_value(context, self.type, value)
            text = jsonb_canonical(value) if isinstance(value, bool) else value
            return self._of_json(context, _FIXED_ANSWERS.get(fallback.kind, text))
        except SqlError as error:
            if self.on_error.kind == "error" or not is_bad_input(error):
                raise
            raise DatatypeMismatch(
                f"could not coerce ON {fallback.event} expression ({fallback.kind.upper()}) "
                "to the RETURNING type",
                detail=error.message,
            ) from None
