"""The round trips between three nodes that each kind of an application's work has to wait for.

They are counted in the network, so forwarding, the oracle, locks, sequences and Raft are all
included. Every run must keep its bound, except a client's first, which fills caches and wakes groups.
"""

import json
import re

import pytest

from bench.application.work import KINDS
from nodedb.pgwire.forwarding.home_choice import KEYED_BLOCKS_MIN
from tests.lib.forwarding import FORWARDED
from tests.simulation.whole.directed.shops import DATABASES, Shops
from tests.simulation.whole.sharing import simulated

BATCH = 1000
PINNED = {
    "row by key": (1, 1, 1),
    "row by unique column": (1, 1, 3),
    "row by uuid, with parent": (1, 1, 3),
    "rows by foreign key": (1, 1, 2),
    "list of keys": (1, 1, 2),
    "page of rows": (1, 1, 2),
    "three tables joined": (1, 1, 4),
    "correlated count": (1, 1, 3),
    "lateral top three": (1, 1, 3),
    "user's function": (1, 2, 3),
    "update by key": (2, 3, 5),
    "update of a list of keys": (2, 3, 8),
    "update with a trigger": (2, 3, 9),
    "insert, unique column": (2, 3, 7),
    "insert, two foreign keys": (2, 3, 7),
    "insert of many rows": (2, 3, 7),
    "upsert of many rows": (2, 3, 8),
    "delete with cascade": (2, 3, 10),
    "job from a queue": (4, 5, 8),
    "checkout": (8, 9, 15),
    "migration": (2, 2, 2),
}
"""The most round trips for a client of any node, in each of the databases."""
WITH_STABLE_FUNCTIONS = ("user's function",)
PROMISED_HASHED = {"list of keys": 2, "three tables joined": 4, "insert, two foreign keys": 7}
WITH_LISTS = (
    *("list of keys", "correlated count", "lateral top three", "update of a list of keys"),
    *("insert of many rows", "upsert of many rows", "delete with cascade"),
)


async def small_shops(world):
    return await Shops(world, 200).start()


async def large_shops(world):
    return await Shops(world, BATCH).start()


def counts_of(shops, client, name, runs=1, size=20):
    return [client.run(shops.begin(client, name, size)) for _ in range(1 + runs)][1:]


def promised_at_home(name, statements):
    """Return the bound that the manual gives."""
    bounds = {"read": 1, "write": 3, "block": statements + 2, "ddl": statements + 2}
    return bounds[KINDS[name].form] + (name in WITH_STABLE_FUNCTIONS)


@pytest.mark.parametrize("database", DATABASES)
@pytest.mark.parametrize("name", KINDS)
@simulated(small_shops)
async def test_work_takes_its_round_trips_and_the_statistics_show_them(shops, name, database):
    clients, pinned = shops.clients[database], PINNED[name][DATABASES.index(database)]
    for client in clients:
        client.run(shops.begin(client, name))
    operations = [shops.begin(client, name) for client in clients]
    before = shops.recorded(database)
    counts = [client.run(each) for client, each in zip(clients, operations, strict=True)]
    if database == "hashed":
        assert max(counts) <= pinned <= PROMISED_HASHED.get(name, pinned)
    else:
        assert max(counts) == pinned <= promised_at_home(name, len(clients[0].answers))
    if KINDS[name].form != "ddl":
        assert shops.recorded(database) - before == sum(counts)


@simulated(large_shops)
async def test_a_thousand_rows_take_as_many_as_twenty(shops):
    for name in WITH_LISTS:
        for database, pinned in zip(DATABASES[1:], PINNED[name][1:], strict=True):
            # At most one of two clients is at the leader or the oracle.
            for client in shops.clients[database][:2]:
                assert counts_of(shops, client, name, size=BATCH)[0] <= pinned, (name, database)


@simulated(small_shops)
async def test_the_statistics_include_the_commit_of_each_forwarded_write(shops):
    """A statement's first calls take other paths through the node than its later ones."""
    client, text = shops.clients["beside"][1], "UPDATE job SET runs = 7 WHERE id = 7"
    for send in (client.query, client.execute):
        before = shops.recorded("beside")
        for _ in range(6):
            send(text)
        assert shops.recorded("beside") - before == 6 * PINNED["update by key"][0]


