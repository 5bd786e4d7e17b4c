"""What has changed while a statement waited for its node to serve."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from forwarding_world import Client, World


def test_a_waiting_writer_knows_the_index_that_was_built_meanwhile(
    world: World, client: Client
) -> None:
    """Who builds it waits for the writers of before, and this one has locked nothing yet."""
    builder = world.client(3)
    world.client(1).run("CREATE TABLE other (a int)")
    client.run("BEGIN")
    client.run("INSERT INTO other VALUES (1)")
    world.servers[0].leadership.may_serve = False
    assert client.run("UPDATE t SET b = 'new' WHERE a = 1") == []
    world.servers[2].leadership.change(None, may_serve=True)
    assert builder.run("CREATE INDEX t_b ON t (b)")[0] == "C CREATE INDEX"
    world.servers[0].leadership.change(None, may_serve=True)
    world.run()
    assert client.take() == ["C UPDATE 1", "Z T"]
    assert client.run("COMMIT") == ["C COMMIT", "Z I"]
    assert "using t_b" in builder.rows("EXPLAIN SELECT a FROM t WHERE b = 'new'")[0]
    assert builder.rows("SELECT a FROM t WHERE b = 'new'") == ["1"]
