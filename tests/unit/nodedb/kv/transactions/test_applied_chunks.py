"""Random logs with long commits that are applied chunk by chunk, against a model.

Three replicas apply each log. They crash, also amid an entry, and collect garbage at their own pace.
"""

from __future__ import annotations

from itertools import chain, pairwise
from random import Random
from typing import TYPE_CHECKING, Any

import pytest

from nodedb.kv.changes.journal import TIMESTAMP_BYTES, first_key
from nodedb.kv.group import DataGroup
from nodedb.kv.keys import TIMESTAMP_MAX, index_prefix, prefix_range
from nodedb.kv.log_commands import (
    ApplyChunk,
    ClearStorage,
    CollectGarbage,
    CommitSteps,
    FinishPrepared,
    ForgetOutcomes,
    KeepChanges,
    LogCommand,
    OneGroupCommit,
    Outcome,
    PreparedRows,
    RowsChunk,
    StagedIntent,
    encode_log_command,
    encode_slice,
)
from nodedb.kv.requests.journal_requests import ReadJournal
from tests.lib.digests import replica_digest
from tests.lib.memory_engine import MemoryEngine

if TYPE_CHECKING:
    from collections.abc import Iterator

KEYS = 12
CHUNK_KEYS = 3


class Replica:
    """Applies a log, and applies again what a crash has undone."""

    def __init__(self, chance: Random, crash_share: float) -> None:
        self.chance, self.crash_share = chance, crash_share
        self.engine = MemoryEngine()
        self.group = DataGroup(1, self.engine)
        self.applied = self.durable = 0

    def commit(self) -> None:
        self.group.save()
        self.engine.commit()
        self.durable = self.applied

    def _survives(self) -> bool:
        if self.chance.random() < 0.4:
            self.commit()
        if self.chance.random() >= self.crash_share:
            return True
        self.engine.crash(keep_last_commit=True)
        self.group, self.applied = DataGroup(1, self.engine), self.durable
        return False

    def catch_up(self, log: list[bytes]) -> None:
        while self.applied < len(log):
            slices = self.group.apply(self.group.decode(log[self.applied]), 0)
            if all(self._survives() for _ in slices or ()):
                self.applied += 1
                if self._survives() and self.crash_share and self.chance.random() < 0.5:
                    self.group.collect(b"", 1000)


class Run:
    """Three tables, each with one transaction after the other; their entries interleave."""

    def __init__(self, seed: int) -> None:
        self.chance = Random(seed)
        self.replicas = [Replica(self.chance, share) for share in (0, 0.05, 0.2)]
        self.now = 10
        self.rows: dict[bytes, bytes] = {}
        self.changes: dict[int, set[bytes]] = {}
        """The keys whose rows each commit has changed, by its timestamp."""
        self.journal_version = 0

    def timestamp(self) -> int:
        self.now += 1
        return self.now

    def _commit(self, writes: list[tuple[int, bytes, bytes]]) -> int:
        timestamp = self.timestamp()
        self.changes[timestamp] = {key for _, key, _ in writes}
        self.rows.update((key, payload) for _, key, payload in writes)
        return timestamp

    def _table(self, storage_id: int) -> Iterator[LogCommand]:
        chance, prefix = self.chance, index_prefix(storage_id, 1)
        for is_last in False, False, True:
            name = self.timestamp()
            keys = sorted(prefix + bytes((n,)) for n in chance.sample(range(KEYS), 8))
            writes = [
                (0, key, b"" if self.rows.get(key) and chance.random() < 0.3 else b"%d" % name)
                for key in keys
            ]
            if chance.random() < 0.2:
                yield OneGroupCommit(name, self._commit(writes), writes)
                continue
            chunks = [writes[at : at + CHUNK_KEYS] for at in range(0, len(writes), CHUNK_KEYS)]
            for number, chunk in enumerate(chunks):
                yield RowsChunk(name, number, (encode_slice(chunk),))
            yield StagedIntent(name, self.now, 1, [], spans=((keys[0], keys[-1] + b"\0"),))
            yield ApplyChunk(name, 0)  # Without an outcome it must change nothing.
            timestamp = self._commit(writes) if chance.random() < 0.8 else 0
            yield Outcome(name, timestamp, is_decision=chance.random() < 0.5)
            for number in range(len(chunks) if timestamp else 0):
                yield chance.choice(
                    [
                        ForgetOutcomes((name,)),
                        Outcome(name, 0, is_decision=True, aborted_at=self.now),
                        Outcome(name, timestamp, is_decision=False),
                        ApplyChunk(name, number - 1),
                    ]
                )
                if is_last and number == 1 and storage_id % 2:
                    self.rows = {k: v for k, v in self.rows.items() if not k.startswith(prefix)}
                    yield ClearStorage((prefix[:4],))
                assert self.replicas[-1].group.records.outcome(name) == timestamp
                yield ApplyChunk(name, number)

    def _background(self) -> Iterator[LogCommand]:
        for _ in range(20):
            yield CollectGarbage(self.replicas[0].group.last_timestamp - self.chance.randrange(2))
            self.journal_version += 1
            yield KeepChanges(self.journal_version, self.chance.choice((None, 0, 0)))

    def run(self) -> None:
        log: list[bytes] = []
        sources = [*map(self._table, (100, 101, 102)), self._background()]
        while sources:
            source = self.chance.choice(sources)
            if (entry := next(source, None)) is None:
                sources.remove(source)
                continue
            log.append(encode_log_command(entry))
            for replica in self.replicas:
                replica.catch_up(log)
            self._check_journal(self.replicas[-1].group)
        for replica in self.replicas:
            while replica.group.clearing:
                replica.group.collect(b"", 1000)
            replica.commit()
            found, _ = replica.group.scan(b"", prefix_range(b"\xf0")[1], TIMESTAMP_MAX, 1000)
            assert dict(found) == {k: v for k, v in self.rows.items() if v}, "the rows differ"
            assert not replica.group.records.intents
            assert not replica.group.chunks.counts
        first, *others = (replica_digest(replica.engine, 1) for replica in self.replicas)
        assert others == [first, first], "the replicas differ"

    def _check_journal(self, group: DataGroup) -> None:
        """Above its floor the journal must have each applied commit whole."""
        applying = {progress.commit_timestamp for progress in group.records.applying.values()}
        for timestamp, keys in self.changes.items():
            if (
                group.journal.is_on
                and group.journal.floor < timestamp
                and timestamp not in applying
            ):
                request = ReadJournal(first_key(timestamp), first_key(timestamp + 1), timestamp)
                entries = group.journal.read(request, group.last_timestamp).entries
                noted = {key[TIMESTAMP_BYTES + 1 :] for key, _ in entries}
                assert noted == keys, "the journal has a part of a commit"


