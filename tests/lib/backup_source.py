"""What a cluster sends for a backup, without a cluster."""

import hashlib
import random
from collections.abc import Callable
from types import SimpleNamespace

from cluster.metadata.oracle import COUNTER_BITS
from nodedb.backup.backups import BackupSummary, StoredBackup
from nodedb.backup.progress import BackupProgress
from nodedb.backup.repository import Repository
from nodedb.backup.stream import (
    End,
    Header,
    TableEnd,
    TableName,
    TableRows,
    encode,
    join_rows,
    split_rows,
)
from nodedb.runtime.clock import SystemClock

CLUSTER = "4711"
Tables = dict[int, list[bytes]]


class SendingCluster:
    """A ``BackupConnection``. ``amid`` is called when all rows have been sent, before the end."""

    def __init__(self, tables: Tables, *, age_seconds: float = 0, cluster: str = CLUSTER) -> None:
        self.tables = tables
        self.age_seconds = age_seconds
        self.cluster = cluster
        self.batch = 300
        self.amid: Callable[[], object] = lambda: None

    def run(self, statement: str) -> SimpleNamespace:
        return SimpleNamespace(rows=[[self.cluster]])

    def receive(self, statement: str, take: Callable[[bytes], object]) -> None:
        now_us = SystemClock().wall_us() - int(self.age_seconds * 1e6)
        timestamp = (now_us // 1000 << COUNTER_BITS) + now_us % 1000
        names = tuple(TableName(n, "shop", "public", f"table_{n}") for n in self.tables)
        take(encode(Header(1, "0.1.0", timestamp, 7, b"the catalog", ("shop",), names)))
        for number, rows in self.tables.items():
            for start in range(0, len(rows), self.batch):
                take(encode(TableRows(number, join_rows(rows[start : start + self.batch]))))
            take(encode(TableEnd(number, len(rows), hashlib.sha256(join_rows(rows)).digest())))
        self.amid()
        take(encode(End(len(names))))


class Notes(BackupProgress):
    """Keeps what it is told."""

    def __init__(self) -> None:
        self.notes: list[str] = []
        self.byte_count = 0

    def advance(self, byte_count: int) -> None:
        self.byte_count += byte_count

    def note(self, sentence: str) -> None:
        self.notes.append(sentence)


def random_rows(count: int, seed: int, size: int = 200) -> list[bytes]:
    """Return rows that compress to about a half."""
    chance = random.Random(seed)
    return [b"customer %d " % n + chance.randbytes(size // 2).hex().encode() for n in range(count)]


def rows_in(repository: Repository, summary: BackupSummary) -> Tables:
    backup = StoredBackup(repository, summary)
    assert backup.catalog() == b"the catalog"
    return {
        table.id: [row for piece in backup.chunks(table.id) for row in split_rows(piece)]
        for table in backup.manifest.tables
    }
