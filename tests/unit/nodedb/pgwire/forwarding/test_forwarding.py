"""A client of a node that does not lead sees what a client of the leader sees."""

import struct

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
    message,
    parse,
    query,
)


def forwarded(client: Client) -> int:
    return client.server.forwarded_count


@pytest.fixture(params=["free", "pinned"])
def either(request: pytest.FixtureRequest, client: Client) -> Client:
    """A client whose gateway chooses where each batch runs, and one that has all forwarded."""
    return client.pin() if request.param == "pinned" else client


@pytest.mark.quick_sample(4)
@pytest.mark.parametrize(
    "text",
    [
        "SELECT 1 + 1",
        "SHOW search_path",
        "SHOW NODES",
        "SET work_mem = '8MB'",
        "RESET ALL",
        "SELECT relname FROM pg_class WHERE relname = 't'",
        "SELECT table_name FROM information_schema.tables LIMIT 1",
        "SELECT set_config('work_mem', '4MB', false)",
        "SELECT now(), random() < 2",
        "PREPARE p AS SELECT * FROM t; DEALLOCATE p",
        "BEGIN; SET LOCAL work_mem = '8MB'; SHOW work_mem; COMMIT",
        "BEGIN ISOLATION LEVEL SERIALIZABLE READ ONLY; ROLLBACK",
        "SELECT 1; SELECT 2; SHOW ALL",
        "",
        ";",
    ],
)
def test_served_without_a_leader(world: World, client: Client, text: str) -> None:
    world.go_without_leader()
    answers = client.run(text)
    assert answers[-1] == "Z I"
    assert not [answer for answer in answers if answer.startswith("E")]


@pytest.mark.parametrize(
    ("text", "sqlstate"), [("SELEC", "42601"), ("SELECT 1/0", "22012"), ("SHOW nope", "42704")]
)
def test_errors_found_without_a_leader(
    world: World, client: Client, text: str, sqlstate: str
) -> None:
    world.go_without_leader()
    (error, ready) = client.run(text)[-2:]
    assert (error.split()[2], ready) == (sqlstate, "Z I")


FORWARDED = [
    "SELECT * FROM t",
    "SELECT 1 WHERE EXISTS (SELECT 1 FROM t)",
    "SELECT 1; SELECT count(*) FROM t",
    "WITH w AS (INSERT INTO t VALUES (3, 'z') RETURNING a) SELECT a FROM w",
    "SELECT * FROM t FOR UPDATE",
    "EXPLAIN ANALYZE SELECT * FROM t",
    "EXPLAIN ANALYZE UPDATE t SET b = 'q'",
]
AT_THE_GATEWAY = [
    "EXPLAIN SELECT * FROM t",
    "SELECT nextval('s')",
    "SELECT last_value FROM s",
    "SELECT pg_advisory_xact_lock(1)",
    "SELECT pg_try_advisory_lock(1), pg_advisory_unlock(1)",
    "SELECT pg_notify('c', 'p')",
    "SELECT txid_current() > 0",
    "SELECT count(*) FROM pg_locks",
    "SELECT last_value FROM pg_sequences",
    "CREATE TABLE u (v int)",
    "TRUNCATE t",
    "LISTEN c",
    "NOTIFY c",
    "BEGIN; LOCK TABLE t; COMMIT",
    "BEGIN; SAVEPOINT s; COMMIT",
    "BEGIN; SELECT * FROM t; COMMIT",
    "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1; COMMIT",
    "PREPARE p AS SELECT 1; EXECUTE p; SELECT nextval('s')",
    "COPY t TO STDOUT",
    "ANALYZE t",
    "DISCARD ALL",
]


@pytest.mark.quick_sample(6)
@pytest.mark.parametrize("text", FORWARDED + AT_THE_GATEWAY)
def test_waits_for_the_lease_and_then_runs_in_its_place(
    world: World, client: Client, text: str
) -> None:
    world.client(1).run("CREATE SEQUENCE s")
    world.gateway.lose_lease()
    assert client.run(text) == []
    world.gateway.regain_lease()
    world.advance(0.1)
    answers = client.take()
    assert not [answer for answer in answers if answer.startswith("E")]
    assert answers[-1] == "Z I"
    assert forwarded(client) == (text in FORWARDED)


