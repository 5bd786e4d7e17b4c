"""Commits whose one row is made by its leader, of the row that is there (PROTOCOL rule 84).

Such a request's write holds the operands as a row, and it presumes what no key holds. So it is
refused unless it was completed here, in the step in which it is validated; whatever is out of the
ordinary, an overflow too, is thereby left to the statement.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from nodedb.storage.long_values import MARK
from nodedb.storage.row_codec import decode_stored, encode_stored

if TYPE_CHECKING:
    from nodedb.kv.group import DataGroup
    from nodedb.kv.request import Commit

NEVER_HELD: Final = b""
"""An absent key is presumed to hold None."""
EDITED_BYTES_MAX: Final = 1 << 14


def completed(request: Commit, group: DataGroup) -> Commit:
    """Return a request with its row made; the same one where that cannot be."""
    ((vshard, key, encoded),) = request.writes
    payload = group.newest(key)
    if payload is None or len(payload) > EDITED_BYTES_MAX or MARK in payload:
        return request
    row, operands = list(decode_stored(payload)), decode_stored(encoded)
    for position, bits in request.modifications:
        if position >= len(row):
            return request  # It is older than the column, whose default is not known here.
        if not bits:
            row[position] = operands[position]
        elif row[position] is not None:
            total = row[position] = row[position] + operands[position]
            if not -(bound := 1 << bits - 1) <= total < bound:
                return request
    return replace(request, writes=[(vshard, key, encode_stored(tuple(row)))], preconditions=[])
