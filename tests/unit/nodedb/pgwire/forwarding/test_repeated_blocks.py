"""A block that runs again gives only what one server could have given, or an error."""

from functools import partial

import pytest
from forwarding_world import (
    FLUSH,
    SYNC,
    World,
    bind,
    execute,
    parse,
    query,
)

from nodedb.kv.leader.lock_hand_over import AHEAD_KEYS, HandOverAttempt
from nodedb.kv.log_commands import Outcome, RowWrites
from nodedb.kv.requests import request as r
from nodedb.pgwire.repeated_block import RepeatedBlock
from nodedb.runtime.errors import LeaderChanged
from nodedb.runtime.waiter import Waiter
from sql.errors import DiskFull


@pytest.fixture
def world():
    world = World()
    admin = world.client(1)
    for text in (
        "CREATE TABLE t (id int PRIMARY KEY, n int)",
        "CREATE TABLE u (id int PRIMARY KEY, n int)",
        "CREATE TABLE log (id int PRIMARY KEY, note text)",
        "CREATE SEQUENCE s",
        "INSERT INTO t VALUES (1, 0), (2, 0), (3, 0)",
    ):
        assert admin.run(text)[0][0] == "C"
    yield world
    world.close()


def ask(client, *messages):
    got = client.send(*(query(m) if type(m) is str else m for m in messages))
    if not (got and got[-1][0] == "Z"):
        got += client.answers(60)
    return got


def rows(client, text):
    return [a[2:] for a in ask(client, text) if a.startswith("D ")]


def step(text):
    return parse(text) + bind() + execute()


def fail_over(world):
    world.lose(1)
    world.elect(3)


def test_no_commit_follows_a_flush_whose_answer_differs(world):
    client = world.client()
    ask(client, "BEGIN")
    client.forward("UPDATE t SET n = 1 WHERE id = 1")
    client.send(step("UPDATE t SET n = n + 10 WHERE id = 2 RETURNING n, random()"), FLUSH)
    fail_over(world)
    got = ask(client, step("COMMIT"), SYNC)
    stored = rows(world.client(3), "SELECT n FROM t ORDER BY id")
    assert (got[0][:13], stored) == ("E ERROR 40001", ["0", "0", "0"])


def test_a_flush_whose_answer_differs_fails_at_once(world):
    client = world.client()
    ask(client, "BEGIN")
    client.forward("UPDATE t SET n = 1 WHERE id = 1")
    client.send(step("SELECT random()"), FLUSH)
    fail_over(world)
    got = client.send(step("SELECT 1"), FLUSH)
    world.advance(60)
    assert [each[:13] for each in got + client.take()] == ["E ERROR 40001"]


def test_a_cursor_does_not_go_back_with_a_passing_error(world):
    client = world.client()
    ask(client, "BEGIN")
    client.forward("UPDATE t SET n = 1 WHERE id = 1")
    ask(client, "DECLARE c CURSOR FOR SELECT id FROM t ORDER BY id")
    ask(client, "SET LOCAL statement_timeout = 20000; SAVEPOINT a")
    rival = world.client(3)
    ask(rival, "BEGIN; SELECT FROM t WHERE id = 3 FOR UPDATE")
    assert "D 1" in ask(client, "FETCH 1 FROM c; SELECT FROM t WHERE id = 3 FOR UPDATE NOWAIT")
    ask(rival, "ROLLBACK")
    ask(client, "ROLLBACK TO a")
    fail_over(world)
    assert ask(client, "FETCH 1 FROM c")[0].startswith("E ERROR 40001")