@pytest.mark.quick_sample(4)
@pytest.mark.parametrize("text", AT_THE_GATEWAY)
def test_an_upstream_runs_any_statement(world: World, pinned: Client, text: str) -> None:
    world.client(1).run("CREATE SEQUENCE s")
    before = forwarded(pinned)
    answers = pinned.run(text)
    world.advance(0.1)
    answers += pinned.take()
    assert not [answer for answer in answers if answer.startswith("E")]
    assert answers[-1] == "Z I"
    assert forwarded(pinned) == before + 1


def test_the_answers_are_those_of_the_leader(world: World, either: Client) -> None:
    there = world.client(1)
    for text in (
        "SELECT * FROM t ORDER BY a",
        "INSERT INTO t VALUES (1, 'q')",
        "SELECT a / 0 FROM t",
        "UPDATE t SET b = 'z' RETURNING *",
        "SELECT * FROM nowhere",
        "COMMIT",
        "SELECT a FROM t; SELECT b FROM t WHERE a = 1; SELECT 1 / 0; SELECT 2",
        "COPY t TO STDOUT",
    ):
        assert either.run(text) == there.run(text), text


def test_a_batch_of_the_extended_protocol(client: Client) -> None:
    batch = parse("SELECT b FROM t WHERE a >= $1") + bind("2") + execute() + SYNC
    for _ in range(3):
        assert client.send(batch) == ["1", "2", "D y", "C SELECT 1", "Z I"]
    assert forwarded(client) == 3


def test_a_statement_prepared_here_runs_there(client: Client) -> None:
    assert client.send(parse("SELECT b FROM t WHERE a <= $1", "p"), SYNC) == ["1", "Z I"]
    assert forwarded(client) == 0
    for _ in range(3):
        answers = client.forward(bind("1", statement="p") + execute() + SYNC)
        assert answers == ["2", "D x", "C SELECT 1", "Z I"]
    assert client.rows("SELECT name, parameter_types FROM pg_prepared_statements") == [
        "p,{integer}"
    ]


def test_batches_in_one_piece_are_answered_in_order(either: Client) -> None:
    first = parse("SELECT a FROM t WHERE a < 2") + bind() + execute() + SYNC
    answers = either.send(first, query("SELECT 7"), query("SELECT b FROM t WHERE a > 1"), first)
    assert [each for each in answers if each[0] in "DZ"] == [
        "D 1", "Z I", "D 7", "Z I", "D y", "Z I", "D 1", "Z I",
    ]  # fmt: skip
    assert forwarded(either) >= 3


def test_an_error_skips_to_sync(either: Client) -> None:
    bad = parse("SELECT a / 0 FROM t") + bind() + execute()
    rest = parse("SELECT 1") + bind() + execute() + query("SELECT 2") + SYNC
    assert either.send(bad, rest) == [
        "1", "2", "E ERROR 22012 division by zero", "Z I",
    ]  # fmt: skip
    assert either.run("SELECT 3")[1] == "D 3"


def test_a_batch_that_comes_in_pieces(either: Client) -> None:
    batch = parse("SELECT b FROM t") + bind() + execute() + SYNC
    for end in range(1, len(batch)):
        early = either.send(batch[:end])
        assert "Z I" not in early
        assert early + either.send(batch[end:]) == ["1", "2", "D x", "D y", "C SELECT 2", "Z I"]


def test_flush_in_the_middle(either: Client) -> None:
    assert either.send(parse("SELECT a FROM t ORDER BY a") + FLUSH) == ["1"]
    assert either.send(bind() + execute(limit=1) + FLUSH) == ["2", "D 1", "s"]
    assert either.send(execute() + SYNC) == ["D 2", "C SELECT 1", "Z I"]


