"""A repository: the backups of one cluster and its archived log, as sealed objects in a store.

* ``repository.json``: format, cluster, and the repository's key, wrapped. It is not sealed;
  format, id and cluster are authenticated with the key. Nothing can be read without it, so
  ``repository.copy.json`` is a spare.
* ``backups/ID``: a ``BackupSummary``. Written last and removed first: a backup exists when it does.
* ``manifests/ID``: its ``RepositoryManifest``, which names all its chunks.
* ``pieces/SERIES/HASH``: rows and catalogs (``nodedb.backup.chunks``).
* ``leases/ID``: who is at work (``nodedb.backup.lease``).
* ``log/``: the archived log.
"""

from __future__ import annotations

import contextlib
import hashlib
import secrets
from pathlib import Path
from typing import TYPE_CHECKING, Final, Literal, TypeVar

import msgspec

from nodedb.backup.errors import BackupFailed, NoRepository, ObjectDamaged, ObjectMissing
from nodedb.backup.folder_store import FolderStore
from nodedb.backup.keys import KEY_BYTES, SCRYPT_COST, SCRYPT_COST_MAX
from nodedb.backup.location import DESCRIPTION, parse_location
from nodedb.backup.sealing import ObjectSealer, compress, decompress
from sql.release import RELEASE

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.backup.keys import BackupSecret
    from nodedb.backup.object_store import RepositoryStore, StoredObject

REPOSITORY_FORMAT: Final = 1
SPARE_DESCRIPTION: Final = "repository.copy.json"
_USE_SPARE: Final = f"put a copy of {SPARE_DESCRIPTION} in its place"
_Record = TypeVar("_Record")


class _WrappedKey(msgspec.Struct, frozen=True):
    kind: Literal["key", "passphrase"]
    key_id: str
    scrypt_cost: int
    salt: bytes
    sealed: bytes


class _RepositoryFormat(msgspec.Struct, frozen=True):
    nodedb_repository: int
    release: str = "?"


class _RepositoryDescription(msgspec.Struct, frozen=True):
    nodedb_repository: int
    release: str
    id: str
    cluster: str
    key: _WrappedKey | None
    sha256: str = ""
    """Of the rest: it tells damage from a wrong key."""

    @property
    def identity(self) -> str:
        return f"{self.nodedb_repository} {self.id} {self.cluster}"

    @property
    def checksum(self) -> str:
        rest = msgspec.structs.replace(self, sha256="")
        return hashlib.sha256(msgspec.json.encode(rest)).hexdigest()

    def encode(self) -> bytes:
        whole = msgspec.structs.replace(self, sha256=self.checksum)
        return msgspec.json.format(msgspec.json.encode(whole), indent=1) + b"\n"


def open_store(location: str) -> RepositoryStore:
    """Return the store at a location; nothing is asked of it yet. Raises BackupFailed."""
    place = parse_location(location)
    if isinstance(place, Path):
        return FolderStore(place)
    from nodedb.backup.s3_store import S3Store  # noqa: PLC0415  boto3 takes a third of a second

    return S3Store(place)


