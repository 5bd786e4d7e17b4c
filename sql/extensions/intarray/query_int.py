"""The type query_int: numbers that an array has or lacks. A datum is its output text, on disk too.

Source: PostgreSQL docs, "intarray".
"""

import re
from collections.abc import Iterator
from typing import Final

from sql.errors import SqlSyntaxError
from sql.extensions.boolean_query import BooleanOperator, to_postfix, to_text
from sql.types.text_cache import text_cache

NUMBER_CHARACTERS_MAX: Final = 15
_TOKEN: Final = re.compile(r"([-0-9][0-9]*)|[^ ]")
_AS_C_READS: Final = re.compile(r"(-?)(?:(0[0-7]*)|([0-9]*))")
"""A leading zero makes a number octal, and ends it at the first other digit."""


def read_query(text: str) -> str:
    """Return the datum; 42601."""
    return to_text(to_postfix(_tokens(text)))


@text_cache(maxsize=256)
def postfix_of(query: str) -> list[int | BooleanOperator]:
    """Parse a datum; nobody may change the list."""
    return to_postfix(_tokens(query))


def _tokens(text: str) -> Iterator[int | BooleanOperator]:
    depth = 0
    wants_operand = True
    for found in _TOKEN.finditer(text):
        piece = found[0]
        depth += (piece == "(") - (piece == ")")
        if wants_operand and found[1]:
            wants_operand = False
            yield _number(piece)
        elif piece in ("!(" if wants_operand else "&|)") and depth >= 0:
            wants_operand = piece != ")"
            yield BooleanOperator(piece)
        else:
            raise SqlSyntaxError("syntax error")
    if wants_operand or depth:
        raise SqlSyntaxError("syntax error")


def _number(text: str) -> int:
    parts = _AS_C_READS.match(text)
    if parts is not None and len(text) <= NUMBER_CHARACTERS_MAX:
        size = int(parts[2], 8) if parts[2] else int(parts[3] or 0)
        number = -size if parts[1] else size
        if -(1 << 31) <= number < 1 << 31:
            return number
    raise SqlSyntaxError("syntax error")
