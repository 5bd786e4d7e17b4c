"""What a client notices when the leader is lost, or changes: as little as can be, and the truth."""

import pytest
from forwarding_world import (
    COPY_DONE,
    FLUSH,
    SYNC,
    Client,
    World,
    bind,
    copy_data,
    execute,
    parse,
    query,
)

from cluster.ids import FIRST_DATA_GROUP
from cluster.metadata.oracle import pack_timestamp

CHANGED = "could not serialize access: the leader of the group has changed"
UNKNOWN = "could not determine whether the transaction was committed"
NOBODY = "the database system is not accepting connections"
OUT_OF_REACH = "E FATAL 57P01 terminating connection because its node was out of reach"
FATAL = "E FATAL 57P01 terminating connection because its leader was lost"


def start(client: Client, text: str) -> None:
    """Send a query that will not be answered at once."""
    assert client.run(text) == []


def test_the_next_leader_serves_what_comes(world: World, client: Client) -> None:
    client.forward("SELECT * FROM t")
    world.lose(1)
    world.elect(3)
    assert client.rows("SELECT a FROM t ORDER BY a") == ["1", "2"]
    assert client.forward("INSERT INTO t VALUES (3, 'z')") == ["C INSERT 0 1", "Z I"]


def test_a_request_waits_for_the_election(world: World, client: Client) -> None:
    world.lose(1)
    start(client, "INSERT INTO t VALUES (3, 'z')")
    world.advance(5)
    assert client.take() == []
    world.elect(3)
    assert client.answers(1) == ["C INSERT 0 1", "Z I"]


@pytest.mark.parametrize("is_back_in_time", [True, False])
def test_an_upstream_without_its_lease_waits_for_it_or_refuses(
    world: World, client: Client, *, is_back_in_time: bool
) -> None:
    world.upstream.lose_lease()
    client.begin_there("SELECT a FROM t WHERE a < 2")
    world.advance(0.3)
    assert client.take() == []
    if is_back_in_time:
        world.upstream.regain_lease()
    assert client.answers(0.5) == ["T", "D 1", "C SELECT 1", "Z I"]
    assert world.gateway.forwarded_count == is_back_in_time


@pytest.mark.parametrize(("timeout", "budget"), [("0", 10.0), ("60s", 10.0), ("3s", 3.0)])
def test_the_budget_is_spent(world: World, client: Client, timeout: str, budget: float) -> None:
    client.run(f"SET statement_timeout = '{timeout}'")
    world.go_without_leader()
    start(client, "INSERT INTO t VALUES (3, 'z')")
    world.advance(budget - 0.1)
    assert client.take() == []
    world.advance(0.2)
    assert client.take() == [f"E ERROR 57P03 {NOBODY}", "Z I"]
    assert client.rows("SELECT 1") == ["1"]


def test_the_budget_is_spent_in_a_block_that_had_done_nothing(world: World, client: Client) -> None:
    client.run("BEGIN")
    world.go_without_leader()
    start(client, "INSERT INTO t VALUES (3, 'z')")
    world.advance(10.1)
    assert client.take() == [f"E ERROR 57P03 {NOBODY}", "Z E"]
    assert client.run("ROLLBACK") == ["C ROLLBACK", "Z I"]


def test_the_budget_is_spent_in_an_extended_query(world: World, client: Client) -> None:
    world.go_without_leader()
    batch = parse("SELECT * FROM t") + bind() + execute()
    assert client.send(batch, SYNC, query("SELECT 5")) == []
    world.advance(10.1)
    assert client.take() == [
        f"E ERROR 57P03 {NOBODY}", "Z I", "T", "D 5", "C SELECT 1", "Z I",
    ]  # fmt: skip


def test_cancel_while_nobody_leads(world: World, client: Client) -> None:
    world.go_without_leader()
    start(client, "SELECT * FROM t")
    client.session.context.cancel()
    assert client.take() == ["E ERROR 57014 canceling statement due to user request", "Z I"]


def test_lost_amid_a_read(world: World, client: Client) -> None:
    client.begin_there("SELECT pg_sleep(5), a FROM t WHERE a = 1")
    world.lose(1)
    world.elect(3)
    world.advance(5.5)
    assert client.take() == ["T", "D ,1", "C SELECT 1", "Z I"]


@pytest.mark.parametrize(
    ("column", "end"),
    [("0", "C SELECT 1000"), ("random()", f"E ERROR 40001 {CHANGED}")],
    ids=["the same answer", "another answer"],
)
def test_lost_amid_a_read_that_has_begun_to_answer(
    world: World, client: Client, column: str, end: str
) -> None:
    world.client(1).run("INSERT INTO t SELECT n, repeat('w', 1000) FROM generate_series(3, 999) n")
    answers = client.run(f"SELECT *, {column} FROM t UNION ALL SELECT 0, pg_sleep(5)::text, 0")
    assert answers[0] == "T"
    assert client.upstream_session.is_in_batch
    world.lose(1)
    world.elect(3)
    answers += client.answers()
    assert answers[-2:] == [end, "Z I"]
    keys = [each.split(",")[0] for each in answers if each[0] in "TD"]
    assert len(keys) == len(set(keys))


