"""OpenPGP's ciphers and hashes by their numbers, and the keys that it derives from passwords.

Source: RFC 4880 §3.7, §9.2, §9.4.
"""

from __future__ import annotations

import hashlib
from typing import Final, NamedTuple

from cryptography.hazmat.decrepit.ciphers.modes import CFB
from cryptography.hazmat.primitives.ciphers import Cipher

from sql.extensions.pgcrypto.ciphers import ALGORITHMS
from sql.extensions.pgcrypto.packets import PacketReader, failure
from sql.extensions.pgcrypto.steps import CHUNK_BYTES, in_pieces

UNSUPPORTED_CIPHER: Final = "Unsupported cipher algorithm"
UNSUPPORTED_DIGEST: Final = "Unsupported digest algorithm"
SIMPLE, SALTED, ITERATED = 0, 1, 3
SALT_BYTES: Final = 8
DIGESTS: Final = {1: "md5", 2: "sha1", 3: "ripemd160", 8: "sha256", 9: "sha384", 10: "sha512"}


class PgpCipher(NamedTuple):
    """A cipher, which OpenPGP always uses with cipher feedback."""

    name: str
    key_bytes: int
    block_bytes: int

    def encrypt(self, key: bytes, data: bytes, initial: bytes = b"") -> bytes:
        """Encrypt; the initial value is zero unless it is given."""
        return in_pieces(self._with(key, initial).encryptor().update, data)

    def decrypt(self, key: bytes, data: bytes, initial: bytes = b"") -> bytes:
        """Undo ``encrypt``."""
        return in_pieces(self._with(key, initial).decryptor().update, data)

    def _with(self, key: bytes, initial: bytes) -> Cipher[CFB]:
        return Cipher(ALGORITHMS[self.name](key), CFB(initial or bytes(self.block_bytes)))


_CIPHERS: Final = {
    2: PgpCipher("3des", 24, 8),
    3: PgpCipher("cast5", 16, 8),
    4: PgpCipher("bf", 16, 8),
    7: PgpCipher("aes", 16, 16),
    8: PgpCipher("aes", 24, 16),
    9: PgpCipher("aes", 32, 16),
}


def cipher_of(number: int, message: str = UNSUPPORTED_CIPHER) -> PgpCipher:
    """Return a cipher; 39000."""
    if number not in _CIPHERS:
        raise failure(message)
    return _CIPHERS[number]


def hashed_bytes(coded_count: int) -> int:
    """Return how many bytes an iterated derivation hashes, which one byte says."""
    return (16 + (coded_count & 15)) << ((coded_count >> 4) + 6)


class StringToKey(NamedTuple):
    """How a password becomes a key."""

    mode: int
    digest: int
    salt: bytes
    coded_count: int

    @classmethod
    def read(cls, reader: PacketReader) -> StringToKey:
        """Read its specifier."""
        mode, digest = reader.take(2)
        if mode not in (SIMPLE, SALTED, ITERATED):
            raise failure("Bad S2K mode")
        salt = b"" if mode == SIMPLE else reader.take(SALT_BYTES)
        return cls(mode, digest, salt, reader.number() if mode == ITERATED else 0)

    def specifier(self) -> bytes:
        """Return what ``read`` reads."""
        count = bytes([self.coded_count]) if self.mode == ITERATED else b""
        return bytes([self.mode, self.digest]) + self.salt + count

    def key(self, password: bytes, byte_count: int) -> bytes:
        """Derive a key."""
        if self.digest not in DIGESTS:
            raise failure(UNSUPPORTED_DIGEST)
        run = self.salt + password
        total = len(run)
        if self.mode == ITERATED:
            total = max(total, hashed_bytes(self.coded_count))
            run *= CHUNK_BYTES // len(run) + 1
        key = zeros = b""
        while len(key) < byte_count:
            state = hashlib.new(DIGESTS[self.digest], zeros)
            for left in range(total, 0, -len(run) or -1):
                state.update(run[:left])
            key += state.digest()
            zeros += b"\0"
        return key[:byte_count]
