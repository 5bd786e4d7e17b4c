"""Sort keys by ICU's rules, from ``icu_sort_key`` of the duckdb package (ADR 0075).

A call of the library costs as much as a hundred keys in it. So keys are kept, sorts ask for many at
once, and those of Latin texts are put together here, of parts that the library has made.

Source: Unicode Technical Standard 10, "Form Sort Keys".
"""

from __future__ import annotations

import importlib
import re
import unicodedata
from functools import lru_cache
from itertools import product
from typing import TYPE_CHECKING, Any, Final
from zlib import crc32

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

ON_LOAD: Final[list[Callable[[Callable[[], None]], None]]] = []
"""Who runs the library's import while other sessions go on, in a process that has any."""
KEPT_MAX: Final = 20_000
KEPT_CHARACTERS_MAX: Final = 200
"""The key of a longer text is not kept."""
BATCH_TEXTS: Final = 1024
_ORDERS_MAX: Final = 64
_LEVEL_END: Final = b"\x01"
_PRINTABLE: Final = "".join(map(chr, range(0x20, 0x7F)))
_ALPHABETS: Final = (_PRINTABLE + "".join(map(chr, range(0xC0, 0x100))), _PRINTABLE)
_DIGITS: Final = re.compile(r"\d+")
_UMLAUTS: Final = {
    ord(umlaut): f"{pair}\u0362"
    for umlaut, pair in zip("äöüÄÖÜ", ("ae", "oe", "ue", "Ae", "Oe", "Ue"), strict=True)
}
"""In a German phone book each is two letters, with an accent that comes after all usual ones."""
_idle: Final[list[Any]] = []
"""Connections. A statement may be suspended amid its use of one, so each use takes its own."""
_database: Final[list[Any]] = []


def _load() -> None:
    settings = {"threads": 1, "enable_external_access": False}
    _database.append(importlib.import_module("duckdb").connect(config=settings))


def _connection() -> Any:
    if _idle:
        return _idle.pop()
    if not _database and ON_LOAD:
        ON_LOAD[0](_load)
    if not _database:
        _load()
    return _database[0].cursor()


def library_keys(tag: str, texts: Sequence[str]) -> list[bytes]:
    """Return the library's keys. None has a zero byte."""
    assert re.fullmatch(r"[\w-]+", tag), tag
    connection = _connection()
    query = f"SELECT icu_sort_key(unnest($1::VARCHAR[]), '{tag}')"
    rows = connection.execute(query, [list(texts)]).fetchall()
    _idle.append(connection)
    return [bytes.fromhex(key) for (key,) in rows]


def _library_tag(tag: str) -> str:
    return tag.replace("-kn-true", "").replace("-co-phonebk", "").removesuffix("-u")


def _counted(digits: re.Match[str]) -> str:
    """Put its length before a number, so that digit by digit is by value."""
    plain = "".join([str(unicodedata.digit(each)) for each in digits[0]]).lstrip("0")
    return f"{len(plain):010d}{plain}"


class _Alphabet:
    """Characters whose weights do not depend on their neighbours.

    The first level of a key is theirs, one after the other. The further levels follow from the
    text's *shape*: each character replaced by the first that has the same accent and case.
    """

    def __init__(self, tag: str, characters: str) -> None:
        self.has_all = re.compile(f"[{re.escape(characters)}]*").fullmatch
        self.weights: dict[int, str] = {}
        self.shapes: dict[int, str] = {}
        first: dict[tuple[bool, bytes], str] = {}
        for each, key in zip(characters, library_keys(tag, characters), strict=True):
            weight, _, rest = key.partition(_LEVEL_END)
            self.weights[ord(each)] = weight.decode("latin-1")
            self.shapes[ord(each)] = first.setdefault((bool(weight), rest), each)

    def key(self, text: str, of_shape: bytes) -> bytes:
        """Return a text's key from that of its shape."""
        _, end, rest = of_shape.partition(_LEVEL_END)
        return text.translate(self.weights).encode("latin-1") + end + rest


class SortKeys:
    """The keys of one order, which ``tag`` names as ``sql.types.locales.icu_order`` does."""

    def __init__(self, tag: str) -> None:
        self._is_numeric = "-kn-true" in tag
        self._is_identical = "-ks-identic" in tag
        self._is_phone_book = "-co-phonebk" in tag
        self._tag = _library_tag(tag)
        self._kept: dict[str, bytes] = {}
        self._alphabets: list[_Alphabet | None] = []

    def _alphabet(self) -> _Alphabet | None:
        """Return the widest that gives the library's key for every pair of its characters."""
        if not self._alphabets:
            found = None
            for characters in _ALPHABETS:
                alphabet = _Alphabet(self._tag, characters)
                pairs = "".join(map("".join, product(characters, repeat=2)))
                whole, of_shape = library_keys(self._tag, [pairs, pairs.translate(alphabet.shapes)])
                if alphabet.key(pairs, of_shape) == whole:
                    found = alphabet
                    break
            self._alphabets.append(found)
        return self._alphabets[0]

    def _spelled(self, text: str) -> str:
        """Return a text written so that the library follows the options that it does not know."""
        if self._is_phone_book and not text.isascii():
            text = unicodedata.normalize("NFC", text).translate(_UMLAUTS)
        return _DIGITS.sub(_counted, text) if self._is_numeric else text

    def key(self, text: str) -> bytes:
        """Return a key without zero bytes; texts that the order holds equal have the same."""
        alphabet = self._alphabet()
        spelled = self._spelled(text)
        if alphabet is not None and alphabet.has_all(spelled):
            key = alphabet.key(spelled, self._asked(spelled.translate(alphabet.shapes)))
        else:
            key = self._asked(spelled)
        if self._is_identical:
            return key + _LEVEL_END + unicodedata.normalize("NFD", text).encode()
        return key

    def prepare(self, texts: Iterable[str]) -> None:
        """Ask in one call for what ``key`` will need of these, at most ``BATCH_TEXTS``."""
        alphabet = self._alphabet()
        texts = map(self._spelled, texts)
        if alphabet is not None:
            texts = [t.translate(alphabet.shapes) if alphabet.has_all(t) else t for t in texts]
        missing = {t for t in texts if t not in self._kept and len(t) <= KEPT_CHARACTERS_MAX}
        if missing:
            self._ask(list(missing))

    def _asked(self, text: str) -> bytes:
        key = self._kept.get(text)
        return self._ask([text])[0] if key is None else key

    def _ask(self, texts: list[str]) -> list[bytes]:
        keys = library_keys(self._tag, texts)
        if len(self._kept) > KEPT_MAX:
            self._kept.clear()
        if len(texts[0]) <= KEPT_CHARACTERS_MAX:
            self._kept.update(zip(texts, keys, strict=True))
        return keys


@lru_cache(_ORDERS_MAX)
def sort_keys(tag: str) -> SortKeys:
    """Return the keys of an order; the library is loaded when the first is asked for."""
    return SortKeys(tag)


@lru_cache(_ORDERS_MAX)
def order_version(tag: str) -> str:
    """Return the library's series, and a checksum of the keys that it gives to a probe."""
    characters = "".join(map(chr, (*range(1, 0xD800), *range(0xE000, 0x20000))))
    pairs = "".join(map("".join, product(_PRINTABLE, repeat=2)))
    keys = library_keys(_library_tag(tag), [characters, pairs])
    series = ".".join(importlib.import_module("duckdb").__version__.split(".")[:2])
    return f"{series}.{crc32(b''.join(keys)):08x}"