def test_lost_amid_a_write(world: World, client: Client) -> None:
    client.begin_there("INSERT INTO t SELECT 3, pg_sleep(5)::text")
    world.lose(1)
    world.elect(3)
    world.advance(5.5)
    assert client.take() == ["C INSERT 0 1", "Z I"]
    assert client.rows("SELECT count(*) FROM t") == ["3"]


@pytest.mark.parametrize(
    "commit", [query("COMMIT"), bind(statement="c") + execute() + SYNC], ids=["query", "prepared"]
)
@pytest.mark.parametrize(
    ("fate", "answer"),
    [
        ("committed", "C COMMIT"),
        ("voided", "C COMMIT"),
        ("voided after an effect", f"E ERROR 40001 {CHANGED}"),
        ("nobody can tell", f"E ERROR 40003 {UNKNOWN}"),
    ],
    ids=["committed", "voided", "voided after an effect", "nobody can tell"],
)
def test_lost_before_the_answer_of_a_commit(
    world: World, client: Client, commit: bytes, fate: str, answer: str
) -> None:
    client.send(parse("COMMIT", "c"), SYNC)
    client.forward("BEGIN; INSERT INTO t VALUES (3, 'z')")
    if "effect" in fate:
        client.have_effect()
    if "voided" in fate:
        world.upstream.freeze()
    else:
        world.upstream.mute()
    assert client.send(commit) == []
    world.lose(1)
    if fate != "nobody can tell":
        world.elect(3)
    assert client.answers()[-2:] == [answer, "Z I"]
    world.elect(3)
    assert client.rows("SELECT count(*) FROM t") == ["2" if "effect" in fate else "3"]


@pytest.mark.parametrize("next_leader", [2, 3])
def test_lost_amid_a_block(world: World, client: Client, next_leader: int) -> None:
    client.run("BEGIN")
    client.forward("INSERT INTO t VALUES (3, 'z')")
    client.begin_there("SELECT pg_sleep(5)")
    world.lose(1)
    world.elect(next_leader)
    assert client.answers(6) == ["T", "D ", "C SELECT 1", "Z T"]
    client.connection.receive(query("COMMIT"))
    assert client.answers(1) == ["C COMMIT", "Z I"]
    assert client.rows("SELECT count(*) FROM t") == ["3"]


@pytest.mark.parametrize("has_effect", [True, False], ids=["after an effect", "nobody leads"])
def test_lost_amid_a_block_that_cannot_run_again(
    world: World, client: Client, *, has_effect: bool
) -> None:
    client.run("BEGIN")
    client.forward("INSERT INTO t VALUES (3, 'z')")
    if has_effect:
        client.have_effect()
    client.begin_there("SELECT pg_sleep(5)")
    world.lose(1)
    if not has_effect:
        world.advance(9.9)
        assert client.take() == []
        world.advance(1.1)
    assert client.take() == [f"E ERROR 40001 {CHANGED}", "Z E"]
    world.elect(3)
    assert client.run("SELECT 1")[0].startswith("E ERROR 25P02")
    assert client.run("COMMIT") == ["C ROLLBACK", "Z I"]
    assert client.rows("SELECT count(*) FROM t") == ["2"]


def test_lost_between_two_statements_of_a_block(world: World, client: Client) -> None:
    client.run("BEGIN")
    client.forward("INSERT INTO t VALUES (3, 'z')")
    world.lose(1)
    world.elect(3)
    assert client.take() == []
    client.connection.receive(query("SELECT a FROM t ORDER BY a"))
    assert client.answers(1) == ["T", "D 1", "D 2", "D 3", "C SELECT 3", "Z T"]
    assert world.client(3).rows("SELECT count(*) FROM t") == ["2"]
    assert client.run("COMMIT") == ["C COMMIT", "Z I"]
    assert world.client(3).rows("SELECT count(*) FROM t") == ["3"]


def answer_uniquely(client: Client) -> None:
    """Have a block give an answer that no later run gives."""
    client.forward("SELECT pg_current_wal_lsn()")


with_either_obstacle = pytest.mark.parametrize("obstruct", [Client.have_effect, answer_uniquely])


@with_either_obstacle
def test_lost_between_two_statements_of_a_block_that_cannot_run_again(
    world: World, client: Client, obstruct
) -> None:
    client.run("BEGIN")
    client.forward("INSERT INTO t VALUES (3, 'z')")
    obstruct(client)
    world.lose(1)
    world.elect(3)
    world.advance(1)
    assert client.take() == []
    assert client.run("SELECT * FROM t") == [f"E ERROR 40001 {CHANGED}", "Z E"]
    assert client.run("ROLLBACK") == ["C ROLLBACK", "Z I"]
    assert client.run("INSERT INTO t VALUES (3, 'free')") == ["C INSERT 0 1", "Z I"]


