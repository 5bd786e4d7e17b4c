"""What a member's store knows of its own past, and what a start sets aside because of that.

::

    STORE/log.damaged/        damaged write-ahead logs, until peers have made up for them
    STORE/diverged-N/         a log and data that the cluster has gone on without; never removed
    STORE/accept-loss.signal  made by an operator while the node waits: rejoin with what is left

A process that finds its store at fault records why, and starts again. So every repair begins from
files at rest and under a new incarnation, and a crash at any point only repeats it.
"""

from __future__ import annotations

import asyncio
import logging
import secrets
import shutil
from pathlib import Path
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from cluster.membership.lineage import Amnesia, KnownMarks
from nodedb.kv.replication.removal import settle_removal
from nodedb.kv.replication.withdrawal import stored_withdrawal
from nodedb.runtime.errors import LogCorrupted, StartAgain, StorageError
from nodedb.storage.files.log_file import sync_directory
from nodedb.storage.membership_file import MembershipFile

if TYPE_CHECKING:
    from collections.abc import Callable

    from cluster.membership.lineage import Lineage, StoreMark
    from cluster.raft.amnesia import Bound
    from cluster.raft.message import EntryId
    from nodedb.storage.engine import Engine
    from nodedb.storage.store import StoreDirectory
    from nodedb.storage.wal.log import Wal

_LOGGER: Final = logging.getLogger("nodedb.store")
ACCEPT_LOSS: Final = "accept-loss.signal"
NO_OTHER_COPY: Final = "No other node has a copy of this store: restore it from a backup."
_DAMAGED_LOG: Final = "log.damaged"
_DIVERGED: Final = "diverged-"
_BATCHES_PER_INCARNATION: Final = 10**10


