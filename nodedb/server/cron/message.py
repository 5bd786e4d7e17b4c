"""What a new leader's scheduler asks the other processes about the runs that they have begun.

The question lists the ended attempts that the leader has dealt with. The answer reports all others,
or is None while that process may still commit a scheduling round.
"""

from __future__ import annotations

from typing import Final

import msgspec

from nodedb.txn.run_records import CronRun

AttemptId = tuple[int, int]
"""A run's id, and the number of an attempt at it."""


class RunReport(msgspec.Struct, frozen=True, array_like=True):
    """The state of an attempt. ``is_passing`` says that its error calls for another one."""

    record: CronRun
    has_ended: bool
    error: str | None
    is_passing: bool

    @property
    def attempt_id(self) -> AttemptId:
        """Its run's id and its own number."""
        return self.record.run_id, self.record.attempts


encode: Final = msgspec.msgpack.Encoder().encode
questions: Final = msgspec.msgpack.Decoder(list[AttemptId])
answers: Final[msgspec.msgpack.Decoder[list[RunReport] | None]] = msgspec.msgpack.Decoder(
    list[RunReport] | None
)