def test_a_passing_error_keeps_currval_and_prepared_statements(world):
    client = world.client()
    ask(client, "BEGIN")
    client.forward("UPDATE t SET n = nextval('s') WHERE id = 1")
    ask(client, "SAVEPOINT a")
    rival = world.client(3)
    ask(rival, "BEGIN; SELECT FROM t WHERE id = 3 FOR UPDATE")
    ask(
        client,
        "SELECT nextval('s'); PREPARE p AS SELECT 1; SELECT FROM t WHERE id = 3 FOR UPDATE NOWAIT",
    )
    ask(rival, "ROLLBACK")
    ask(client, "ROLLBACK TO a")
    fail_over(world)
    assert (rows(client, "SELECT currval('s')"), rows(client, "EXECUTE p")) == (["2"], ["1"])


def test_a_parse_behind_a_passing_error_stays_skipped(world):
    client = world.client()
    ask(client, "BEGIN")
    client.forward("UPDATE t SET n = 1 WHERE id = 1")
    ask(client, "SAVEPOINT a")
    rival = world.client(3)
    ask(rival, "BEGIN; SELECT FROM t WHERE id = 3 FOR UPDATE")
    ask(client, step("SELECT FROM t WHERE id = 3 FOR UPDATE NOWAIT"), parse("SELECT 1", "p"), SYNC)
    ask(rival, "ROLLBACK")
    ask(client, "ROLLBACK TO a")
    fail_over(world)
    assert ask(client, parse("SELECT 1", "p"), SYNC)[0] == "1"


def test_a_lock_that_was_tried_in_vain_stays_refused(world):
    ask(
        world.client(1),
        """CREATE FUNCTION once(k int) RETURNS void LANGUAGE plpgsql AS $$ BEGIN
        IF pg_try_advisory_xact_lock(7) THEN
            INSERT INTO log SELECT k, 'ticket ' || count(*) FROM log WHERE note LIKE 'ticket%';
        ELSE INSERT INTO log VALUES (k, 'busy'); END IF; END $$""",
    )
    client, rival = world.client(), world.client(3)
    ask(rival, "SET nodedb.forwarding = off")
    ask(rival, "BEGIN; SELECT once(1)")
    ask(client, "BEGIN")
    client.forward("UPDATE t SET n = 1 WHERE id = 1")
    ask(client, "SELECT once(2)")
    ask(rival, "COMMIT")
    fail_over(world)
    ask(client, "COMMIT")
    assert rows(rival, "SELECT note FROM log ORDER BY id") == ["ticket 0", "busy"]


def test_a_commit_without_writes_may_have_released_the_locks(world):
    client, rival = world.client(), world.client(1)
    ask(client, "BEGIN")
    client.forward("SELECT FROM t WHERE id = 1 FOR UPDATE")
    assert rows(client, "SELECT count(*) FROM u") == ["0"]
    world.upstream.mute()
    client.send(
        query("INSERT INTO log SELECT 1, 'u was empty' FROM t WHERE id = 2 AND n = 5; COMMIT")
    )
    ask(
        rival,
        "BEGIN; SELECT FROM t WHERE id = 1 FOR UPDATE; INSERT INTO u VALUES (1, 1);"
        "UPDATE t SET n = 5 WHERE id = 2; COMMIT",
    )
    fail_over(world)
    client.answers(60)
    assert rows(world.client(3), "SELECT note FROM log") == []


@pytest.mark.parametrize("level", ["REPEATABLE READ", "SERIALIZABLE", "READ COMMITTED"])
def test_a_foreign_key_holds_after_a_gap(world, level):
    ask(world.client(1), "CREATE TABLE child (id int PRIMARY KEY, p int REFERENCES t)")
    client, rival = world.client(), world.client(1)
    ask(client, f"BEGIN ISOLATION LEVEL {level}")
    client.forward("DELETE FROM t WHERE id = 1")
    ask(rival, "BEGIN")
    rival.send(query("INSERT INTO child VALUES (1, 1); COMMIT"))
    client.upstream_session.abort("the stream breaks")
    world.advance(1)
    rival.take()
    ask(client, "COMMIT")
    assert rows(world.client(3), "SELECT id FROM child WHERE p NOT IN (SELECT id FROM t)") == []


