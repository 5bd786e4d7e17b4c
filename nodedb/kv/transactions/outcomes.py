"""The transaction records of a data group: the durable state of two-phase commit.

Four things are kept beside the rows, in the group's state, so that a Raft snapshot carries them
and a new leader finds them (PROTOCOL rule 64):

* **intents**: what prepared transactions are about to write here, and what they have read;
* **decisions**: the outcomes of transactions whose primary is this group, kept until every
  participant has confirmed them. A decision to abort a transaction that was never prepared here is
  an *abort record*. It keeps a delayed request from committing what was reported as aborted (rules
  18 to 20);
* the **progress** of long transactions that have committed, and whose chunks are being applied by
  one entry each. Such a transaction keeps its intent until the last chunk (rules 116, 117);
* the **floor**: requests to prepare or commit that left their coordinator before it are refused,
  because the abort record that would have refused them may be forgotten.

The most recent outcomes are also kept in memory, whichever group decided them. A repeated request
is answered from them before anything is validated (rule 17).
"""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Final, NamedTuple

import msgspec

from nodedb.kv.keys import FIRST_TABLE_STORAGE_ID, PREFIX
from nodedb.kv.log_commands import (
    ApplyChunk,
    CommitSteps,
    DecidingCommit,
    Fenced,
    ForgetOutcomes,
    Intent,
    LongIntent,
    OneGroupCommit,
    Outcome,
    StagedIntent,
    VshardFence,
    decode_log_command,
    encode_log_command,
)
from nodedb.kv.vshards.vshard_fences import VshardFences
from nodedb.storage.cold.walk import Use

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from nodedb.kv.log_commands import CommitStep, TransactionCommand, Write
    from nodedb.kv.transactions.transaction_chunks import TransactionChunks
    from nodedb.storage.cold.fetch import PageFetch
    from nodedb.storage.engine import Space

_INTENT: Final = b"intent/"
_DECISION: Final = b"decision/"
_APPLYING: Final = b"applying/"
_FLOOR: Final = b"outcome-floor"
_FENCE: Final = b"coordinator-fence"
USED_KEY: Final = b"outcomes-used"
RECENT_MAX: Final = 100_000
"""How many outcomes of finished transactions are remembered."""
STEP_WRITES: Final = 512
"""How many writes of a chunk are applied in one event-loop iteration."""


class Decision(NamedTuple):
    """How a transaction ended, 0 for aborted; which groups still have to confirm it."""

    commit_timestamp: int
    groups: tuple[int, ...]
    aborted_at: int
    was_prepared: bool = False
    """Whether it ended an intent here, as opposed to an unknown or forgotten transaction."""


class Applying(NamedTuple):
    """A ``StagedIntent`` that has committed, and how many of its chunks are applied."""

    commit_timestamp: int
    chunk_count: int


def _key(prefix: bytes, transaction_id: int) -> bytes:
    return prefix + transaction_id.to_bytes(8, "big")


