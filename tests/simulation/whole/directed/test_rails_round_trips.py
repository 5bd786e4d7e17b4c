"""The most round trips that a statement of a sharded Rails application takes, from any node."""

from bench.tpcc import rails, round_trips
from bench.tpcc.terminals import Run
from tests.simulation.whole.directed.shops import round_trips_in
from tests.simulation.whole.sharing import simulated


async def counted(world):
    return await round_trips.of_rails(world, Run())


@simulated(counted)
async def test_statements_cost_no_more_than_their_way_to_the_tenant(counts):
    most = {style: {k: max(each) for k, each in kinds.items()} for style, kinds in counts.items()}
    with_tenant = dict.fromkeys(rails.STATEMENTS, 1) | {"update": 3, "insert": 7}
    assert most == {
        "named": with_tenant,
        "policy": with_tenant,
        "function": with_tenant,
        "id": {"read by id": 2, "update": 4},
    }


async def with_rails(world):
    return await round_trips.with_rails(world, Run())


LOOKS_UP = """
CREATE TABLE members (login text PRIMARY KEY, tenant_id bigint) WITH (distribution = 'replicated');
INSERT INTO members SELECT 'user' || id, id FROM tenants; GRANT SELECT ON members TO PUBLIC;
CREATE OR REPLACE FUNCTION current_tenant() RETURNS bigint STABLE LANGUAGE plpgsql
    AS $$ BEGIN RETURN (SELECT tenant_id FROM members WHERE login = current_setting('app.login')); END $$
"""
JOINED = """SELECT t.tenant_id FROM tasks t JOIN projects p ON p.id = t.project_id
    JOIN users u ON u.id = t.user_id WHERE t.project_id = {}"""


@simulated(with_rails)
async def test_a_function_that_reads_a_table_routes_by_its_last_result(started):
    def trips(client, login, tenant):
        def operation():
            assert (yield (JOINED.format(tenant),)) == [(b"%d" % tenant,)] * 4

        client.ask(f"SET app.login = user{login}")
        return round_trips_in(client.run(operation()))

    (owner, nodes), tenants = started, range(1, rails.TENANTS + 1)
    owner.ask(LOOKS_UP)
    clients = [connect(rails.ROLES["function"]) for connect in nodes]
    rounds = [[trips(client, n, n) for client in clients for n in tenants] for _ in range(3)]
    assert max(rounds[-1]) == 2, rounds  # To the tenant's leader, and from there to the oracle.
    owner.ask("UPDATE members SET tenant_id = 1 + tenant_id % 6")
    assert all(trips(client, n, 1 + n % 6) <= 6 for client in clients for n in tenants)