def test_a_recorded_commit_keeps_the_sessions_state(world):
    ask(world.client(1), "CREATE ROLE low")
    client = world.client()
    ask(client, parse("SELECT 2", "old"), SYNC)
    ask(client, "BEGIN")
    client.forward("UPDATE t SET n = 1 WHERE id = 1")
    world.upstream.mute()
    client.send(query("PREPARE p AS SELECT 1; DEALLOCATE old; SET ROLE low; COMMIT"))
    fail_over(world)
    client.answers(60)
    got = (
        rows(client, "SELECT current_user"),
        rows(client, "SELECT name FROM pg_prepared_statements"),
    )
    assert got == (["low"], ["p"])


def test_currval_follows_the_run_that_commits(world):
    client, rival = world.client(), world.client(1)
    ask(rival, "INSERT INTO u VALUES (1, 1)")
    ask(client, "BEGIN")
    client.forward("UPDATE t SET n = 1 WHERE id = 1")
    ask(client, "DO $$ BEGIN INSERT INTO log SELECT nextval('s'), 'x' FROM u; END $$")
    ask(rival, "INSERT INTO u VALUES (2, 2)")
    client.upstream_session.abort("the stream breaks")
    world.advance(1)
    ask(client, "COMMIT")
    ask(client, "SET nodedb.forwarding = off")
    assert rows(client, "SELECT currval('s')") == rows(client, "SELECT max(id) FROM log")


def test_a_commit_that_joins_a_resent_batch_is_settled(world):
    client = world.client()
    ask(client, "BEGIN")
    client.forward("UPDATE t SET n = 1 WHERE id = 1")
    client.send(step("UPDATE t SET n = n + 10 WHERE id = 2"), FLUSH)
    client.upstream_session.abort("the stream breaks")
    world.advance(0.1)
    client.send(step("SELECT 1"), FLUSH)
    world.advance(2)
    client.take()
    (second,) = [s for s in world.servers if client.process_id in s.home_sessions.sessions]
    second.mute()
    client.send(step("COMMIT"), SYNC)
    world.advance(0.2)
    second.home_sessions.sessions[client.process_id].abort("the stream breaks again")
    second.transport.is_mute = False
    got = client.answers(60)
    stored = rows(world.client(1), "SELECT n FROM t ORDER BY id")
    assert (got, stored) == (["1", "2", "C COMMIT", "Z I"], ["1", "10", "0"])


def test_a_read_behind_an_advisory_lock_sees_its_last_holder(world):
    ask(
        world.client(1),
        """CREATE FUNCTION fetch_it() RETURNS void LANGUAGE plpgsql AS $$
        DECLARE v int; BEGIN
        PERFORM count(*) FROM u;
        PERFORM pg_advisory_xact_lock(7);
        SELECT n INTO v FROM t WHERE id = 2;
        PERFORM set_config('app.n', v::text, true); END $$""",
    )
    client, rival = world.client(), world.client(3)
    ask(rival, "SET nodedb.forwarding = off")
    ask(rival, "BEGIN; SELECT pg_advisory_xact_lock(7); UPDATE t SET n = n + 1 WHERE id = 2")
    ask(client, "BEGIN")
    client.forward("UPDATE t SET n = 1 WHERE id = 1")
    client.begin_there("SELECT fetch_it()")
    ask(rival, "COMMIT")
    client.answers()
    ask(client, "UPDATE t SET n = current_setting('app.n')::int + 1 WHERE id = 2")
    fail_over(world)
    ask(client, "COMMIT")
    assert rows(rival, "SELECT n FROM t WHERE id = 2") == ["2"]


