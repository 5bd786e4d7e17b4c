"""Timestamps of a node: waiting for a clock that stays behind, restarts, and batched requests."""

import logging
import random

import pytest

from cluster.metadata.oracle import COUNTER_BITS, LEAD_MS_MAX, WINDOW_MS
from nodedb.runtime.waiter import Interrupts
from nodedb.session.context.block import TransactionBlock
from nodedb.session.variables.settings import Settings
from nodedb.txn.snapshots.timestamps import WAIT_SECONDS_MAX
from sql.errors import QueryCanceled
from tests.unit.nodedb.txn.simulation import SimulatedNode

HOUR_US = 3_600_000_000
KEY = b"\x01\x00\x07"


def block_of(node: SimulatedNode, interrupts: Interrupts) -> TransactionBlock:
    """Return a session's block that has written a row."""
    settings = Settings({}, is_superuser=lambda: True)
    block = TransactionBlock(node.transactions, node.metadata, lambda: 1, settings, 1, interrupts)
    transaction = block.ensure_transaction(0)
    transaction.buffer.put(KEY, b"row", 7)
    return block


def lead_too_far(node: SimulatedNode, milliseconds: int = 100) -> None:
    """Count on until commits have to wait for so long."""
    timestamps = node.transactions.timestamps
    timestamps.allocate()
    timestamps.allocate((LEAD_MS_MAX + milliseconds) << COUNTER_BITS)
    node.timers.run()
    assert timestamps.is_ahead


def warnings_of(caplog: pytest.LogCaptureFixture) -> list[str]:
    return [record.message for record in caplog.records if record.levelno == logging.WARNING]


def test_commits_wait_for_the_clock_and_say_so_once(caplog: pytest.LogCaptureFixture) -> None:
    node = SimulatedNode()
    lead_too_far(node, 2500)
    blocks = [block_of(node, Interrupts()) for _ in range(3)]
    for number, block in enumerate(blocks):
        block.transaction.buffer.put(KEY + bytes([number]), b"row", 7)
        assert not block.is_plain()
    tasks = [node.start(block.commit()) for block in blocks]
    for _ in range(2):
        node.timers.advance(WAIT_SECONDS_MAX)
        node.timers.run()
        assert not any(task.done for task in tasks)
    node.timers.advance(WAIT_SECONDS_MAX)
    node.timers.run()
    assert all(task.done and task.error is None for task in tasks)
    (warning,) = warnings_of(caplog)
    assert warning.startswith("commits wait 2.5 s for the clock: the newest timestamp is 7.5 s")
    assert node.transactions.timestamps.wait_count == 3
    assert not node.transactions.timestamps.is_ahead
    assert node.transactions.timestamps.lead_seconds <= LEAD_MS_MAX / 1000
    lead_too_far(node)
    again = node.start(block_of(node, Interrupts()).commit())
    assert len(warnings_of(caplog)) == 2
    for _ in range(5):
        node.timers.advance(WAIT_SECONDS_MAX)
        node.timers.run()
    assert again.done


def test_a_commit_that_waits_can_be_cancelled() -> None:
    node = SimulatedNode()
    lead_too_far(node)
    interrupts = Interrupts()
    block = block_of(node, interrupts)
    task = node.start(block.commit())
    assert not task.done
    interrupts.interrupt(QueryCanceled("canceling statement due to user request"))
    assert isinstance(task.error, QueryCanceled)
    assert (block.state, len(node.transactions.locks)) == ("idle", 0)
    node.timers.advance(1)
    node.timers.run()
    assert node.group.newest(KEY) is None
    assert node.finish(block_of(node, Interrupts()).commit()) == 0


def test_a_clock_that_steps_back_stops_no_commit() -> None:
    node = SimulatedNode()
    before = node.transactions.timestamps.allocate()
    node.timers.wall_step_us = -HOUR_US
    for _ in range(50):
        node.timers.seconds += 60
        node.finish(block_of(node, Interrupts()).commit())
        assert node.group.last_timestamp > before
        before = node.group.last_timestamp
    assert node.transactions.timestamps.lead_seconds > 0
    assert node.transactions.timestamps.wait_count == 0


@pytest.mark.sample(7)
@pytest.mark.parametrize("seed", range(20))
def test_timestamps_grow_over_restarts_with_a_clock_that_steps(seed: int) -> None:
    chance = random.Random(seed)
    node = SimulatedNode()
    newest = 0
    for _ in range(8):
        for _ in range(chance.randrange(6)):
            node.timers.seconds += chance.choice([0, 0.001, 1, WINDOW_MS / 1000, 100])
            if chance.random() < 0.3:
                node.timers.wall_step_us += chance.choice([-HOUR_US, HOUR_US, -10_000, 10_000])
            node.finish(block_of(node, Interrupts()).commit())
            assert node.group.last_timestamp > newest, f"seed {seed}"
            newest = node.group.last_timestamp
            assert newest < node.metadata.timestamp_window, f"seed {seed}"
        step_us = node.timers.wall_step_us + chance.choice([-HOUR_US, 0, HOUR_US])
        node = node.restarted(power_loss=chance.random() < 0.5)
        node.timers.wall_step_us = step_us


def test_the_lead_is_not_carried_over_a_restart() -> None:
    """Who starts above a window far ahead of the clock does not wait for the clock."""
    node = SimulatedNode()
    node.timers.wall_step_us = HOUR_US
    node.finish(block_of(node, Interrupts()).commit())
    node = node.restarted()
    assert node.timers.wall_step_us == 0
    node.finish(block_of(node, Interrupts()).commit())
    assert node.transactions.timestamps.wait_count == 0
    assert node.transactions.timestamps.lead_seconds > 3_600


# Requests to an oracle elsewhere
