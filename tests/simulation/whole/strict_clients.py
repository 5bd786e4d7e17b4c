"""Clients that expect of a cluster without failures what they would expect of PostgreSQL."""

import time

from tests.histories.clients import ALWAYS_ALLOWED, Client

_UNASKED_ERROR = "another operation (2) is in progress"
"""What asyncpg says between an error to its idle connection and the end of that connection."""


class StrictClient(Client):
    """It accepts its workload's own errors, and 57P01 between transactions at a node that leaves."""

    may_deadlock = False

    def fail(self, error: BaseException, doing: str) -> str:
        had_begun = self._connection is not None and self._connection.is_in_transaction()
        state = super().fail(error, doing)
        was_told = state == "57P01" or _UNASKED_ERROR in str(error)
        is_dismissed = was_told and self.node.is_leaving and not had_begun
        is_deadlock = state == "40P01" and self.may_deadlock
        if state in ALWAYS_ALLOWED and not is_dismissed and not is_deadlock:
            self.record.surprises.append(
                f"{time.monotonic():.3f} planned work gave {state} at {self.node.name}: "
                f"{error}: client {self.number}, {doing}"
            )
        return state