def test_a_block(world: World, client: Client) -> None:
    assert client.run("BEGIN ISOLATION LEVEL REPEATABLE READ") == ["C BEGIN", "Z T"]
    assert client.run("SET LOCAL work_mem = '9MB'")[-1] == "Z T"
    assert forwarded(client) == 0
    assert client.forward("UPDATE t SET b = 'z' WHERE a = 1") == ["C UPDATE 1", "Z T"]
    assert client.rows("SHOW transaction_isolation") == ["repeatable read"]
    assert client.rows("SHOW work_mem") == ["9MB"]
    assert world.client(3).rows("SELECT b FROM t WHERE a = 1") == ["x"]
    assert client.run("SAVEPOINT s")[-1] == "Z T"
    assert client.run("SELECT 1 / 0") == ["E ERROR 22012 division by zero", "Z E"]
    assert client.run("SELECT 1")[0].startswith("E ERROR 25P02")
    assert client.run("ROLLBACK TO s")[-1] == "Z T"
    assert client.run("COMMIT") == ["C COMMIT", "Z I"]
    assert client.rows("SHOW work_mem") != ["9MB"]
    assert world.client(3).rows("SELECT b FROM t WHERE a = 1") == ["z"]


def test_a_failed_block_before_anything_was_forwarded(client: Client) -> None:
    client.run("BEGIN")
    assert client.run("SELECT 1 / 0")[-1] == "Z E"
    assert client.run("SELECT * FROM t")[0].startswith("E ERROR 25P02")
    assert client.run("COMMIT") == ["C ROLLBACK", "Z I"]
    assert forwarded(client) == 0


def test_variables_set_there_are_known_here_and_reported_once(either: Client) -> None:
    text = "SET application_name = 'a'; SELECT a FROM t WHERE a = 1; SET timezone = 'Asia/Tokyo'"
    answers = either.run(text)
    assert [a for a in answers if a[0] == "S"] == ["S application_name=a", "S TimeZone=Asia/Tokyo"]
    assert either.rows("SHOW timezone") == ["Asia/Tokyo"]
    assert either.run("SELECT 1") == ["T", "D 1", "C SELECT 1", "Z I"]
    assert either.run("SET application_name = 'b'")[1:] == ["S application_name=b", "Z I"]
    there = "SELECT current_setting('application_name') FROM t WHERE a < 2"
    assert either.forward(there)[1] == "D b"


def test_variables_that_a_block_has_set_there_come_back(client: Client) -> None:
    client.forward("BEGIN; INSERT INTO t VALUES (3, 'z')")
    assert client.forward("SET timezone = 'Asia/Tokyo'") == [
        "C SET",
        "S TimeZone=Asia/Tokyo",
        "Z T",
    ]
    assert client.forward("COMMIT") == ["C COMMIT", "Z I"]
    before = forwarded(client)
    assert client.run("SHOW timezone") == ["T", "D Asia/Tokyo", "C SHOW", "Z I"]
    assert forwarded(client) == before


def test_variables_of_a_block_that_is_rolled_back(client: Client) -> None:
    client.run("SET application_name = 'before'")
    client.run("BEGIN")
    client.run("SET application_name = 'within'")
    client.forward("INSERT INTO t VALUES (5, 'five')")
    assert client.rows("SHOW application_name") == ["within"]
    client.run("ROLLBACK")
    assert client.rows("SHOW application_name") == ["before"]
    assert client.rows("SELECT current_setting('application_name') FROM t LIMIT 1") == ["before"]


def test_roles(world: World, client: Client) -> None:
    world.client(1).run("CREATE ROLE r; GRANT SELECT ON t TO r")
    client.run("SET ROLE r")
    assert client.rows("SELECT current_user FROM t LIMIT 1") == ["r"]
    assert client.forward("INSERT INTO t VALUES (3, 'z')")[0].startswith("E ERROR 42501")
    client.run("RESET ROLE")
    assert client.forward("INSERT INTO t VALUES (3, 'z')")[0] == "C INSERT 0 1"