@with_either_obstacle
def test_a_block_that_is_lost_does_not_commit_in_silence(
    world: World, client: Client, obstruct
) -> None:
    client.run("BEGIN")
    client.forward("INSERT INTO t VALUES (3, 'z')")
    obstruct(client)
    world.lose(1)
    world.elect(3)
    client.connection.receive(query("COMMIT"))
    assert client.answers(1) == [f"E ERROR 40001 {CHANGED}", "Z I"]
    assert client.rows("SELECT count(*) FROM t") == ["2"]


def test_a_block_that_is_lost_rolls_back_in_silence(world: World, client: Client) -> None:
    client.forward("BEGIN; DELETE FROM t")
    world.lose(1)
    assert client.run("ROLLBACK") == ["C ROLLBACK", "Z I"]
    world.elect(3)
    assert client.run("INSERT INTO t VALUES (3, 'z')") == ["C INSERT 0 1", "Z I"]


@pytest.mark.parametrize(
    ("also", "pause"), [("SELECT 1", 0), ("SELECT 1", 3), ("SELECT pg_advisory_xact_lock(1)", 0)]
)
@pytest.mark.parametrize(
    ("parts", "answers"),
    [
        ([query("ABORT")], []),
        ([parse("ROLLBACK"), bind() + execute(), SYNC], ["1", "2"]),
        ([bind(statement="r") + execute() + SYNC], ["2"]),
    ],
    ids=["query", "in parts", "prepared"],
)
def test_a_rollback_does_not_wait_for_its_block_to_run_again(
    world: World, client: Client, parts: list[bytes], answers: list[str], also: str, pause: float
) -> None:
    client.send(parse("ROLLBACK", "r"), SYNC)
    client.forward("BEGIN; DELETE FROM t")
    client.forward(also)
    world.lose(1)
    world.advance(pause)
    assert [each for part in parts for each in client.send(part)] == [*answers, "C ROLLBACK", "Z I"]
    world.elect(3)
    world.advance(5)
    other = world.client(3)
    assert other.rows("SELECT pg_try_advisory_xact_lock(1)") == ["t"]
    assert other.run("DELETE FROM t") == ["C DELETE 2", "Z I"]


def test_a_rollback_to_a_savepoint_does(world: World, client: Client) -> None:
    client.forward("BEGIN; DELETE FROM t WHERE a = 1")
    client.forward("SAVEPOINT s; DELETE FROM t")
    world.lose(1)
    start(client, "ROLLBACK TO s")
    world.elect(3)
    assert client.answers(1) == ["C ROLLBACK", "Z T"]
    assert client.run("COMMIT") == ["C COMMIT", "Z I"]
    assert client.rows("SELECT a FROM t") == ["2"]


def test_a_failed_block_that_is_lost_is_just_failed(world: World, client: Client) -> None:
    client.forward("BEGIN; INSERT INTO t VALUES (3, 'z')")
    client.run("SELECT a / 0 FROM t")
    world.lose(1)
    assert client.run("SELECT 1")[0].startswith("E ERROR 25P02")
    assert client.run("COMMIT") == ["C ROLLBACK", "Z I"]


def test_a_block_begun_in_the_batch_that_is_lost_runs_again(world: World, client: Client) -> None:
    client.begin_there("BEGIN; INSERT INTO t VALUES (3, 'z'); SELECT pg_sleep(5)")
    world.lose(1)
    world.elect(3)
    assert client.answers() == ["C BEGIN", "C INSERT 0 1", "T", "D ", "C SELECT 1", "Z T"]
    assert client.run("ROLLBACK") == ["C ROLLBACK", "Z I"]
    assert client.rows("SELECT count(*) FROM t") == ["2"]


def test_a_block_that_has_only_read_goes_on_at_its_gateway(world: World, client: Client) -> None:
    client.forward("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT * FROM t")
    client.forward("SET application_name = 'within'")
    world.client(3).run("INSERT INTO t VALUES (3, 'z')")
    world.lose(1)
    world.elect(3)
    assert client.rows("SELECT count(*), current_setting('application_name') FROM t") == [
        "2,within"
    ]
    assert client.run("COMMIT") == ["C COMMIT", "Z I"]


def test_settings_of_a_block_that_is_lost_go_back(world: World, client: Client) -> None:
    client.run("SET application_name = 'before'")
    client.run("BEGIN")
    client.run("SET application_name = 'within'")
    client.forward("DELETE FROM t")
    client.have_effect()
    world.lose(1)
    assert client.run("SELECT 1")[-1] == "Z E"
    client.run("ROLLBACK")
    assert client.rows("SHOW application_name") == ["before"]


@pytest.mark.parametrize(("end", "name"), [("COMMIT", "within"), ("ROLLBACK", "before")])
def test_settings_of_a_block_that_runs_again_follow_its_end(
    world: World, client: Client, end: str, name: str
) -> None:
    client.run("SET application_name = 'before'")
    client.run("BEGIN")
    client.run("SET application_name = 'within'")
    client.forward("DELETE FROM t")
    world.lose(1)
    world.elect(3)
    world.advance(1)
    assert client.forward("SHOW application_name") == ["T", "D within", "C SHOW", "Z T"]
    assert client.forward(end)[0] == f"C {end}"
    assert client.rows("SHOW application_name") == [name]
    assert client.rows("SELECT count(*) FROM t") == ["0" if end == "COMMIT" else "2"]


