"""What the supervisor decides: who gets a connection, who runs, and what is counted."""

import os
from pathlib import Path

import pytest

from cluster.metadata.machines import next_further_id, next_machine_id
from nodedb.runtime.config import ConfigFaults, load_config
from nodedb.runtime.system.cores import usable_cores
from nodedb.server.multiprocess import layout, summary
from nodedb.server.multiprocess.connection_counts import (
    ConnectionCounts,
    OwnConnectionCounts,
    make_shared_counts,
)
from nodedb.server.multiprocess.dispatch import HANDED_AT_ONCE, WAITING_MAX, Arrival, Dispatcher
from nodedb.server.multiprocess.layout import StoreFacts
from nodedb.server.multiprocess.message import AdmissionOrder, Invitation
from nodedb.server.multiprocess.process_table import FAILED_STARTS_MAX, ProcessTable


def dispatcher_of(*loads: int, clients: int = 1) -> Dispatcher[int]:
    dispatcher: Dispatcher[int] = Dispatcher(loads.__getitem__)
    for number in range(len(loads)):
        dispatcher.add_process(number, takes_sql=True)
    for client in range(clients):
        dispatcher.arrive(client, Arrival(is_sql=True))
    return dispatcher


def test_a_crowd_evens_the_loads_out() -> None:
    dispatcher = dispatcher_of(4, 0, 2, clients=9)
    assert sorted(dispatcher.knocks(0)) == [0, 1, 2]
    assert [len(dispatcher.on_answer(number, 0)) for number in range(3)] == [1, 5, 3]


def test_a_silent_process_delays_one_client() -> None:
    dispatcher = dispatcher_of(0, 5)
    assert [dispatcher.knocks(now) for now in (0, 0.1, 1)] == [[0], [], [1]]
    assert dispatcher.on_answer(1, 1)
    dispatcher.arrive(1, Arrival(is_sql=True))
    assert dispatcher.knocks(1) == [1]
    assert dispatcher.on_answer(0, 1) == []


def test_of_slow_processes_the_first_to_answer_is_taken() -> None:
    dispatcher = dispatcher_of(0, 0)
    assert [dispatcher.knocks(now) for now in range(3)] == [[0], [1], []]
    assert dispatcher.on_answer(0, 3)


def test_a_client_waits_for_a_restart_and_not_for_a_surplus_process() -> None:
    dispatcher = dispatcher_of(0, 0)
    dispatcher.add_process(1, takes_sql=False)
    assert dispatcher.knocks(0) == [0]
    dispatcher.remove_process(0)
    assert dispatcher.knocks(0) == dispatcher.on_answer(1, 0) == []
    dispatcher.add_process(0, takes_sql=True)
    assert dispatcher.knocks(9) == [0]


def test_those_who_wait_are_bounded() -> None:
    dispatcher = dispatcher_of(0, clients=WAITING_MAX)
    assert dispatcher.arrive(-1, Arrival(is_sql=True)) == 0
    assert dispatcher.knocks(0) == [0]
    assert len(dispatcher.on_answer(0, 0)) == HANDED_AT_ONCE
    assert dispatcher.knocks(0) == [0]


def process_table_of(count: int, *node_ids: int) -> ProcessTable:
    process_table = ProcessTable(count)
    for number, node_id in enumerate(node_ids):
        process_table.add(number, StoreFacts(f"store{number}", node_id))
    for number in process_table.take_due(0):
        process_table.on_serving(number)
    return process_table


def test_a_new_store_starts_when_it_is_invited() -> None:
    process_table = process_table_of(3, 1, 512, 0)
    assert process_table.admission_order() == AdmissionOrder(("store1", "store2"), ("store2",), ())
    assert not process_table.is_ready
    process_table.are_joins_postponed = True
    assert process_table.is_ready
    for due in ([2], []):
        process_table.on_invitation(Invitation("store2", 1, ""))
        assert process_table.take_due(0) == due


def test_restarts_back_off_and_end() -> None:
    process_table, delays = process_table_of(2, 1, 512), []
    while (delay := process_table.on_exit(1, -9, 0)) is not None:
        delays.append(delay)
        assert (process_table.take_due(delay - 0.1), process_table.take_due(delay)) == ([], [1])
    assert len(delays) == FAILED_STARTS_MAX
    assert delays == sorted(set(delays))
    assert process_table.failure


