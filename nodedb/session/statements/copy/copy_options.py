"""The options of COPY: checked as PostgreSQL checks them, in its order, with its errors.

Source: PostgreSQL docs, "COPY" (Parameters).
"""

from __future__ import annotations

import dataclasses
from typing import TYPE_CHECKING, Any, Final

from nodedb.session.statements.copy.copy_format import CopyOptions
from sql.errors import (
    DuplicateColumn,
    FeatureNotSupported,
    InvalidColumnReference,
    InvalidParameterValue,
    SqlSyntaxError,
    UndefinedColumn,
)
from sql.types.base import NO_TYPMOD
from sql.types.catalog import INT8
from sql.types.encodings.encoding import encoding_named
from sql.types.io import DEFAULT_CONTEXT, text_input
from sql.versions import POSTGRES_15, Change, PostgresVersion

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.ast import utility as u

_FORMATS: Final = ("text", "csv", "binary")
_BOOLEANS: Final = {"true": True, "on": True, "1": True, "false": False, "off": False, "0": False}
_TEXT_DELIMITERS_REFUSED: Final = "\\.abcdefghijklmnopqrstuvwxyz0123456789"
_KNOWN: Final = frozenset(
    ("format", "delimiter", "null", "header", "quote", "escape", "encoding", "freeze",
     "force_quote", "force_not_null", "force_null", "default", "on_error", "reject_limit",
     "log_verbosity")
)  # fmt: skip
_CHOICES: Final = {
    "on_error": ("stop", "ignore"),
    "log_verbosity": ("silent", "default", "verbose"),
}
_FORCE_DIRECTIONS: Final = {
    "force_quote": "COPY TO",
    "force_not_null": "COPY FROM",
    "force_null": "COPY FROM",
}
_ALL: Final = ("*",)
_UTF8: Final = ("UTF8", "SQL_ASCII")


@dataclasses.dataclass(frozen=True, slots=True)
class ParsedOptions:
    """The options of one COPY; ``format`` is text, csv or binary."""

    format: str
    options: CopyOptions
    freeze: bool
    forced: dict[str, tuple[str, ...]]
    """The FORCE lists as written, for ``for_columns``."""

    def for_columns(
        self, names: Sequence[str], relation: str = "", known_names: Sequence[str] = ()
    ) -> ParsedOptions:
        """Return them for data of the columns ``names``; ``known_names`` are all of the table's.

        Errors: 42703, 42P10, 42701.
        """
        forced: dict[str, Any] = {
            key: _positions(key, wanted, names, relation, known_names or names)
            for key, wanted in self.forced.items()
        }
        options = dataclasses.replace(
            self.options, column_names=tuple(names), relation=relation, **forced
        )
        return dataclasses.replace(self, options=options)


def parse_options(
    statement: u.Copy, client_encoding: str, postgres: PostgresVersion = POSTGRES_15
) -> ParsedOptions:
    """Check the options, without knowing the columns yet.

    Errors: 42601, 22023, 0A000.
    """
    given = _given(statement)
    kind = given.get("format", "text")
    is_csv = kind == "csv"
    if kind == "binary":
        for name in ("delimiter", "null", "default"):
            if name in given:
                raise SqlSyntaxError(f"cannot specify {name.upper()} in BINARY mode")
    delimiter = _one_byte(given, "delimiter", "," if is_csv else "\t")
    if delimiter in "\r\n":
        raise InvalidParameterValue("COPY delimiter cannot be newline or carriage return")
    null = given.get("null", "" if is_csv else "\\N")
    for name in ("null", "default"):
        if not {"\r", "\n"}.isdisjoint(given.get(name, "")):
            raise InvalidParameterValue(
                f"COPY {name} representation cannot use newline or carriage return"
            )
    if not is_csv and delimiter in _TEXT_DELIMITERS_REFUSED:
        raise InvalidParameterValue(f'COPY delimiter cannot be "{delimiter}"')
    header = given.get("header", False)
    if kind == "binary" and header:
        raise FeatureNotSupported("cannot specify HEADER in BINARY mode")
    quote = _csv_character(given, "quote", '"', is_csv=is_csv)
    if is_csv and delimiter == quote:
        raise InvalidParameterValue("COPY delimiter and quote must be different")
    escape = _csv_character(given, "escape", quote, is_csv=is_csv)
    _check_forces(given, is_csv=is_csv, is_from=statement.is_from)
    if delimiter in null:
        raise FeatureNotSupported("COPY delimiter must not appear in the NULL specification")
    if is_csv and quote in null:
        raise FeatureNotSupported("CSV quote character must not appear in the NULL specification")
    # The texts in binary values are in the client's encoding, whatever the option says.
    encoding = (kind != "binary" and given.get("encoding")) or encoding_named(client_encoding)
    assert encoding is not None
    options = CopyOptions(
        column_names=(),
        delimiter=delimiter,
        null=null,
        header=bool(header),
        header_match=header == "match",
        quote=quote,
        escape=escape,
        encoding=None if encoding.name in _UTF8 else encoding,
        default=given.get("default"),
        ignores_errors=given.get("on_error") == "ignore",
        reject_limit=given.get("reject_limit", 0),
        log_verbosity=given.get("log_verbosity", "default"),
        is_marker_alone=Change.COPY_MARKER_ALONE in postgres.changes,
    )
    if (
        given.get("freeze")
        and not statement.is_from
        and Change.COPY_FREEZE_REFUSED in postgres.changes
    ):
        raise InvalidParameterValue("COPY FREEZE cannot be used with COPY TO")
    _check_leniency(options, kind, is_from=statement.is_from)
    forced = {key: given[key] for key in _FORCE_DIRECTIONS if key in given}
    return ParsedOptions(kind, options, given.get("freeze", False), forced)


