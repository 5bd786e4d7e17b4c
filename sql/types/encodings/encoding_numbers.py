"""The numbers by which catalogs and functions name PostgreSQL's encodings.

Source: PostgreSQL docs, "Character Set Support", table of character sets.
"""

from __future__ import annotations

from typing import Final, NamedTuple

# In the order of their numbers: the name, the bytes of the longest character, and other names.
_TABLE: Final = """\
SQL_ASCII 1
EUC_JP 3
EUC_CN 3
EUC_KR 3
EUC_TW 4
EUC_JIS_2004 3
UTF8 4 unicode
MULE_INTERNAL 4
LATIN1 1 iso88591
LATIN2 1 iso88592
LATIN3 1 iso88593
LATIN4 1 iso88594
LATIN5 1 iso88599
LATIN6 1 iso885910
LATIN7 1 iso885913
LATIN8 1 iso885914
LATIN9 1 iso885915
LATIN10 1 iso885916
WIN1256 1 windows1256
WIN1258 1 abc tcvn tcvn5712 vscii windows1258
WIN866 1 alt windows866
WIN874 1 windows874
KOI8R 1 koi8
WIN1251 1 win windows1251
WIN1252 1 windows1252
ISO_8859_5 1
ISO_8859_6 1
ISO_8859_7 1
ISO_8859_8 1
WIN1250 1 windows1250
WIN1253 1 windows1253
WIN1254 1 windows1254
WIN1255 1 windows1255
WIN1257 1 windows1257
KOI8U 1
SJIS 2 mskanji shiftjis win932 windows932
BIG5 2 win950 windows950
GBK 2 win936 windows936
UHC 2 win949 windows949
GB18030 4
JOHAB 3
SHIFT_JIS_2004 2"""


class NumberedEncoding(NamedTuple):
    """An encoding as the catalogs know it."""

    name: str
    bytes_max: int
    aliases: list[str]


ENCODINGS: Final = {
    number: NumberedEncoding(name, int(bytes_max), aliases)
    for number, (name, bytes_max, *aliases) in enumerate(map(str.split, _TABLE.splitlines()))
}
SERVER_ENCODINGS: Final = range(35)
"""Those that PostgreSQL allows a database; the others are for clients only."""


def encoding_number(name: str) -> int:
    """Return the number of an encoding, or -1. Letters and digits alone tell names apart."""
    wanted = _folded(name)
    for number, each in ENCODINGS.items():
        if wanted == _folded(each.name) or wanted in each.aliases:
            return number
    return -1


def _folded(name: str) -> str:
    return "".join(char for char in name.lower() if char.isalnum())
