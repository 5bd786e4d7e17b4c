"""The requests for sequences that are sent in shared frames.

See ``nodedb.server.member.transactions.sequence_calls``, and ``home_sequence_calls`` beside it.
"""

from typing import Union

import msgspec


class DrawValues(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=80):
    """Asks the metadata leader for values of a sequence; it may give fewer."""

    sequence_id: int
    storage_id: int
    wanted: int


class DrawnValues(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=80):
    """``count`` values from ``first`` on, one increment apart; none if a home's has ended."""

    first: int
    count: int


class DrawAtHome(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=140):
    """Like ``DrawValues``, to the leader of the sequence's home."""

    sequence_id: int
    storage_id: int
    wanted: int


class SetAtHome(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=141):
    """``setval`` at the leader of the sequence's home. Only ``Done`` says that it was set."""

    sequence_id: int
    storage_id: int
    value: int
    is_called: bool


class ReadAtHome(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=142):
    """Asks a home's leader where some of its sequences stand; the answer is ``SequenceStates``."""

    home: int
    storage_ids: list[int]


class SequenceStates(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=142):
    """(last_value, is_called) of each sequence; None where the stored value counts."""

    states: list[tuple[int, bool] | None]


HomeSequenceRequest = Union[DrawAtHome, SetAtHome, ReadAtHome]