def _check_leniency(options: CopyOptions, kind: str, *, is_from: bool) -> None:
    """Check DEFAULT, ON_ERROR and REJECT_LIMIT against the other options."""
    if (default := options.default) is not None:
        if not is_from:
            raise FeatureNotSupported("COPY DEFAULT cannot be used with COPY TO")
        misplaced = "character must not appear in the DEFAULT specification"
        if options.delimiter in default:
            raise FeatureNotSupported(f"COPY delimiter {misplaced}")
        if kind == "csv" and options.quote in default:
            raise FeatureNotSupported(f"CSV quote {misplaced}")
        if default == options.null:
            raise FeatureNotSupported(
                "NULL specification and DEFAULT specification cannot be the same"
            )
    if kind == "binary" and options.ignores_errors:
        raise SqlSyntaxError("only ON_ERROR STOP is allowed in BINARY mode")
    if options.reject_limit and not options.ignores_errors:
        raise InvalidParameterValue("COPY REJECT_LIMIT requires ON_ERROR to be set to IGNORE")


def _given(statement: u.Copy) -> dict[str, Any]:
    """Return the options by name, each checked separately, in the order in which they stand."""
    given: dict[str, Any] = {}
    for option in statement.options:
        name = option.name
        if name not in _KNOWN:
            raise SqlSyntaxError(f'option "{name}" not recognized', span=option.span)
        if name in given:
            raise SqlSyntaxError("conflicting or redundant options", span=option.span)
        given[name] = _value(option, is_from=statement.is_from)
    return given


def _value(option: u.CopyOption, *, is_from: bool) -> Any:
    """Return an option's value as it is meant."""
    name, value = option.name, option.value
    if name == "freeze":
        return _boolean(option, "a Boolean value")
    if name == "header":
        if str(value).lower() != "match":
            return _boolean(option, 'a Boolean value or "match"')
        if not is_from:
            raise FeatureNotSupported(f'cannot use "{value}" with HEADER in COPY TO')
        return "match"
    if name in _FORCE_DIRECTIONS:
        if not isinstance(value, tuple):
            raise InvalidParameterValue(
                f'argument to option "{name}" must be a list of column names', span=option.span
            )
        return value
    if name == "reject_limit":
        return _reject_limit(option)
    text = _text(option)
    if name == "on_error" and not is_from:
        raise InvalidParameterValue("COPY ON_ERROR cannot be used with COPY TO", span=option.span)
    if name in _CHOICES:
        if text.lower() not in _CHOICES[name]:
            raise InvalidParameterValue(
                f'COPY {name.upper()} "{text}" not recognized', span=option.span
            )
        return text.lower()
    if name == "format" and text not in _FORMATS:
        raise InvalidParameterValue(f'COPY format "{text}" not recognized', span=option.span)
    if name != "encoding":
        return text
    encoding = encoding_named(text)
    if encoding is None:
        raise InvalidParameterValue(
            'argument to option "encoding" must be a valid encoding name', span=option.span
        )
    return encoding


def _reject_limit(option: u.CopyOption) -> int:
    if option.value is None or isinstance(option.value, tuple):
        raise SqlSyntaxError("reject_limit requires a numeric value")
    limit: int = text_input(INT8, DEFAULT_CONTEXT)(_text(option), NO_TYPMOD)
    if limit <= 0:
        raise InvalidParameterValue(f"REJECT_LIMIT ({limit}) must be greater than zero")
    return limit


def _text(option: u.CopyOption) -> str:
    if option.value is None:
        raise SqlSyntaxError(f"{option.name} requires a parameter")
    return ".".join(option.value) if isinstance(option.value, tuple) else str(option.value)


def _boolean(option: u.CopyOption, wanted: str) -> bool:
    value = option.value
    text = "true" if value is None else str(value).lower()
    if text not in _BOOLEANS or (text.isdigit() and not isinstance(value, int)):
        raise SqlSyntaxError(f"{option.name} requires {wanted}")
    return _BOOLEANS[text]


def _one_byte(given: dict[str, Any], name: str, default: str) -> str:
    value: str = given.get(name, default)
    if len(value.encode()) != 1:
        raise FeatureNotSupported(f"COPY {name} must be a single one-byte character")
    return value


def _csv_character(given: dict[str, Any], name: str, default: str, *, is_csv: bool) -> str:
    if not is_csv and name in given:
        raise FeatureNotSupported(f"COPY {name} available only in CSV mode")
    return _one_byte(given, name, default)


def _check_forces(given: dict[str, Any], *, is_csv: bool, is_from: bool) -> None:
    for key, direction in _FORCE_DIRECTIONS.items():
        if key not in given:
            continue
        shown = key.replace("_", " ")
        if not is_csv:
            raise FeatureNotSupported(f"COPY {shown} available only in CSV mode")
        if (direction == "COPY FROM") != is_from:
            raise FeatureNotSupported(f"COPY {shown} only available using {direction}")


def _positions(
    key: str,
    wanted: Sequence[str],
    names: Sequence[str],
    relation: str,
    known_names: Sequence[str],
) -> frozenset[int]:
    """Turn a FORCE list into positions."""
    positions = {name: position for position, name in enumerate(names)}
    if wanted == _ALL:
        return frozenset(positions.values())
    for number, name in enumerate(wanted):
        if name not in known_names:
            of_relation = f' of relation "{relation}"' if relation else ""
            raise UndefinedColumn(f'column "{name}"{of_relation} does not exist')
        if name in wanted[:number]:
            raise DuplicateColumn(f'column "{name}" specified more than once')
    for name in wanted:
        if name not in positions:
            raise InvalidColumnReference(f'{key.upper()} column "{name}" not referenced by COPY')
    return frozenset(positions[name] for name in wanted)
