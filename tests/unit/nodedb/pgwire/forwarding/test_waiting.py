"""What has changed while a statement waited for its node to serve."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest
from forwarding_world import query

if TYPE_CHECKING:
    from forwarding_world import Client, World


@pytest.mark.parametrize("node", [1, 2], ids=["upstream", "gateway"])
def test_a_waiting_writer_knows_the_index_that_was_built_meanwhile(
    world: World, client: Client, node: int
) -> None:
    """Who builds it waits for the writers of before, and this one has locked nothing yet."""
    builder = world.client(3)
    client.forward("SELECT * FROM t")
    client.run("BEGIN")
    waiting = world.servers[node - 1]
    waiting.lose_lease()
    assert client.run("UPDATE t SET b = 'new' WHERE a = 1") == []
    builder.connection.receive(query("CREATE INDEX t_b ON t (b)"))
    assert builder.answers() == ["C CREATE INDEX", "Z I"]
    waiting.regain_lease()
    assert client.answers() == ["C UPDATE 1", "Z T"]
    assert client.run("COMMIT") == ["C COMMIT", "Z I"]
    assert "using t_b" in builder.rows("EXPLAIN SELECT a FROM t WHERE b = 'new'")[0]
    assert builder.rows("SELECT a FROM t WHERE b = 'new'") == ["1"]
