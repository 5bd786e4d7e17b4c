"""Messages between the node and a file reader process, in MessagePack.

A process has one scan at a time. Each request but ``EndScan`` gets one answer.
"""

from __future__ import annotations

from typing import Any, Final

import msgspec

MESSAGE_BYTES_MAX: Final = 1 << 30


class FileMessage(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """Abstract base."""


class WantedColumn(msgspec.Struct, frozen=True, array_like=True):
    """A column of a foreign table.

    ``type_name`` is that of its built-in base type, an array's with ``_`` in front; else "".
    ``bounds`` are (comparison, datum): rows that fail one may be left out.
    """

    name: str
    type_name: str
    has_modifier: bool
    bounds: list[tuple[str, Any]]


class ReadBytes(FileMessage, frozen=True):
    """Begin a scan of a file's bytes, and give the first."""

    path: str


class ReadParquet(FileMessage, frozen=True):
    """Begin a scan of some columns, and give the first rows."""

    path: str
    columns: list[WantedColumn]


class ReadOn(FileMessage, frozen=True):
    """Give the scan's next part."""


class EndScan(FileMessage, frozen=True):
    """Close the file."""


class DescribeFolder(FileMessage, frozen=True):
    """Tell the columns of a folder's Parquet files: those with these stems, or all but them."""

    path: str
    limit_to: list[str] | None
    excepted: list[str]


class FileBytes(FileMessage, frozen=True):
    """The next bytes."""

    data: bytes


class ColumnValues(msgspec.Struct, frozen=True, array_like=True):
    """Datums, or texts for the type's input function."""

    values: list[Any]
    are_texts: bool = False


class FileRows(FileMessage, frozen=True):
    """The next rows, by column; ``first`` counts from 1 in the file."""

    first: int
    count: int
    columns: list[ColumnValues]


class FolderTables(FileMessage, frozen=True):
    """For each file its stem, its path, and its columns' names and SQL types."""

    tables: list[tuple[str, str, list[tuple[str, str]]]]


class FileEnd(FileMessage, frozen=True):
    """The scan is over, and the file closed."""


class FileFault(FileMessage, frozen=True):
    """The scan has failed; ``kind`` is the name of a class of ``sql.errors``."""

    kind: str
    message: str
    detail: str = ""
    hint: str = ""


FileRequest = ReadBytes | ReadParquet | ReadOn | EndScan | DescribeFolder
FileAnswer = FileBytes | FileRows | FolderTables | FileEnd | FileFault