@pytest.fixture(autouse=True)
def short_steps(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("nodedb.kv.transactions.outcomes.STEP_WRITES", 2)
    for name in ("STEP_SLICES", "STEP_EMPTY_SLICES"):
        monkeypatch.setattr(f"nodedb.kv.transactions.transaction_chunks.{name}", 2)


@pytest.mark.quick_sample(3)
@pytest.mark.sample(10)
@pytest.mark.parametrize("seed", range(200))
def test_replicas_agree_with_the_model(seed: int) -> None:
    Run(seed).run()


def _raise_timestamp_with_the_last_chunk(
    group: DataGroup, entry: Any, index: int, apply: Any = DataGroup.apply
) -> Iterator[int]:
    before = group.last_timestamp
    yield from apply(group, entry, index) or ()
    if isinstance(entry, Outcome | ApplyChunk) and entry.transaction_id in group.records.applying:
        group.last_timestamp = before


def test_a_late_timestamp_is_caught(monkeypatch: pytest.MonkeyPatch) -> None:
    """The canary of PROTOCOL rule 118."""
    monkeypatch.setattr(DataGroup, "apply", _raise_timestamp_with_the_last_chunk)
    with pytest.raises(AssertionError, match="a part of a commit"):
        _run_all(range(40))


def _run_all(seeds: range) -> None:
    for seed in seeds:
        Run(seed).run()


SLICES = 15
STAGED = StagedIntent(7, 10, 1, [], spans=())
BESIDE = OneGroupCommit(8, 20, [(0, index_prefix(101, 1), b"row")])
ENDS: dict[str, tuple[list[LogCommand], int]] = {
    "unprepared": ([FinishPrepared(7, 0)], 0),
    "prepared abort": ([PreparedRows(7, ()), FinishPrepared(7, 0)], 0),
    "prepared commit": ([PreparedRows(7, ()), FinishPrepared(7, 20)], SLICES),
    "shared abort": ([STAGED, CommitSteps([Outcome(7, 0, is_decision=True), BESIDE])], 1),
    "commit before an abort": (
        [
            STAGED,
            CommitSteps([Outcome(7, 20, is_decision=True), Outcome(7, 0, is_decision=True)]),
            *(ApplyChunk(7, number) for number in range(SLICES)),
        ],
        SLICES,
    ),
}


@pytest.mark.parametrize("name", ENDS)
def test_chunks_go_in_steps_that_outlast_crashes(name: str) -> None:
    entries, row_count = ENDS[name]
    slices = [encode_slice([(0, index_prefix(100, 1) + bytes([n]), b"row")]) for n in range(SLICES)]
    log = [RowsChunk(7, 0, tuple(slices)), *entries]
    steady, crashing = Replica(Random(1), 0), Replica(Random(1), 0.1)
    meta, counts = steady.engine.space("group1.meta"), []
    for entry in log:
        for _ in chain(steady.group.apply(entry, 0) or (), [0]):
            counts += [len(meta.scan(b"slice/", b"slice0", SLICES))]
    assert max(before - after for before, after in pairwise(counts)) == 2
    assert (counts[-1], steady.group.rows.count()) == (0, row_count)
    crashing.catch_up(list(map(encode_log_command, log)))
    steady.commit()
    crashing.commit()
    assert crashing.engine.space("group1.meta").scan(b"", None, 99) == meta.scan(b"", None, 99)
    assert replica_digest(crashing.engine, 1) == replica_digest(steady.engine, 1)
