"""The options of the PGP functions: ``name=value``, with commas between.

Source: PostgreSQL docs, "Options for PGP Functions".
"""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from typing import Final

from sql.extensions.pgcrypto import algorithms
from sql.extensions.pgcrypto.packets import failure

_CIPHERS: Final = {
    "3des": 2,
    "cast5": 3,
    "bf": 4,
    "blowfish": 4,
    "aes": 7,
    "aes128": 7,
    "aes192": 8,
    "aes256": 9,
    "twofish": 10,
}
_DIGESTS: Final = {name: number for number, name in algorithms.DIGESTS.items()} | {"sha-1": 2}
_NAMED: Final = {
    "cipher-algo": (_CIPHERS, algorithms.UNSUPPORTED_CIPHER),
    "s2k-cipher-algo": (_CIPHERS, algorithms.UNSUPPORTED_CIPHER),
    "s2k-digest-algo": (_DIGESTS, algorithms.UNSUPPORTED_DIGEST),
}
_BOUNDED: Final = {
    "s2k-mode": (algorithms.SIMPLE, algorithms.SALTED, algorithms.ITERATED),
    "s2k-count": range(1024, algorithms.hashed_bytes(255) + 1),
    "compress-algo": range(4),
    "compress-level": range(10),
}
_SWITCHES: Final = ("disable-mdc", "sess-key", "convert-crlf", "unicode-mode", "debug")
_EXPECTABLE: Final = (
    "cipher-algo",
    "s2k-mode",
    "s2k-count",
    "s2k-digest-algo",
    "sess-key",
    "s2k-cipher-algo",
    "disable-mdc",
    "compress-algo",
    "unicode-mode",
)
"""In the order of their notices."""
_OPTION: Final = re.compile(r"[ \t\n]*([^ \t\n=,]+)[ \t\n]*=[ \t\n]*([^ \t\n=,]+)[ \t\n]*(?:,|\Z)")
_NUMBER: Final = re.compile(r"[+-]?[0-9]{1,18}")
_ILLEGAL: Final = "Illegal argument to function"


@dataclass(slots=True)
class PgpOptions:
    """Algorithms are OpenPGP's numbers; 0 leaves a choice open, or says no."""

    cipher_algo: int = 7
    s2k_cipher_algo: int = 0
    s2k_digest_algo: int = 2
    s2k_mode: int = algorithms.ITERATED
    s2k_count: int = 0
    compress_algo: int = 0
    compress_level: int = 6
    disable_mdc: int = 0
    sess_key: int = 0
    convert_crlf: int = 0
    unicode_mode: int = 0
    debug: int = 0
    expected: dict[str, int] = field(default_factory=dict)
    """What ``expect-`` options say of a message that is decrypted."""

    def expectations(self) -> list[tuple[str, int]]:
        """Return what is expected, by the names that notices have for it."""
        return [
            ("use_sess_key" if name == "sess-key" else name.replace("-", "_"), self.expected[name])
            for name in _EXPECTABLE
            if self.expected.get(name, -1) >= 0
        ]


def parse_options(text: str) -> PgpOptions:
    """Read options; 39000."""
    options, text, offset = PgpOptions(), text.lower(), 0
    while offset < len(text):
        found = _OPTION.match(text, offset)
        if found is None:
            raise failure(_ILLEGAL)
        _set(options, *found.groups())
        offset = found.end()
    return options


def _set(options: PgpOptions, word: str, text: str) -> None:
    name = word.removeprefix("expect-")
    digits = _NUMBER.match(text)
    value = _NAMED[name][0].get(text, -1) if name in _NAMED else int(digits[0]) if digits else 0
    if name != word and name in _EXPECTABLE:
        options.expected[name] = value
        return
    if word in _NAMED:
        if value < 0:
            raise failure(_NAMED[word][1])
    elif word in _SWITCHES:
        value = int(value != 0)
    elif value not in _BOUNDED.get(word, ()) or (
        word == "s2k-count" and options.s2k_mode != algorithms.ITERATED
    ):
        raise failure(_ILLEGAL)
    setattr(options, word.replace("-", "_"), value)
