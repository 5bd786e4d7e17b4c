"""JSON arrays and objects that grow value by value, for aggregates and SQL/JSON's constructors.

Source: PostgreSQL docs, "Aggregate Functions", "JSON Creation Functions".
"""

from dataclasses import dataclass, field, replace
from functools import cache, partial
from itertools import product
from typing import Final, NamedTuple, Self

from sql.errors import (
    DuplicateJsonObjectKeyValue,
    InvalidParameterValue,
    NullValueNotAllowed,
    SqlError,
)
from sql.functions.context import ExecutionContext
from sql.functions.implementation import AggregateImplementation, register_aggregate
from sql.functions.json.writer import is_container, write_json, write_key
from sql.functions.registry import AggregateFunction
from sql.types.base import Datum, SqlType
from sql.types.json.text import jsonb_in

Types = tuple[SqlType, ...]
NULL_KEY: Final = "null value not allowed for object key"
DUPLICATE_KEY: Final = "duplicate JSON object key value"


class BuildOptions(NamedTuple):
    """How a container is built."""

    is_jsonb: bool = False
    skips_nulls: bool = False
    unique_keys: bool = False

    def aggregate_name(self, *, of_object: bool) -> str:
        """Return the name of the aggregate that builds so."""
        name = f"json{'b' * self.is_jsonb}{'_object' * of_object}_agg"
        return name + "_unique" * self.unique_keys + "_strict" * self.skips_nulls

    def datum(self, text: str) -> str:
        """Return a finished text as json or jsonb."""
        return jsonb_in(text) if self.is_jsonb else text


@dataclass(slots=True)
class _Builder:
    """The texts of the elements or members so far."""

    _options: BuildOptions
    _context: ExecutionContext
    _types: Types
    _has_rows: bool = False
    _keys: set[str] = field(default_factory=set)
    texts: list[str] = field(default_factory=list)

    def add_member(self, key: Datum, value: Datum, at: int = 0) -> Self:
        """Add a member, whose key has the type number ``at``. Raises 22030, and for a bad key."""
        options = self._options
        if key is None:
            raise _null_key_in_aggregate(options)
        self._has_rows = True
        name = write_key(self._context, key, self._types[at])
        if options.unique_keys:
            if name in self._keys:
                raise DuplicateJsonObjectKeyValue(
                    DUPLICATE_KEY if options.is_jsonb else f"{DUPLICATE_KEY}: {name}"
                )
            self._keys.add(name)
        if value is not None or not options.skips_nulls:
            self.texts.append(f"{name} : {write_json(self._context, value, self._types[at + 1])}")
        return self

    def add_element(self, value: Datum) -> Self:
        self._has_rows = True
        if value is not None or not self._options.skips_nulls:
            self.texts.append(write_json(self._context, value, self._types[0]))
        return self

    def aggregated_array(self) -> str | None:
        texts = self.texts
        if is_container(self._types[0]):
            texts = texts[:1] + [each if each == "null" else f"\n {each}" for each in texts[1:]]
        return self._options.datum(f"[{', '.join(texts)}]") if self._has_rows else None

    def aggregated_object(self) -> str | None:
        return self._options.datum(f"{{ {', '.join(self.texts)} }}") if self._has_rows else None


def _null_key_in_aggregate(options: BuildOptions) -> SqlError:
    error = InvalidParameterValue("field name must not be null")
    if options == BuildOptions():
        return error.in_18(message=NULL_KEY, sqlstate=NullValueNotAllowed.sqlstate)
    return error if options.is_jsonb else NullValueNotAllowed(NULL_KEY)


@cache
def with_errors_of_18(aggregate: AggregateFunction) -> AggregateFunction:
    """Return the aggregate behind JSON_OBJECTAGG, which has no older wording of errors to keep."""

    def step(builder: _Builder, key: Datum, value: Datum) -> _Builder:
        if key is None:
            raise NullValueNotAllowed(NULL_KEY)
        return builder.add_member(key, value)

    return replace(aggregate, step=step) if aggregate.name == "json_object_agg" else aggregate


def build_array(
    options: BuildOptions, types: Types, context: ExecutionContext, *values: Datum
) -> str:
    """Compute JSON_ARRAY."""
    texts = [
        write_json(context, value, sql_type)
        for value, sql_type in zip(values, types, strict=True)
        if value is not None or not options.skips_nulls
    ]
    return options.datum(f"[{', '.join(texts)}]")


def build_object(
    options: BuildOptions, types: Types, context: ExecutionContext, *values: Datum
) -> str:
    """Compute JSON_OBJECT of alternating keys and values."""
    builder = _Builder(options, context, types)
    for at in range(0, len(values), 2):
        if values[at] is None:
            if options.is_jsonb:
                raise InvalidParameterValue(f"argument {at + 1}: key must not be null")
            raise NullValueNotAllowed(NULL_KEY)
        builder.add_member(values[at], values[at + 1], at)
    return options.datum(f"{{{', '.join(builder.texts)}}}")


def _register_aggregates() -> None:
    for flags in product((False, True), repeat=3):
        options = BuildOptions(*flags)
        aggregate = partial(
            AggregateImplementation,
            partial(_Builder, options),
            strict=False,
            needs_types=True,
            needs_context=True,
            grows=True,
        )
        register_aggregate(
            f"{options.aggregate_name(of_object=True)}(any,any)",
            aggregate(_Builder.add_member, _Builder.aggregated_object),
        )
        if not options.unique_keys:
            register_aggregate(
                f"{options.aggregate_name(of_object=False)}(anyelement)",
                aggregate(_Builder.add_element, _Builder.aggregated_array),
            )


_register_aggregates()
