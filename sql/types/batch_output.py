"""Writes many datums of one type in a few calls, as ``sql.types.io.text_output`` writes each.

A writer takes no NULL. A batch that is short or has an unusual datum goes value by value.
"""

from collections.abc import Callable, Sequence
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Final

import msgspec

from sql.types.base import Datum, SqlType
from sql.types.catalog import DATE, INT2, INT4, INT8, NUMERIC, TIMESTAMP, TIMESTAMPTZ, UUID
from sql.types.io import FormatContext, TextOutput, is_own_text, text_output
from sql.types.times.calendar import USECS_PER_DAY, USECS_PER_SECOND, ymd_to_date
from sql.types.times.datetime_output import offset_text
from sql.types.times.timezone import Zone, session_zone

BatchOutput = Callable[[Sequence[Datum]], Sequence[str]]
_Attempt = Callable[[Sequence[Datum]], Sequence[str] | None]

VALUES_MIN: Final = 16
_EPOCH: Final = datetime(2000, 1, 1, tzinfo=UTC).replace(tzinfo=None)
_MICROSECOND: Final = timedelta(microseconds=1)
_FIRST: Final = ymd_to_date(1, 1, 1) * USECS_PER_DAY
_END: Final = ymd_to_date(10_000, 1, 1) * USECS_PER_DAY
_UUID_SHAPE: Final = b"00000000-0000-0000-0000-000000000000\n"
_UUID_DIGITS: Final = [at for at, byte in enumerate(_UUID_SHAPE) if byte == ord("0")]
_encode: Final = msgspec.json.Encoder().encode


def batch_output(sql_type: SqlType, context: FormatContext) -> BatchOutput:
    """Return the writer of a type's batches."""
    if is_own_text(sql_type):
        return lambda values: values
    write = text_output(sql_type, context)
    attempt = _attempt_for(sql_type, context, write)

    def write_batch(values: Sequence[Datum]) -> Sequence[str]:
        texts = None if attempt is None or len(values) < VALUES_MIN else attempt(values)
        return list(map(write, values)) if texts is None else texts

    return write_batch


def _attempt_for(sql_type: SqlType, context: FormatContext, write: TextOutput) -> _Attempt | None:
    if sql_type is DATE:
        return partial(_each_once, write)
    if sql_type is TIMESTAMP and context.date_form == "ISO":
        return _timestamps
    if sql_type is TIMESTAMPTZ and context.date_form == "ISO":
        return partial(_instants, session_zone(context.time_zone))
    return _WRITERS.get(sql_type)


def _each_once(write: TextOutput, values: Sequence[Datum]) -> list[str]:
    texts = {value: write(value) for value in set(values)}
    return [texts[value] for value in values]


def _integers(values: Sequence[int]) -> list[str]:
    return _encode(values)[1:-1].decode().split(",")


def _numerics(values: Sequence[Datum]) -> list[str] | None:
    texts = list(map(str, values))
    return None if "E" in "".join(texts) else texts


def _uuids(values: Sequence[bytes]) -> list[str]:
    """Put the first digits of all in their places, then the second digits, and so on."""
    digits = b"".join(values).hex().encode()
    lines = bytearray(_UUID_SHAPE * len(values))
    for number, place in enumerate(_UUID_DIGITS):
        lines[place :: len(_UUID_SHAPE)] = digits[number :: len(_UUID_DIGITS)]
    return lines[:-1].decode().split("\n")


def _timestamps(values: Sequence[int], suffix: str = "") -> list[str] | None:
    if min(values) < _FIRST or max(values) >= _END:
        return None
    array = _encode([_EPOCH + _MICROSECOND * value for value in values])
    texts = array[2:-2].decode().replace("T", " ").split('","')
    return [(text.rstrip("0") if "." in text else text) + suffix for text in texts]


def _instants(zone: Zone, values: Sequence[int]) -> list[str] | None:
    if zone.fixed is not None:
        shift = zone.fixed * USECS_PER_SECOND
        local = [value + shift for value in values] if shift else values
        return _timestamps(local, offset_text(zone.fixed))
    if min(values) < _FIRST or max(values) >= _END:
        return None
    offsets = list(map(zone.offset_at_utc, values))
    pairs = zip(values, offsets, strict=True)
    texts = _timestamps([value + offset * USECS_PER_SECOND for value, offset in pairs])
    return texts and [text + offset_text(each) for text, each in zip(texts, offsets, strict=True)]


_WRITERS: Final[dict[SqlType, _Attempt]] = {
    INT2: _integers,
    INT4: _integers,
    INT8: _integers,
    NUMERIC: _numerics,
    UUID: _uuids,
}