def test_a_trigger_reads_at_the_old_snapshot_too(world):
    admin = world.client(1)
    ask(
        admin,
        """CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
        INSERT INTO log SELECT 1, 'first saw ' || count(*) FROM u; RETURN NULL; END $$""",
    )
    ask(admin, "CREATE TRIGGER note AFTER UPDATE ON t FOR EACH ROW EXECUTE FUNCTION note()")
    client = world.client()
    ask(client, "BEGIN")
    client.forward("UPDATE t SET n = 1 WHERE id = 1")
    ask(client, "INSERT INTO log SELECT 2, 'then saw ' || count(*) FROM u")
    ask(admin, "INSERT INTO u VALUES (1, 1)")
    fail_over(world)
    ask(client, "COMMIT")
    assert rows(client, "SELECT note FROM log ORDER BY id") == ["first saw 0", "then saw 0"]


def test_currval_follows_draws_that_the_tape_lacks(world):
    client = world.client()
    ask(client, "BEGIN")
    client.forward("UPDATE t SET n = 1 WHERE id = 1")
    ask(client, "INSERT INTO u SELECT max(nextval('s')), 0 FROM generate_series(1, 16400)")
    fail_over(world)
    ask(client, "COMMIT")
    assert rows(client, "SELECT currval('s')") == rows(client, "SELECT max(id) FROM u")


def test_a_cached_value_is_given_once(world):
    admin, client = world.client(1), world.client()
    ask(admin, "CREATE SEQUENCE k CACHE 100")
    assert rows(client, "SELECT nextval('k')") == ["1"]
    ask(client, "BEGIN")
    client.forward("UPDATE t SET n = 1 WHERE id = 1")
    ask(client, "DO $$ BEGIN INSERT INTO log SELECT nextval('k'), 'x' FROM u; END $$")
    ask(admin, "INSERT INTO u VALUES (2, 2)")
    client.upstream_session.abort("the stream breaks")
    world.advance(1)
    ask(client, "COMMIT")
    ask(client, "SET nodedb.forwarding = off")
    assert rows(client, "SELECT nextval('k')") != rows(client, "SELECT max(id) FROM log")


def test_advisory_locks_end_with_the_gateways_epoch(world):
    client, rival = world.client(), world.client(3)
    ask(rival, "SET nodedb.forwarding = off")
    ask(client, "BEGIN")
    client.forward("UPDATE t SET n = 1 WHERE id = 1")
    ask(client, "SELECT pg_advisory_xact_lock(7)")
    ask(client, "SELECT pg_sleep(1)")
    client.upstream_session.abort("the stream breaks")
    world.advance(0.2)
    world.gateway.end_epoch()
    got = ask(rival, "SELECT pg_advisory_xact_lock(7)")
    world.advance(15)
    client.take()
    assert client.is_closed or "C COMMIT" not in ask(client, "COMMIT"), got


def test_locks_stay_until_their_end_is_in_the_log(world, monkeypatch):
    """Raft refuses the abort record once, as it does while a transfer of the lead is tried."""
    client, rival, replicator = world.client(), world.client(1), world.upstream.replicator
    ask(rival, "INSERT INTO u VALUES (1, 0)")
    ask(client, "BEGIN")
    client.forward("SELECT FROM t WHERE id = 1 FOR UPDATE")
    assert rows(client, "SELECT n FROM u") == ["0"]
    propose, refused = type(replicator).propose, []

    def refuse_once(self, group_id, payload, value):
        if type(value) is Outcome and not refused:
            refused.append(Waiter())
            refused[0].set_error(LeaderChanged())
            return refused[0]
        return propose(self, group_id, payload, value)

    monkeypatch.setattr(type(replicator), "propose", refuse_once)
    world.upstream.mute()
    client.send(
        query("UPDATE u SET n = 1 + 0 / n")
    )  # It fails, and the block's locks are released.
    assert refused
    ask(rival, "BEGIN; SELECT FROM t WHERE id = 1 FOR UPDATE; UPDATE u SET n = 1; COMMIT")
    fail_over(world)
    assert client.answers(60)[0].startswith("E ERROR 40001")


