"""A function's last result may choose the upstream, and changes no answer (ADR 0183)."""

import asyncpg
import pytest

from tests.simulation.whole.directed.fills import start
from tests.simulation.whole.directed.test_fills import rows
from tests.simulation.whole.sharing import simulated

SCHEMA = """
CREATE TABLE chosen (org int) WITH (distribution = 'hash'); INSERT INTO chosen VALUES (1);
CREATE FUNCTION who(anyelement) RETURNS anyelement STABLE SECURITY DEFINER LANGUAGE plpgsql
    AS 'BEGIN RETURN (SELECT org::text FROM chosen); END';
CREATE TABLE numbered (org int NOT NULL, n int) WITH (distribute_by = 'org');
CREATE TABLE named (org text NOT NULL, n int) WITH (distribute_by = 'org');
INSERT INTO numbered SELECT generate_series(1, 4); INSERT INTO named TABLE numbered;
ALTER TABLE numbered ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON numbered USING (org = who(NULL::int));
CREATE ROLE app; GRANT ALL ON numbered, named TO app
"""


@simulated(start)
async def test_an_outdated_result_or_one_of_another_type_does_no_harm(cluster):
    owner, *clients = [await node.connect() for node in (cluster.nodes[0], *cluster.nodes)]
    await owner.execute(SCHEMA)
    for db in clients:
        await db.execute("SET ROLE app")
    for org in (2, 3, 4):
        await owner.execute(f"UPDATE chosen SET org = {org}")
        for db in clients:
            with pytest.raises(asyncpg.InsufficientPrivilegeError):
                await db.execute(f"INSERT INTO numbered VALUES ({org - 1})")
            assert await rows(db, "UPDATE numbered SET n = 1 RETURNING org") == [(org,)]
            by_name = "UPDATE named SET n = 1 WHERE org = who(NULL::text) RETURNING org"
            assert await rows(db, by_name) == [(str(org),)]


BY_VARIABLE = """
CREATE FUNCTION tenant() RETURNS int STABLE LANGUAGE plpgsql
    AS $$BEGIN RETURN (SELECT current_setting('app.org')::int); END$$;
CREATE TABLE visits (org int NOT NULL, n int) WITH (distribute_by = 'org');
INSERT INTO visits SELECT generate_series(1, 4), 0
"""


@simulated(start)
async def test_a_variable_that_the_same_batch_sets_chooses_the_tenant(cluster):
    async with cluster.nodes[0].session() as owner:
        await owner.execute(BY_VARIABLE)
    for node in cluster.nodes:
        async with node.session() as db:
            for org in (1, 2, 3, 4) * 2:
                visit = "UPDATE visits SET n = n + org WHERE org = tenant()"
                assert await db.execute(f"SET app.org = {org}; {visit}") == "UPDATE 1"
    each = 2 * len(cluster.nodes)
    found = await cluster.nodes[0].query("SELECT n FROM visits ORDER BY org")
    assert found == [(org * each,) for org in (1, 2, 3, 4)]