class Repository:
    """An open repository. Any thread may use it; all that it raises is a BackupFailed."""

    def __init__(self, store: RepositoryStore, secret: BackupSecret | None) -> None:
        """Open the repository in a store. NoRepository if there is none."""
        self.store = store
        self.location = store.location
        self._description = _read_description(store)
        self._key = _unwrap(self._description, secret, store.location)
        self._sealer = ObjectSealer(self._key, is_encrypted=self.is_encrypted)
        self.keyed_hash = self._sealer.keyed_hash

    @classmethod
    def open(cls, location: str, secret: BackupSecret | None) -> Repository:
        """Open the repository at a location. NoRepository if there is none."""
        return cls(open_store(location), secret)

    @classmethod
    def open_or_create(cls, location: str, secret: BackupSecret | None, cluster: str) -> Repository:
        """Open a cluster's repository to write; where nothing is, make it, encrypted if secret."""
        store = open_store(location)
        try:
            repository = cls(store, secret)
        except NoRepository:
            _create(store, secret, cluster)
            repository = cls(store, secret)  # Of two who make it at once, one has won.
        repository.require_cluster(cluster)
        repository.keep_spare()
        return repository

    @classmethod
    def open_known(
        cls, location: str, secret: BackupSecret | None, cluster: str, id_prefix: str
    ) -> Repository:
        """Open the repository that a cluster has written to before, or raise NoRepository."""
        repository = cls.open(location, secret)
        if not repository.id.startswith(id_prefix):
            raise NoRepository(f"{repository.location} is another repository than {id_prefix}")
        repository.require_cluster(cluster)
        repository.keep_spare()
        return repository

    @property
    def id(self) -> str:
        """32 random hex digits, which it keeps wherever it is copied to."""
        return self._description.id

    @property
    def cluster(self) -> str:
        """The ``system_identifier`` of ``pg_control_system()`` of the cluster that writes here."""
        return self._description.cluster

    @property
    def is_encrypted(self) -> bool:
        """Whether a secret is needed."""
        return self._description.key is not None

    @property
    def encryption(self) -> str:
        """What opens it, in words."""
        return _in_words(self._description.key)

    def require_cluster(self, cluster: str) -> None:
        """Refuse another cluster: its log and times would not fit, and pruning would mix them."""
        if cluster != self.cluster:
            raise BackupFailed(
                f"{self.location} holds the backups of another cluster ({self.cluster}, this is "
                f"{cluster}): give each cluster, a restored one too, a location of its own"
            )

    def require_in_place(self) -> None:
        """Refuse to go on where it was removed or replaced: nobody could read what we write."""
        if _read_description(self.store).id != self.id:
            raise NoRepository(f"{self.location} is another repository than it was a while ago")

    def keep_spare(self) -> None:
        """Write the spare of the description, unless it is right."""
        text = self._description.encode()
        with contextlib.suppress(ObjectMissing):
            if self.store.get(SPARE_DESCRIPTION) == text:
                return
        self.store.put(SPARE_DESCRIPTION, text)

    def change_secret(self, secret: BackupSecret) -> None:
        """Have another key or passphrase open it from now on."""
        if not self.is_encrypted:
            raise BackupFailed(f"{self.location} is not encrypted: begin a new repository")
        wrapped = _wrap(self._key, secret, self._description.identity)
        changed = msgspec.structs.replace(self._description, key=wrapped)
        self.store.put(DESCRIPTION, changed.encode())
        self._description = changed
        self.keep_spare()

    def put(self, name: str, data: bytes) -> int:
        """Compress, seal and write an object, over one of that name; returns its stored size."""
        return self.put_frame(name, compress(data))

    def put_frame(self, name: str, frame: bytes) -> int:
        """Do as ``put`` with what is compressed already."""
        sealed = self._sealer.seal(name, frame)
        self.store.put(name, sealed)
        return len(sealed)

    def get(self, name: str, base: bytes = b"") -> bytes:
        """Read an object, compressed against ``base``. Raises ObjectMissing, ObjectDamaged."""
        frame = self._sealer.open(name, self.store.get(name))
        data = None if frame is None else decompress(frame, base)
        if data is None:
            raise ObjectDamaged(
                f"{self.location}/{name} is damaged: it is not what was written under this name"
            )
        return data

    def put_record(self, name: str, record: msgspec.Struct) -> int:
        """Write a record, with the names of its fields: later releases may add some."""
        return self.put(name, msgspec.msgpack.encode(record))

    def get_record(self, name: str, kind: type[_Record]) -> _Record:
        """Read what ``put_record`` wrote."""
        try:
            return msgspec.msgpack.decode(self.get(name), type=kind)
        except msgspec.DecodeError as error:  # It is whole, so we must not take it for garbage.
            raise BackupFailed(
                f"{self.location}/{name} was written by a newer release: {error}"
            ) from error

    def list(self, folder: str, after: str = "") -> Iterator[StoredObject]:
        """Yield the objects below ``folder/`` whose names are greater than ``after``, by name."""
        return self.store.list(folder, after)

    def delete(self, name: str) -> None:
        """Remove an object, if it is there."""
        self.store.delete(name)