def test_sequences(world: World, client: Client) -> None:
    client.run("CREATE SEQUENCE s")
    assert client.forward("SELECT nextval('s') FROM t WHERE a < 2")[1] == "D 1"
    world.elect(3)
    assert client.rows("SELECT currval('s'), lastval()") == ["1,1"]
    assert client.forward("SELECT currval('s'), lastval() FROM t WHERE a < 2")[1] == "D 1,1"


def test_statements_prepared_there(world: World, client: Client) -> None:
    client.forward("BEGIN; SELECT a FROM t")
    client.forward("PREPARE one (int) AS SELECT b FROM t WHERE a = $1; COMMIT")
    client.forward(
        parse("SELECT count(*) FROM t", "two") + bind(statement="two") + execute() + SYNC
    )
    world.elect(3)
    assert client.rows("EXECUTE one (2)") == ["y"]
    assert client.forward(bind(statement="two") + execute() + SYNC)[1] == "D 2"
    world.elect(2)
    assert client.rows("EXECUTE one (1)") == ["x"]
    assert client.send(bind(statement="two") + execute() + SYNC)[1] == "D 2"
    client.run("DEALLOCATE ALL")
    world.elect(1)
    assert client.run("EXECUTE one (1)")[0].startswith("E ERROR 26000")
    client.forward("BEGIN; SELECT a FROM t")
    assert client.forward("EXECUTE one (1)")[0].startswith("E ERROR 26000")


def test_the_unnamed_statement(client: Client) -> None:
    client.forward(parse("SELECT b FROM t WHERE a >= $1") + bind("1") + execute() + SYNC)
    assert client.forward(bind("2") + execute() + SYNC) == ["2", "D y", "C SELECT 1", "Z I"]


def test_copy_in(either: Client) -> None:
    assert either.run("COPY t FROM STDIN") == ["G"]
    assert either.send(copy_data("3\tthree\n4\tfo"), copy_data("ur\n")) == []
    assert either.send(COPY_DONE) == ["C COPY 2", "Z I"]
    assert either.rows("SELECT b FROM t WHERE a = 4") == ["four"]


def test_copy_in_of_the_extended_protocol(either: Client) -> None:
    # libpq sends a Sync with its Execute, before it knows of the COPY.
    assert either.send(parse("COPY t FROM STDIN") + bind() + execute() + SYNC)[-1] == "G"
    either.send(copy_data("3\tthree\n"))
    assert either.send(COPY_DONE + SYNC) == ["C COPY 1", "Z I"]
    assert either.run("SELECT 1")[-1] == "Z I"


def test_several_copies_in_one_query(either: Client) -> None:
    assert either.run("COPY t FROM STDIN; COPY t FROM STDIN; SELECT a FROM t") == ["G"]
    assert either.send(copy_data("3\tq\n"), COPY_DONE) == ["C COPY 1", "G"]
    answers = either.send(copy_data("4\tq\n"), COPY_DONE)
    assert answers[0] == "C COPY 1"
    assert answers[-2:] == ["C SELECT 4", "Z I"]


def test_copy_in_that_fails(either: Client) -> None:
    assert either.run("COPY t FROM STDIN") == ["G"]
    answers = either.send(copy_data("no number\tx\n"), copy_data("5\tfive\n"), COPY_DONE)
    assert [answer[:15] for answer in answers] == ["E ERROR 22P02 i", "Z I"]
    assert either.rows("SELECT a FROM t ORDER BY a") == ["1", "2"]
    assert either.run("COPY t FROM STDIN") == ["G"]
    failed = either.send(message("f", b"enough\0"))
    assert failed == ["E ERROR 57014 COPY from stdin failed: enough", "Z I"]


def test_copy_out(either: Client) -> None:
    assert either.run("COPY t TO STDOUT") == ["H", "d 1\tx", "d 2\ty", "c", "C COPY 2", "Z I"]


@pytest.mark.thorough
def test_a_large_result_waits_for_its_client(world: World, client: Client) -> None:
    world.client(1).run("INSERT INTO t SELECT n, repeat('w', 1000) FROM generate_series(3, 5000) n")
    client.stop_reading()
    client.connection.receive(query("SELECT * FROM t"))
    world.advance(1)
    assert 0 < len(client.unread) < 1 << 20
    upstream = world.upstream.manager.sessions.forwarded[client.process_id]
    assert upstream.is_running
    world.advance(10)  # A client that does not read is no dead leader.
    client.read_on()
    world.advance(1)
    answers = client.take()
    assert len([a for a in answers if a[0] == "D"]) == 5000
    assert answers[-2:] == ["C SELECT 5000", "Z I"]


