"""All processes that coordinate transactions, as one of them reaches the others."""

from __future__ import annotations

from abc import ABC, abstractmethod
from inspect import isawaitable
from typing import TYPE_CHECKING, TypeVar

from nodedb.txn.liveness.calls import started

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.runtime.waiter import Interrupts
    from nodedb.txn.global_locks.ddl_requests import (
        CatalogQuestion,
    )
    from nodedb.txn.liveness.process import Liveness
    from nodedb.txn.running import RunningTransactions

_Answer = TypeVar("_Answer")


class Coordinators(ABC):
    """Asks every coordinator, this process included."""

    @abstractmethod
    async def ask_coordinators(
        self,
        question: CatalogQuestion,
        kind: type[_Answer],
        interrupts: Interrupts,
        answer_here: Callable[[], _Answer | Awaitable[_Answer]],
    ) -> list[_Answer]:
        """Return the answer of each coordinator. The only coordinator calls ``answer_here``."""

    @abstractmethod
    async def order_coordinators(
        self,
        method: int,
        payload: bytes,
        interrupts: Interrupts,
        do_here: Callable[[], Awaitable[bytes]],
    ) -> list[bytes]:
        """Return each coordinator's answer to a call. The only one awaits ``do_here`` instead."""

    @abstractmethod
    async def all_applied(self, index: int) -> None:
        """Wait until every coordinator has applied an entry of the metadata log. Raises 57P03."""

    @abstractmethod
    def shown_round_trips(self, count: int) -> int | None:
        """Return a count of round trips for a user, or None where statements make none."""


class StandaloneCoordinators(Coordinators):
    """This process is the only one."""

    async def ask_coordinators(
        self,
        question: CatalogQuestion,
        kind: type[_Answer],
        interrupts: Interrupts,
        answer_here: Callable[[], _Answer | Awaitable[_Answer]],
    ) -> list[_Answer]:
        """Call ``answer_here``."""
        del question, kind, interrupts
        answer = answer_here()
        return [await answer if isawaitable(answer) else answer]

    async def order_coordinators(
        self,
        method: int,
        payload: bytes,
        interrupts: Interrupts,
        do_here: Callable[[], Awaitable[bytes]],
    ) -> list[bytes]:
        """Await ``do_here``."""
        del method, payload, interrupts
        return [await do_here()]

    async def all_applied(self, index: int) -> None:
        """Do nothing."""

    def shown_round_trips(self, count: int) -> int | None:
        """Return None."""
        del count
        return None


class DistributedCoordinators(Coordinators):
    """They are the processes that have an epoch."""

    def __init__(self, manager: RunningTransactions, liveness: Liveness) -> None:
        self._manager = manager
        self._liveness = liveness

    async def ask_coordinators(
        self,
        question: CatalogQuestion,
        kind: type[_Answer],
        interrupts: Interrupts,
        answer_here: Callable[[], _Answer | Awaitable[_Answer]],
    ) -> list[_Answer]:
        """Ask all live processes, including this one."""
        del answer_here
        return await self._manager.table_locks.ask_everybody(question, kind, interrupts)

    async def order_coordinators(
        self,
        method: int,
        payload: bytes,
        interrupts: Interrupts,
        do_here: Callable[[], Awaitable[bytes]],
    ) -> list[bytes]:
        """Call all live processes, including this one."""
        del do_here
        answers = await interrupts.wait(started(self._liveness.ask_all(method, payload)))
        return list(answers.values())

    async def all_applied(self, index: int) -> None:
        """Wait for all live processes."""
        await self._liveness.all_applied(index)

    def shown_round_trips(self, count: int) -> int | None:
        """Return the count."""
        return count
