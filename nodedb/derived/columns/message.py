"""Requests from the node to a column worker, and its answers. The two alternate."""

from __future__ import annotations

from typing import Any, Final, Union

import msgspec

MESSAGE_BYTES_MAX: Final = 64 << 20
ROW_BYTES_MAX: Final = 1 << 20
"""A table with longer rows is not copied: the node would hold others up while it sends one."""


class ColumnsMessage(msgspec.Struct, array_like=True, tag=True, gc=False):
    """Any of them."""


class CopiedColumn(msgspec.Struct, array_like=True, frozen=True):
    """A column of stored rows: ``type`` is PostgreSQL's name, ``held_as`` the engine's.

    ``scale_name``, if any, is a further column with the scale of each numeric. ``missing_value`` is
    as in ``sql.catalog.descriptor.Column``.
    """

    position: int
    name: str
    type: str
    held_as: str
    scale: int
    scale_name: str
    missing_value: bytes


class Configure(ColumnsMessage):
    """The first request, with the names that ``sql.executor.columnar`` gives two things.

    What exceeds the memory goes to ``folder``, if any, while its disk has ``kept_bytes`` free.
    """

    memory_bytes: int
    key: str
    wide: str
    folder: str = ""
    kept_bytes: int = 0


class CreateCopy(ColumnsMessage):
    """Begin an empty copy, in place of one of that name."""

    name: str
    columns: list[CopiedColumn]


class DropCopies(ColumnsMessage):
    """Give the space of copies, or of gathered rows, back."""

    names: list[str]


class LoadVersions(ColumnsMessage):
    """Add keys with their values as stored, but for those that are newer than a timestamp."""

    name: str
    timestamp: int
    items: list[tuple[bytes, bytes]]


class ReplaceRows(ColumnsMessage):
    """Put other rows in the place of some keys' rows; b"" is none."""

    name: str
    items: list[tuple[bytes, bytes]]


class SettleCopy(ColumnsMessage):
    """Have queries see all that was loaded and replaced."""

    name: str


class GatherRows(ColumnsMessage):
    """Add batches of a part's result to a table, which ``is_first`` begins anew."""

    name: str
    batches: list[bytes]
    is_first: bool


class RunQuery(ColumnsMessage):
    """Begin a query; the answer has its first batches. ``file_bytes_max`` is -1 for no limit."""

    text: str
    parameters: list[Any]
    file_bytes_max: int = -1
    is_part: bool = False


class FetchMore(ColumnsMessage):
    """Go on with the last query."""


class Settled(ColumnsMessage):
    """A copy is ready; the columns at the ``unfit`` positions have a value that it cannot hold."""

    unfit: list[int]


class Loaded(ColumnsMessage):
    """Of ``LoadVersions``: keys, vshards and timestamps left out, and the latest of the others."""

    newer: list[tuple[bytes, int, int]]
    latest: int


class ResultBatches(ColumnsMessage):
    """Some of a result: each batch is an encoded list of columns, or for a part an Arrow stream."""

    batches: list[bytes]
    row_count: int
    is_last: bool


class Accepted(ColumnsMessage):
    """Done."""


class Declined(ColumnsMessage):
    """Not done. If it was not a query, the copies are in any state."""

    reason: str


WorkerRequest = Union[
    Configure,
    CreateCopy,
    DropCopies,
    LoadVersions,
    ReplaceRows,
    SettleCopy,
    GatherRows,
    RunQuery,
    FetchMore,
]
WorkerAnswer = Union[Settled, Loaded, ResultBatches, Accepted, Declined]

encode: Final = msgspec.msgpack.Encoder().encode
decode_request: Final = msgspec.msgpack.Decoder(WorkerRequest).decode
decode_answer: Final = msgspec.msgpack.Decoder(WorkerAnswer).decode
decode_batch: Final = msgspec.msgpack.Decoder(list[list[Any]]).decode
