"""Changes a few members of a ``jsonb`` object, which may be the result of the last such change.

A loop that builds an object changes each result again. The members of the last few results are
therefore kept as texts, so that a turn only joins them instead of reading and writing each.

A change takes its entry out of the table before it works on it, so it may be suspended or fail.
"""

from bisect import bisect_left
from collections.abc import Callable, Collection
from typing import Final

import msgspec

from sql.types.json.text import JsonTree, jsonb_canonical, jsonb_level, key_place, quote_json

RESULTS_MAX: Final = 4
CHARACTERS_MIN: Final = 256
CHARACTERS_MAX: Final = 1 << 20
_KEYS_MAX: Final = 64
Edit = Callable[[dict[str, JsonTree]], object]


class _Members:
    """The keys of an object in their order, and beside each the text ``"key": value``."""

    __slots__ = ("keys", "texts")

    def __init__(self, text: str) -> None:
        tree = jsonb_level(text)
        self.keys: list[str] = list(tree)
        self.texts = [_member_text(key, value) for key, value in tree.items()]

    def _find(self, key: str) -> tuple[int, bool]:
        at = bisect_left(self.keys, key_place(key), key=key_place)
        return at, self.keys[at : at + 1] == [key]

    def change(self, keys: Collection[str], edit: Edit) -> str:
        """Do as ``changed_object``."""
        tree: dict[str, JsonTree] = {}
        for key in keys:
            at, is_there = self._find(key)
            if is_there:
                tree[key] = msgspec.Raw(self.texts[at][len(quote_json(key)) + 2 :].encode())
        edit(tree)
        for key in keys:
            at, is_there = self._find(key)
            self.keys[at : at + is_there] = [key] if key in tree else []
            self.texts[at : at + is_there] = [_member_text(key, tree[key])] if key in tree else []
        return f"{{{', '.join(self.texts)}}}"


def _member_text(key: str, value: JsonTree) -> str:
    return f"{quote_json(key)}: {jsonb_canonical(value)}"


_results: Final[dict[int, tuple[str, _Members | None]]] = {}
"""By the text's address. A result gets its members only when it is changed in turn."""


def changed_object(text: str, keys: Collection[str], edit: Edit) -> str:
    """Return an object after ``edit`` has changed its members in place, only those of ``keys``."""
    earlier, members = _results.pop(id(text), (None, None))
    if earlier is text and len(keys) <= _KEYS_MAX:
        members = members or _Members(text)
        result = members.change(keys, edit)
    else:
        edit(tree := jsonb_level(text))
        result, members = jsonb_canonical(tree), None
    if CHARACTERS_MIN <= len(result) <= CHARACTERS_MAX:
        if len(_results) >= RESULTS_MAX:
            _results.clear()
        _results[id(result)] = result, members
    return result
