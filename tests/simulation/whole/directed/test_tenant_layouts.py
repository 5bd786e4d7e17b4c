"""Tables that are sharded by a column outside their key, in a cluster."""

from tests.simulation.whole.directed.clients import outcome
from tests.simulation.whole.directed.fills import start
from tests.simulation.whole.sharing import simulated

BY_TENANT = "distribute_by = 'tenant'"


async def rows(connection, text):
    return sorted(map(tuple, await connection.fetch(text)), key=repr)


async def require_sound(connection):
    checked = await connection.fetch("CHECK CLUSTER")
    assert "faulty" not in {row["status"] for row in checked}, checked


@simulated(start)
async def test_keys_stay_unique_and_referenced(cluster):
    db = await cluster.nodes[-1].connect(statement_cache_size=0)
    await db.execute(
        "DROP TABLE IF EXISTS t CASCADE; CREATE TABLE t (id int PRIMARY KEY, tenant int NOT NULL,"
        f" mail text, boss int REFERENCES t, UNIQUE (mail, tenant)) WITH ({BY_TENANT});"
        "INSERT INTO t SELECT g, g % 7, g, 1 FROM generate_series(1, 40) g"
    )
    for text, expected in (
        ("INSERT INTO t VALUES (1, 1)", "23505"),
        ("INSERT INTO t VALUES (1, 2)", "23505"),
        *((f"INSERT INTO t VALUES (50, {n}, '{n}')", "23505") for n in range(1, 7)),
        ("INSERT INTO t VALUES (50, 2, '1', 51)", "23503"),
        ("INSERT INTO t VALUES (50, 2, 'x', 3)", "INSERT 0 1"),
        ("INSERT INTO t VALUES (1, 5) ON CONFLICT (id) DO UPDATE SET tenant = 5", "INSERT 0 1"),
        ("INSERT INTO t VALUES (60, 5, '1') ON CONFLICT (tenant, mail) DO NOTHING", "INSERT 0 0"),
        ("UPDATE t SET tenant = tenant + 1", "UPDATE 41"),
        ("DELETE FROM t WHERE id = 3", "23503"),
        ("DELETE FROM t WHERE tenant = 3 AND mail = 'x'", "DELETE 1"),
    ):
        assert await outcome(db, text) == expected, text
    assert await rows(db, "SELECT tenant FROM t WHERE id = 1") == [(6,)]
    await require_sound(db)
