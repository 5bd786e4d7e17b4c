"""The type ltxtquery: words that a path has or lacks. A datum is its output text, on disk too.

Source: PostgreSQL docs, "ltree", "Definitions".
"""

from collections.abc import Iterator
from typing import Final

from sql.errors import InvalidParameterValue, SqlSyntaxError
from sql.extensions.boolean_query import BooleanOperator, holds, to_postfix, to_text
from sql.extensions.ltree.paths import label_end, labels_of
from sql.extensions.ltree.words import LabelWord, read_word
from sql.types.text_cache import text_cache

WORD_BYTES_MAX: Final = 255


def read_ltxtquery(text: str) -> str:
    """Return the datum; 42601, 22023 for a long word."""
    return to_text(to_postfix(_tokens(text)))


@text_cache(maxsize=256)
def postfix_of(query: str) -> list[LabelWord | BooleanOperator]:
    """Parse a datum; nobody may change the list."""
    return to_postfix(_tokens(query))


def satisfies(path: str, query: str) -> bool:
    """Tell whether a query holds for the labels of a path."""
    labels = labels_of(path)

    def is_there(word: LabelWord) -> bool:
        return any(map(word.matches, labels)) if word.modifiers else word.text in labels

    return holds(postfix_of(query), is_there)


def _tokens(text: str) -> Iterator[LabelWord | BooleanOperator]:
    at = depth = 0
    wants_operand = True
    while at < len(text):
        char = text[at]
        if wants_operand and char not in "!(" and not char.isspace():
            word, at = _operand(text, at)
            wants_operand = False
            yield word
            continue
        if char in ("!(" if wants_operand else "&|)"):
            depth += (char == "(") - (char == ")")
            if depth < 0:
                raise SqlSyntaxError("syntax error")
            wants_operand = char != ")"
            yield BooleanOperator(char)
        elif not char.isspace():
            raise SqlSyntaxError("syntax error")
        at += 1
    if wants_operand:
        raise SqlSyntaxError("operand syntax error")
    if depth:
        raise SqlSyntaxError("syntax error")


def _operand(text: str, start: int) -> tuple[LabelWord, int]:
    end = label_end(text, start)
    if end == start:
        raise SqlSyntaxError("operand syntax error")
    word, at = read_word(text, start, end)
    if label_end(text, at) > at:
        raise SqlSyntaxError("modifiers syntax error")
    if len(word.text.encode()) > WORD_BYTES_MAX:
        raise InvalidParameterValue("operand is too long")
    return word, at
