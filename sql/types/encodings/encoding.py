"""PostgreSQL's encodings: their names, and text from and to their bytes, with PostgreSQL's errors.

Python's codecs know most of the characters; where PostgreSQL's tables differ, and for EUC_TW,
``encoding_table`` says so. Text here is always UTF-8 to PostgreSQL: no NUL, and an error names the
offending bytes.

Source: PostgreSQL docs, "Character Set Support".
"""

from __future__ import annotations

import codecs
import functools
import itertools
import re
from typing import Final

from sql.errors import CharacterNotInRepertoire, SqlError, UntranslatableCharacter
from sql.types.encodings.encoding_table import CODES, REMOVED, WRITTEN
from sql.types.scalar_text import decode_utf8

# Each with Python's codec and its other names; letters and digits alone tell names apart.
_SINGLE_BYTE: Final = """
LATIN1 iso8859-1 iso88591
LATIN2 iso8859-2 iso88592
LATIN3 iso8859-3 iso88593
LATIN4 iso8859-4 iso88594
LATIN5 iso8859-9 iso88599
LATIN6 iso8859-10 iso885910
LATIN7 iso8859-13 iso885913
LATIN8 iso8859-14 iso885914
LATIN9 iso8859-15 iso885915
LATIN10 iso8859-16 iso885916
ISO_8859_5 iso8859-5
ISO_8859_6 iso8859-6
ISO_8859_7 iso8859-7
ISO_8859_8 iso8859-8
WIN866 cp866 alt windows866
WIN874 cp874 windows874
WIN1250 cp1250 windows1250
WIN1251 cp1251 win windows1251
WIN1252 cp1252 windows1252
WIN1253 cp1253 windows1253
WIN1254 cp1254 windows1254
WIN1255 cp1255 windows1255
WIN1256 cp1256 windows1256
WIN1257 cp1257 windows1257
WIN1258 cp1258 abc tcvn tcvn5712 vscii windows1258
KOI8R koi8-r koi8
KOI8U koi8-u
"""
_BY_TABLE: Final = """
BIG5 cp950 win950 windows950
EUC_CN gb2312
EUC_JP euc_jp
EUC_JIS_2004 euc_jis_2004
EUC_KR euc_kr
EUC_TW ascii
GBK gbk win936 windows936
JOHAB johab
SJIS cp932 mskanji shiftjis win932 windows932
SHIFT_JIS_2004 shift_jis_2004
UHC cp949 win949 windows949
"""

_PAIR: Final = rb"[\xa1-\xfe]{2}"
_ANY_TAIL: Final = rb"[\x80-\xff][^\0]"
_SHIFTED: Final = rb"[\xa1-\xdf]|[\x81-\x9f\xe0-\xfc][\x40-\x7e\x80-\xfc]"
_CHARACTERS: Final = {
    "BIG5": _ANY_TAIL,
    "EUC_CN": _PAIR,
    "EUC_JP": rb"\x8e[\xa1-\xdf]|\x8f[\xa1-\xfe]{2}|" + _PAIR,
    "EUC_JIS_2004": rb"\x8e[\xa1-\xdf]|\x8f[\xa1-\xfe]{2}|" + _PAIR,
    "EUC_KR": _PAIR,
    "EUC_TW": rb"\x8e[\xa1-\xa7][\xa1-\xfe]{2}|[\x80-\x8d\x90-\xff][\xa1-\xfe]",
    "GB18030": rb"[\x81-\xfe][\x30-\x39][\x81-\xfe][\x30-\x39]|[\x81-\xfe][\x40-\x7e\x80-\xfe]",
    "GBK": _ANY_TAIL,
    "JOHAB": rb"\x8f[\xa1-\xfe]{2}|[\x80-\x8e\x90-\xff][\xa1-\xfe]",
    "SJIS": _SHIFTED,
    "SHIFT_JIS_2004": _SHIFTED,
    "UHC": _ANY_TAIL,
}
"""What may stand for a character beyond ASCII, whether there is one or not."""
_EUC_LENGTHS: Final = {0x8F: 3}
_LENGTHS: Final = {
    "EUC_JP": _EUC_LENGTHS,
    "EUC_JIS_2004": _EUC_LENGTHS,
    "EUC_KR": _EUC_LENGTHS,
    "EUC_TW": {0x8E: 4, 0x8F: 3},
    "JOHAB": _EUC_LENGTHS,
}
"""How many bytes the first one promises, if not two."""
_PAIRS_AT: Final = 0xD800
"""Where characters written as two stand while text is encoded: no text has surrogates."""


