"""TABLESAMPLE: which rows of a table are in a sample.

A row is in or out by its key and the seed, so that the same seed finds the same rows wherever they
are stored. SYSTEM picks rows just as BERNOULLI does: storage has no pages to pick.

Source: PostgreSQL docs, "SELECT", "TABLESAMPLE".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final
from zlib import crc32

from sql.errors import InvalidTablesampleArgument, InvalidTablesampleRepeat
from sql.functions.registry import Function
from sql.types.catalog import ANY, BOOL, FLOAT4, FLOAT8, INT4, INT8

if TYPE_CHECKING:
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum

SAMPLE_METHODS: Final = frozenset(("bernoulli", "system"))
_SEED: Final = "tablesample.seed"
_RANGE: Final = 1 << 32
_SPREAD: Final = 0x9E3779B1
"""An odd number near 2**32 divided by the golden ratio: multiplying by it mixes all bits."""


def _is_sampled(
    _context: ExecutionContext, percent: float | None, seed: float | None, *key: Datum
) -> bool:
    """Tell whether the row with this key is in the sample of so many percent."""
    if percent is None:
        raise InvalidTablesampleArgument("TABLESAMPLE parameter cannot be null")
    if not 0 <= percent <= 100:
        raise InvalidTablesampleArgument("sample percentage must be between 0 and 100")
    if seed is None:
        raise InvalidTablesampleRepeat("TABLESAMPLE REPEATABLE parameter cannot be null")
    start = crc32(repr(seed).encode())
    mixed = crc32(repr(key).encode(), start) * (_SPREAD ^ start << 1) % _RANGE
    return mixed * 100 < percent * _RANGE


def _is_sampled_once(
    context: ExecutionContext, percent: float | None, scan: int, *key: Datum
) -> bool:
    """Tell the same by a seed of this execution, another one for each scan."""
    seed = context.cache.get((_SEED, scan))
    if seed is None:
        seed = context.cache[_SEED, scan] = context.random.random()
    return _is_sampled(context, percent, seed, *key)


def _size(count: int | None) -> int:
    if count is None:
        raise InvalidTablesampleArgument("TABLESAMPLE parameter cannot be null")
    if count < 0:
        raise InvalidTablesampleArgument("sample size must not be negative")
    return count


SAMPLE_SIZE: Final = Function(
    0, "system_rows", (INT8,), INT8, _size, strict=False, volatility="stable"
)
DRAWN: Final = Function(
    0,
    "random",
    (),
    FLOAT8,
    lambda context: context.random.random(),
    volatility="volatile",
    needs_context=True,
)
SAMPLED: Final = Function(
    0,
    "tablesample",
    (FLOAT4, FLOAT8, ANY),
    BOOL,
    _is_sampled,
    strict=False,
    volatility="volatile",
    needs_context=True,
)
SAMPLED_ONCE: Final = Function(
    0,
    "tablesample",
    (FLOAT4, INT4, ANY),
    BOOL,
    _is_sampled_once,
    strict=False,
    volatility="volatile",
    needs_context=True,
)
