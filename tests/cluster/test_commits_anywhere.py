"""Snapshots and commits of clients at all nodes of a cluster in which every process coordinates."""

import contextlib
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from itertools import product
from threading import Event
from typing import Any

import psycopg
import pytest

from tests.lib.cluster_process import ClusterProcess, query, running_cluster, wait_for
from tests.lib.node_process import NodeProcess

Client = psycopg.Connection[Any]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterProcess]:
    with running_cluster(tmp_path_factory.mktemp("commits"), 3, "--num-groups", "3") as cluster:
        wait_for(cluster.leads_everywhere, 60, "a leader on each node")
        yield cluster


def connect(node: NodeProcess) -> Client:
    return psycopg.connect(node.dsn(), autocommit=True, prepare_threshold=0)


@pytest.fixture
def clients(cluster: ClusterProcess) -> Iterator[list[Client]]:
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(connect(node)) for node in cluster.nodes]


def one(client: Client, text: str, *parameters: Any) -> Any:
    return client.execute(text, parameters or None).fetchone()[0]


def side_by_side(clients: list[Client], work: Callable[[Client], Any]) -> list[Any]:
    with ThreadPoolExecutor(len(clients)) as pool:
        return list(pool.map(work, clients))


def test_every_way_to_read_shows_what_another_node_has_acknowledged(clients: list[Client]) -> None:
    clients[0].execute("CREATE TABLE seen AS SELECT k, 0 AS v FROM generate_series(1, 9) k")
    clients[0].execute("ALTER TABLE seen ADD PRIMARY KEY (k)")
    for kind in ("stable", "volatile"):
        body = "BEGIN RETURN (SELECT min(v) FROM seen); END"
        clients[0].execute(
            f"CREATE FUNCTION by_{kind}() RETURNS int {kind} LANGUAGE plpgsql AS '{body}'"
        )
    scripts = [
        ["SELECT v FROM seen WHERE k = 3"],
        ["SELECT min(v) FROM seen"],
        ["SELECT by_stable()"],
        ["SELECT by_volatile()"],
        ["SELECT by_stable() FROM seen WHERE k = 3"],
        ["UPDATE seen SET v = by_stable() WHERE k = 3 RETURNING v"],
        ["BEGIN ISOLATION LEVEL REPEATABLE READ", "SELECT v FROM seen WHERE k = 3"],
        ["BEGIN ISOLATION LEVEL SERIALIZABLE", "SELECT 1", "SELECT min(v) FROM seen"],
        ["BEGIN", "DECLARE c CURSOR FOR SELECT v FROM seen", "FETCH c"],
    ]
    for *before, last in scripts * 2:
        for place, reader in enumerate(clients):
            value = one(clients[place - 1], "UPDATE seen SET v = v + 1 RETURNING v")
            for text in before:
                reader.execute(text)
            assert one(reader, last) == value, (place, last)
            reader.execute("COMMIT")


def test_rows_without_a_key_get_ids_of_their_own_in_each_clients_order(
    clients: list[Client],
) -> None:
    clients[0].execute("CREATE TABLE journal (client int, n int)")

    def write(client: Client) -> None:
        place = clients.index(client)
        for n in range(20):
            client.execute("INSERT INTO journal VALUES (%s, %s)", (place, n))
        client.execute("INSERT INTO journal SELECT %s, generate_series(20, 2999)", (place,))

    side_by_side(clients, write)
    rows = clients[0].execute("SELECT client, n FROM journal").fetchall()
    for place in range(len(clients)):
        assert [n for client, n in rows if client == place] == list(range(3000))