class Encoding:
    """One of PostgreSQL's encodings; this one is for UTF-8 and SQL_ASCII, whose text must be it."""

    __slots__ = ("_codec", "name")

    def __init__(self, name: str, codec: str = "utf-8") -> None:
        self._codec = codec
        self.name = name
        """As SHOW client_encoding prints it."""

    @property
    def is_utf8(self) -> bool:
        """Tell whether its text needs no conversion."""
        return True

    def decode(self, raw: bytes) -> str:
        """Return the text. Raises 22021 for bytes that are none, 22P05 for what has no place."""
        return decode_utf8(raw)

    def encode(self, text: str) -> bytes:
        """Return the bytes. Raises UntranslatableCharacter (22P05) for what has no place there."""
        return text.encode()

    def to_utf8(self, raw: bytes) -> bytes:
        """Return the text as UTF-8; errors as ``decode``."""
        return raw if raw.isascii() and 0 not in raw else self.decode(raw).encode()

    def from_utf8(self, raw: bytes) -> bytes:
        """Return UTF-8 in this encoding; errors as ``encode``."""
        return raw if raw.isascii() else self.encode(raw.decode())

    def _invalid(self, raw: bytes) -> CharacterNotInRepertoire:
        return CharacterNotInRepertoire(
            f'invalid byte sequence for encoding "{self.name}": {_shown(raw)}'
        )

    def _unknown(self, raw: bytes) -> UntranslatableCharacter:
        """Return the error for bytes of a character that Unicode lacks."""
        return _untranslatable(raw, self.name, "UTF8")

    def _homeless(self, character: str) -> UntranslatableCharacter:
        """Return the error for a character that this encoding lacks."""
        return _untranslatable(character.encode(errors="replace"), "UTF8", self.name)


class _SingleByte(Encoding):
    """One byte a character. Python has all of them."""

    __slots__ = ()

    @property
    def is_utf8(self) -> bool:
        return False

    def decode(self, raw: bytes) -> str:
        try:
            text = raw.decode(self._codec)
        except UnicodeDecodeError as error:
            raise self._fault(raw, error.start) from None
        if "\0" in text:
            raise self._invalid(b"\0")
        return text

    def encode(self, text: str) -> bytes:
        try:
            return text.encode(self._codec)
        except UnicodeEncodeError as error:
            raise self._homeless(text[error.start]) from None

    def _fault(self, raw: bytes, start: int) -> SqlError:
        nul = raw.find(0, 0, start)
        return self._invalid(b"\0") if nul >= 0 else self._unknown(raw[start : start + 1])


class _MultiByte(_SingleByte):
    """Several bytes a character, as Python's codec has them."""

    __slots__ = ("_character", "_lengths", "_parts")

    def __init__(self, name: str, codec: str) -> None:
        super().__init__(name, codec)
        character = _CHARACTERS[name]
        self._character = re.compile(character, re.DOTALL)
        # A byte that begins no character is a part of its own.
        self._parts = re.compile(rb"[\x01-\x7f]+|" + character + rb"|.", re.DOTALL)
        self._lengths = _LENGTHS.get(name, {})

    def is_text(self, part: bytes) -> bool:
        """Tell whether the bytes are ASCII, or may stand for a character."""
        return (part.isascii() and part != b"\0") or self._character.fullmatch(part) is not None

    def _promised(self, raw: bytes, start: int) -> bytes:
        """Return the bytes that a character there should have, as far as they exist."""
        lead = raw[start]
        length = 1 if lead < 0x80 else self._lengths.get(lead, 2)
        if self.name == "GB18030" and raw[start + 1 : start + 2].isdigit():
            length = 4
        return raw[start : start + length]

    def _fault(self, raw: bytes, start: int) -> SqlError:
        nul = raw.find(0, 0, start)
        found = self._character.match(raw, start)
        if nul >= 0 or found is None:
            return self._invalid(self._promised(raw, start if nul < 0 else nul))
        return self._unknown(found[0])


