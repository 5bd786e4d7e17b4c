"""The first rows of a scan in one synchronous call are those that the scan itself gives."""

from __future__ import annotations

import random
from typing import TYPE_CHECKING, Any

import pytest

from sql.catalog.descriptor import PRIMARY_INDEX_ID
from sql.executor.store import KeySpan
from tests.unit.nodedb.txn.test_store import UNIQUE, Session, filled, read_all

if TYPE_CHECKING:
    from nodedb.txn.rows.store import StatementStore

BY_TEXT = 3


def _spans(rng: random.Random, index_id: int) -> list[KeySpan]:
    def value() -> Any:
        number = rng.randrange(60)
        return number if index_id == PRIMARY_INDEX_ID else "abcdefgh"[number % 8]

    def span() -> KeySpan:
        if rng.random() < 0.5:
            same = (value(),)
            return KeySpan(same, same)
        low, high = sorted((value(), value()))
        ends = rng.choice([((low,), (high,)), ((low,), ()), ((), (high,))])
        return KeySpan(*ends, rng.random() < 0.5, rng.random() < 0.5)

    return [span() for _ in range(rng.choice([1, 1, 3]))]


def _check(session: Session, store: StatementStore, rng: random.Random) -> None:
    for _ in range(60):
        index_id = rng.choice([PRIMARY_INDEX_ID, BY_TEXT])
        spans, reverse = _spans(rng, index_id), rng.random() < 0.5
        columns = rng.choice([None, frozenset({0}), frozenset({0, 2})])
        count = rng.choice([1, 2, 5, 64])
        options: dict[str, Any] = {"reverse": reverse, "columns": columns}
        if index_id == PRIMARY_INDEX_ID:
            cursor = store.scan(UNIQUE, spans, **options)
        else:
            cursor = store.scan_index(session.access, index_id, spans, **options)
        rows = session.node.finish(read_all(cursor))[:count]
        found = store.first_rows(UNIQUE, index_id, spans, count, **options)
        assert found is not None
        wanted = range(3) if columns is None else sorted(columns)
        assert [[row[at] for at in wanted] for row in found] == [
            [row[at] for at in wanted] for row in rows
        ], (index_id, spans, count, options)


@pytest.mark.parametrize("seed", range(5))
def test_first_rows_are_those_of_the_scan(seed: int) -> None:
    print("seed", seed)
    rng = random.Random(seed)
    rows = [(n, 100 + n, "abcdefgh"[n % 8]) for n in rng.sample(range(60), 40)]
    node = filled(UNIQUE, rows)
    reader, writer = Session(node), Session(node)
    store = reader.store()
    for row in rng.sample(rows, 15):
        new = None if rng.random() < 0.5 else (row[0], row[1], rng.choice("abcdefgh"))
        node.finish(writer.change(row, new))
        rows.remove(row)
    node.finish(writer.commit())
    _check(reader, store, rng)  # As of before: some keys have newer versions, or are gone.
    for row in rng.sample(rows, 10):
        new = None if rng.random() < 0.5 else (row[0], row[1], rng.choice("abcdefgh"))
        node.finish(writer.change(row, new))
    node.finish(writer.insert((70, 170, "a"), (71, 171, "h")))
    _check(writer, writer.store(), rng)  # With writes of its own.