def test_settings_of_a_block_chained_behind_another_stay(world: World, client: Client) -> None:
    client.run("BEGIN")
    client.run("SET application_name = 'kept'")
    client.forward("DELETE FROM t WHERE a = (SELECT min(a) FROM t)")
    client.run("COMMIT AND CHAIN")
    client.run("SET application_name = 'lost'")
    client.forward("DELETE FROM t WHERE a = (SELECT min(a) FROM t)")
    world.lose(1)
    assert client.run("SELECT 1")[-1] == "Z E"
    client.run("ROLLBACK")
    assert client.rows("SHOW application_name") == ["kept"]


@pytest.mark.parametrize("rest", ["COMMIT", "COMMIT; SELECT 1"])
def test_lost_amid_a_copy_that_may_commit(world: World, client: Client, rest: str) -> None:
    client.forward("BEGIN; INSERT INTO t VALUES (9, 'nine')")
    assert client.run(f"COPY t FROM STDIN; {rest}") == ["G"]
    client.send(copy_data("3\tthree\n"))
    world.lose(1)
    assert client.take() == []
    world.elect(3)  # The next leader tells that it has not committed.
    world.advance(1)
    assert client.take() == [f"E ERROR 40001 {CHANGED}", "Z I"]
    # The rest of what the client sends is no protocol violation.
    assert client.send(copy_data("4\tfour\n"), COPY_DONE) == []
    world.elect(3)
    assert client.rows("SELECT count(*) FROM t") == ["2"]


def test_a_copy_at_the_gateway_outlives_the_leader(world: World, client: Client) -> None:
    assert client.run("COPY t FROM STDIN") == ["G"]
    client.send(copy_data("3\tthree\n"))
    world.lose(1)
    world.elect(3)
    assert client.send(copy_data("4\tfour\n"), COPY_DONE) == ["C COPY 2", "Z I"]
    assert client.rows("SELECT count(*) FROM t") == ["4"]


def test_lost_amid_a_copy_in_a_block(world: World, client: Client) -> None:
    client.forward("BEGIN; INSERT INTO t VALUES (9, 'nine')")
    client.run("COPY t FROM STDIN")
    client.send(copy_data("3\tthree\n"))
    world.lose(1)
    assert client.take() == [f"E ERROR 40001 {CHANGED}", "Z E"]


@pytest.mark.parametrize("has_effect", [False, True])
def test_lost_amid_a_copy_out(world: World, client: Client, *, has_effect: bool) -> None:
    client.forward(
        "BEGIN; INSERT INTO t SELECT n, repeat('w', 9999) FROM generate_series(3, 999) n"
    )
    if has_effect:
        client.have_effect()
    client.stop_reading()
    client.run("COPY t TO STDOUT")
    world.advance(0.1)
    world.lose(1)
    client.read_on()
    answers = client.take()
    if has_effect:
        assert answers[-2:] == [f"E ERROR 40001 {CHANGED}", "Z E"]
        return
    assert 1 < len(answers) < 999
    world.elect(3)
    answers = [each.split("\t")[0] for each in answers + client.answers()]
    assert answers == ["H", *(f"d {n}" for n in range(1, 1000)), "c", "C COPY 999", "Z T"]
    client.connection.receive(query("COMMIT"))
    assert client.answers() == ["C COMMIT", "Z I"]
    assert client.rows("SELECT count(*) FROM t") == ["999"]


def test_a_leader_that_is_silent_before_a_batch(world: World, client: Client) -> None:
    client.forward("SELECT * FROM t")
    world.upstream.freeze()
    start(client, "UPDATE t SET b = b || '!'")
    world.advance(3)
    assert client.take() == []
    world.elect(3)
    assert client.answers() == ["C UPDATE 2", "Z I"]
    world.upstream.thaw()
    world.advance(3)
    assert world.client(1).rows("SELECT b FROM t") == ["x!", "y!"]


def test_a_leader_that_falls_silent_amid_a_read(world: World, client: Client) -> None:
    client.begin_there("SELECT pg_sleep(2), a FROM t WHERE a = 1")
    world.upstream.freeze()
    world.advance(3)
    world.elect(3)
    world.advance(5)
    assert client.take() == ["T", "D ,1", "C SELECT 1", "Z I"]


def test_a_leader_that_falls_silent_amid_a_write(world: World, client: Client) -> None:
    client.begin_there("INSERT INTO t SELECT 3, pg_sleep(1)::text")
    world.upstream.freeze()
    world.advance(9)
    assert client.take() == []
    assert client.answers(10) == [f"E ERROR 40003 {UNKNOWN}", "Z I"]


def test_a_slow_leader_is_not_a_silent_one(world: World, client: Client) -> None:
    client.begin_there("SELECT pg_sleep(60), a FROM t WHERE a = 1")
    world.advance(61)
    assert client.take() == ["T", "D ,1", "C SELECT 1", "Z I"]


