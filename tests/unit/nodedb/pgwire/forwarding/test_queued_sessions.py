"""Timeouts and cancellations of a real session whose request waits for the scheduler."""

from unittest.mock import patch

import pytest
from forwarding_world import query

from nodedb.runtime.scheduling.scheduler import FairScheduler

IDLE_LIMITS = [
    ("SET idle_session_timeout = '1s'", "57P05"),
    ("BEGIN; SET idle_in_transaction_session_timeout = '1s'", "25P03"),
]


def enqueue(client, data):
    """Have bytes arrive late in a long round."""
    time_slice = client.session.time_slice
    time_slice.scheduler.admits(time_slice.job.account)
    client.world.network.seconds += 0.1
    time_slice.scheduler.on_tick(0.0)
    client.connection.receive(data)
    assert time_slice.job.account.queued_count == 1


@pytest.mark.parametrize(("setup", "sqlstate"), IDLE_LIMITS)
@pytest.mark.parametrize(("data", "rows"), [(query("SELECT 1"), ["D 1"]), (b"Q", [])])
def test_a_queued_session_is_not_idle(world, setup, sqlstate, data, rows):
    client = world.client(1)
    client.run(setup)
    enqueue(client, data)
    world.network.jump(2)
    assert not client.is_closed
    assert [answer for answer in client.take() if answer.startswith("D")] == rows
    world.advance(2)
    assert client.take()[0].startswith(f"E FATAL {sqlstate}")


def test_idle_time_counts_from_a_refusal(world):
    client = world.client(1)
    client.run("SET idle_session_timeout = '1s'")
    world.advance(0.7)
    enqueue(client, query("SELECT 1"))
    client.session.time_slice.job.account.next_request().expire()
    world.network.jump(0.7)
    assert client.take() == ["E ERROR 53000 the node is overloaded", "Z I"]
    world.advance(0.7)
    assert client.take()[0].startswith("E FATAL 57P05")


def test_another_session_cancels_a_queued_request(world):
    client, operator = world.client(1), world.client(1)
    enqueue(client, query("SELECT pg_sleep(60)"))
    with patch.object(FairScheduler, "admits", return_value=True):
        assert operator.rows(f"SELECT pg_cancel_backend({client.process_id})") == ["t"]
    assert client.take()[-2:] == ["E ERROR 57014 canceling statement due to user request", "Z I"]