def test_writes_outside_blocks_lose_nothing_and_keep_keys_unique(clients: list[Client]) -> None:
    clients[0].execute("CREATE TABLE member (id int PRIMARY KEY, code int UNIQUE, visits int)")
    clients[0].execute("INSERT INTO member VALUES (-1, -1, 0)")
    visit = "UPDATE member SET visits = visits + 1 WHERE id = %s RETURNING visits"

    def write(client: Client) -> list[int]:
        visits = []
        for n in range(40):
            own = 3 * n + clients.index(client)
            with contextlib.suppress(psycopg.errors.UniqueViolation):
                client.execute("INSERT INTO member VALUES (%s, %s, 0)", (own, n))
                client.execute("UPDATE member SET code = %s WHERE id = %s", (100 + n // 2, own))
                if n % 4 == 0:
                    client.execute("DELETE FROM member WHERE id = %s", (own,))
            visits.append(one(client, visit, -1))
        return visits

    assert sorted(n for each in side_by_side(clients, write) for n in each) == list(range(1, 121))
    rows = clients[0].execute("SELECT code, id, visits FROM member").fetchall()
    assert len({code for code, _, _ in rows}) == len(rows) > 10
    by_code = "SELECT code, id, visits FROM member WHERE code = %s"
    assert [row for n in range(-1, 120) for row in clients[1].execute(by_code, (n,))] == sorted(
        rows
    )


@pytest.mark.parametrize(
    ("table", "options", "more"),
    [
        ("hashed", "", "hash (n)"),
        ("tenants", "WITH (distribute_by = 'a')", "btree (n, word)"),
        ("inverted", "", "gin ((ARRAY[n]))"),
    ],
)
def test_an_insert_outside_a_block_leaves_every_index_entry_where_a_block_looks(
    clients: list[Client], table: str, options: str, more: str
) -> None:
    first, second, _ = clients
    first.execute(
        f"CREATE TABLE {table} (a int, b int, n int, code int UNIQUE, word text,"
        f" PRIMARY KEY (a, b)) {options}; CREATE INDEX ON {table} USING {more};"
        f"CREATE UNIQUE INDEX ON {table} (lower(word)) WHERE n > 0",
        prepare=False,
    )
    insert = f"INSERT INTO {table} VALUES (%s, %s, %s, %s, %s)"
    rows = [(k % 5, k, k % 3, k if k % 4 else None, f"Word {k}") for k in range(40)]
    for row in rows:
        first.execute(insert, row)
    for a, b, n, code, word in rows:
        twins = [(a, b, 0, None, "")]
        twins += [(9, 9, 0, code, "")] * (code is not None) + [(9, 9, 1, None, word.upper())] * n
        for twin in twins:
            with pytest.raises(psycopg.errors.UniqueViolation), second.transaction():
                second.execute(insert, twin)
    with second.transaction():
        second.execute("SET LOCAL enable_seqscan = off")
        assert (
            one(second, f"SELECT count(*) FROM {table} WHERE n = 1 AND ARRAY[n] @> '{{1}}'") == 13
        )
        second.execute(f"DELETE FROM {table}")
    for row in rows:  # An entry that DELETE has missed would refuse its row.
        first.execute(insert, row)
    with pytest.raises(psycopg.errors.UniqueViolation):
        first.execute(insert, (9, 9, 0, 1, ""))
    assert one(second, f"SELECT count(*) FROM {table}") == len(rows)


def test_concurrent_read_modify_writes_lose_no_update(clients: list[Client]) -> None:
    clients[0].execute("CREATE TABLE counter (k int PRIMARY KEY, up int, down int8)")
    clients[0].execute("INSERT INTO counter SELECT generate_series(0, 4), 0, 0")

    def write(client: Client) -> None:
        for n in range(100):
            text = "UPDATE counter SET up = 1 + up, down = down - %s WHERE k = %s"
            assert client.execute(text, (2, n % 5)).rowcount == 1

    side_by_side(clients, write)
    assert clients[0].execute("SELECT DISTINCT up, down FROM counter").fetchall() == [(60, -120)]


@pytest.mark.sample(2)
@pytest.mark.parametrize(
    "change",
    [
        "",
        "ALTER TABLE t ADD later int DEFAULT 7; ALTER TABLE t DROP gone",
        "ALTER TABLE t ADD CHECK (n < 3) NOT VALID",
        "ALTER TABLE t ADD twice int8 GENERATED ALWAYS AS (n * 2::int8) STORED",
        "CREATE UNIQUE INDEX ON t ((k * 0)) WHERE note = 'a'",
        "CREATE UNIQUE INDEX ON t (amount)",
        "CREATE TRIGGER same BEFORE UPDATE ON t FOR EACH ROW EXECUTE FUNCTION keep_note()",
        "UPDATE t SET note = repeat('long', 100000) WHERE k = 1",
    ],
)
def test_an_update_outside_a_block_does_what_it_does_in_one(
    clients: list[Client], change: str
) -> None:
    client, seen = clients[1], []
    client.execute(
        "CREATE OR REPLACE FUNCTION keep_note() RETURNS trigger LANGUAGE plpgsql"
        " AS 'BEGIN NEW.note := OLD.note; RETURN NEW; END'"
    )
    values = {
        "n = n + %s::int": ("1", "2", "2147483647", None, "1"),
        "n = n - %s::int": ("1", "-2147483648", "5"),
        "n = %s::int, amount = 1.005": ("0", None, "2"),
        "note = %s::text": ("a", None, "é" * 9),
        "short = %s::text, tags = '{a,NULL}', span = '1 day'": ("ab ", "abc"),
    }
    for is_in_block in (False, True):
        for text in (
            "DROP TABLE IF EXISTS t",
            "CREATE TABLE t (k int PRIMARY KEY, gone bool, n int, amount numeric(4, 2),"
            " note text NOT NULL, short varchar(2), tags text[], span interval)",
            "INSERT INTO t SELECT k, true, nullif(k, 3) - 1, k, '' FROM generate_series(1, 3) k",
            change,
        ):
            client.execute(text, prepare=False)
        outcomes: list[Any] = []
        for assignments, given in values.items():
            for value, key in product(given, "1234"):
                # A statement of its own each: one that was refused would lock for a while.
                text = f"UPDATE t AS t{len(outcomes)} SET {assignments} WHERE k = %s::int"
                client.execute(text, (value, None))  # From now on it takes the fast path.
                try:
                    with client.transaction() if is_in_block else contextlib.nullcontext():
                        outcomes.append(client.execute(text, (value, key)).rowcount)
                except psycopg.Error as error:
                    outcomes.append(error.sqlstate)
            outcomes.append(one(client, "SELECT md5(string_agg(t::text, '' ORDER BY k)) FROM t"))
        seen.append(outcomes)
    assert seen[0] == seen[1]
    assert {0, 1, "22003", "22001"} <= set(seen[0])


def test_a_write_outside_a_block_waits_for_a_lock(clients: list[Client]) -> None:
    holder, writer, watcher = clients
    holder.execute("CREATE TABLE held (k int PRIMARY KEY, v int)")
    holder.execute("INSERT INTO held VALUES (1, 0)")
    add = "UPDATE held SET v = v + 1 WHERE k = %s RETURNING v"
    assert [one(writer, add, 1) for _ in range(3)] == [1, 2, 3]
    with ThreadPoolExecutor(1) as pool:
        with holder.transaction():
            holder.execute("SELECT * FROM held FOR SHARE")
            added = pool.submit(one, writer, add, 1)
            waiting = "SELECT count(*) FROM pg_locks WHERE NOT granted"
            wait_for(lambda: one(watcher, waiting), 30, "the writer in line")
            assert one(holder, "SELECT v FROM held") == 3
        assert added.result() == 4


@pytest.mark.parametrize("count", [20_000, pytest.param(60_000, marks=pytest.mark.slow)])
def test_a_long_transaction_commits_away_from_the_metadata_leader(
    cluster: ClusterProcess, count: int
) -> None:
    leader = cluster.leader()
    with connect(next(node for node in cluster.nodes if node is not leader)) as client:
        client.execute(f"CREATE TABLE long{count} (k int PRIMARY KEY)")
        client.execute(f"INSERT INTO long{count} SELECT generate_series(1, {count})")
    assert query(leader, f"SELECT count(*) FROM long{count}") == [(count,)]


def test_statements_are_done_once_and_unseen_when_a_leader_is_killed(
    cluster: ClusterProcess,
) -> None:
    victim, stop = cluster.leader(), Event()
    query(victim, "CREATE TABLE tally (k int PRIMARY KEY, n int)")
    query(victim, "CREATE TABLE ticket (k int PRIMARY KEY, code int UNIQUE)")
    query(victim, "INSERT INTO tally SELECT generate_series(0, 19), 0")
    survivors = [node for node in cluster.nodes if node is not victim]
    texts = [
        "UPDATE tally SET n = n + 1 WHERE k = %(n)s::int %% 10",
        "UPDATE tally SET n = n + 1 WHERE k >= 10",
        "INSERT INTO ticket VALUES (%(n)s, -%(n)s::int)",
    ] * 2
    counts = [0] * len(texts)

    def write(place: int) -> None:
        with connect(survivors[place % 2]) as client:
            while not stop.is_set():
                client.execute(texts[place], {"n": counts[place] * 7 + place})
                counts[place] += 1

    def let_all_go_on() -> None:
        before = list(counts)
        wait_for(
            lambda: (
                any(each.done() for each in writers)
                or all(now > then + 5 for now, then in zip(counts, before, strict=True))
            ),
            60,
            "commits of every client",
        )

    with ThreadPoolExecutor(len(texts)) as pool:
        writers = [pool.submit(write, place) for place in range(len(texts))]
        try:
            let_all_go_on()
            victim.kill()
            let_all_go_on()
        finally:
            stop.set()
    victim.start()
    assert [each.exception() for each in writers] == [None] * len(texts)
    sums = "SELECT sum(n) FILTER (WHERE k < 10), sum(n) FILTER (WHERE k >= 10) / 10.0"
    found = query(survivors[0], f"{sums}, (SELECT count(*) FROM ticket) FROM tally")
    assert found == [tuple(sum(counts[kind::3]) for kind in range(3))]
