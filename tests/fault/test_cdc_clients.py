"""Debezium and dlt get every event and row from three nodes whose leaders are killed.

``make test-cdc`` installs both in the folder ``cdc-clients`` of the virtual environment.
"""

import contextlib
import itertools
import json
import os
import random
import subprocess
import sys
from pathlib import Path

import psycopg
import pytest

from tests.fault.pacing import poll
from tests.lib.cluster_process import query
from tests.lib.leader_kills import (
    WAIT_SECONDS,
    cluster_on_fixed_ports,
    kill_leaders,
    working_clients,
)
from tests.lib.load_balancer import load_balancer

FOLDER = Path(sys.prefix) / "cdc-clients"
SEED = random.randrange(1 << 30)
WRITERS = 3
PAUSE_SECONDS = 0.25
EVENTS = ["ordered", "paid", "shipped"]
SEATS = 300
TABLES = """
    CREATE TABLE orders (id int PRIMARY KEY, n int);
    CREATE TABLE seat (id int PRIMARY KEY, n int UNIQUE);
    CREATE TABLE outbox (
        id uuid PRIMARY KEY DEFAULT gen_random_uuid(), aggregatetype text, aggregateid text, payload text
    );
    CREATE PUBLICATION everything FOR ALL TABLES;
"""
FILL_SEATS = f"INSERT INTO seat SELECT g, g FROM generate_series(1, {SEATS}) g"
CREATE_SLOT = "SELECT pg_create_logical_replication_slot('s', 'pgoutput')"
DEBEZIUM = {
    "name": "follow",
    "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
    "plugin.name": "pgoutput",
    "slot.name": "s",
    "publication.name": "everything",
    "topic.prefix": "shop",
    "snapshot.mode": "no_data",
    "offset.storage.file.filename": "offsets",
    "offset.flush.interval.ms": "500",
    "converter.schemas.enable": "false",
    "retriable.restart.connector.wait.ms": "1000",
    "slot.retry.delay.ms": "2000",
    "slot.max.retries": "30",
    "max.batch.size": "5",  # So that offsets are also stored in the middle of transactions.
    "openlineage.integration.enabled": "false",
}

pytestmark = [
    pytest.mark.skipif(not FOLDER.exists(), reason=f"no {FOLDER.name}"),
    pytest.mark.timeout(900),
]


@pytest.fixture(params=["home", pytest.param("hash", marks=pytest.mark.slow)])
def cluster(request, tmp_path):
    print("seed", SEED)
    with cluster_on_fixed_ports(
        tmp_path, "--set", f"nodedb.distribution={request.param}"
    ) as cluster:
        query(cluster.nodes[0], TABLES)
        yield cluster


def addresses(cluster):
    return [psycopg.conninfo.conninfo_to_dict(node.dsn()) for node in cluster.nodes]


@contextlib.contextmanager
def running_client(script, directory, *arguments):
    """Run a script of this folder, and give a function that reads a file which it writes."""
    environment = os.environ | {
        "PYTHONPATH": str(FOLDER),
        "DLT_DATA_DIR": str(directory / "dlt"),
        "RUNTIME__DLTHUB_TELEMETRY": "false",
        "JAVA_TOOL_OPTIONS": "-XX:TieredStopAtLevel=1",  # It runs only briefly.
    }
    command = [sys.executable, "-P", str(Path(__file__).with_name(script)), *arguments]
    with subprocess.Popen(command, cwd=directory, env=environment) as process:

        def read(name):
            assert process.poll() is None, f"{script} has ended"
            return (directory / name).read_text() if (directory / name).exists() else ""

        try:
            yield read
        finally:
            process.kill()


@contextlib.contextmanager
def running_debezium(cluster, directory, topic, settings):
    """Give a function that returns the values of a topic's records so far."""
    with contextlib.ExitStack() as stack:
        nodes = addresses(cluster)
        port = stack.enter_context(load_balancer([int(node["port"]) for node in nodes]))
        connection = {
            "database.hostname": "127.0.0.1",
            "database.port": str(port),
            "database.user": nodes[0]["user"],
            "database.dbname": nodes[0]["dbname"],
        }
        configuration = json.dumps(DEBEZIUM | connection | settings)
        read = stack.enter_context(running_client("debezium_engine.py", directory, configuration))

        def values():
            records = map(json.loads, read("records.jsonl").split("\n")[:-1])
            return [value for name, value in records if name == topic]

        streaming = "SELECT FROM pg_stat_replication WHERE state = 'streaming'"
        poll(lambda: query(cluster.nodes[0], streaming), WAIT_SECONDS, "stream")
        yield values


