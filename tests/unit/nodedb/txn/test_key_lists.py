"""Lists of keys are read many at a time, and find what a scan finds."""

import random

import pytest

from nodedb.txn.rows.cursors.scan import BATCH_ROWS
from sql.executor.store import KeySpan
from tests.unit.nodedb.txn.test_store import UNIQUE, Session, filled, read_all

ROWS = [(n, 10 * n, f"text {n % 7}") for n in range(0, 5000, 2)]


def span(*values: object) -> KeySpan:
    return KeySpan(values, values)


@pytest.mark.parametrize("reverse", [False, True])
@pytest.mark.parametrize("count", [2, 40, 3 * BATCH_ROWS])
def test_rows_by_lists_of_keys(count: int, reverse: bool) -> None:
    """Some keys have no row, some come twice; one row is the transaction's own, one is deleted."""
    chance = random.Random(count)
    node = filled(rows=ROWS)
    reader, writer, old = Session(node), Session(node), Session(node)
    snapshot = old.store()
    node.finish(writer.change(ROWS[3], None))
    node.finish(writer.change(ROWS[5], (ROWS[5][0], -1, "changed")))
    node.finish(writer.commit())
    own = (1, 11, "own")
    node.finish(reader.insert(own))
    wanted = [6, 10, 1] + [chance.randrange(5000) for _ in range(count)]
    by_number = {row[0]: row for row in ROWS}
    now = by_number | {1: own, 10: (10, -1, "changed")}
    del now[6]
    for store, rows in ((snapshot, by_number), (reader.store(), now)):
        expected = [rows[n] for n in sorted(set(wanted), reverse=reverse) if n in rows]
        scan = store.scan(UNIQUE, [span(n) for n in wanted], reverse=reverse, limit=3)
        assert node.finish(read_all(scan)) == expected


@pytest.mark.parametrize("reverse", [False, True])
def test_rows_by_lists_of_an_indexs_keys(reverse: bool) -> None:
    """Many ranges with few rows each come in whole batches, however large they are."""
    node = filled(rows=ROWS)
    session = Session(node)
    spans = [span(f"text {n}") for n in (5, 1, 9)] + [span("nothing")] * 3
    found = session.by_index(3, spans=spans, reverse=reverse)
    assert [row[2] for row in found] == sorted([row[2] for row in found], reverse=reverse)
    assert sorted(found) == [row for row in ROWS if row[2] in {"text 1", "text 5"}]
    spans = [span(10 * n) for n in range(4000)]
    found = session.by_index(2, spans=spans, reverse=reverse)
    assert found == [row for row in ROWS[:: -1 if reverse else 1] if row[0] < 4000]
