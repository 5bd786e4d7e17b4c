"""What a gateway keeps of a forwarded block, to have it run again (PROTOCOL rule 205).

For each batch the journal has the client's bytes, a digest of the answer, and the upstream's note.
A block that has only read needs none of that, since its upstream describes it whole
(``reading_blocks``). Such a description is the journal's *base*, and replaces all batches before.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, NamedTuple

from nodedb.kv.requests.request_locks import LockClaim
from nodedb.session import prepared_state
from nodedb.session.peers import message as f
from nodedb.session.state_parts import WHOLE_COPIES

if TYPE_CHECKING:
    from collections.abc import Callable, Collection

    from nodedb.session.context.context import SessionContext
    from nodedb.session.context.home_leaders import HomeLeaders
    from nodedb.session.context.prepared import PreparedStatement
    from sql.catalog.snapshot import CatalogSnapshot

BLOCK_BYTES_MAX: Final = 16 << 20
PROCESS_BYTES_MAX: Final = 256 << 20
_ENTRY_BYTES: Final = 1024
_ITEM_BYTES: Final = 192
"""What a lock or a drawn value takes in memory, roughly."""


class JournalEntry(NamedTuple):
    """One batch that has been answered."""

    raw: bytes
    digest: bytes
    status: str
    note: f.BlockNote
    left: f.SessionState | None = None
    """What a void batch has changed in the session. It stands in for running that batch."""


class BlockJournal:
    """Implements ``nodedb.txn.sharding.lock_claims.JournaledBlock`` for one block."""

    __slots__ = (
        "_byte_count",
        "_cutover",
        "_earlier_copies",
        "_earlier_statements",
        "_global_locks",
        "_homes",
        "_ids",
        "_listed_count",
        "_number",
        "_on_doubt",
        "_placements",
        "_session",
        "base",
        "catalog",
        "entries",
        "holder", "is_committing",
        "reads",
    )  # fmt: skip

    def __init__(
        self, session: SessionContext, homes: HomeLeaders, on_doubt: Callable[[], None]
    ) -> None:
        self._session = session
        self._homes = homes
        self._on_doubt = on_doubt
        self.entries: list[JournalEntry] = []
        self.is_committing = False
        self.base: f.ReadingBlock | None = None
        self.reads: list[tuple[int, list[bytes], list[tuple[bytes, bytes]]]] = []
        self.catalog: CatalogSnapshot = session.node.metadata.catalog
        """One from before the block took any lock or snapshot that the journal knows of."""
        self._note_cluster()
        self.holder: tuple[int, int, int, dict[int, int]] | None = None
        """As in ``BlockNote``: who has the block's row locks."""
        self._ids = session.node.transactions.ids
        self._listed_count, self._number = self._ids.listed_count, 0
        self._byte_count = 0
        self._earlier_statements: dict[str, PreparedStatement | None] = {}
        self._earlier_copies: dict[str, Any] = {}

    def take_run(self, entries: list[JournalEntry], sequences: f.SequenceState | None) -> None:
        """Go on with the notes of a new run, which may have drawn other values unseen."""
        if sequences is not None:
            values = self._session.sequence_values
            self._earlier_copies.setdefault("sequences", values.export())
            values.restore(sequences)
        if not self.may_inherit(self._number):
            self._ids.journaled.discard(self._number)
            self._number = -1 if self._number else 0
        self.entries, self.holder = entries, entries[-1].note.holder
        self._note_cluster()

    def _note_cluster(self) -> None:
        """Have ``may_have_gap`` count from now."""
        self._cutover = self._homes.routing.last_cutover
        client = self._global_locks = self._session.node.transactions.table_locks.global_client
        self._placements = (0, ()) if client is None else client.cached_locks.mark()

    def start_from(self, block: f.BlockState) -> None:
        """Take as the base a block that has begun in this process."""
        timestamp = 0
        if block.snapshot is not None:
            timestamp, self.reads = block.snapshot.timestamp, block.snapshot.reads
        self.base = f.ReadingBlock(
            block.started_at,
            block.has_snapshot,
            timestamp,
            is_serializable=False,  # Its read sets are known.
            relations=block.relations,
            savepoints=block.savepoints,
            variables=None,
        )

    def rebase(self, base: f.ReadingBlock, catalog: CatalogSnapshot) -> None:
        """Take a description of the block as the base."""
        if self.entries:
            self.close()
        self.base, self.catalog = base, catalog

    def add(self, entry: JournalEntry, changes: f.SessionState | None) -> bool:
        """Add a batch, before the session takes its changes. False: there is no room."""
        note, homes = entry.note, self._homes
        size = _ENTRY_BYTES + len(entry.raw) + _ITEM_BYTES * (len(note.rows) + len(note.drawn))
        if not self.entries:
            homes.claims.journaled[self] = None
        self.entries.append(entry)
        self.holder = note.holder
        self._byte_count += size
        homes.journal_bytes += size
        if note.number and not self._number:
            # Who has asked before this batch's end may have missed the id in both processes.
            self._number = note.number if self._ids.listed_count == self._listed_count else -1
            if self._number > 0:
                self._ids.journaled.add(note.number)
        self._listed_count = self._ids.listed_count
        if changes is not None:
            self._keep_earlier(changes)
        return self._byte_count <= BLOCK_BYTES_MAX and homes.journal_bytes <= PROCESS_BYTES_MAX

    def _keep_earlier(self, changes: f.SessionState) -> None:
        session = self._session
        for name in (*changes.dropped, *(each.name for each in changes.prepared)):
            self._earlier_statements.setdefault(name, session.prepared.get(name))
        for copy in WHOLE_COPIES:
            if getattr(changes, copy.field) is not None and copy.field not in self._earlier_copies:
                self._earlier_copies[copy.field] = copy.export(session)

    def close(self) -> None:
        """Forget the batches."""
        self._homes.journal_bytes -= self._byte_count
        self._homes.claims.journaled.pop(self, None)
        self._ids.journaled.discard(self._number)
        self.entries, self._byte_count, self.holder, self._number = [], 0, None, 0
        self._earlier_statements, self._earlier_copies = {}, {}

    # After a loss

    def rows(self) -> dict[bytes, tuple[int, int]]:
        """Return the group and the mode of each row lock after the last batch."""
        rows: dict[bytes, tuple[int, int]] = {}
        for entry in self.entries:
            if entry.note.has_all_rows:
                rows.clear()
            rows.update((key, (group_id, mode)) for key, group_id, mode in entry.note.rows)
        return rows

    def may_inherit(self, number: int) -> bool:
        """Tell whether nobody can have taken a transaction id for aborted."""
        client = self._session.node.transactions.table_locks.global_client
        return number == self._number and client is not None and client is self._global_locks

    def may_have_gap(self, relations: Collection[int]) -> bool:
        """Tell whether others may have got past the block's locks although its rows were kept.

        Its table locks were only in the lost process, and a vshard that moves leaves claims behind.
        """
        client = self._session.node.transactions.table_locks.global_client
        return (
            client is None
            or client is not self._global_locks
            or client.cached_locks.may_have_placed(relations, self._placements)
            or self._cutover != self._homes.routing.last_cutover
        )

    def claim_in(self, group_id: int) -> LockClaim | None:
        """Return its locks in a group whose leader has failed. Its upstream is then in doubt."""
        self._on_doubt()
        if self.holder is None or group_id not in self.holder[3]:
            return None
        name, epoch, since, leases = self.holder
        modes = {key: mode for key, (place, mode) in self.rows().items() if place == group_id}
        issued = self._session.seen_timestamp if self.is_committing else 0
        return LockClaim(
            name, epoch, leases[group_id], since, modes, issued=issued, is_orphaned=True
        )

    def earlier_state(self) -> f.SessionState:
        """Return what takes a copy of the session back to before the first batch."""
        sources: dict[str, int] = {}
        statements, copies = self._earlier_statements, self._earlier_copies.copy()
        described = tuple(
            prepared_state.describe(each, sources, with_text=True)
            for each in statements.values()
            if each is not None
        )
        if (sequences := copies.get("sequences")) is not None:  # Cached values may be used up.
            copies["sequences"] = f.SequenceState(sequences.values, sequences.last, {})
        if self.base is not None and self.base.variables is not None:
            copies["settings"], copies["roles"] = self.base.variables[0], self.base.variables[1:]
        dropped = tuple(name for name, each in statements.items() if each is None)
        return f.SessionState(prepared=described, dropped=dropped, sources=tuple(sources), **copies)
