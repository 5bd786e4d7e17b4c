"""The secret that opens a repository: a key from a file, or a passphrase.

Neither encrypts data. They wrap the repository's own random key, so they can be changed without
writing anything else anew. A key file is one line: ``nodedb-backup-key-1:`` and 32 bytes in hex.
"""

import hashlib
import hmac
import os
import secrets
import unicodedata
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final, Literal

from nodedb.backup.errors import BackupFailed
from nodedb.runtime.system.files import DISK

KEY_BYTES: Final = 32
SCRYPT_COST: Final = 17
"""Log2 of scrypt's N, with r = 8 and p = 1: 128 MB and a third of a second for each guess."""
SCRYPT_COST_MAX: Final = 20
_PREFIX: Final = "nodedb-backup-key-1:"
_FILE_BYTES_MAX: Final = 4096


@dataclass(frozen=True, slots=True)
class BackupSecret:
    """A key or a passphrase."""

    kind: Literal["key", "passphrase"]
    value: bytes = field(repr=False)

    @property
    def key_id(self) -> str:
        """Tells keys apart. A passphrase has none: it would let guesses be tried cheaply."""
        return hmac.digest(self.value, b"key id", "sha256")[:4].hex() if self.kind == "key" else ""

    def wrapping_key(self, salt: bytes, cost: int) -> bytes:
        """Return the key that wraps a repository's."""
        if self.kind == "key":
            return hmac.digest(self.value, b"wrapping" + salt, "sha256")
        memory = (1 << cost + 10) + (1 << 20)
        return hashlib.scrypt(
            self.value, salt=salt, n=1 << cost, r=8, p=1, maxmem=memory, dklen=KEY_BYTES
        )


def make_key_file(path: Path) -> BackupSecret:
    """Write a new key that only its owner can read; never over another. Raises BackupFailed."""
    key = secrets.token_bytes(KEY_BYTES)
    try:
        with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "w") as file:
            file.write(f"{_PREFIX}{key.hex()}\n")
            file.flush()
            DISK.fsync(file.fileno())
    except FileExistsError:
        raise BackupFailed(f"{path} exists already: backups may need the key in it") from None
    except OSError as error:
        raise BackupFailed(f"cannot write {path}: {error.strerror}") from error
    return BackupSecret("key", key)


def read_key_file(path: Path) -> BackupSecret:
    """Read what ``make_key_file`` wrote. Raises BackupFailed."""
    line = _first_line(path).strip()
    try:
        key = bytes.fromhex(line.removeprefix(_PREFIX))
    except ValueError:
        key = b""
    if not line.startswith(_PREFIX) or len(key) != KEY_BYTES:
        raise BackupFailed(f"{path} is no key file, as nodedb backup keygen makes them")
    return BackupSecret("key", key)


def read_passphrase_file(path: Path) -> BackupSecret:
    """Read a file's first line. Raises BackupFailed."""
    return passphrase(_first_line(path))


def passphrase(text: str) -> BackupSecret:
    """Return a passphrase, the same however a keyboard composes its letters."""
    if not text:
        raise BackupFailed("the passphrase is empty")
    normal = unicodedata.normalize("NFKC", text)
    return BackupSecret("passphrase", normal.encode(errors="surrogateescape"))


def _first_line(path: Path) -> str:
    try:
        with path.open("rb") as file:
            return file.readline(_FILE_BYTES_MAX).rstrip(b"\r\n").decode(errors="surrogateescape")
    except OSError as error:
        raise BackupFailed(f"cannot read {path}: {error.strerror}") from error