@pytest.mark.quick_sample(3)
@pytest.mark.parametrize(
    ("text", "probe", "row"),
    [
        ("SELECT pg_advisory_lock(7)", "SELECT pg_advisory_unlock(7)", "t"),
        ("LISTEN c", "SELECT pg_listening_channels()", "c"),
        ("CREATE TEMPORARY TABLE tt AS SELECT 5", "TABLE tt", "5"),
    ],
)
@pytest.mark.parametrize(("is_lost", "next_leader"), [(True, 3), (False, 2), (False, 3)])
def test_what_a_block_has_acquired_returns_to_the_gateway(
    world: World, client: Client, text: str, probe: str, row: str, is_lost: bool, next_leader: int
) -> None:
    client.forward("BEGIN; INSERT INTO t VALUES (3, 'z')")
    client.forward(text)
    client.connection.receive(query("COMMIT"))
    assert client.answers() == ["C COMMIT", "Z I"]
    if is_lost:
        world.lose(1)
    world.elect(next_leader)
    assert client.take() == []
    assert client.rows(probe) == [row]


@pytest.mark.parametrize(
    "text",
    ["SELECT pg_advisory_lock(7)", "DECLARE k CURSOR WITH HOLD FOR SELECT * FROM t; COMMIT"],
)
@pytest.mark.parametrize("is_busy", [False, True])
def test_a_session_that_cannot_move_ends_with_its_upstream(
    world: World, client: Client, text: str, *, is_busy: bool
) -> None:
    client.forward("BEGIN; INSERT INTO t VALUES (3, 'z')")
    client.forward(text)
    client.forward("SHOW search_path")
    if is_busy:
        client.begin_there("SELECT pg_sleep(5), * FROM t")
    world.lose(1)
    may_commit = is_busy and "COMMIT" in text  # Outside a block, the query could write.
    assert client.take() == [FATAL.replace("57P01", "40003") if may_commit else FATAL]
    assert client.is_closed


@pytest.mark.parametrize("next_leader", [2, 3])
def test_a_pinned_session_outlives_its_upstreams_lead(
    world: World, pinned: Client, next_leader: int
) -> None:
    world.elect(next_leader)
    assert pinned.forward("FETCH pin") == ["T", "D 1", "C FETCH 1", "Z I"]
    assert pinned.forward("DELETE FROM t") == ["C DELETE 2", "Z I"]


def test_a_session_that_is_pinned_no_more_moves(world: World, pinned: Client) -> None:
    pinned.forward("CLOSE pin")
    world.lose(1)
    world.elect(3)
    assert pinned.forward("SELECT count(*) FROM t")[1] == "D 2"


# At the node that leads.


def end_epoch(world: World) -> None:
    world.upstream.end_epoch()
    world.advance(0.5)


def depose(world: World) -> None:
    """Move the lead without handing the locks on rows over. Their holders claim them."""
    world.elect(3)


def outlast(world: World, holder: Client, waiter: Client, lose) -> None:
    """End a block for which a statement waits: with its epoch, or by a COMMIT after the loss."""
    lose(world)
    if lose is depose:
        world.advance(3)
        assert waiter.take() == []
        assert holder.run("COMMIT") == ["C COMMIT", "Z I"]


with_either_loss = pytest.mark.parametrize("lose", [end_epoch, depose])


def test_the_next_statement_goes_to_the_next_leader(world: World) -> None:
    client = world.client(1)
    client.run("SET application_name = 'a'")
    client.send(parse("SELECT b FROM t WHERE a <= $1", "p"), SYNC)
    for _ in range(3):
        client.send(bind("1", statement="p") + execute() + SYNC)
    world.elect(3)
    assert client.rows("SELECT current_setting('application_name') FROM t LIMIT 1") == ["a"]
    answers = client.forward(bind("1", statement="p") + execute() + SYNC)
    assert answers == ["2", "D x", "C SELECT 1", "Z I"]


def test_a_block_of_an_ended_epoch(world: World) -> None:
    client, other = world.client(1), world.client(1)
    client.run("BEGIN; INSERT INTO t VALUES (3, 'z')")
    other.run("BEGIN; INSERT INTO t VALUES (4, 'z')")
    end_epoch(world)
    assert client.run("SELECT * FROM t") == [f"E ERROR 40001 {CHANGED}", "Z E"]
    assert client.run("ROLLBACK") == ["C ROLLBACK", "Z I"]
    assert other.run("COMMIT") == [f"E ERROR 40001 {CHANGED}", "Z I"]
    for each in (client, other):
        assert each.rows("SELECT count(*) FROM t") == ["2"]


@with_either_loss
def test_a_block_that_has_done_nothing_goes_on(world: World, lose) -> None:
    client = world.client(1)
    client.run("BEGIN ISOLATION LEVEL SERIALIZABLE")
    lose(world)
    assert client.run("INSERT INTO t VALUES (3, 'z')") == ["C INSERT 0 1", "Z T"]
    assert client.run("COMMIT") == ["C COMMIT", "Z I"]


