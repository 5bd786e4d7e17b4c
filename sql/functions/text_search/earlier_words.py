"""Recognizes the words that the parser of earlier releases made under Python before 3.11.5."""

import re
from typing import Final

from sql.functions.text_search.parser import tokens_of
from sql.types.text_search.tsquery import operands_of
from sql.types.text_search.tsvector import columns_of

_KEPT_PUNCTUATION: Final = re.compile(
    r"\w-\w+-$|\.[a-z]{2,}:(/|$)|\w[-._]@\w|\d\.e[-+]?\d+$|[./~].*\w[./][./~]*$"
)
"""As in ``sars-cov-``, ``a.com:``, ``a.@b.com``, ``1.e5`` and ``/usr/lib/``."""
_HOST: Final = re.compile(r"\w[-\w.]*\.[a-z]{2}")


def has_earlier_word(value: bytes | str) -> bool:
    """Tell whether a ``tsvector`` or a ``tsquery`` has such a word, which no search finds now."""
    if isinstance(value, bytes):
        words = [each.decode() for each in columns_of(value)[0]]
    else:
        words = [each.lexeme for each in operands_of(value)]
    for word in filter(_KEPT_PUNCTUATION.search, words):
        is_url_path = word.startswith("/") and any(map(_HOST.match, words))
        if not is_url_path and all(token != word for _, token in tokens_of(word)):
            return True
    return False
