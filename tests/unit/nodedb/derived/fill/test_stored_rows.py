"""Stored rows put into another table: under the keys and entries that INSERT would have made."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import msgspec
import pytest

from nodedb.derived.fill.stored_rows import StoredRowSink
from nodedb.txn.buffer.large_buffer import PAYLOAD, VSHARD
from sql.catalog.descriptor import Index, IndexKey, Table
from sql.executor.store import IndexEntryMaker, TableAccess
from sql.types.catalog import INT4, TEXT
from tests.lib.catalog_fixture import make_table
from tests.unit.nodedb.txn.simulation import SimulatedNode

if TYPE_CHECKING:
    from nodedb.txn.transaction import Transaction

ROWS = [(1, 10, "a"), (2, None, "b"), (3, 30, None), (4, None, "b")]


def index(index_id: int, key: IndexKey, **fields: Any) -> Index:
    return Index(id=900 + index_id, name=f"i{index_id}", index_id=index_id, keys=(key,), **fields)


U, V = IndexKey(position=1), IndexKey(position=2, descending=True)
TABLE = make_table(
    "t",
    [("id", INT4), ("u", INT4), ("v", TEXT)],
    primary_key=["id", "v"],
    table_id=100,
    indexes=[
        index(2, U, unique=True),
        index(3, V),
        index(4, U, unique=True, deferrable=True),
        index(5, IndexKey(position=-1, type_oid=INT4.oid)),
    ],
)
SPREAD = msgspec.structs.replace(TABLE, distribute_by=(0,))


def only_some(row: Any) -> Any:
    """Make the keys of a partial index over an expression."""
    return None if row[1] is None else (row[1] % 7,)


def writes_of(transaction: Transaction) -> dict[bytes, tuple[bytes, int]]:
    return {
        key: (write[PAYLOAD], write[VSHARD]) for key, write in transaction.buffer.writes.items()
    }


@pytest.mark.parametrize("table", [TABLE, SPREAD], ids=["whole key", "distribute_by"])
def test_the_same_writes_as_an_insert(table: Table) -> None:
    rows = [(number, u, v or "") for number, u, v in ROWS]
    access = TableAccess(table, (IndexEntryMaker(5, only_some),))
    node = SimulatedNode()
    inserted = node.begin()
    node.finish(node.transactions.statement_store(inserted).insert(access, rows))
    expected = writes_of(inserted)
    assert len(expected) == 4 * 4 + 2
    node.finish(node.transactions.commit(inserted))

    reader = node.begin()
    scan = node.transactions.statement_store(reader).scan_stored(table)
    stored = node.finish(scan.next_batch())
    assert node.finish(scan.next_batch()) == []

    loaded = node.begin()
    manager = node.transactions
    sink = StoredRowSink(manager.statement_store(loaded), access, manager.give_way)
    node.finish(sink.put(stored))
    assert writes_of(loaded) == expected
    node.finish(sink.put(stored))
    assert writes_of(loaded) == expected, "rows replace themselves"