@with_either_loss
def test_a_statement_that_waits_goes_on_at_the_next_leader(world: World, lose) -> None:
    holder, client = world.client(1), world.client(1)
    holder.run("BEGIN; UPDATE t SET b = 'mine' WHERE a = 1")
    start(client, "UPDATE t SET b = b || ' moved' WHERE a = 1")
    outlast(world, holder, client, lose)
    assert client.answers() == ["C UPDATE 1", "Z I"]
    expected = "mine moved" if lose is depose else "x moved"
    assert world.client(3).rows("SELECT b FROM t WHERE a = 1") == [expected]


@with_either_loss
def test_an_extended_batch_that_waits_goes_on_at_the_next_leader(world: World, lose) -> None:
    holder, client = world.client(1), world.client(1)
    holder.run("BEGIN; UPDATE t SET b = 'mine' WHERE a = 1")
    batch = parse("UPDATE t SET b = $1 WHERE a = 1", "u") + bind("moved", statement="u")
    assert client.send(batch + execute() + SYNC) == []
    outlast(world, holder, client, lose)
    assert client.answers() == ["1", "2", "C UPDATE 1", "Z I"]
    assert client.send(bind("again", statement="u") + execute() + SYNC)[1] == "C UPDATE 1"


@with_either_loss
def test_an_upstream_refuses_what_has_lost_its_leader(world: World, client: Client, lose) -> None:
    holder = world.client(1)
    holder.run("BEGIN; UPDATE t SET b = 'mine' WHERE a = 1")
    client.begin_there("UPDATE t SET b = b || ' moved' WHERE a = 1")
    outlast(world, holder, client, lose)
    assert client.answers() == ["C UPDATE 1", "Z I"]
    expected = "mine moved" if lose is depose else "x moved"
    assert world.client(3).rows("SELECT b FROM t WHERE a = 1") == [expected]


def test_what_has_drawn_from_a_sequence_runs_again_and_leaves_a_gap(
    world: World, client: Client
) -> None:
    world.client(1).run("CREATE SEQUENCE s START 7")
    client.begin_there("INSERT INTO t SELECT nextval('s'), pg_sleep(2)::text")
    end_epoch(world)
    assert client.answers() == ["C INSERT 0 1", "Z I"]
    (drawn,) = client.rows("SELECT a FROM t WHERE a > 2")
    assert int(drawn) > 7
    assert client.rows("SELECT lastval()") == [drawn]


@pytest.mark.parametrize("node", [1, 2], ids=["at the leader", "forwarded"])
def test_a_block_outlives_a_lapse_of_the_lease(world: World, node: int) -> None:
    client = world.client(node)
    client.run("BEGIN; INSERT INTO t VALUES (3, 'z')")
    world.upstream.lose_lease()
    start(client, "SELECT count(*) FROM t")
    world.advance(0.3)
    assert client.take() == []
    world.upstream.regain_lease()
    assert client.answers(0.5) == ["T", "D 3", "C SELECT 1", "Z T"]
    assert client.run("COMMIT") == ["C COMMIT", "Z I"]


def test_a_fast_path_declines_without_a_lease(world: World) -> None:
    client = world.client(1)
    for _ in range(3):
        assert client.rows("SELECT b FROM t WHERE a = 1") == ["x"]
    world.upstream.lose_lease()
    start(client, "SELECT b FROM t WHERE a = 1")
    start(client, "SELECT b FROM t WHERE a = 2")
    world.advance(10.1)
    assert client.take() == [f"E ERROR 57P03 {NOBODY}", "Z I"]


@pytest.mark.parametrize(
    "text", ["SELECT pg_advisory_lock(7)", "CREATE TEMPORARY TABLE tt (v int)"]
)
@pytest.mark.parametrize("is_idle", [True, False])
def test_sessions_that_end_with_their_epoch(world: World, text: str, *, is_idle: bool) -> None:
    client = world.client(1)
    client.run(text)
    if not is_idle:
        start(client, "SELECT pg_sleep(5)")
    end_epoch(world)
    assert client.take() == [OUT_OF_REACH]
    assert client.is_closed


# Stale reads.


def test_stale_reads_need_no_leader(world: World, client: Client) -> None:
    client.run("SET nodedb.read_consistency = 'eventual'")
    world.advance(2)  # The replicas' timestamps get closed.
    world.lose(1)
    client.connection.receive(query("SELECT a FROM t ORDER BY a"))
    assert client.answers(1)[1:3] == ["D 1", "D 2"]
    world.advance(3)
    assert client.rows("SELECT a FROM t ORDER BY a") == ["1", "2"]
    batch = parse("SELECT b FROM t WHERE a = $1") + bind("2") + execute() + SYNC
    for _ in range(3):
        assert client.send(batch)[2] == "D y"


@pytest.mark.quick_sample(3)
@pytest.mark.parametrize(
    ("level", "text"),
    [
        ("strong", "SELECT * FROM t"),
        ("bounded_staleness:5", "SELECT * FROM t"),
        ("eventual", "SELECT * FROM t; SELECT * FROM t"),
        ("eventual", "SELECT * FROM t FOR SHARE"),
        ("eventual", "SELECT nextval('t_s') FROM t"),
        ("eventual", "UPDATE t SET b = 'q'"),
        ("eventual", "BEGIN; SELECT * FROM t"),
    ],
)
def test_what_is_no_stale_read(world: World, client: Client, level: str, text: str) -> None:
    world.client(1).run("CREATE SEQUENCE t_s")
    client.run(f"SET default_read_consistency = '{level}'")
    world.advance(2)
    world.go_without_leader()
    world.advance(5)
    start(client, text)
    world.advance(10.1)
    assert client.take()[0] == f"E ERROR 57P03 {NOBODY}"


