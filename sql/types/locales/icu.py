"""Sort keys by ICU's rules, from ``icu_sort_key`` of the duckdb package (ADR 0075).

A call of the library costs as much as a hundred keys in it. So keys are kept, sorts ask for many at
once, and single ones are put together here where that can be done
(``sql.types.locales.icu_alphabet``).

Source: Unicode Technical Standard 10, "Form Sort OrderKeys".
"""

from __future__ import annotations

import importlib
import re
from functools import cache, lru_cache, partial
from itertools import product
from typing import TYPE_CHECKING, Any, Final
from zlib import crc32

from sql.types.characters import unicode
from sql.types.locales.icu_alphabet import Alphabet, alphabet_for
from sql.types.locales.icu_call import rows_of
from sql.types.locales.icu_corrections import Respelling
from sql.types.locales.icu_tailoring import OrderKeys, TailoredKeys
from sql.types.locales.names import RESPELLED_MARK, split_order
from sql.types.memory_check import ask_for

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

ON_LOAD: Final[list[Callable[[Callable[[], None]], None]]] = []
"""Runs the library's import while other sessions go on, in a process that has any."""
KEPT_MAX: Final = 20_000
KEPT_CHARACTERS_MAX: Final = 200
"""The key of a longer text is not kept."""
BATCH_TEXTS: Final = 1024
_WORKING_BYTES: Final = 32
"""For each character, while a key is made."""
_ORDERS_MAX: Final = 64
_LEVEL_END: Final = b"\x01"
_PRINTABLE: Final = "".join(map(chr, range(0x20, 0x7F)))
_OF_THREE: Final = ("br", f"bo{RESPELLED_MARK}")
"""Languages with a letter of three characters of which no two are one: pairs do not show it."""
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
    # Not as parameters: for each the library tries to import packages that are not there.
    listed = ",".join([text.encode().hex() for text in texts])
    each = f"'{listed}'" if len(texts) == 1 else f"unnest(string_split('{listed}', ','))"
    rows = rows_of(connection, f"SELECT icu_sort_key(decode(unhex({each})), '{tag}')")
    _idle.append(connection)
    return [bytes.fromhex(key) for (key,) in rows]


def _library_tag(tag: str) -> str:
    tag = tag.replace(RESPELLED_MARK, "")
    return tag.replace("-kn-true", "").replace("-co-phonebk", "").removesuffix("-u")


@cache
def _digits() -> re.Pattern[str]:
    return re.compile(f"[{unicode.members(unicode.of_category('Nd'))}]+")


def _counted(digits: re.Match[str]) -> str:
    """Put its length before a number, so that digit by digit is by value."""
    plain = "".join([str(int(each)) for each in digits[0]]).lstrip("0")
    return f"{len(plain):010d}{plain}"


class SortKeys:
    """The keys of one order, which ``tag`` names as ``sql.types.locales.names.icu_order`` does."""

    def __init__(self, tag: str) -> None:
        self._is_numeric = "-kn-true" in tag
        self._is_identical = "-ks-identic" in tag
        self._is_phone_book = "-co-phonebk" in tag
        self._tag = _library_tag(tag)
        self._kept: dict[str, bytes] = {}
        self._alphabets: list[Alphabet | None] = []
        self._language = tag.partition("-u-")[0]
        language, mark, _ = tag.partition(RESPELLED_MARK)
        self._respelling = Respelling(language, self._library_key) if mark else None

    def _composed(self, text: str) -> bytes | None:
        if not self._alphabets:
            ask = partial(library_keys, self._tag)
            self._alphabets.append(None if self._language in _OF_THREE else alphabet_for(ask))
        alphabet = self._alphabets[0]
        return None if alphabet is None else alphabet.key(text)

    def _spelled(self, text: str) -> str:
        """Return a text written so that the library follows the options that it does not know."""
        if self._is_phone_book and not text.isascii():
            text = unicode.normalize("NFC", text).translate(_UMLAUTS)
        if self._is_numeric:
            text = _digits().sub(_counted, text)
        return text if self._respelling is None else self._respelling.spelled(text)

    def _library_key(self, spelled: str) -> bytes:
        return library_keys(self._tag, [spelled])[0]

    def key(self, text: str) -> bytes:
        """Return a key without zero bytes; texts that the order holds equal have the same."""
        spelled = self._spelled(text)
        key = self._kept.get(spelled)
        if key is None:
            if len(spelled) > KEPT_CHARACTERS_MAX:
                ask_for(len(spelled) * _WORKING_BYTES, by_ceiling=True)
            key = self._composed(spelled) or self._library_key(spelled)
            self._keep({spelled: key})
        if self._is_identical:
            return key + _LEVEL_END + unicode.normalize("NFD", text).encode()
        return key

    def prepare(self, texts: Iterable[str]) -> None:
        """Ask in one call for what ``key`` will need of these, at most ``BATCH_TEXTS``."""
        spelled = {t for t in map(self._spelled, texts) if len(t) <= KEPT_CHARACTERS_MAX}
        if missing := [text for text in spelled if text not in self._kept]:
            self._keep(dict(zip(missing, library_keys(self._tag, missing), strict=True)))

    def _keep(self, keys: dict[str, bytes]) -> None:
        if len(self._kept) > KEPT_MAX:
            self._kept.clear()
        if len(next(iter(keys))) <= KEPT_CHARACTERS_MAX:
            self._kept.update(keys)


@lru_cache(_ORDERS_MAX)
def sort_keys(tag: str) -> OrderKeys:
    """Return the keys of an order; the library is loaded when the first is asked for."""
    locale, rules = split_order(tag)
    return TailoredKeys(sort_keys(locale), rules) if rules else SortKeys(tag)


@lru_cache(_ORDERS_MAX)
def order_version(tag: str) -> str:
    """Return the library's series, and a checksum of the keys that it gives to a probe."""
    characters = "".join(map(chr, (*range(1, 0xD800), *range(0xE000, 0x20000))))
    pairs = "".join(map("".join, product(_PRINTABLE, repeat=2)))
    keys = library_keys(_library_tag(split_order(tag)[0]), [characters, pairs])
    if RESPELLED_MARK in tag:  # A release that ignores the mark must find such keys outdated.
        keys.append(RESPELLED_MARK.encode())
    series = ".".join(importlib.import_module("duckdb").__version__.split(".")[:2])
    return f"{series}.{crc32(b''.join(keys)):08x}"
