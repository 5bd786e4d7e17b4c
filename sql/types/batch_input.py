"""Reads many texts of one type in a few calls, if all of them have the usual spelling.

A reader takes one text or more, and no NULL. It returns the datums of ``sql.types.io.text_input``,
or None if any text is unusual. It raises nothing, so that errors are decided in one place.
"""

import re
from collections.abc import Callable, Sequence
from datetime import UTC, date, datetime, timedelta
from functools import partial
from typing import Annotated, Final

import msgspec

from sql.types.base import Datum, SqlType
from sql.types.catalog import (
    BPCHAR,
    DATE,
    FLOAT8,
    INT2,
    INT4,
    INT8,
    JSON,
    JSONB,
    NUMERIC,
    TIMESTAMP,
    TIMESTAMPTZ,
    UUID,
    VARCHAR,
)
from sql.types.io import FormatContext
from sql.types.json.batches import json_batch_in, jsonb_batch_in
from sql.types.numbers.numeric import read_exactly
from sql.types.times.calendar import USECS_PER_SECOND
from sql.types.times.timezone import Zone, session_zone
from sql.types.typmod import HEADER_BYTES, SECONDS_PRECISION_MAX, numeric_precision_and_scale

BatchInput = Callable[[Sequence[str]], Sequence[Datum] | None]

_INTEGER_LIMITS: Final = {INT2: 2**15 - 1, INT4: 2**31 - 1, INT8: 2**63 - 1}
_PLAIN_DIGITS_MAX: Final = 1000
_FLOAT: Final = r"-?[0-9]{1,99}(?:\.[0-9]{1,99})?(?:[eE][+-]?[0-9]{1,2})?"
"""With so few digits a number neither overflows nor vanishes."""
_DATE: Final = "[0-9]{4}-[0-9][0-9]-[0-9][0-9]"
_CLOCK: Final = "(?:[01][0-9]|2[0-3]):[0-5][0-9]:[0-5][0-9]"
_OFFSET: Final = "(?:[+-](?:0[0-9]|1[0-5])(?::?[0-5][0-9]|)|Z)"
_EPOCH: Final = datetime(2000, 1, 1, tzinfo=UTC)
_LOCAL_EPOCH: Final = _EPOCH.replace(tzinfo=None)
_EPOCH_DAY: Final = _EPOCH.toordinal()
_MICROSECOND: Final = timedelta(microseconds=1)
_UUID_SHAPE: Final = b"00000000-0000-0000-0000-000000000000\n"
_HEX_AS_ZEROS: Final = bytes.maketrans(b"123456789abcdefABCDEF", b"0" * 21)


def batch_input(sql_type: SqlType, typmod: int, context: FormatContext) -> BatchInput | None:
    """Return the reader of a type's batches, None if it has none."""
    if sql_type in _INTEGER_LIMITS:
        return _integers(_INTEGER_LIMITS[sql_type])
    if sql_type in (VARCHAR, BPCHAR) and typmod >= 0:
        return partial(_fitting if sql_type is VARCHAR else _padded, typmod - HEADER_BYTES)
    if sql_type is NUMERIC:
        pattern = _plain_numeric(typmod)
        return None if pattern is None else partial(_numerics, pattern)
    if sql_type is TIMESTAMP:
        return partial(_timestamps, _plain_timestamp(typmod), _LOCAL_EPOCH)
    if sql_type is TIMESTAMPTZ:
        return partial(_instants, _plain_timestamp(typmod), session_zone(context.time_zone))
    return _READERS.get(sql_type)


def _all_match(pattern: str, texts: Sequence[str]) -> bool:
    lines = "\n".join(texts) + "\n"
    # A text may hold a newline of its own.
    return bool(re.fullmatch(f"(?>{pattern}\n)++", lines)) and lines.count("\n") == len(texts)


def _integers(limit: int) -> BatchInput:
    """Read integers that are written as in JSON, in one call."""
    in_range = Annotated[int, msgspec.Meta(ge=~limit, le=limit)]
    decode = msgspec.json.Decoder(list[in_range]).decode

    def read(texts: Sequence[str]) -> Sequence[Datum] | None:
        try:
            numbers = decode(f"[{','.join(texts)}]")
        except msgspec.DecodeError:
            return None
        # A text may be empty, or hold a comma of its own.
        return numbers if len(numbers) == len(texts) else None

    return read


def _fitting(length: int, texts: Sequence[str]) -> Sequence[str] | None:
    return texts if max(map(len, texts)) <= length else None


def _padded(length: int, texts: Sequence[str]) -> list[str] | None:
    return [text.ljust(length) for text in texts] if _fitting(length, texts) else None


def _floats(texts: Sequence[str]) -> list[float] | None:
    return list(map(float, texts)) if _all_match(_FLOAT, texts) else None


def _numerics(pattern: str, texts: Sequence[str]) -> list[Datum] | None:
    return list(map(read_exactly, texts)) if _all_match(pattern, texts) else None


def _plain_numeric(typmod: int) -> str | None:
    """Return the pattern of what a column takes without rounding, None for odd scales."""
    sign = "(?:-(?![0.]+\n)|)"  # Zero has none.
    if typmod < 0:
        digits = f"{{1,{_PLAIN_DIGITS_MAX}}}"
        return f"{sign}[0-9]{digits}(?:\\.[0-9]{digits})?"
    precision, scale = numeric_precision_and_scale(typmod)
    if not 0 <= scale < precision:
        return None
    whole = f"{sign}[0-9]{{1,{precision - scale}}}+"
    return f"{whole}\\.{'[0-9]' * scale}" if scale else whole


def _uuids(texts: Sequence[str]) -> list[bytes] | None:
    lines = ("\n".join(texts) + "\n").encode()
    if lines.translate(_HEX_AS_ZEROS) != _UUID_SHAPE * len(texts):
        return None
    data = bytes.fromhex(lines.translate(None, b"-\n").decode())
    return [data[at : at + 16] for at in range(0, len(data), 16)]


def _dates(texts: Sequence[str]) -> list[int] | None:
    if not _all_match(_DATE, texts):
        return None
    try:
        return [day.toordinal() - _EPOCH_DAY for day in map(date.fromisoformat, texts)]
    except ValueError:
        return None


def _plain_timestamp(typmod: int) -> str:
    """Return the pattern of what a column takes without rounding, under every ``DateStyle``."""
    digits = SECONDS_PRECISION_MAX if typmod < 0 else typmod
    return f"{_DATE}[ T]{_CLOCK}" + (f"(?:\\.[0-9]{{1,{digits}}}|)" if digits else "")


def _timestamps(pattern: str, epoch: datetime, texts: Sequence[str]) -> list[int] | None:
    if not _all_match(pattern, texts):
        return None
    try:
        return [(each - epoch) // _MICROSECOND for each in map(datetime.fromisoformat, texts)]
    except ValueError:
        return None


def _instants(pattern: str, zone: Zone, texts: Sequence[str]) -> list[int] | None:
    """Read timestamps of which all have an offset, or none has."""
    local = _timestamps(pattern, _LOCAL_EPOCH, texts)
    if local is None:
        return _timestamps(pattern + _OFFSET, _EPOCH, texts)
    return [each - zone.offset_at_local(each) * USECS_PER_SECOND for each in local]


_READERS: Final[dict[SqlType, BatchInput]] = {
    FLOAT8: _floats,
    UUID: _uuids,
    DATE: _dates,
    JSON: json_batch_in,
    JSONB: jsonb_batch_in,
}