def test_stale_reads_show_no_less_than_the_session_has_seen(world: World, client: Client) -> None:
    client.forward("INSERT INTO t VALUES (3, 'z')")
    client.run("SET nodedb.read_consistency = 'eventual'")
    assert client.session.context.seen_timestamp >= world.upstream.group.last_timestamp
    assert client.rows("SELECT count(*) FROM t") == ["3"]
    world.advance(2)
    world.go_without_leader()
    assert client.rows("SELECT count(*) FROM t") == ["3"]
    client.session.context.seen_timestamp += pack_timestamp(60_000)  # As if the replica lagged.
    start(client, "SELECT count(*) FROM t")


def test_a_replica_that_may_not_serve_serves_nothing(world: World, client: Client) -> None:
    client.run("SET nodedb.read_consistency = 'eventual'")
    world.advance(2)
    world.go_without_leader()
    assert client.rows("SELECT count(*) FROM t") == ["2"]
    world.gateway.replicator.withdraw(FIRST_DATA_GROUP)
    start(client, "SELECT count(*) FROM t")


@pytest.mark.quick_sample(2)
@pytest.mark.parametrize("value", ["inf", "bounded_staleness:0", "bounded_staleness:5sss", ""])
@pytest.mark.parametrize("name", ["nodedb.read_consistency", "default_read_consistency"])
def test_values_of_the_read_consistency(client: Client, name: str, value: str) -> None:
    assert client.run(f"SET {name} = '{value}'")[0].startswith("E ERROR 22023")


def prepare(name: str, text: str) -> bytes:
    """Parse and ask for the answer amid the batch, as some drivers do."""
    return parse(text, name) + FLUSH


def test_what_was_prepared_before_a_flush_is_executed_in_a_batch_of_its_own(
    world: World, client: Client
) -> None:
    assert client.send(prepare("s", "INSERT INTO t SELECT 3, pg_sleep(5)::text")) == ["1"]
    client.begin_there(bind(statement="s") + execute() + SYNC)
    world.lose(1)
    world.elect(3)
    world.advance(5.5)
    assert client.take() == ["2", "C INSERT 0 1", "Z I"]
    assert client.rows("SELECT count(*) FROM t") == ["3"]


def test_a_node_deposed_between_flush_and_execution(world: World) -> None:
    client = world.client(1)
    assert client.send(prepare("s", "SELECT a FROM t WHERE a = 1")) == ["1"]
    world.elect(3)
    for _ in range(2):
        answers = client.send(bind(statement="s") + execute() + SYNC)
        assert answers == ["2", "D 1", "C SELECT 1", "Z I"]


@pytest.mark.parametrize(
    ("has_effect", "answers"), [(False, ["Z T"]), (True, [f"E ERROR 40001 {CHANGED}", "Z E"])]
)
def test_a_statement_that_was_prepared_amid_a_lost_batch_stays(
    world: World, client: Client, answers: list[str], *, has_effect: bool
) -> None:
    """Here the client has got more than that: the batch can be repeated only after its block."""
    client.forward("BEGIN; INSERT INTO t VALUES (3, 'z')")
    if has_effect:
        client.have_effect()
    client.send(prepare("s", "SELECT a FROM t WHERE a = 1") + bind(statement="s") + execute())
    client.send(FLUSH)
    world.lose(1)
    world.elect(3)
    assert (client.send(SYNC) or client.answers()) == answers
    client.run("COMMIT")
    assert client.send(bind(statement="s") + execute() + SYNC) == ["2", "D 1", "C SELECT 1", "Z I"]
    assert client.rows("SELECT count(*) FROM t") == ["2" if has_effect else "3"]


def test_a_statement_that_was_prepared_amid_a_batch_stays_when_its_node_loses_its_epoch(
    world: World,
) -> None:
    client = world.client(1)
    batch = (
        parse("SELECT a FROM t WHERE a = 1 FOR SHARE", "s")
        + bind(statement="s")
        + execute()
        + FLUSH
    )
    assert client.send(batch) == ["1", "2", "D 1", "C SELECT 1"]
    end_epoch(world)
    assert client.send(bind(statement="s") + execute() + SYNC) == [
        "2",  # The first read has begun a transaction, which fails when it reads again.
        f"E ERROR 40001 {CHANGED}",
        "Z I",
    ]
    assert client.send(bind(statement="s") + execute() + SYNC) == ["2", "D 1", "C SELECT 1", "Z I"]