@pytest.mark.thorough
def test_much_copy_data_waits_for_its_lock(world: World, either: Client) -> None:
    holder = world.client(1)
    holder.run("BEGIN")
    holder.run("INSERT INTO t VALUES (3, 'mine')")
    either.run("COPY t FROM STDIN")
    for start in range(3, 3003, 10):
        rows = "".join(f"{n}\t{'w' * 1000}\n" for n in range(start, start + 10))
        either.send(copy_data(rows))
    world.advance(10)  # Longer than silence may last: the forwarded session still answers.
    assert either.take() == []
    holder.run("ROLLBACK")
    world.advance(1)
    assert either.send(COPY_DONE) == ["C COPY 3000", "Z I"]


def test_cancel(world: World, client: Client) -> None:
    holder = world.client(1)
    holder.run("BEGIN; UPDATE t SET b = 'mine' WHERE a = 1")
    client.begin_there("UPDATE t SET b = 'mine too' WHERE a = 1")
    client.server.manager.cancel(client.process_id, client.session.secret_key + 1)
    world.run()
    assert client.take() == []
    client.server.manager.cancel(client.process_id, client.session.secret_key)
    world.run()
    assert client.take() == ["E ERROR 57014 canceling statement due to user request", "Z I"]
    assert client.run("SELECT 1")[-1] == "Z I"


def test_statement_timeout(world: World, client: Client) -> None:
    client.run("SET statement_timeout = '2s'")
    holder = world.client(1)
    holder.run("BEGIN; UPDATE t SET b = 'mine' WHERE a = 1")
    client.begin_there("UPDATE t SET b = 'mine too' WHERE a = 1")
    world.advance(1.9)
    assert client.take() == []
    world.advance(0.2)
    assert client.take() == ["E ERROR 57014 canceling statement due to statement timeout", "Z I"]


@pytest.mark.parametrize("was_sent", [False, True], ids=["waits for the lease", "runs again"])
def test_statement_timeout_counts_from_when_the_client_asked(
    world: World, client: Client, *, was_sent: bool
) -> None:
    client.run("SET statement_timeout = '3s'")
    if not was_sent:
        world.go_without_leader()
    asked_at = world.network.seconds
    assert client.run("SELECT pg_sleep(10), * FROM t") == []
    world.advance(1)
    if was_sent:
        world.lose(1)
    world.elect(3)
    world.advance(asked_at + 2.95 - world.network.seconds)
    assert client.take() == []
    world.advance(0.1)
    assert client.take()[-2:] == [
        "E ERROR 57014 canceling statement due to statement timeout", "Z I",
    ]  # fmt: skip


def test_termination(world: World, client: Client) -> None:
    client.forward("BEGIN; INSERT INTO t VALUES (3, 'z')")
    other = world.client(1)
    assert other.rows(f"SELECT pg_terminate_backend({client.process_id})") == ["t"]
    world.run()
    assert client.take() == [
        "E FATAL 57P01 terminating connection due to administrator command",
    ]  # fmt: skip
    assert client.is_closed
    assert other.rows("SELECT count(*) FROM t") == ["2"]


def test_idle_in_transaction_timeout(world: World, client: Client) -> None:
    client.run("SET idle_in_transaction_session_timeout = '1s'")
    client.forward("BEGIN; INSERT INTO t VALUES (3, 'z')")
    world.advance(1.1)
    assert client.take()[0].startswith("E FATAL 25P03")
    assert client.is_closed


def test_idle_session_timeout(world: World, client: Client) -> None:
    client.run("SET idle_session_timeout = '1s'")
    client.forward("SELECT * FROM t")
    world.advance(0.9)
    assert client.take() == []
    world.advance(0.2)
    assert client.take()[0].startswith("E FATAL 57P05")