class TransactionRecords:
    """One group's intents and decisions. ``apply_writes(timestamp, writes)`` makes rows of them.

    ``apply_slices`` does that for those of a long intent, which are in ``chunks``.
    """

    def __init__(
        self,
        meta: Space,
        apply_writes: Callable[[int, list[Write]], Iterator[int] | None],
        chunks: TransactionChunks,
        apply_slices: Callable[[int, Iterator[list[Write]]], Iterator[int]],
    ) -> None:
        self._chunks = chunks
        self._apply_slices = apply_slices
        self._meta = meta
        self._apply_writes = apply_writes
        self.intents: dict[int, Intent] = {}
        self.decisions: dict[int, Decision] = {}
        self.applying: dict[int, Applying] = {}
        """Those of the intents that have committed."""
        self._prefixes: dict[int, set[bytes]] = {}
        """The storages and indexes of those intents that the collector has asked about."""
        self._saved_intents: dict[int, Intent] = {}
        self._saved_decisions: dict[int, Decision] = {}
        """The records that are in the engine. Most begin and end between two engine commits."""
        self.vshard_fences = VshardFences(meta)
        self.floor = 0
        self.is_used = False
        """Whether transactions may span groups, so timestamps need not increase along the log."""
        self._recent: dict[int, int] = {}
        self._remembered: deque[int] = deque()
        """The order of ``_recent``. Finding a dictionary's first key is slow after many deletes."""
        self._known_since = 0

    def load(self, last_timestamp: int) -> None:
        """Read what is durable; ``last_timestamp`` is that of the newest commit in it."""
        scan = self._meta.scan
        intents = scan(_INTENT, _INTENT + b"\xff" * 9, 1 << 20)
        self.intents = {}
        self._prefixes = {}
        for _, payload in intents:
            intent = decode_log_command(payload)
            assert isinstance(intent, Intent)
            self.intents[intent.transaction_id] = intent
        self.decisions = {
            int.from_bytes(key[len(_DECISION) :], "big"): Decision(
                *msgspec.msgpack.decode(payload, type=tuple[int, tuple[int, ...], int, bool])
            )
            for key, payload in scan(_DECISION, _DECISION + b"\xff" * 9, 1 << 20)
        }
        self.applying = {
            int.from_bytes(key[len(_APPLYING) :], "big"): msgspec.msgpack.decode(
                payload, type=Applying
            )
            for key, payload in scan(_APPLYING, _APPLYING + b"\xff" * 9, 1 << 20)
        }
        self._saved_intents, self._saved_decisions = self.intents.copy(), self.decisions.copy()
        saved = self._meta.get(_FLOOR)
        self.floor = 0 if saved is None else int.from_bytes(saved, "big")
        self.is_used = self._meta.get(USED_KEY) is not None
        self.vshard_fences.load()
        self._recent = {}
        self._remembered = deque()
        self._known_since = last_timestamp

    def save(self) -> None:
        """Write what has changed into the engine's open transaction, before its commit."""
        meta, intents, decisions = self._meta, self.intents, self.decisions
        for name, intent in intents.items():
            if self._saved_intents.get(name) is not intent:
                meta.put(_key(_INTENT, name), encode_log_command(intent))
        for name in self._saved_decisions.keys() - decisions.keys():
            meta.delete(_key(_DECISION, name))
        for name, decision in decisions.items():
            if self._saved_decisions.get(name) is not decision:
                meta.put(_key(_DECISION, name), msgspec.msgpack.encode(decision))
        self._saved_intents, self._saved_decisions = intents.copy(), decisions.copy()

    def fetch_intent(self, transaction_id: int) -> PageFetch | None:
        """Fetch the pages of a stored intent, all of which its removal touches."""
        if transaction_id not in self._saved_intents:
            return None
        return self._meta.pages.fetch_keys([_key(_INTENT, transaction_id)], use=Use.DELETE)

    def outcome(self, transaction_id: int) -> int | None:
        """Return a transaction's commit timestamp, 0 if it was aborted, None if unknown."""
        if transaction_id in self.applying:
            return self.applying[transaction_id].commit_timestamp
        decision = self.decisions.get(transaction_id)
        if decision is not None:
            # A late status request may have left an abort record for a commit that was forgotten.
            return decision.commit_timestamp or self._recent.get(transaction_id, 0)
        return self._recent.get(transaction_id)

    def covers(self, timestamp: int) -> bool:
        """Tell whether a commit here above a timestamp would be known."""
        return timestamp >= self._known_since

    def was_prepared(self, transaction_id: int) -> bool:
        """Tell whether a decision that is still known ended an intent of this group."""
        decision = self.decisions.get(transaction_id)
        return decision is not None and decision.was_prepared

    def may_write_under(self, prefix: bytes) -> bool:
        """Tell whether an intent may still write keys of a storage or an index."""
        return any(prefix in self._prefixes_of(each) for each in self.intents.values())

    def _prefixes_of(self, intent: Intent) -> set[bytes]:
        if (prefixes := self._prefixes.get(intent.transaction_id)) is None:
            prefixes = {key[: PREFIX.size] for _, key, _ in intent.writes}
            if isinstance(intent, LongIntent):
                prefixes.update(start[: PREFIX.size] for start, _ in intent.spans)
            prefixes |= {each[: len(FIRST_TABLE_STORAGE_ID)] for each in prefixes}
            self._prefixes[intent.transaction_id] = prefixes
        return prefixes

    def note_refused(self, transaction_id: int) -> None:
        """Remember, in memory, that nothing may be prepared for a transaction any more."""
        if transaction_id not in self._recent and transaction_id not in self.decisions:
            self._remember(transaction_id, 0)

    def apply(self, value: TransactionCommand, last_timestamp: int) -> Iterator[int] | None:
        """Apply an entry, and return any slices still to be run, as ``DataGroup.apply`` does.

        ``last_timestamp`` is that of the newest commit before the entry.

        The result must not depend on what is only in memory, because replicas differ in that. The
        record that shows the entry as applied is written after its last slice, because a crash
        before that has the whole entry applied again.
        """
        if not self.is_used:
            self.is_used = True
            self._meta.put(USED_KEY, last_timestamp.to_bytes(8, "big"))
        match value:
            case CommitSteps():
                return self._apply_steps(value.steps)
            case LongIntent() if not self._chunks.are_whole(value.transaction_id):
                pass  # An entry that drops them has come between; its leader refuses the prepare.
            case Intent() | OneGroupCommit() | Outcome():
                return self._apply_steps((value,))
            case ApplyChunk():
                return self._apply_chunk(value.transaction_id, value.number)
            case ForgetOutcomes():
                self._forget(value)
            case VshardFence():
                self._fence_vshards(value)
            case Fenced():  # Nothing reads it, but replicas that have applied it must stay equal.
                fence = max(self._meta.get(_FENCE) or b"", value.leader_term.to_bytes(8, "big"))
                self._meta.put(_FENCE, fence)
        return None

    def _fence_vshards(self, fence: VshardFence) -> None:
        if fence.vshards:
            self.vshard_fences.put_up(fence)
        elif fence.transaction_id not in self.intents:
            self.vshard_fences.end(fence.transaction_id, 0)

    def _apply_steps(self, steps: Sequence[CommitStep]) -> Iterator[int] | None:
        """Apply steps in order. One with slices is alone: a crash has its entry applied again."""
        if self._chunks.counts and (dropping := self._drop_aborted(steps)) is not None:
            return self._apply_after(dropping, steps)
        slices = None
        for step in steps:
            assert slices is None, "a long step shares its entry"
            if step.transaction_id in self.decisions or step.transaction_id in self.applying:
                continue  # The first outcome counts, even an abort record (rules 18, 22).
            if isinstance(step, OneGroupCommit):
                slices = self._apply_writes(step.commit_timestamp, step.writes)
                if slices is None:
                    self._note_commit(step)
                else:
                    slices = self._note_after(slices, step)
            elif isinstance(step, Intent):
                self.intents[step.transaction_id] = step
                self._prefixes.pop(step.transaction_id, None)
            else:
                slices = self._end(step)
        return slices

    def _drop_aborted(self, steps: Sequence[CommitStep]) -> Iterator[int] | None:
        """Begin to drop the many chunks of an intent that one of some steps is about to abort.

        An abort may share its entry, so this comes before any step takes effect.
        """
        for name, step in {step.transaction_id: step for step in reversed(steps)}.items():
            is_abort = isinstance(step, Outcome) and not step.commit_timestamp
            is_decided = name in self.decisions or name in self.applying
            if is_abort and not is_decided and name in self.intents and self._chunks.are_many(name):
                return self._chunks.drop(name)
        return None

    def _apply_after(self, slices: Iterator[int], steps: Sequence[CommitStep]) -> Iterator[int]:
        yield from slices
        yield from self._apply_steps(steps) or ()

    def _note_after(self, slices: Iterator[int], commit: OneGroupCommit) -> Iterator[int]:
        yield from slices
        self._note_commit(commit)

    def _note_commit(self, commit: OneGroupCommit) -> None:
        if isinstance(commit, DecidingCommit):
            decision = Decision(commit.commit_timestamp, commit.groups, 0)
            self.decisions[commit.transaction_id] = decision
        else:
            self._remember(commit.transaction_id, commit.commit_timestamp)

    def _end(self, outcome: Outcome) -> Iterator[int] | None:
        """Apply the first outcome of a transaction; any other one changes nothing (rule 22)."""
        transaction_id, timestamp = outcome.transaction_id, outcome.commit_timestamp
        intent = self.intents.get(transaction_id)
        if timestamp and intent is None:
            return None  # Decided already, and forgotten since.
        # A commit at or below the bound was applied earlier: this intent is a late duplicate.
        if intent is not None and timestamp > intent.bound:
            if isinstance(intent, StagedIntent):
                self._begin_applying(outcome)
                return None
            slices = (
                self._apply_slices(timestamp, self._chunks.take(transaction_id))
                if isinstance(intent, LongIntent)
                else self._apply_writes(timestamp, intent.writes)
            )
            if slices is not None:
                return self._settle_after(slices, outcome)
        self._settle(outcome)
        return None

    def _begin_applying(self, outcome: Outcome) -> None:
        """Record the commit of a ``StagedIntent``, whose rows later entries will write."""
        # This raises the group's last timestamp, above which a new journal begins (rule 118).
        self._apply_writes(outcome.commit_timestamp, [])
        self._note_progress(outcome.transaction_id, Applying(outcome.commit_timestamp, 0))
        self._note_outcome(outcome, was_prepared=True)

    def _apply_chunk(self, transaction_id: int, number: int) -> Iterator[int]:
        progress, chunks = self.applying.get(transaction_id), self._chunks
        if progress is None or progress.chunk_count != number:
            return
        yield from chunks.before_reading(transaction_id, number)
        timestamp, writes = progress.commit_timestamp, chunks.slice_at(transaction_id, number)
        steps = (writes[at : at + STEP_WRITES] for at in range(0, len(writes), STEP_WRITES))
        yield from self._apply_slices(timestamp, steps)
        if number + 1 < chunks.counts[transaction_id]:
            chunks.empty(transaction_id, number)
            self._note_progress(transaction_id, Applying(timestamp, number + 1))
        else:
            yield from chunks.drop_emptied(transaction_id)
            del self.applying[transaction_id]
            self._meta.delete(_key(_APPLYING, transaction_id))
            self._end_intent(transaction_id, timestamp)
            self._remember(transaction_id, timestamp)

    def _note_progress(self, transaction_id: int, progress: Applying) -> None:
        self.applying[transaction_id] = progress
        self._meta.put(_key(_APPLYING, transaction_id), msgspec.msgpack.encode(progress))

    def _settle_after(self, slices: Iterator[int], outcome: Outcome) -> Iterator[int]:
        yield from slices
        self._settle(outcome)

    def _settle(self, outcome: Outcome) -> None:
        """Note how a transaction has ended; its rows are there."""
        was_prepared = outcome.transaction_id in self.intents
        if was_prepared:
            self._end_intent(outcome.transaction_id, outcome.commit_timestamp)
        self._note_outcome(outcome, was_prepared=was_prepared)

    def _end_intent(self, transaction_id: int, timestamp: int) -> None:
        del self.intents[transaction_id]
        if self._saved_intents.pop(transaction_id, None) is not None:
            self._meta.delete(_key(_INTENT, transaction_id))  # ``save`` could not wait for pages.
        self._prefixes.pop(transaction_id, None)
        if self.vshard_fences.standing:
            self.vshard_fences.end(transaction_id, timestamp)
        if transaction_id in self._chunks.counts:
            self._chunks.forget(transaction_id)

    def _note_outcome(self, outcome: Outcome, *, was_prepared: bool) -> None:
        transaction_id = outcome.transaction_id
        if outcome.is_decision:
            decision = Decision(
                outcome.commit_timestamp, outcome.groups, outcome.aborted_at, was_prepared
            )
            self.decisions[transaction_id] = decision
        else:
            self._remember(transaction_id, outcome.commit_timestamp)

    def _forget(self, value: ForgetOutcomes) -> None:
        for transaction_id in value.transaction_ids:
            decision = self.decisions.pop(transaction_id, None)
            if decision is not None:
                self._remember(transaction_id, decision.commit_timestamp)
        if value.floor > self.floor:
            self.floor = value.floor
            self._meta.put(_FLOOR, value.floor.to_bytes(8, "big"))

    def _remember(self, transaction_id: int, timestamp: int) -> None:
        recent = self._recent
        if transaction_id in recent:
            recent[transaction_id] = timestamp or recent[transaction_id]
            return
        recent[transaction_id] = timestamp
        self._remembered.append(transaction_id)
        if len(recent) > RECENT_MAX:
            oldest = self._remembered.popleft()
            self._known_since = max(self._known_since, oldest + 1, recent.pop(oldest))