def test_nobody_is_told_of_a_loss_before_it_asks(world: World, client: Client) -> None:
    """Between the answer to a Flush and the next message a driver takes an error for nonsense."""
    client.run("BEGIN")
    client.forward("INSERT INTO t VALUES (3, 'z')")
    client.have_effect()
    assert client.send(prepare("s", "SELECT a FROM t WHERE a = 1")) == ["1"]
    world.lose(1)
    world.elect(3)
    world.advance(5)
    assert client.take() == []
    # And it is still in its block: what follows must not commit by itself.
    assert client.send(bind(statement="s") + execute() + SYNC) == [
        f"E ERROR 40001 {CHANGED}",
        "Z E",
    ]
    assert client.run("INSERT INTO t VALUES (4, 'z')")[0].startswith("E ERROR 25P02")
    assert client.run("ROLLBACK") == ["C ROLLBACK", "Z I"]
    assert client.rows("SELECT count(*) FROM t") == ["2"]


def test_a_block_that_is_lost_behind_a_flush_goes_on(world: World, client: Client) -> None:
    client.run("BEGIN")
    client.forward("INSERT INTO t VALUES (3, 'z')")
    assert client.send(prepare("s", "SELECT a FROM t WHERE a = 3")) == ["1"]
    world.lose(1)
    world.elect(3)
    world.advance(5)
    assert client.take() == []
    assert client.send(bind(statement="s") + execute() + SYNC) == ["2", "D 3", "C SELECT 1", "Z T"]
    assert client.run("COMMIT") == ["C COMMIT", "Z I"]
    assert client.rows("SELECT count(*) FROM t") == ["3"]


def test_who_awaits_the_answer_to_a_flush_gets_it_after_a_loss(
    world: World, client: Client
) -> None:
    client.run("BEGIN")
    client.forward("INSERT INTO t VALUES (3, 'z')")
    assert client.send(parse("SELECT pg_sleep(5)") + bind() + execute() + FLUSH) == []
    world.lose(1)
    world.elect(3)
    world.advance(6)
    assert client.take() == ["1", "2", "D ", "C SELECT 1"]
    assert client.send(SYNC) == ["Z T"]
    assert client.run("COMMIT") == ["C COMMIT", "Z I"]
    assert client.rows("SELECT count(*) FROM t") == ["3"]


def test_who_awaits_the_answer_to_a_flush_is_told_of_a_loss(world: World, client: Client) -> None:
    client.run("BEGIN")
    client.forward("INSERT INTO t VALUES (3, 'z')")
    client.have_effect()
    batch = parse("SELECT pg_sleep(5)") + bind() + execute() + FLUSH
    assert client.send(batch) == []
    world.lose(1)
    assert client.take() == [f"E ERROR 40001 {CHANGED}"]
    assert client.send(SYNC) == ["Z E"]


def test_a_failed_block_is_rolled_back_by_a_statement_that_was_prepared(
    world: World, client: Client
) -> None:
    client.run("BEGIN")
    client.forward("SELECT a / 0 FROM t")
    assert client.send(prepare("r", "ROLLBACK")) == ["1"]
    world.lose(1)
    world.elect(3)
    assert "1" not in client.send(bind(statement="r") + execute() + SYNC)
    assert client.run("COMMIT")[-1] == "Z I"
    assert client.rows("SELECT count(*) FROM t") == ["2"]


VIEWED = "SELECT n FROM constant"
READS_OF_A_VIEW = {
    "query": (b"", query(VIEWED)),
    "EXECUTE": (query(f"PREPARE p AS {VIEWED}"), query("EXECUTE p")),
    "prepared anew": (
        query("PREPARE p AS SELECT 1"),
        query(f"DEALLOCATE p; PREPARE p AS {VIEWED}; EXECUTE p"),
    ),
    "extended": (b"", parse(VIEWED) + bind() + execute() + SYNC),
    "named": (parse(VIEWED, "p") + SYNC, bind(statement="p") + execute() + SYNC),
    "in a block": (query("BEGIN"), query(VIEWED)),
}


@pytest.mark.quick_sample(3)
@pytest.mark.parametrize("way", READS_OF_A_VIEW)
def test_a_view_without_tables_is_not_read_from_a_catalog_that_may_be_old(world, client, way):
    before, read = READS_OF_A_VIEW[way]
    world.client(1).run("CREATE VIEW constant AS SELECT 1 AS n")
    assert client.rows(VIEWED) == ["1"]
    world.go_without_leader()
    if before:
        assert client.send(before)[0] in ("C PREPARE", "1", "C BEGIN")
    assert client.send(read) == []
    world.advance(10.1)
    assert [each for each in client.answers() if each[0] in "DE"] == [f"E ERROR 57P03 {NOBODY}"]


@pytest.mark.parametrize("end", [SYNC, FLUSH], ids=["Sync", "Flush"])
def test_a_fetch_is_described_where_its_cursor_is(client, end) -> None:
    statement, portal = b"D\0\0\0\7Sp\0", b"D\0\0\0\6P\0"
    client.pin().forward("DECLARE k CURSOR WITH HOLD FOR SELECT a FROM t")
    for messages in (parse("FETCH k", "p") + statement, statement, bind(statement="p") + portal):
        assert "T" in client.send(messages + end)
        client.send(SYNC)