def test_a_client_that_vanishes_amid_a_block(world: World, client: Client) -> None:
    client.forward("BEGIN; UPDATE t SET b = 'mine' WHERE a = 1")
    other = world.client(3)
    assert other.run("UPDATE t SET b = 'other' WHERE a = 1") == []
    client.leave()
    assert other.take() == ["C UPDATE 1", "Z I"]
    assert not world.upstream.manager.sessions.forwarded.get(client.process_id)


def test_a_client_that_vanishes_amid_a_statement(world: World, client: Client) -> None:
    holder = world.client(1)
    holder.run("BEGIN; UPDATE t SET b = 'mine' WHERE a = 1")
    client.begin_there("UPDATE t SET b = 'never' WHERE a = 1")
    client.leave()
    holder.run("COMMIT")
    assert world.client(1).rows("SELECT b FROM t WHERE a = 1") == ["mine"]


def test_notifications_reach_an_idle_client(world: World, either: Client) -> None:
    either.run("LISTEN c")
    assert either.rows("SELECT * FROM pg_listening_channels()") == ["c"]
    world.client(1).run("NOTIFY c, 'one'")
    assert either.take() == ["A c one"]
    world.client(3).run("NOTIFY c, 'two'; NOTIFY c, 'three'")
    assert either.take() == ["A c two", "A c three"]


def test_notifications_wait_for_the_end_of_a_block(world: World, either: Client) -> None:
    either.run("LISTEN c")
    either.run("BEGIN")
    world.client(1).run("NOTIFY c, 'one'")
    assert either.take() == []
    assert "A c one" in either.run("COMMIT")
    either.run("BEGIN; INSERT INTO t VALUES (3, 'z')")
    world.client(1).run("NOTIFY c, 'two'")
    assert either.take() == []
    assert "A c two" in either.run("COMMIT")


def test_a_catalog_change_is_known_here_when_it_is_acknowledged(client: Client) -> None:
    client.forward("BEGIN; INSERT INTO t VALUES (3, 'z')")
    client.forward("CREATE TABLE fresh (v int)")
    answers = client.send(query("COMMIT"), query("SELECT 'fresh'::regclass"))
    assert answers == ["C COMMIT", "Z I", "T", "D fresh", "C SELECT 1", "Z I"]


def test_process_ids_tell_the_node(world: World) -> None:
    assert world.client(1).process_id < 1 << 22
    assert world.client(2).process_id >> 22 == 1
    assert struct.pack("!i", world.client(3).process_id)


def test_activity_shows_each_client_once(world: World, client: Client) -> None:
    client.forward("BEGIN; INSERT INTO t VALUES (3, 'z')")
    shown = "SELECT state FROM pg_stat_activity WHERE pid = "
    assert world.client(1).rows(f"{shown}{client.process_id}") == ["idle in transaction"]
    assert world.client(2).rows(f"{shown}{client.process_id}") == ["idle in transaction"]


@pytest.mark.parametrize("node", [1, 2], ids=["at the leader", "forwarded"])
def test_a_long_answer_of_the_fast_path_needs_room_where_it_is_made(
    world: World, node: int
) -> None:
    client, text = world.client(node), "z" * 1500
    client.run(f"INSERT INTO t VALUES (3, '{text}')")
    if node == 2:
        client.pin()  # A read by key would stay at the gateway.
    client.send(parse(f"SELECT {', '.join('b' * 200)} FROM t WHERE a = $1", "wide"), SYNC)

    def read(key: str) -> list[str]:
        return client.send(bind(key, statement="wide"), execute(), SYNC)

    for _ in range(4):  # The fast path learns the packet.
        read("1")
    leaders_buffers = world.upstream.settings.buffers
    leaders_buffers.bytes_max = 1000
    assert read("3")[-2:] == ["E ERROR 53200 out of memory", "Z I"]
    leaders_buffers.bytes_max = 1 << 20
    assert read("3") == ["2", f"D {','.join([text] * 200)}", "C SELECT 1", "Z I"]