class StoreMemory:
    """One store's lineage and its peers' marks, kept in step with their files."""

    def __init__(self, store: StoreDirectory, *, is_enclosed: bool) -> None:
        """Read the files. ``is_enclosed``: the node's own processes are the whole cluster."""
        self.path = Path(store.path)
        self._file = MembershipFile(store)
        self._is_enclosed = is_enclosed
        self.known = self._file.known_marks()
        self._lineage = self._file.lineage().following(self.known.own)
        self._wal: Wal | None = None
        self._saving: asyncio.Future[None] | None = None
        (self.path / ACCEPT_LOSS).unlink(missing_ok=True)  # It was meant for an earlier wait.

    @property
    def amnesia(self) -> Amnesia | None:
        """Why the store may have forgotten promises; None once it has made up for that."""
        return self._lineage.amnesia

    def has_peers(self) -> bool:
        """Tell whether other nodes could make up for what this store loses."""
        topology = self._file.load().topology
        return not self._is_enclosed and topology is not None and len(topology.nodes) > 1

    def incarnation_min(self) -> int:
        """Return the lowest incarnation that nobody has seen of this node."""
        return self._lineage.incarnation_min()

    def bound_of(self, group_id: int) -> Bound | None:
        """Return what a group's replica may have promised, or None if it has to abstain."""
        return self._lineage.bound_of(group_id)

    # The start

    def open_log(self, open_wal: Callable[[], Wal]) -> Wal:
        """Open the write-ahead log, or an empty one in place of one that is damaged.

        Call it before the engine is opened. Raises StorageError if no peer can help.
        """
        self._set_aside()
        try:
            wal = open_wal()
        except LogCorrupted as error:
            if not self.has_peers():
                raise StorageError(f"{error}. {NO_OTHER_COPY}") from error
            self.forget(Amnesia(f"is damaged: its {error}", "log"))
            self._set_aside()
            wal = open_wal()
        reached = max([0, *(run.sequence for run in self._lineage.runs[-1:])])
        abstains_everywhere = self.amnesia is not None and not self.amnesia.forked
        if wal.sequence < reached and not abstains_everywhere and self.has_peers():
            reason = (
                f"has lost the end of its write-ahead log, which had reached batch {reached} "
                f"and now ends at batch {wal.sequence}"
            )
            self.forget(Amnesia(reason))
        if self.amnesia is not None:
            # Otherwise a copy of the lost log could pass for a later state of a new one.
            wal.number_from(self._lineage.renewed_at * _BATCHES_PER_INCARNATION)
        self._wal = wal
        return wal

    def check_engine(self, wal: Wal, engine: Engine) -> None:
        """Make sure that each group's log goes on where its state ends.

        Raises StartAgain if it does not, or StorageError if no peer can help.
        """
        for group_id in wal.groups():
            settle_removal(wal, engine, group_id)
            (applied, _), first = engine.applied(group_id), wal.first_index(group_id)
            if first > applied + 1 and stored_withdrawal(engine, group_id) is None:
                reason = (
                    f"has a data file that is older than its write-ahead log: group {group_id} is "
                    f"applied up to entry {applied}, and its log begins at entry {first}"
                )
                if not self.has_peers():
                    raise StorageError(f'the store in "{self.path}" {reason}. {NO_OTHER_COPY}')
                self.forget(Amnesia(reason, "log"))
                raise StartAgain

    def _set_aside(self) -> None:
        amnesia = self.amnesia
        if amnesia is None or amnesia.discard == "nothing":
            return
        try:
            if amnesia.discard == "state":
                self._keep_for_good("data", "log", _DAMAGED_LOG)
            elif any((self.path / "log").glob("*")):
                folder = self.path / _DAMAGED_LOG
                if folder.exists():  # The log that was damaged first has more than this one.
                    folder /= str(self._lineage.renewed_at)
                (self.path / "log").rename(folder)
            (self.path / "log").mkdir(mode=0o700, exist_ok=True)
            sync_directory(str(self.path))
        except OSError as error:
            raise StorageError(f'cannot set files aside in "{self.path}": {error}') from error
        self._save(replace(self._lineage, amnesia=replace(amnesia, discard="nothing")))

    def _keep_for_good(self, *names: str) -> None:
        """Move some of the store's folders to where only an operator removes them."""
        folder = self.path / f"{_DIVERGED}{self._lineage.renewed_at}"
        folder.mkdir(mode=0o700, exist_ok=True)
        for name in names:
            if (self.path / name).exists() and not (folder / name).exists():
                (self.path / name).rename(folder / name)
        sync_directory(str(folder))
        sync_directory(str(self.path))

    def begin_run(self, incarnation: int) -> None:
        """Record this start, durably, before any peer hears of it."""
        assert self._wal is not None
        self._save(self._lineage.starting(incarnation, secrets.randbits(63), self._wal.sequence))

    # While the node runs

    def lineage(self) -> Lineage:
        """Return the lineage as of this moment."""
        assert self._wal is not None
        run, sequence = self._lineage.runs[-1], self._wal.sequence
        if run.sequence != sequence:
            self._lineage = self._lineage.following(replace(run, sequence=sequence))
        return self._lineage

    def note_elections(self, first_entries: dict[int, EntryId]) -> None:
        """Note the first entries of leaders that this run has helped to elect."""
        run = self._lineage.runs[-1]
        self._lineage = self._lineage.following(replace(run, elected=first_entries | run.elected))

    async def save_marks(self, peers: dict[int, StoreMark]) -> None:
        """Write the peers' marks and this run's, in a thread, if any has changed."""
        if self._saving is not None:
            await asyncio.wait([self._saving])  # A write whose caller was cancelled goes on.
        known = KnownMarks(peers, self.lineage().runs[-1])
        if known != self.known:
            loop = asyncio.get_running_loop()
            self._saving = loop.run_in_executor(None, self._file.save_known_marks, known)
            await asyncio.shield(self._saving)
            self.known = known

    def forget(self, amnesia: Amnesia, seen_incarnation: int = 0) -> None:
        """Record a loss of memory, durably. It takes effect with the next incarnation."""
        _LOGGER.error(
            'the store in "%s" %s. This node neither votes nor serves until it has rejoined',
            self.path,
            amnesia.reason,
        )
        self._save(self._lineage.forgetting(amnesia, seen_incarnation))

    def accepts_loss(self) -> bool:
        """Tell whether an operator allows the node to rejoin with what is left."""
        return (self.path / ACCEPT_LOSS).exists()

    def end_amnesia(self, bounds: dict[int, Bound], *, may_have_lost: bool) -> None:
        """Keep the bounds that make up for what the store has forgotten.

        After a loss, a damaged log stays: it may hold the only copy of acknowledged commits.
        """
        if may_have_lost and (self.path / _DAMAGED_LOG).exists():
            self._keep_for_good(_DAMAGED_LOG)
        self._save(replace(self._lineage, amnesia=None, bounds=self._lineage.bounds | bounds))
        (self.path / ACCEPT_LOSS).unlink(missing_ok=True)
        shutil.rmtree(self.path / _DAMAGED_LOG, ignore_errors=True)

    def diverged_folders(self) -> list[Path]:
        """Return the folders that hold what the cluster has gone on without."""
        return sorted(self.path.glob(f"{_DIVERGED}*"))

    def _save(self, lineage: Lineage) -> None:
        self._file.save_lineage(lineage)
        self._lineage = lineage
