"""Digits as literals and input have them: with underscores between, and in other bases.

Source: PostgreSQL docs, "Numeric Constants".
"""

from contextvars import ContextVar
from typing import Final

DIGITS: Final = "[0-9]+(?:_[0-9]+)*"
NON_DECIMAL: Final = "0(?:[xX](?:_?[0-9a-fA-F])+|[oO](?:_?[0-7])+|[bB](?:_?[01])+)"
"""A pattern of what ``int(text, 0)`` reads."""
ONLY_PLAIN_DIGITS: Final = ContextVar("only_plain_digits", default=False)
"""Input refuses both forms: the running function may catch the error and make a key of that."""
