"""What keeps a block across the loss of its leader (PROTOCOL rules 204 to 206), with canaries."""

import pytest
from forwarding_world import SYNC, World, bind, execute, message, parse, query

from nodedb.kv.leader.claimed_locks import ClaimedLocks
from nodedb.kv.leader.state import LeaderState
from nodedb.pgwire.forwarding import home_losses, journal
from nodedb.pgwire.forwarding.advisory_copies import AdvisoryCopies
from nodedb.pgwire.forwarding.journal import BlockJournal
from nodedb.pgwire.forwarding.replay import BlockReplay
from nodedb.pgwire.repeated_block import RepeatedBlock
from nodedb.session.peers.message import SessionState
from nodedb.txn.ids.transaction_ids import TransactionIds
from nodedb.txn.participants import Participants
from sql.functions.draws import DrawTape

COMMITTED = ["C COMMIT", "Z I"]
LOCK = "SELECT FROM t WHERE a = 1 FOR UPDATE"


def _world():
    world = World()
    world.client(1).run("CREATE TABLE t (a int PRIMARY KEY, b text); CREATE SEQUENCE s")
    world.client(1).run("INSERT INTO t VALUES (1, 'x'), (2, 'y')")
    return world


def _ask(client, *messages):
    answers = client.send(*(query(each) if type(each) is str else each for each in messages))
    return answers if answers and answers[-1][0] == "Z" else answers + client.answers(60)


def _block(world, first=LOCK):
    client = world.client()
    client.run("BEGIN")
    client.forward(first)
    return client


def _fail_over(world):
    world.lose(1)
    world.elect(3)


def _lose_lock(world, rival_text):
    """Have a rival commit while the gateway hangs, and then lose the leader."""
    world.gateway.freeze()
    assert _ask(world.client(1), f"BEGIN; {LOCK}; {rival_text}; COMMIT")[-2:] == COMMITTED
    world.lose(1)
    world.gateway.thaw()
    world.elect(3)


def a_living_coordinator_keeps_its_locks(world):
    client = world.client()
    client.run("SET nodedb.forwarding = off; BEGIN; UPDATE t SET b = 'z' WHERE a = 1")
    _fail_over(world)
    return _ask(client, "COMMIT") == COMMITTED


def a_lock_that_was_taken_away_is_not_restored(world):
    client = world.client()
    client.run(f"SET nodedb.forwarding = off; BEGIN; {LOCK}; UPDATE t SET b = 'z' WHERE a = 1")
    _lose_lock(world, "UPDATE t SET b = b || '!' WHERE a = 1")
    return _ask(client, "COMMIT")[0].startswith("E ERROR 40001")


def a_block_that_has_lost_a_lock_does_not_go_on(world):
    client = _block(world)
    client.run("INSERT INTO t SELECT 3, count(*)::text FROM t")
    _lose_lock(world, "INSERT INTO t SELECT 4, count(*)::text FROM t")
    return _ask(client, "COMMIT")[0].startswith("E ERROR 40001")


def another_answer_fails_the_block(world):
    client = _block(world)
    client.run("SELECT pg_export_snapshot()")
    _fail_over(world)
    return _ask(client, "COMMIT")[0].startswith("E ERROR 40001")


def a_worker_gets_the_same_job(world):
    job = "SELECT a FROM t ORDER BY a LIMIT 1 FOR UPDATE SKIP LOCKED"
    quitter, worker = _block(world, job), _block(world, job)
    quitter.run("ROLLBACK")
    _fail_over(world)
    return _ask(worker, "COMMIT") == COMMITTED


def drawn_values_come_again(world):
    client = _block(world)
    client.run("SELECT nextval('s'), gen_random_uuid(), random(), clock_timestamp()")
    _fail_over(world)
    return _ask(client, "COMMIT") == COMMITTED


def an_id_is_never_taken_for_aborted(world):
    client = _block(world)
    (number,) = client.rows("SELECT txid_current()")
    client.upstream_session.abort("the stream breaks")
    world.advance(1)
    status = _ask(world.client(3), f"SELECT txid_status({number})")
    return "D in progress" in status and _ask(client, "COMMIT") == COMMITTED