def test_a_store_is_removed_only_when_retired_and_closed() -> None:
    process_table = process_table_of(1, 1, 512, 511)
    assert process_table.admission_order().surplus == ("store1", "store2")
    process_table.on_exit(2, 0, 0)
    assert process_table.on_retired("store1") == 1
    assert process_table.take_retired() == []
    process_table.on_exit(1, 1, 0)
    assert process_table.take_retired() == [1]
    assert not process_table.failure


def test_nothing_starts_during_a_drain() -> None:
    process_table = process_table_of(3, 1, 512, 0)
    process_table.stop()
    process_table.on_invitation(Invitation("store2", 1, ""))
    assert process_table.on_exit(1, -9, 0) is process_table.on_exit(0, 0, 0) is None
    assert process_table.is_over


def test_sessions_of_others_are_counted_until_their_process_dies() -> None:
    descriptor = make_shared_counts(2)
    a, b = (OwnConnectionCounts(ConnectionCounts(descriptor), number) for number in range(2))
    for process_id, role_id in enumerate((7, 8, 7)):
        a.note(process_id, role_id=role_id, database_id=8)
    a.forget(0)
    a.note(3, role_id=8, database_id=9)
    assert (a.sessions_elsewhere(), b.sessions_elsewhere()) == (0, 3)
    assert (b.sessions_elsewhere(role_id=7), b.sessions_elsewhere(database_id=8)) == (1, 2)
    ConnectionCounts(descriptor).clear(0)
    assert b.sessions_elsewhere() == b.sessions_elsewhere(role_id=8) == 0
    os.close(descriptor)


def test_a_silent_process_shows_in_the_metrics() -> None:
    text = summary.metrics({0: b'# TYPE a gauge\na{b="{ }"} 1\n', 1: None}, {}).decode()
    assert 'a{process="0",b="{ }"} 1\n' in text
    assert 'nodedb_process_up{process="0"} 1\nnodedb_process_up{process="1"} 0\n' in text


def test_further_processes_leave_the_small_ids_to_machines() -> None:
    assert (next_machine_id({1, 512, 511}), next_further_id({1, 512, 511})) == (2, 510)
    assert next_machine_id({1, 512, 1000}) == 1001
    assert next_machine_id(range(1, 513)) == next_further_id(range(1, 513)) == 513


def test_auto_goes_by_cores_and_memory(tmp_path: Path) -> None:
    assert load_config({"store": "s", "processes": "auto"}, {}, None).processes == 0
    with pytest.raises(ConfigFaults, match="--processes 65: expected 1 to 64, or auto"):
        load_config({"store": "s", "processes": "65"}, {}, None)
    assert [layout.automatic_count(cores, 64 << 30) for cores in (2, 4, 96)] == [1, 4, 8]
    assert layout.automatic_count(96, 1 << 30) == 1
    (tmp_path / "cpu.max").write_text("50000 100000\n")
    assert usable_cores(tmp_path) == 1


def test_auto_keeps_to_the_quota_of_an_enclosing_control_group(tmp_path: Path) -> None:
    (tmp_path / "own").write_text("0::/databases/nodedb\n")
    (tmp_path / "databases").mkdir()
    (tmp_path / "databases" / "cpu.max").write_text("50000 100000\n")
    assert usable_cores(tmp_path, tmp_path / "own") == 1


def test_a_store_keeps_its_number_of_processes_unless_it_is_told(tmp_path: Path) -> None:
    def count(told: str | None) -> int:
        config = load_config({"store": str(tmp_path), "processes": told}, {}, None)
        return layout.process_count(config, automatic=8)

    assert count(None) == 1
    for number in (1, 2):
        layout.store_of(tmp_path, number).mkdir(parents=True)
    assert [count(told) for told in (None, "1", "auto")] == [3, 1, 8]


def test_the_share_of_workers_retires_no_process(tmp_path: Path) -> None:
    config = load_config({"store": str(tmp_path), "processes": "auto"}, {}, None)
    assert layout.process_count(config, automatic=1, automatic_max=4) == 1
    for number in range(1, 6):
        layout.store_of(tmp_path, number).mkdir(parents=True)
    assert [layout.process_count(config, 1, most) for most in (1, 4, 8)] == [1, 4, 6]
