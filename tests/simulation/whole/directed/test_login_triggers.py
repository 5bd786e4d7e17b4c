"""A login trigger fires at whichever node a client connects to."""

import asyncpg
import pytest

from tests.simulation.whole.directed.clients import with_table
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import until


@simulated(with_table)
async def test_no_node_skips_a_login_trigger(cluster):
    def visit(node, name=""):
        return node.connect(database="postgres", server_settings={"application_name": name})

    admin = await visit(cluster.nodes[0])
    await admin.execute("""
        CREATE TABLE visit (pid int, name text CHECK (name <> 'unwanted'));
        CREATE FUNCTION f() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN
            SET timezone = GMT;
            INSERT INTO visit VALUES (pg_backend_pid(), current_setting('application_name'));
        END $$;
        CREATE EVENT TRIGGER e ON login EXECUTE FUNCTION f()
    """)

    async def fires_everywhere():
        return {(await visit(node)).get_settings().TimeZone for node in cluster.nodes} == {"GMT"}

    await until(fires_everywhere, 1, "trigger")
    for node in cluster.nodes:
        client = await visit(node, "guest")
        assert await client.fetchval("SHOW timezone") == "GMT"
        visits = await client.fetch("SELECT name FROM visit WHERE pid = pg_backend_pid()")
        assert visits == [("guest",)]
        with pytest.raises(asyncpg.CheckViolationError, match="visit_name_check") as caught:
            await visit(node, "unwanted")
        assert caught.value.severity == "FATAL"