def prepared_statements_come_back_in_their_order(world):
    client = _block(world)
    for text in ("SELECT 1", "SELECT 2"):
        client.send(parse(text, "p"), bind(statement="p"), execute(), SYNC)
        if text == "SELECT 1":
            client.send(message("C", b"Sp\0"), SYNC)
    _fail_over(world)
    return "D 2" in _ask(client, bind(statement="p"), execute(), SYNC)


def an_advisory_lock_is_never_free(world):
    client, rival = _block(world), world.client(3)
    client.run("SELECT pg_advisory_xact_lock(7)")
    rival.send(query("SELECT pg_advisory_lock(7)"))
    _fail_over(world)
    world.advance(10)
    return rival.take() == [] and _ask(client, "COMMIT") == COMMITTED


def a_statement_is_sent_again_only_once(world):
    client = _block(world)
    client.begin_there("SELECT pg_sleep(3)")
    for _ in range(2):
        (upstream,) = [s for s in world.servers if client.process_id in s.home_sessions.sessions]
        upstream.home_sessions.sessions[client.process_id].abort("it ends its node")
        world.advance(1)
    return client.answers()[0].startswith("E ERROR 40001")


async def _free_unlogged(state, transaction_id):
    state.free(transaction_id)


async def _claim_no_gap(_repeated, _participants):
    return True


_NOTHING = property(lambda _: None, lambda *_: None)
CANARIES = [
    (a_living_coordinator_keeps_its_locks, ClaimedLocks, "restore", lambda *_: None),
    (a_lock_that_was_taken_away_is_not_restored, LeaderState, "take_away", _free_unlogged),
    (a_block_that_has_lost_a_lock_does_not_go_on, RepeatedBlock, "_inherit", _claim_no_gap),
    (another_answer_fails_the_block, BlockReplay, "_compared", lambda _, entry, *__: entry),
    (a_worker_gets_the_same_job, Participants, "inherited", _NOTHING),
    (drawn_values_come_again, DrawTape, "repeat", lambda *_: None),
    (an_id_is_never_taken_for_aborted, TransactionIds, "inherit", lambda *_: None),
    (
        prepared_statements_come_back_in_their_order,
        BlockJournal,
        "earlier_state",
        lambda _: SessionState(),
    ),
    (an_advisory_lock_is_never_free, AdvisoryCopies, "follow", lambda *_: None),
    (a_statement_is_sent_again_only_once, home_losses, "may_resend", lambda *_, **__: True),
]


@pytest.mark.parametrize(
    ("schedule", "owner", "name", "broken"), CANARIES, ids=[each[0].__name__ for each in CANARIES]
)
def test_a_schedule_holds_and_catches_its_canary(monkeypatch, schedule, owner, name, broken):
    assert schedule(_world())
    monkeypatch.setattr(owner, name, broken)
    assert not schedule(_world())


def test_a_notice_comes_once():
    world = _world()
    client = _block(world)
    assert client.run("DO $$ BEGIN RAISE NOTICE 'once'; END $$")[0].startswith("N ")
    _fail_over(world)
    assert _ask(client, "COMMIT") == COMMITTED


@pytest.mark.parametrize("limit", ["BLOCK_BYTES_MAX", "PROCESS_BYTES_MAX"])
def test_a_block_beyond_a_limit_fails_with_its_reason(monkeypatch, limit):
    monkeypatch.setattr(journal, limit, 8192)
    world = _world()
    small, large = _block(world), _block(world, "UPDATE t SET b = 'z' WHERE a = 2")
    large.run(f"SELECT length('{'x' * 8192}')")
    _fail_over(world)
    assert _ask(large, "COMMIT")[0].startswith("E ERROR 40001")
    assert _ask(small, "COMMIT") == COMMITTED
    homes = world.gateway.manager.forwarding.homes
    assert (homes.recovered_count, homes.unrecovered_counts) == (1, {"size": 1})
    assert (homes.journal_bytes, homes.claims.journaled) == (0, {})
