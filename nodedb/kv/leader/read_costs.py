"""Gets what a leader has read from disk for a request to the statement that has sent it.

That statement is the request's *payer*, named by its ``Interrupts``. The leader counts into an
object of its own, which no cancellation reaches, and hands the sums over with its answer.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from nodedb.kv.requests import request as r
from nodedb.runtime.waiter import Interrupts

if TYPE_CHECKING:
    from nodedb.storage.cold.counts import ReadCounts


class CostlyAnswer(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=190):
    """Travels in place of an answer that has waited for the disk."""

    answer: r.Answer | None
    disk_bytes: int
    wait_ms: float


class ReadCosts:
    """Charges one process's payers."""

    def __init__(self, counts: ReadCounts) -> None:
        self._counts = counts

    @staticmethod
    def new_account() -> Interrupts:
        """Return what a leader counts a request's reads in."""
        account = Interrupts()
        account.is_accounted = True
        return account

    def charge(self, payer: Interrupts | None, disk_bytes: int, wait_ms: float) -> None:
        """Add a request's reads to those of its payer, or to those that are nobody's."""
        if payer is not None and payer.is_accounted:
            payer.disk_bytes += disk_bytes
            payer.disk_wait_ms += wait_ms
        else:
            self._counts.unowned_bytes += disk_bytes

    def for_peer(
        self, answer: r.Answer | None, account: Interrupts
    ) -> r.Answer | CostlyAnswer | None:
        """Return what to send to another process for an answer."""
        if any(costs := account.disk_costs()):
            return CostlyAnswer(answer, *costs)
        return answer