@simulated(small_shops)
async def test_no_migration_of_a_series_waits_for_object_ids(shops):
    counts = counts_of(shops, shops.clients["beside"][1], "migration", runs=15)
    assert set(counts) == {PINNED["migration"][0]}


@pytest.mark.parametrize("database", DATABASES)
@pytest.mark.parametrize(("key", "pinned"), [("int", 17), ("bigserial", 17)])
@simulated(small_shops)
async def test_a_committed_migration_and_its_drop_take_at_most_twenty(shops, database, key, pinned):
    """These are first runs, so each also fetches object ids."""
    migration = (
        "BEGIN",
        f"CREATE TABLE remark (id {key} PRIMARY KEY, customer int REFERENCES customer, body text)",
        "CREATE INDEX ON remark (customer)",
        "ALTER TABLE remark ADD COLUMN stars int NOT NULL DEFAULT 0",
        "COMMIT",
        "DROP TABLE remark",
    )
    counts = [[client.execute(text) for text in migration] for client in shops.clients[database]]
    assert max(map(sum, counts)) == pinned <= 20, counts


@simulated(small_shops)
async def test_a_block_that_stays_at_its_gateway_keeps_the_bound_of_a_block(shops):
    def block(number):
        yield ("BEGIN",)
        yield ("UPDATE job SET runs = runs + 1 WHERE id = $1", number + 1)
        yield ("SELECT name FROM customer WHERE id = $1", number + 2)
        yield ("UPDATE job SET runs = runs + 1 WHERE id = $1", number + 3)
        yield ("COMMIT",)

    # An automatic ANALYZE would replace the plans, and with them what the gateway has learned.
    shops.clients["apart"][0].execute("ANALYZE")
    for client in shops.clients["apart"]:
        for number in range(2 * KEYED_BLOCKS_MIN):
            client.run(block(number))
        forwarded = (await client.node.metrics())[FORWARDED]
        assert client.run(block(0)) <= 5 + 2
        assert (await client.node.metrics())[FORWARDED] == forwarded


@simulated(small_shops)
async def test_the_count_grows_with_a_loop_that_asks_row_by_row(shops):
    """Each statement of a volatile function takes a timestamp, and then reads all groups."""
    clients = shops.clients["hashed"]
    clients[0].execute(
        "CREATE FUNCTION looped(n int) RETURNS void LANGUAGE plpgsql AS $$ BEGIN"
        " FOR i IN 1..n LOOP PERFORM total FROM orders WHERE customer = i; END LOOP; END $$"
    )

    def count(client, length):
        client.execute(f"SELECT looped({length})")
        return client.execute(f"SELECT looped({length})")

    assert sorted(count(client, 12) - count(client, 2) for client in clients) == [10, 20, 20]


@pytest.mark.parametrize("database", DATABASES)
@simulated(small_shops)
async def test_explain_analyze_shows_those_of_its_statement(shops, database):
    text = "SELECT * FROM orders o JOIN item ON orders = o.id WHERE customer = 7"
    for client in shops.clients[database]:
        client.execute(text)
        assert client.execute(text) == client.execute(f"EXPLAIN ANALYZE {text}") == shown(client)


def shown(client):
    return int(re.fullmatch(rb"Round Trips: (\d+)", client.answers[0][-1][0])[1])


@simulated(small_shops)
async def test_a_forwarded_explain_analyze_writes_once(shops):
    clients, points = shops.clients["apart"], "SELECT points FROM customer WHERE id = 1"
    [(before,)] = await clients[0].node.query(points, database="apart")
    for client in clients:
        client.execute("EXPLAIN ANALYZE UPDATE customer SET points = points + 1 WHERE id = 1")
    assert sorted(map(shown, clients)) == [0, 1, 1]
    assert await clients[0].node.query(points, database="apart") == [(before + 3,)]


@simulated(small_shops)
async def test_the_console_shows_them_for_each_statement(shops):
    for client in shops.clients["apart"]:
        client.execute("SELECT count(*) FROM login JOIN job ON id = customer")
    status, text = await shops.cluster.nodes[0].http("/console/api/sections/statements")
    assert status == 200, text
    section = json.loads(text)
    rows = [dict(zip(section["columns"], row, strict=True)) for row in section["rows"]]
    (row,) = [row for row in rows if "login JOIN job" in row["query"]]
    assert (row["calls"], row["mean_round_trips"]) == (3, pytest.approx(2 / 3))
