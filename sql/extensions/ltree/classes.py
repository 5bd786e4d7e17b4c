"""The operator classes of ltree and of its arrays.

The tokens of a path: ``p`` and its text, of which the first ``PATH_BYTES_MAX`` bytes are kept, and
for each label ``l`` and the label in lower case. Those of an array are those of its paths.
"""

from collections.abc import Callable, Iterator
from itertools import accumulate, takewhile
from typing import Final

from sql.catalog.operator_classes import ClassKey, OperatorClass, Option
from sql.catalog.tokens import (
    EVERYTHING,
    Exact,
    TokenQuery,
    TokenRange,
    all_of,
    any_of,
    starting_with,
)
from sql.extensions.boolean_query import token_query
from sql.extensions.ltree.lquery import QueryLevel, levels_of
from sql.extensions.ltree.ltxtquery import postfix_of
from sql.extensions.ltree.paths import elements_of, labels_of, sort_key
from sql.extensions.ltree.words import LabelWord
from sql.types.array import ArrayValue
from sql.types.characters.unicode import lower

PATH_BYTES_MAX: Final = 200
LEVELS_ASKED_MAX: Final = 16
_PATHS: Final = b"p"
_BEHIND_PATHS: Final = b"q"


def _of_path(path: str) -> bytes:
    return _PATHS + sort_key(path).encode()[:PATH_BYTES_MAX]


def _of_label(label: str) -> bytes:
    return b"l" + lower(label).encode()[:PATH_BYTES_MAX]


def _tokens(path: str, _key: ClassKey) -> list[bytes]:
    return [_of_path(path), *map(_of_label, labels_of(path))]


def _array_tokens(array: ArrayValue, key: ClassKey) -> Iterator[bytes]:
    for path in elements_of(array):
        yield from _tokens(path, key)


def _by_path(
    whole: Callable[[bytes], TokenQuery], cut: Callable[[bytes], TokenQuery]
) -> Callable[[str, ClassKey], TokenQuery | Exact]:
    """Return a search by the operand's token; one that may be cut stands for many paths."""

    def search(path: str, _key: ClassKey) -> TokenQuery | Exact:
        start = _of_path(path)
        return Exact(whole(start)) if len(start) <= PATH_BYTES_MAX else cut(start)

    return search


def _only(path: bytes) -> TokenQuery:
    return path


def _up_to(path: bytes) -> TokenQuery:
    return TokenRange(_PATHS, path + b"\0")


def _from(path: bytes) -> TokenQuery:
    return TokenRange(path, _BEHIND_PATHS)


def _below(path: bytes) -> TokenQuery:
    # A slash is the character behind the dot, and the first that a label's key may hold.
    return TokenRange(path, _BEHIND_PATHS if path == _PATHS else path + b"/")


def _above(path: bytes) -> TokenQuery:
    labels = path.removeprefix(_PATHS).split(b".")
    return any_of([_PATHS, *[_PATHS + each for each in accumulate(labels, _joined)]])


def _joined(upper: bytes, label: bytes) -> bytes:
    return upper + b"." + label


def _of_word(word: LabelWord) -> TokenQuery:
    if "%" in word.modifiers:
        return EVERYTHING
    return starting_with(_of_label(word.text)) if "*" in word.modifiers else _of_label(word.text)


def _is_one_label(level: QueryLevel) -> bool:
    is_single = level.low == level.high == len(level.words) == 1
    return is_single and not level.is_negated and not level.words[0].modifiers


def _matching(query: str, _key: ClassKey) -> TokenQuery:
    """Ask for what is below the pattern's fixed beginning and has its other labels."""
    levels = levels_of(query)
    fixed = [level.words[0].text for level in takewhile(_is_one_label, levels)]
    root = _of_path(".".join(fixed))
    if len(fixed) == len(levels):
        return root
    needed = [each for each in levels[len(fixed) :] if each.words and each.low]
    needs = [any_of(map(_of_word, each.words)) for each in needed if not each.is_negated]
    return all_of([_below(root) if fixed else EVERYTHING, *needs[:LEVELS_ASKED_MAX]])


_OF_BOTH: Final = {
    "@> ltree": _by_path(_above, _above),
    "<@ ltree": _by_path(_below, _only),
    "~ lquery": _matching,
    "? _lquery": lambda queries, key: any_of(_matching(each, key) for each in elements_of(queries)),
    "@ ltxtquery": lambda query, _key: token_query(postfix_of(query), _of_word, is_exact=False),
}
CLASSES: Final = (
    OperatorClass(
        "gist_ltree_ops",
        "gist",
        "ltree",
        tokens=_tokens,
        searches={
            "< ltree": _by_path(lambda path: TokenRange(_PATHS, path), _up_to),
            "<= ltree": _by_path(_up_to, _up_to),
            "= ltree": _by_path(_only, _only),
            ">= ltree": _by_path(_from, _from),
            "> ltree": _by_path(lambda path: _from(path + b"\0"), _from),
            **_OF_BOTH,
        },
        is_default=True,
        options={"siglen": Option(8, 4, 2024, multiple_of=4)},
    ),
    OperatorClass(
        "gist__ltree_ops",
        "gist",
        "_ltree",
        tokens=_array_tokens,
        searches=_OF_BOTH,
        is_default=True,
        options={"siglen": Option(28, 1, 2024)},
    ),
    OperatorClass("hash_ltree_ops", "hash", "ltree", is_default=True),
)
