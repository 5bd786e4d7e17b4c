"""Seals an object's bytes: compresses them, then encrypts them or adds a checksum.

* encrypted: ``salt:32 | AES-256-GCM of a Zstandard frame``. The salt makes a key for this object
  alone, so no nonce can repeat under one; the name is authenticated with it.
* else: ``SHA-256 of name and frame | frame``.

Either way an object is only good under its name and in its repository.
"""

import hashlib
import hmac
import secrets
from typing import Final

import zstandard
from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

_HEAD_BYTES: Final = 32
_NONCE: Final = bytes(12)
_LEVEL: Final = 3
_WINDOW_LOG_MAX: Final = 27


class ObjectSealer:
    """Seals and opens under one key, from any thread."""

    def __init__(self, key: bytes, *, is_encrypted: bool) -> None:
        self._is_encrypted = is_encrypted
        self._sealing_key = hmac.digest(key, b"sealing", "sha256")
        self._naming_key = hmac.digest(key, b"naming", "sha256")

    def keyed_hash(self, data: bytes) -> bytes:
        """Return a hash that reveals nothing about the data without the key."""
        return hmac.digest(self._naming_key, data, "sha256")

    def seal(self, name: str, data: bytes) -> bytes:
        """Return what is stored."""
        if not self._is_encrypted:
            return self._checksum(name, data) + data
        salt = secrets.token_bytes(_HEAD_BYTES)
        return salt + self._cipher(salt).encrypt(_NONCE, data, name.encode())

    def open(self, name: str, sealed: bytes) -> bytes | None:
        """Return what was sealed under that name, None for anything else."""
        head, data = sealed[:_HEAD_BYTES], sealed[_HEAD_BYTES:]
        if not self._is_encrypted:
            return data if head == self._checksum(name, data) else None
        try:
            return self._cipher(head).decrypt(_NONCE, data, name.encode())
        except InvalidTag:
            return None

    def _cipher(self, salt: bytes) -> AESGCM:
        return AESGCM(hmac.digest(self._sealing_key, salt, "sha256"))

    def _checksum(self, name: str, data: bytes) -> bytes:
        digest = hashlib.sha256(self._sealing_key + name.encode() + b"\0")
        digest.update(data)
        return digest.digest()


def compress(data: bytes, base: bytes = b"") -> bytes:
    """Return a Zstandard frame. Data that it shares with a base takes next to no space."""
    if not base:
        return zstandard.ZstdCompressor(level=_LEVEL).compress(data)
    # The level's own tables are too small to remember a base of megabytes.
    window_log = min(max((len(base) + len(data)).bit_length(), 10), _WINDOW_LOG_MAX)
    parameters = zstandard.ZstdCompressionParameters.from_level(
        _LEVEL, window_log=window_log, hash_log=min(window_log, 21), chain_log=min(window_log, 20)
    )
    compressor = zstandard.ZstdCompressor(compression_params=parameters, dict_data=_raw(base))
    return compressor.compress(data)


def decompress(frame: bytes, base: bytes = b"") -> bytes | None:
    """Undo ``compress``; None if that is no such frame."""
    try:
        return zstandard.ZstdDecompressor(dict_data=_raw(base) if base else None).decompress(frame)
    except zstandard.ZstdError:
        return None


def _raw(base: bytes) -> zstandard.ZstdCompressionDict:
    return zstandard.ZstdCompressionDict(base, dict_type=zstandard.DICT_TYPE_RAWCONTENT)
