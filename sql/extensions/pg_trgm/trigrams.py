"""The trigrams of a text: those of its words in lower case, two blanks before and one behind each.

A trigram is three bytes, and indexes hold it so: its characters if they are ASCII, else the low
bytes of a checksum of their UTF-8, as ``show_trgm`` shows them in PostgreSQL.

Texts repeat their words, so a word is taken apart once; the rest is done by ``bytes`` and ``set``.

Source: PostgreSQL docs, "Trigram (or Trigraph) Concepts".
"""

import zlib
from functools import lru_cache
from typing import Final

from sql.extensions.letters import is_alphanumeric
from sql.types.characters.unicode import full_lower

KEPT_WORDS_MAX: Final = 50_000
KEPT_WORD_BYTES_MAX: Final = 24
KEPT_TEXT_CHARACTERS_MAX: Final = 300
_PIECE_WORDS: Final = 10_000
"""So many are joined in one call, which nothing interrupts."""
_CRC_TABLE: Final = [zlib.crc32(bytes((byte,)), 0xFFFFFFFF) ^ 0xFFFFFFFF for byte in range(256)]


def fold(char: str) -> str:
    """Return a character as trigrams hold it: in lower case, or a blank if it is of no word."""
    return full_lower(char)[0] if is_alphanumeric(char) else " "


def compact(characters: str) -> bytes:
    """Return the trigram of three folded characters."""
    data = characters.encode()
    if len(data) == 3:
        return data
    # The table of the reflected CRC-32, used from the other end: PostgreSQL's "legacy" checksum.
    checksum = 0xFFFFFFFF
    for byte in data:
        checksum = _CRC_TABLE[(checksum >> 24) ^ byte] ^ (checksum << 8 & 0xFFFFFFFF)
    return (checksum ^ 0xFFFFFFFF).to_bytes(4, "little")[:3]


class _Folded(dict[int, str]):
    """A table for ``str.translate`` that fills itself."""

    def __missing__(self, code: int) -> str:
        folded = fold(chr(code))
        if code <= 0xFFFF:
            self[code] = folded
        return folded


class _Shared(dict[str, bytes]):
    """One object for each trigram: it is hashed once, and sets find it by identity."""

    def __missing__(self, characters: str) -> bytes:
        trigram = self[characters] = compact(characters)
        return trigram


class _Words(dict[bytes, tuple[bytes, ...]]):
    """The trigrams of folded words, in their order."""

    def __missing__(self, word: bytes) -> tuple[bytes, ...]:
        if len(self) >= KEPT_WORDS_MAX:
            self.clear()
        shared = _SHARED
        if len(shared) >= KEPT_WORDS_MAX:
            shared.clear()
        padded = f"  {word.decode()} "
        found = tuple([shared[padded[at : at + 3]] for at in range(len(padded) - 2)])
        if len(word) <= KEPT_WORD_BYTES_MAX:
            self[word] = found
        return found


_FOLDED: Final = _Folded()
_FOLDED_ASCII: Final = "".join([fold(chr(code)) for code in range(128)]).encode().ljust(256)
_SHARED: Final = _Shared()
_NONE: Final = set[bytes]()
of_word: Final = _Words().__getitem__
"""Gives the trigrams of a word of ``words_of``, in their order."""


def words_of(text: str) -> list[bytes]:
    """Return the folded words of a text."""
    if text.isascii():
        return text.encode().translate(_FOLDED_ASCII).split()
    return text.translate(_FOLDED).encode().split()


def trigrams(text: str) -> set[bytes]:
    """Return the trigrams of a text."""
    words = words_of(text)
    if len(words) <= _PIECE_WORDS:
        return _NONE.union(*map(of_word, words))
    found: set[bytes] = set()
    for start in range(0, len(words), _PIECE_WORDS):
        found.update(*map(of_word, words[start : start + _PIECE_WORDS]))
    return found


_kept: Final = lru_cache(maxsize=64)(trigrams)


def kept_trigrams(text: str) -> set[bytes]:
    """Return the trigrams of a text that may well come again; nobody may change the set."""
    return _kept(text) if len(text) <= KEPT_TEXT_CHARACTERS_MAX else trigrams(text)


def shown(text: str) -> list[str]:
    """Return the trigrams of a text as ``show_trgm`` does, which sorts bytes as signed."""
    ordered = sorted(trigrams(text), key=lambda trigram: [byte ^ 0x80 for byte in trigram])
    return [
        trigram.decode() if trigram.replace(b" ", b"0").isalnum() else f"0x{trigram.hex()}"
        for trigram in ordered
    ]
