"""Money as text: dollars, as PostgreSQL has them with ``lc_monetary`` C or en_US.

Source: PostgreSQL docs, "Monetary Types".
"""

import re
from typing import Final

from sql.errors import NumericValueOutOfRange
from sql.types.numbers.long_integers import clamped_integer
from sql.types.scalar_text import invalid_syntax

MONEY_LIMIT: Final = 1 << 63
# A third decimal rounds. What stands behind the number may be a minus sign too.
_MONEY: Final = re.compile(
    r"\s*\$?\s*([-(+]?)\s*\$*\s*"
    r"([0-9,]*)(?:\.(,*(?:[0-9],*){0,2})([0-9]*))?"
    r"([\s)$+-]*)",
    re.ASCII,
)


def money_in(text: str) -> int:
    """Read an amount as cents. Raises 22P02, 22003."""
    match = _MONEY.fullmatch(text)
    if match is None:
        raise invalid_syntax("money", text)
    sign, dollars, cents, rest, end = match.groups("")
    cents = cents.replace(",", "").ljust(2, "0")
    value = clamped_integer((dollars.replace(",", "") or "0") + cents) + (rest[:1] >= "5")
    if sign in ("-", "(") or "-" in end:
        value = -value
    if not -MONEY_LIMIT <= value < MONEY_LIMIT:
        raise NumericValueOutOfRange(f'value "{text}" is out of range for type money')
    return value


def money_out(value: int) -> str:
    """Write ``-$1,234.50``."""
    dollars, cents = divmod(abs(value), 100)
    return f"{'-' if value < 0 else ''}${dollars:,}.{cents:02d}"