def swap_seats(connection, chance):
    one, other = sorted(chance.sample(range(1, SEATS + 1), 2))
    with connection.transaction():
        lock = "SELECT id, n FROM seat WHERE id IN (%s, %s) ORDER BY id FOR UPDATE"
        places = dict(connection.execute(lock, (one, other)))
        for seat, place in (one, -one), (other, places[one]), (one, places[other]):
            connection.execute("UPDATE seat SET n = %s WHERE id = %s", (place, seat))


def test_the_outbox_router_gets_every_event_in_order(cluster, tmp_path):
    orders = itertools.count()
    router = {
        "table.include.list": "public.outbox",
        "transforms": "outbox",
        "transforms.outbox.type": "io.debezium.transforms.outbox.EventRouter",
    }

    def place_order(connection, chance):
        order = next(orders)
        with connection.transaction(force_rollback=chance.random() < 0.1):
            connection.execute("INSERT INTO orders VALUES (%s)", (order,))
            for event in EVENTS:
                insert = "INSERT INTO outbox VALUES (DEFAULT, 'order', %s, %s) RETURNING id"
                key = connection.execute(insert, (order, f"{order} {event}")).fetchone()
                connection.execute("DELETE FROM outbox WHERE id = %s", key)

    with running_debezium(cluster, tmp_path, "outbox.event.order", router) as events:
        with working_clients(cluster, [place_order] * WRITERS, SEED, PAUSE_SECONDS):
            kill_leaders(cluster, "orders", lambda: len(set(events())) // 25)
        query(cluster.nodes[0], "INSERT INTO outbox VALUES (DEFAULT, 'order', '', 'end')")
        poll(lambda: "end" in events(), WAIT_SECONDS, "last event")
        *received, _ = dict.fromkeys(events())  # Debezium delivers at least once.
    by_order = {}
    for order, event in map(str.split, received):
        by_order.setdefault(int(order), []).append(event)
    committed = query(cluster.nodes[0], "SELECT id FROM orders")
    assert by_order == {order: EVENTS for (order,) in committed}


def test_a_read_only_incremental_snapshot_merges_with_the_stream(cluster, tmp_path):
    """Debezium orders its chunks among the changes by comparing their xids with snapshots."""
    query(cluster.nodes[0], FILL_SEATS)
    signals = tmp_path / "signals"
    settings = {
        "read.only": "true",
        "signal.enabled.channels": "file",
        "signal.file": str(signals),
        "signal.poll.interval.ms": "200",
        "incremental.snapshot.chunk.size": "20",
    }
    request = {"data-collections": ["public.seat"], "type": "INCREMENTAL"}

    def change_a_tenth(connection, chance):
        seat = 10 * chance.randint(1, SEATS // 10)
        connection.execute("UPDATE seat SET n = n + %s WHERE id = %s", (SEATS, seat))

    with running_debezium(cluster, tmp_path, "shop.public.seat", settings) as changes:

        def replica():
            return {each["after"]["id"]: each["after"]["n"] for each in changes()}

        with working_clients(cluster, [change_a_tenth] * WRITERS, SEED, PAUSE_SECONDS):
            poll(changes, WAIT_SECONDS, "first change")
            signals.write_text(json.dumps({"id": "1", "type": "execute-snapshot", "data": request}))
            poll(lambda: len(replica()) == SEATS, WAIT_SECONDS, "end of the snapshot")
        rows = dict(query(cluster.nodes[0], "SELECT * FROM seat"))
        poll(lambda: replica() == rows, WAIT_SECONDS, "equal rows")


def test_dlt_gets_every_row(cluster, tmp_path):
    orders = itertools.count()

    def replace_order(connection, chance):
        order = next(orders)
        with connection.transaction():
            connection.execute("INSERT INTO orders VALUES (%s, 1)", (order,))
            connection.execute("DELETE FROM orders WHERE id = %s", (order,))
            if chance.random() < 0.7:
                connection.execute("INSERT INTO orders VALUES (%s, 2)", (order,))

    query(cluster.nodes[0], CREATE_SLOT)
    query(cluster.nodes[0], FILL_SEATS)
    urls = ["postgresql://{user}@{host}:{port}/{dbname}".format(**a) for a in addresses(cluster)]
    with running_client("dlt_pipeline.py", tmp_path, *urls) as read:

        def loaded(table):
            return list(map(tuple, json.loads(read("tables.json") or "{}").get(table, [])))

        with working_clients(cluster, [swap_seats, swap_seats, replace_order], SEED, PAUSE_SECONDS):
            kill_leaders(cluster, "orders", lambda: len(loaded("orders")))
        query(cluster.nodes[0], "INSERT INTO orders VALUES (-1, 0)")
        poll(lambda: (-1, 0) in loaded("orders"), WAIT_SECONDS, "last row")
        for table in "orders", "seat":
            assert loaded(table) == query(cluster.nodes[0], f"SELECT * FROM {table} ORDER BY id")
