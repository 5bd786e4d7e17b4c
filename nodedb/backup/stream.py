"""The messages that ``nodedb backup`` and ``nodedb restore`` exchange with a server in COPY.

* ``COPY nodedb_internal.backup TO STDOUT``: a ``Header``; for each table ``TableRows`` in the order
  of its key and one ``TableEnd``; an ``End``.
* ``COPY nodedb_internal.restore FROM STDIN``: one ``RestoreRequest``, cut anywhere.
* ``COPY nodedb_internal.restore TO STDOUT``: a ``TableEnd`` for each table loaded; an ``End``.

On the way out each CopyData message is one value, so nobody needs more memory than ``TableRows``
takes. Rows are ``(length:4 | row)*``, big-endian, each row as the row codec stores it. That is what
a table's digest is the SHA-256 of, here, in the files of a backup and after a restore, so one
number proves the whole way.

The catalog is opaque to the commands (``nodedb.backup.catalog.saved`` knows it): a command of
another release than its server only has to know these few classes.
"""

# Its coroutines work for one session, and may wait inside ``sql``.
__suspension_class__ = "session"

import struct
from collections.abc import Iterable, Iterator, Sequence
from typing import Final, Literal

import msgspec

FORMAT_VERSION: Final = 1
"""Of the messages and the files. ``nodedb.backup.catalog.versions`` covers catalog and rows."""
REQUEST_BYTES_MAX: Final = 512 << 20
"""A request with a row of the greatest size fits, and so does the catalog of a million columns."""
_LENGTH: Final = struct.Struct(">I")
LENGTH_BYTES: Final = _LENGTH.size


class _Message(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """Abstract base."""


class TableName(msgspec.Struct, frozen=True, array_like=True):
    """A table of a backup; ``id`` is its descriptor's, where the backup was taken."""

    id: int
    database: str
    schema: str
    name: str


class Header(_Message, frozen=True):
    """What is in the backup; ``timestamp`` is the packed one at which all of it is read."""

    format: int
    release: str
    timestamp: int
    schema_version: int
    catalog: bytes
    databases: tuple[str, ...]
    tables: tuple[TableName, ...]
    settings: tuple[str, ...] = ()
    """What ALTER CLUSTER and ALTER SYSTEM have set, for people. Older readers pass over it."""


class TableRows(_Message, frozen=True):
    """Some rows of a table."""

    table_id: int
    rows: bytes


class TableEnd(_Message, frozen=True):
    """A table is complete: how many rows it has, and their digest."""

    table_id: int
    row_count: int
    digest: bytes


class End(_Message, frozen=True):
    """Everything was sent."""

    table_count: int


class BeginRestore(_Message, frozen=True):
    """Make the tables to load; does nothing when a restore of the same ``name`` is under way.

    ``databases`` are the names in the backup of those to restore, with the names they get. None
    are all of them, for an empty cluster.
    """

    name: str
    catalog: bytes
    databases: dict[str, str] | None


class LoadRows(_Message, frozen=True):
    """Put rows into a table. Sent again, it changes nothing. The counts are only shown."""

    name: str
    table_id: int
    rows: bytes
    done_bytes: int = 0
    total_bytes: int = 0


class FinishRestore(_Message, frozen=True):
    """Turn what was loaded into the databases, all at once; else as ``BeginRestore``."""

    name: str
    catalog: bytes
    databases: dict[str, str] | None


class TryRestore(_Message, frozen=True):
    """Refuse what ``BeginRestore`` would refuse, and make nothing."""

    name: str
    catalog: bytes
    databases: dict[str, str] | None


class KeyName(msgspec.Struct, frozen=True, array_like=True):
    """A foreign key in the target."""

    database: str
    schema: str
    table: str
    name: str


class RestoreTables(_Message, frozen=True):
    """One step of a restore of tables (``nodedb.session.statements.copy.backup.restoring_tables``).

    ``tables`` are database, schema, name and new name. ``holding`` are the keys that the check has
    found to hold. ``is_repeated``: an earlier request may have finished it.
    """

    step: Literal["try", "begin", "check", "finish"]
    name: str
    catalog: bytes
    tables: tuple[tuple[str, str, str, str], ...]
    with_dependents: bool = True
    with_keys: bool = True
    holding: tuple[KeyName, ...] = ()
    is_repeated: bool = False


class TablesReport(msgspec.Struct):
    """The answer to a step: JSON in the detail of a notice ``REPORT_NOTICE``.

    ``table_ids`` are the backup's, of those whose rows are needed. ``broken`` are the foreign keys
    that do not hold, with why. The other lists are for people; ``faults`` says what has come back
    in a worse state than it had. A restore of databases tells only those, and ``warnings``.
    """

    table_ids: list[int] = []
    restored: list[str] = []
    made: list[str] = []
    found: list[str] = []
    brought_back: list[str] = []
    left_out: list[str] = []
    warnings: list[str] = []
    holding: list[KeyName] = []
    broken: list[tuple[KeyName, str]] = []
    faults: list[str] = []


REPORT_NOTICE: Final = "report of the restore"
BackupMessage = Header | TableRows | TableEnd | End
RestoreRequest = BeginRestore | LoadRows | FinishRestore | TryRestore | RestoreTables
encode: Final = msgspec.msgpack.Encoder().encode
_backup_decoder: Final[msgspec.msgpack.Decoder[BackupMessage]] = msgspec.msgpack.Decoder(
    BackupMessage
)
_request_decoder: Final[msgspec.msgpack.Decoder[RestoreRequest]] = msgspec.msgpack.Decoder(
    RestoreRequest
)


def decode_backup(data: bytes) -> BackupMessage:
    """Read a message of a server. Raises msgspec.DecodeError."""
    return _backup_decoder.decode(data)


def decode_request(data: bytes | bytearray) -> RestoreRequest:
    """Read a request. Raises msgspec.DecodeError."""
    return _request_decoder.decode(data)


def join_rows(rows: Iterable[bytes]) -> bytes:
    """Put rows behind each other, each behind its length."""
    pack = _LENGTH.pack
    return b"".join([part for row in rows for part in (pack(len(row)), row)])


def split_rows(data: bytes) -> Sequence[bytes]:
    """Take rows apart again. ValueError when the data does not end with a row."""
    rows = []
    start = 0
    for end in row_ends(data):
        rows.append(data[start + LENGTH_BYTES : end])
        start = end
    if start != len(data):
        raise ValueError("the data does not end with a row")
    return rows


def row_ends(data: bytes) -> Iterator[int]:
    """Yield the offset behind each whole row."""
    unpack = _LENGTH.unpack_from
    offset, last = 0, len(data) - LENGTH_BYTES
    while offset <= last:
        offset += LENGTH_BYTES + unpack(data, offset)[0]
        if offset > len(data):
            return
        yield offset
