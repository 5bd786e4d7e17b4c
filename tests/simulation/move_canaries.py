"""Mistakes in moving vshards that ``MovingWorld`` has to notice."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from nodedb.kv.keys import TIMESTAMP_MAX
from nodedb.txn.guests import Guests
from nodedb.txn.relocation import Relocation
from nodedb.txn.routing import Routing
from tests.simulation.moves import MovingWorld

if TYPE_CHECKING:
    from collections.abc import Hashable

    from nodedb.txn.router import Router


class Unfenced(Relocation):
    """Cuts over while others have locks there, or commit."""

    async def _wait(self, *_: Any) -> None:
        """Let everybody through."""

    async def _is_quiet(self) -> bool:
        return True


class Outdated(Relocation):
    """Does not read again what was written while it copied."""

    async def _catch_up(self, *_: Any) -> None:
        """Take the copy for good."""


class Hurried(Relocation):
    """Begins to copy while a commit is on its way, which has noted nothing."""

    async def _end_of_commits(self) -> None:
        """Wait for nobody."""


class Deposed(Relocation):
    """Goes on when another node coordinates: its transaction has the name of one of that node's."""

    def _check_tenure(self) -> None:
        """Believe to lead."""


class Careless(Relocation):
    """Lets serializable transactions go on that have read what has moved since.

    Seeds do not catch it: ``test_moves`` shows what comes of it.
    """

    def _open(self, *, is_moved: bool) -> None:
        del is_moved
        super()._open(is_moved=False)


class Forgetful(Routing):
    """Reads below a cut where the rows are now."""

    def group_at(self, vshard: int, timestamp: int = TIMESTAMP_MAX) -> int:
        del timestamp
        return super().group_at(vshard)


class Unbarred(Guests):
    """Lets guests go on while vshards move: what they write then is lost."""

    async def bar(self, reason: Hashable) -> None:
        """Keep nobody out."""


class Hospitable(Guests):
    """Lets nobody in any more, and does not wait for those that are in."""

    async def bar(self, reason: Hashable) -> None:
        """Ask no group."""
        self._reasons.add(reason)


class RelocatingWorld(MovingWorld):
    """Moves with a mistake."""

    relocation_type: type[Relocation]

    def prepare(self, router: Router) -> None:
        router.relocation.__class__ = self.relocation_type


class ForgetfulWorld(MovingWorld):
    """Forgets where vshards were."""

    def prepare(self, router: Router) -> None:
        router.routing.__class__ = Forgetful


def _with_guests(kind: type[Guests]) -> type[MovingWorld]:
    def prepare(_: MovingWorld, router: Router) -> None:
        router.guests.__class__ = kind

    return type(f"{kind.__name__}World", (MovingWorld,), {"prepare": prepare})


def _with(kind: type[Relocation]) -> type[MovingWorld]:
    return type(f"{kind.__name__}World", (RelocatingWorld,), {"relocation_type": kind})


CANARIES: dict[str, type[MovingWorld]] = {
    "cut over without fence": _with(Unfenced),
    "no catch-up before the cut": _with(Outdated),
    "commits on their way are not awaited": _with(Hurried),
    "moved by a deposed coordinator": _with(Deposed),
    "reads below the cut ask the new group": ForgetfulWorld,
    "guests write what is being moved": _with_guests(Unbarred),
    "guests are not awaited": _with_guests(Hospitable),
}