def _create(store: RepositoryStore, secret: BackupSecret | None, cluster: str) -> None:
    found = next(store.list(""), None)
    if found is not None and not any(each.name == DESCRIPTION for each in store.list("")):
        raise BackupFailed(
            f"{store.location} is no repository, and not empty (it has {found.name}): "
            "a new one needs a place of its own"
        )
    new = _RepositoryDescription(REPOSITORY_FORMAT, RELEASE, secrets.token_hex(16), cluster, None)
    if secret is not None:
        wrapped = _wrap(secrets.token_bytes(KEY_BYTES), secret, new.identity)
        new = msgspec.structs.replace(new, key=wrapped)
    store.put(DESCRIPTION, new.encode(), if_absent=True)


def _read_description(store: RepositoryStore) -> _RepositoryDescription:
    where = store.location
    try:
        text = store.get(DESCRIPTION)
    except ObjectMissing:
        raise NoRepository(f"{where} is no repository: it has no {DESCRIPTION}") from None
    try:
        head = msgspec.json.decode(text, type=_RepositoryFormat)
        if head.nodedb_repository > REPOSITORY_FORMAT:
            raise BackupFailed(
                f"{where} is a repository of format {head.nodedb_repository}: release "
                f"{head.release} wrote it, this one reads up to {REPOSITORY_FORMAT}"
            )
        description = msgspec.json.decode(text, type=_RepositoryDescription)
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        raise ObjectDamaged(
            f"{where}/{DESCRIPTION} is damaged, or not nodedb's: {error}; {_USE_SPARE}"
        ) from error
    key = description.key
    if description.sha256 != description.checksum or (
        key is not None and not 1 <= key.scrypt_cost <= SCRYPT_COST_MAX
    ):
        raise ObjectDamaged(
            f"{where}/{DESCRIPTION} is damaged: its checksum is another; {_USE_SPARE}"
        )
    return description


def _wrap(key: bytes, secret: BackupSecret, identity: str) -> _WrappedKey:
    salt = secrets.token_bytes(16)
    sealed = ObjectSealer(secret.wrapping_key(salt, SCRYPT_COST), is_encrypted=True).seal(
        identity, key
    )
    return _WrappedKey(secret.kind, secret.key_id, SCRYPT_COST, salt, sealed)


def _unwrap(description: _RepositoryDescription, secret: BackupSecret | None, where: str) -> bytes:
    wrapped = description.key
    if wrapped is None:
        # Otherwise anyone who can write to the store could have the next backup sent in the clear.
        if secret is not None:
            raise BackupFailed(
                f"{where} is not encrypted, but a {secret.kind} was given: leave it out, "
                "or begin an encrypted repository at another location"
            )
        return description.identity.encode()
    state = f"{where} is {_in_words(wrapped)}"
    if secret is None or secret.kind != wrapped.kind:
        raise BackupFailed(f"{state}: give it with --{wrapped.kind}-file")
    sealer = ObjectSealer(secret.wrapping_key(wrapped.salt, wrapped.scrypt_cost), is_encrypted=True)
    key = sealer.open(description.identity, wrapped.sealed)
    if key is None:
        raise BackupFailed(f"{state}, which is not the one given {secret.key_id}".rstrip())
    return key


def _in_words(key: _WrappedKey | None) -> str:
    if key is None:
        return "not encrypted"
    return f"encrypted with the key {key.key_id}" if key.key_id else "encrypted with a passphrase"