@pytest.mark.parametrize("is_told_to_abort", [False, True])
def test_a_refused_commit_frees_no_lock_without_a_record(world, monkeypatch, is_told_to_abort):
    """``Finish`` is what a participant of a commit over several groups then gets."""
    client, rival, replicator = world.client(), world.client(1), world.upstream.replicator
    lock = "SELECT FROM t WHERE id = 1 FOR UPDATE"
    ticket = "INSERT INTO log SELECT {}, 'ticket ' || count(*) FROM log"
    ask(client, "BEGIN")
    client.forward(lock)
    ask(client, ticket.format(1))
    participants = client.upstream_session.context.block.participants
    together, refused = type(replicator).propose_together, []

    def refuse():
        if is_told_to_abort:
            told = participants.coordinator.tell(1, r.Finish(participants.id, 0))
            participants.coordinator.later(told)
        refused[0].set_error(DiskFull("full"))

    def refuse_once(self, entries):
        if type(entries[0][2]) is not RowWrites or refused:
            return together(self, entries)
        refused.append(Waiter())
        world.upstream.timers.soon(refuse)
        return refused

    monkeypatch.setattr(type(replicator), "propose_together", refuse_once)
    world.upstream.mute()
    client.send(query("COMMIT"))
    assert refused
    ask(rival, f"BEGIN; {lock}; {ticket.format(2)}; COMMIT")
    fail_over(world)
    assert client.answers(60)[0].startswith("E ERROR 40001")
    assert rows(world.client(3), "SELECT note FROM log ORDER BY id") == ["ticket 0"]


@pytest.mark.parametrize("is_leader_lost", [True, False])
@pytest.mark.parametrize(
    "begin", ["READ COMMITTED", "REPEATABLE READ", "READ COMMITTED; SAVEPOINT a"]
)
def test_a_lock_that_a_lost_error_has_released_is_not_claimed(world, begin, is_leader_lost):
    client, rival, other = world.client(), world.client(1), world.client(1)
    lock, ticket = (
        "SELECT FROM t WHERE id = 1 FOR UPDATE",
        "INSERT INTO log SELECT {}, count(*) FROM log",
    )
    ask(other, "BEGIN; SELECT FROM t WHERE id = 3 FOR UPDATE")
    level, _, savepoint = begin.partition(";")
    ask(client, f"BEGIN ISOLATION LEVEL {level}")
    client.forward("UPDATE t SET n = 1 WHERE id = 2")
    client.forward(f"{savepoint}; {lock}")
    ask(client, ticket.format(1))
    world.upstream.mute()
    client.send(query("SELECT FROM t WHERE id = 3 FOR UPDATE NOWAIT"))
    has_had_lock = ask(rival, f"BEGIN; {lock} NOWAIT; {ticket.format(2)}; COMMIT")[-2] == "C COMMIT"
    ask(other, "ROLLBACK")
    if is_leader_lost:
        fail_over(world)
    else:
        client.upstream_session.abort("the stream breaks")
        world.upstream.transport.is_mute = False
    client.answers(60)
    ask(client, "COMMIT")
    assert rows(world.client(3), "SELECT id FROM log") == ["2" if has_had_lock else "1"]


def test_a_block_goes_on_after_an_error_has_released_a_lock(world):
    client = world.client()
    ask(client, "BEGIN")
    client.forward("UPDATE t SET n = 1 WHERE id = 1")
    for text in ("SAVEPOINT a", "UPDATE t SET n = 2 WHERE id = 2", "SELECT 1 / 0", "ROLLBACK TO a"):
        ask(client, text)
    assert ask(world.client(1), "UPDATE t SET n = 5 WHERE id = 2")[0] == "C UPDATE 1"
    fail_over(world)
    assert ask(client, "COMMIT")[0] == "C COMMIT"
    assert rows(world.client(3), "SELECT n FROM t ORDER BY id") == ["1", "5", "0"]


