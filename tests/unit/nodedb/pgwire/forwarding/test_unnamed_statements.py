"""A text that is parsed again before each execution answers like one that nobody has seen before."""

from random import Random

import pytest
from forwarding_world import World, bind, execute, message, parse, query

SYNC = message("S")
DESCRIBE = message("D", b"P\0")
SCHEMA = """
CREATE ROLE ann; CREATE SCHEMA other; GRANT USAGE ON SCHEMA other TO ann;
CREATE TABLE t (a int PRIMARY KEY, b int); CREATE TABLE other.t (a text PRIMARY KEY, b text);
INSERT INTO t VALUES (1, 1), (2, 2); INSERT INTO other.t VALUES ('1', 'x')
"""
USUAL = (
    "SELECT * FROM t WHERE a = $1",
    "SELECT * FROM t WHERE a > $1 ORDER BY a",
    "INSERT INTO t (a) VALUES ($1)",
    "UPDATE t SET b = NULL WHERE a = $1",
    "DELETE FROM t WHERE a = $1 RETURNING b",
)
RARE = (
    *("BEGIN", "COMMIT", "COMMIT", "ROLLBACK", "SET ROLE ann", "RESET ROLE", "RESET ROLE"),
    *("SET search_path = other", "RESET search_path", "CREATE TABLE IF NOT EXISTS u (a int)"),
    *("ALTER TABLE t ADD c int", "ALTER TABLE t DROP c", "DEALLOCATE ALL"),
    *("ALTER TABLE t ALTER a TYPE text", "ALTER TABLE t ALTER a TYPE int USING a::int"),
    *("GRANT ALL ON t TO ann", "REVOKE ALL ON t FROM ann"),
)


def talk(seed: int, node: int, *, is_repeated: bool) -> list[list[str]]:
    random, world = Random(seed), World()
    world.client(1).run(SCHEMA)
    client, answers = world.client(node), []
    for turn in range(250):
        text = random.choice(RARE if random.random() < 0.1 else USUAL)
        values = [random.choice("1234")] * ("$1" in text)
        execution = bind(*values) + DESCRIBE + execute() + SYNC
        begin = query("BEGIN") if random.random() < 0.03 else b""  # As JDBC does.
        sent = parse(text if is_repeated else f"{text} -- {turn}")
        answers.append([text, *client.send(begin + sent + execution)])
        if values and random.random() < 0.2:
            answers.append([text, *client.send(execution)])
    return answers


@pytest.mark.thorough
@pytest.mark.parametrize("node", [1, 2], ids=["at the leader", "at a gateway"])
@pytest.mark.parametrize("seed", range(3))
def test_repeated_texts_answer_like_new_ones(seed: int, node: int) -> None:
    assert talk(seed, node, is_repeated=True) == talk(seed, node, is_repeated=False)
