"""The ``nextval`` request, sent in shared frames (``nodedb.server.member.sequence_calls``)."""

import msgspec


class DrawValues(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=80):
    """Asks the metadata leader for values of a sequence; it may give fewer."""

    sequence_id: int
    storage_id: int
    wanted: int


class DrawnValues(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=80):
    """``count`` values from ``first`` on, one increment apart."""

    first: int
    count: int
