"""Server-side read-modify-write: the leader computes a commit's one row (PROTOCOL rule 84).

For ``SET n = n + 1`` the request's write holds the operands in the form of a row, and its
precondition is a value that no key can hold. The request is therefore refused unless this module
has completed it, in the same step that validates it. Every unusual case, such as an overflow,
thereby falls back to the statement.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from nodedb.storage.codecs.long_values import MARK
from nodedb.storage.codecs.packed_rows import PACKED_TAG, elements_of, joined
from nodedb.storage.row_codec import decode_packed, encode_stored

if TYPE_CHECKING:
    from nodedb.kv.group import DataGroup
    from nodedb.kv.requests.request import Commit

NEVER_HELD: Final = b""
"""A precondition that always fails; the precondition for an absent key is None."""
EDITED_BYTES_MAX: Final = 1 << 14


def completed(request: Commit, group: DataGroup) -> Commit:
    """Return the request with its row computed, or unchanged if that is not possible."""
    (vshard, key, encoded), *others = request.writes
    payload = group.newest(key)
    if payload is None or len(payload) > EDITED_BYTES_MAX or MARK in payload:
        return request
    row, operands = list(decode_packed(payload)), decode_packed(encoded)
    for position, bits in request.modifications:
        if position >= len(row):
            return request  # It is older than the column, whose default is not known here.
        if not bits:
            row[position] = operands[position]
        elif row[position] is not None:
            total = row[position] = row[position] + operands[position]
            if not -(bound := 1 << bits - 1) <= total < bound:
                return request
    edited = encode_stored(tuple(row))
    if PACKED_TAG in (payload[0], encoded[0]):
        edited = joined(elements_of(edited))
    return replace(request, writes=[(vshard, key, edited), *others], preconditions=[])