@pytest.mark.parametrize("ddl", ["SELECT 1", "CREATE TEMP TABLE x ()", "CREATE TABLE x ()"])
def test_a_block_does_not_go_on_without_its_table_lock(world, ddl):
    client = world.client()
    ask(client, "BEGIN")
    client.forward("UPDATE t SET n = 1 WHERE id = 2")
    ask(client, ddl)
    ask(client, "LOCK TABLE u IN EXCLUSIVE MODE")
    fail_over(world)
    world.advance(8)
    assert ask(client, "COMMIT")[0].startswith("E ERROR 40001")


def test_a_client_behind_a_flush_is_closed_when_it_loses_its_advisory_lock(world):
    client = world.client()
    ask(client, "BEGIN")
    client.forward("UPDATE t SET n = 1 WHERE id = 2")
    ask(client, "SELECT pg_advisory_xact_lock(7), pg_export_snapshot()")
    client.send(step("SELECT 1"), FLUSH)
    client.upstream_session.abort("the stream breaks")
    world.advance(10)
    assert ([each[:13] for each in client.take()], client.is_closed) == (["E FATAL 57P01"], True)


def test_a_pause_behind_a_flush_has_no_time_limit(world):
    client = world.client()
    ask(client, "SET statement_timeout = 500")
    ask(client, "BEGIN")
    client.forward("UPDATE t SET n = 1 WHERE id = 2")
    client.send(step("SELECT 1"), FLUSH)
    fail_over(world)
    world.advance(10)
    assert ask(client, step("COMMIT"), SYNC)[-2:] == ["C COMMIT", "Z I"]


def test_claimed_locks_travel_with_the_lead_until_their_heir_comes(world, monkeypatch):
    client, is_due, start = world.client(), Waiter(), RepeatedBlock.start

    async def start_late(repeated):
        await is_due
        await start(repeated)

    monkeypatch.setattr(RepeatedBlock, "start", start_late)
    ask(client, "BEGIN")
    client.forward("UPDATE t SET n = 1 WHERE id = 1")
    fail_over(world)
    assert (
        ask(world.client(3), "SELECT FROM t WHERE id = 1 FOR UPDATE NOWAIT")[-2][:13]
        == "E ERROR 55P03"
    )
    old, new = world.servers[2], world.gateway
    transfer = partial(old.replicator.transfer_leadership, 1, 2)
    old.groups.leaseholders[1].hand_over.begin(2, transfer, bool, bool, lambda: True)
    new.links.may_campaign = True
    world.wait_for(lambda: new.leads(1))
    world.elect(2)
    is_due.set_result(None)
    assert ask(client, "COMMIT") == ["C COMMIT", "Z I"]


def test_locks_that_were_logged_ahead_travel_under_their_new_lease(world, monkeypatch):
    client, old, new = world.client(), world.upstream, world.servers[2]
    ask(world.client(1), f"INSERT INTO u SELECT generate_series(0, {AHEAD_KEYS})")
    ask(client, "BEGIN")
    client.forward("UPDATE u SET n = 1")
    finish_commits = HandOverAttempt._finish_commits

    async def break_the_stream(attempt, is_writing):
        client.upstream_session.abort("the stream breaks")
        await attempt._state.pause(0.02)
        await finish_commits(attempt, is_writing)

    monkeypatch.setattr(RepeatedBlock, "start", lambda _: Waiter())
    monkeypatch.setattr(HandOverAttempt, "_finish_commits", break_the_stream)
    transfer = partial(old.replicator.transfer_leadership, 1, 3)
    old.groups.leaseholders[1].hand_over.begin(3, transfer, bool, bool, lambda: True)
    new.links.may_campaign = True
    world.wait_for(lambda: new.leads(1))
    world.elect(3)
    rival = ask(world.client(3), "SELECT FROM u WHERE id = 1 FOR UPDATE NOWAIT")
    assert rival[-2].startswith("E ERROR 55P03")