class _Tabled(_MultiByte):
    """Several bytes a character, by tables that are made when they are first needed."""

    __slots__ = ()

    def decode(self, raw: bytes) -> str:
        table = _texts(self)
        parts = self._parts.findall(raw)
        try:
            return "".join([table[part] for part in parts])
        except KeyError:
            pass
        start = 0
        for part in parts:
            if part not in table and not (part.isascii() and part != b"\0"):
                break
            start += len(part)
        raise self._fault(raw, start)

    def encode(self, text: str) -> bytes:
        table, pairs, pattern = _codes(self)
        if pattern is not None:
            text = pattern.sub(lambda pair: pairs[pair[0]], text)
        try:
            return codecs.charmap_encode(text, "strict", table)[0]
        except UnicodeEncodeError as error:
            raise self._homeless(text[error.start]) from None

    def python_texts(self) -> dict[bytes, str]:
        """Return the characters beyond ASCII that Python knows."""
        found: dict[bytes, str] = {}
        for codes in _candidates(self.name):
            # At once, for there are thousands; no character ends in a line feed.
            texts = b"\n".join(codes).decode(self._codec, "replace").split("\n")
            if len(texts) == len(codes):
                found.update(
                    (code, text)
                    for code, text in zip(codes, texts, strict=True)
                    if "\ufffd" not in text
                    and not text.isascii()
                    and (len(text) == 1 or self.is_text(code))
                )
        return found


def _candidates(name: str) -> list[list[bytes]]:
    """Return all codes that may stand for a character, in lists that end with the lead byte."""
    single = range(0xA1, 0xE0) if _CHARACTERS[name] is _SHIFTED else range(0)
    lists = [
        [bytes((lead, tail)) for tail in range(0x31, 0xFF)]
        for lead in range(0x81, 0xFF)
        if lead not in single
    ]
    lists.append([bytes((lead,)) for lead in single])
    if name in ("EUC_JP", "EUC_JIS_2004"):
        tails = range(0xA1, 0xFF)
        lists += [[bytes((0x8F, lead, tail)) for tail in tails] for lead in tails]
    return lists


class _Texts(dict[bytes, str]):
    """The text of each code, and of ASCII."""

    def __missing__(self, part: bytes) -> str:
        if part == b"\0" or not part.isascii():
            raise KeyError(part)
        return part.decode()


@functools.cache
def _texts(encoding: _Tabled) -> _Texts:
    """Return the text that each code stands for."""
    texts = _Texts(encoding.python_texts())
    for line in _lines(REMOVED, encoding):
        first, last = (int(code, 16) for code in line.split("-"))
        for code in range(first, last + 1):
            texts.pop(code.to_bytes((code.bit_length() + 7) // 8), None)
    for line in _lines(CODES, encoding):
        start, characters = line.split(" ", 1)
        for code, character in enumerate(characters, int(start, 16)):
            texts[code.to_bytes(len(start) // 2)] = character
    return texts


def _lines(table: dict[str, str], encoding: Encoding) -> list[str]:
    # Some characters are white space or line ends too, so that only "\n" counts.
    return table.get(encoding.name, "").split("\n")[:-1]


@functools.cache
def _codes(
    encoding: _Tabled,
) -> tuple[dict[int, bytes | int], dict[str, str], re.Pattern[str] | None]:
    """Return the code of each character, stand-ins for characters written as two, and those."""
    table: dict[int, bytes | int] = {code: code for code in range(0x80)}
    pairs: dict[str, str] = {}
    for code, text in _texts(encoding).items():
        if len(text) == 1:
            table.setdefault(ord(text), code)
        else:
            pairs[text] = chr(_PAIRS_AT + len(pairs))
            table[ord(pairs[text])] = code
    for each in itertools.chain(*(line.split(" ") for line in _lines(WRITTEN, encoding))):
        if len(each) == 1:
            del table[ord(each)]
        else:
            table[ord(each[0])] = bytes.fromhex(each[1:])
    return table, pairs, re.compile("|".join(pairs)) if pairs else None


def _by_name() -> dict[str, Encoding]:
    found = {"sqlascii": Encoding("SQL_ASCII")}
    found["utf8"] = found["unicode"] = Encoding("UTF8")
    for kind, lines in (
        (_SingleByte, _SINGLE_BYTE),
        (_MultiByte, "GB18030 gb18030"),
        (_Tabled, _BY_TABLE),
    ):
        for line in lines.strip().split("\n"):
            name, codec, *others = line.split()
            found.update(dict.fromkeys((_folded(name), *others), kind(name, codec)))
    return found


def _folded(name: str) -> str:
    return re.sub(r"[^a-z0-9]", "", name.lower())


def _shown(raw: bytes) -> str:
    return " ".join(f"0x{byte:02x}" for byte in raw)


def _untranslatable(raw: bytes, source: str, target: str) -> UntranslatableCharacter:
    return UntranslatableCharacter(
        f'character with byte sequence {_shown(raw)} in encoding "{source}" has no equivalent '
        f'in encoding "{target}"'
    )


_BY_NAME: Final = _by_name()


def encoding_named(name: str) -> Encoding | None:
    """Return the encoding that a name or an alias of PostgreSQL's stands for, None for none."""
    return _BY_NAME.get(_folded(name))
