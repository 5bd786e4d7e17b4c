"""Which codes and characters the digests of PostgreSQL's encodings are made of."""

import hashlib
from collections.abc import Mapping
from typing import Any, Final

CODE_POINTS: Final = [code for code in range(0x80, 0x30000) if not 0xD800 <= code < 0xE000]
_EUC: Final = range(0xA1, 0xFF)


def codes_of(name: str) -> list[bytes]:
    """Return all codes of one and two bytes, and what longer ones an encoding may have."""
    codes = [bytes((lead,)) for lead in range(0x80, 0x100)]
    if name in ("SJIS", "SHIFT_JIS_2004"):
        # Others are two characters: a kana and what follows.
        leads = [lead for lead in range(0x80, 0x100) if not 0xA1 <= lead <= 0xDF]
    else:
        leads = list(range(0x80, 0x100))
    if name.startswith(("LATIN", "WIN", "ISO", "KOI")):
        return codes
    codes += [bytes((lead, tail)) for lead in leads for tail in range(1, 0x100)]
    if name in ("EUC_JP", "EUC_JIS_2004"):
        codes += [bytes((0x8F, lead, tail)) for lead in _EUC for tail in _EUC]
    if name == "EUC_TW":
        codes += [
            bytes((0x8E, plane, lead, tail))
            for plane in range(0xA1, 0xA8)
            for lead in _EUC
            for tail in _EUC
        ]
    return codes


def digest_of(table: Mapping[Any, Any]) -> str:
    """Return what tells whole tables apart; not by ``repr``, which changes with Unicode."""
    lines = sorted(f"{key!a} {value!a}\n" for key, value in table.items())
    return hashlib.sha256("".join(lines).encode()).hexdigest()[:16]
