"""The shapes of triggers' rows, and deferred events under savepoints."""

from types import SimpleNamespace
from typing import Any

import pytest

from sql.catalog.descriptor import Column, Table
from sql.executor.constraints.deferred_checks import DeferredChecks
from sql.executor.writes.triggers import RowShape
from sql.types.catalog import INT4


@pytest.mark.parametrize("pattern", ["v", "h", "vh", "hv", "vhv", "hvvh", "vvv"])
def test_a_trigger_changes_visible_columns_only(pattern: str) -> None:
    columns = tuple(
        Column(name=f"c{at}", type_oid=INT4.oid, position=at, number=at + 1, hidden=kind == "h")
        for at, kind in enumerate(pattern)
    )
    shape = RowShape(
        Table(id=1, name="t", schema_id=1, storage_id=1, columns=columns, clustering_key=(0,))
    )
    row = tuple(f"{kind}{at}" for at, kind in enumerate(pattern))
    changed = tuple(value.upper() for value in shape.narrow(row))
    wanted = tuple(value.replace("v", "V") for value in row)
    assert shape.widen(changed, row) == wanted
    assert shape.widen_all([changed], [row, row]) == [wanted]


def queued(queue: DeferredChecks, table_id: int, *, is_deferred: bool = True) -> None:
    constraint = SimpleNamespace(id=table_id, deferrable=True, initially_deferred=is_deferred)
    event: Any = SimpleNamespace(constraint=constraint, table_id=table_id)
    queue.add(event, 0, None)


def test_events_that_were_taken_wait_again_after_a_rollback() -> None:
    queue = DeferredChecks()
    queued(queue, 1, is_deferred=False)
    queued(queue, 2)
    mark = queue.mark()
    for _ in range(2):
        queued(queue, 3, is_deferred=False)
        assert [event.table_id for event in queue.take(only_immediate=True)] == [1, 3]
        queued(queue, 4)
        assert not queue.concern(1)
        queue.restore(mark)
    assert [event.table_id for event in queue.take(only_immediate=False)] == [1, 2]
