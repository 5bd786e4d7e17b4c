r"""COPY data in its binary format, without I/O.

Wire shape: ``PGCOPY\n\377\r\n\0 | flags:int32 | extension length:int32 | extension``, then rows of
``field count:int16 | (length:int32 | bytes)*`` with length -1 for NULL, then the trailer:
field count -1.

Source: PostgreSQL docs, "COPY" (Binary Format).
"""

import struct
from collections.abc import Sequence
from typing import Final

from nodedb.session.statements.copy.copy_format import RowFault
from sql.errors import BadCopyFileFormat, ProgramLimitExceeded, SqlError

BinaryRow = tuple[bytes | None, ...]
FIELD_BYTES_MAX: Final = 256 * 1024 * 1024
SIGNATURE: Final = b"PGCOPY\n\xff\r\n\0"
HEADER: Final = SIGNATURE + bytes(8)
TRAILER: Final = b"\xff\xff"
_OIDS_FLAG: Final = 1 << 16
_CRITICAL_FLAGS: Final = 0xFFFF0000
_HEADER_BYTES: Final = len(HEADER)
_int16 = struct.Struct("!h")
_int32 = struct.Struct("!i")
_flags = struct.Struct("!Ii").unpack_from


class BinaryCopyDecoder:
    """Cuts chunks into rows of raw fields; NULL is None.

    As in ``copy_format``, the rows returned are those before the first ``fault``; after one, do not
    feed it again.
    """

    def __init__(self, column_names: Sequence[str], relation: str) -> None:
        self.fault: RowFault | None = None
        """What is wrong with the data behind the last row."""
        self.short_row: BinaryRow = ()
        """The fields that the row at fault had before that, which may be at fault too."""
        self.row_texts: Sequence[str] = ()
        """Nothing: the rows are no texts."""
        self._column_names = column_names
        self._relation = relation
        self._buffer = b""
        self._offset = 0
        self._is_header_due = True
        self._is_ended = False
        self.line_number = 0
        self._row_count = 0
        # How many bytes the row under way needs before another try is worth it.
        self._wanted = 0
        self._chunks: list[bytes] = []

    @property
    def row_lines(self) -> Sequence[int]:
        """The numbers of the rows that the last call returned."""
        return range(self.line_number - self._row_count + 1, self.line_number + 1)

    def feed(self, chunk: bytes) -> list[BinaryRow]:
        """Return the rows completed, up to the first fault.

        Faults: BadCopyFileFormat (22P04), and ProgramLimitExceeded (54000) for a huge field.
        """
        self._row_count = 0
        self._chunks.append(chunk)
        self._wanted -= len(chunk)
        if self._wanted > 0:
            return []
        self._buffer = b"".join((self._buffer[self._offset :], *self._chunks))
        self._chunks.clear()
        self._offset = 0
        rows: list[BinaryRow] = []
        try:
            if self._is_header_due and not self._take_header():
                return []
            while not self._is_ended:
                row = self._next_row()
                if row is None:
                    break
                rows.append(row)
            if self._is_ended and self._offset < len(self._buffer):
                raise self._error("received copy data after EOF marker")
        except SqlError as error:
            self.fault = RowFault(error, self.line_number + 1)
        self._row_count = len(rows)
        return rows

    def finish(self) -> list[BinaryRow]:
        """Check that the data ended at a row: there are no more."""
        self._row_count = 0
        if self._is_header_due:
            self.fault = RowFault(BadCopyFileFormat("COPY file signature not recognized"), 1)
        elif self._chunks or self._offset < len(self._buffer):
            error = self._error("unexpected EOF in COPY data", self.short_row)
            self.fault = RowFault(error, self.line_number + 1)
        return []

    def _take_header(self) -> bool:
        buffer = self._buffer
        if not SIGNATURE.startswith(buffer[: len(SIGNATURE)]):
            raise BadCopyFileFormat("COPY file signature not recognized")
        if len(buffer) < _HEADER_BYTES:
            return False
        flags, extension = _flags(buffer, len(SIGNATURE))
        if flags & _OIDS_FLAG:
            raise BadCopyFileFormat("invalid COPY file header (WITH OIDS)")
        if flags & _CRITICAL_FLAGS:
            raise BadCopyFileFormat("unrecognized critical flags in COPY file header")
        if extension < 0 or extension > FIELD_BYTES_MAX:
            raise BadCopyFileFormat("invalid COPY file header (missing length)")
        if len(buffer) < _HEADER_BYTES + extension:
            return False
        self._offset = _HEADER_BYTES + extension
        self._is_header_due = False
        return True

    def _next_row(self) -> BinaryRow | None:
        buffer, offset = self._buffer, self._offset
        size = len(buffer)
        self.short_row = ()
        if offset + 2 > size:
            return None
        count = _int16.unpack_from(buffer, offset)[0]
        offset += 2
        if count == -1:
            self._is_ended = True
            self._offset = offset
            return None
        if count != len(self._column_names):
            raise self._error(f"row field count is {count}, expected {len(self._column_names)}")
        fields: list[bytes | None] = []
        for _ in range(count):
            if offset + 4 > size:
                break
            length = _int32.unpack_from(buffer, offset)[0]
            offset += 4
            if length == -1:
                fields.append(None)
                continue
            if not 0 <= length <= FIELD_BYTES_MAX:
                raise self._bad_length(length, fields)
            if offset + length > size:
                self._wanted = offset + length - size
                break
            fields.append(buffer[offset : offset + length])
            offset += length
        else:
            self._offset = offset
            self.line_number += 1
            return tuple(fields)
        self.short_row = tuple(fields)
        return None

    def _bad_length(self, length: int, fields: Sequence[bytes | None]) -> SqlError:
        self.short_row = tuple(fields)
        error = self._error("invalid field size", fields)
        if length < 0:
            return error
        return ProgramLimitExceeded(
            f"COPY field exceeds the limit of {FIELD_BYTES_MAX} bytes", where=error.where
        )

    def _error(self, message: str, fields: Sequence[bytes | None] | None = None) -> SqlError:
        """Return the error for the next row, or for its field behind these."""
        where = f"COPY {self._relation}, line {self.line_number + 1}"
        if fields is not None:
            where += f", column {self._column_names[len(fields)]}"
        return BadCopyFileFormat(message, where=where)


def binary_row(fields: Sequence[bytes | None]) -> bytes:
    """Return one row; HEADER goes before the first, TRAILER behind the last."""
    parts = [_int16.pack(len(fields))]
    for field in fields:
        if field is None:
            parts.append(b"\xff\xff\xff\xff")
        else:
            parts.append(_int32.pack(len(field)))
            parts.append(field)
    return b"".join(parts)
