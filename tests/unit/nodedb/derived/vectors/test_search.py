"""A search by a graph gives a scan's rows, whatever the query is and whoever has written before.

Graphs that are not linked compare all vectors, so their answers can be held to a scan's.
"""

from __future__ import annotations

import random
from typing import TYPE_CHECKING

import pytest

from nodedb.derived.vectors import graph, graphs
from nodedb.derived.vectors import message as m
from nodedb.derived.vectors.worker import vector_set
from nodedb.kv.changes import change_log
from sql.errors import QueryCanceled, SqlError
from sql.planner.index_selection import nearest
from tests.unit.nodedb.derived.vectors.vector_world import (
    VectorSessions,
    by_scan,
    explained,
    is_by_graph,
    some_vector,
)

if TYPE_CHECKING:
    from tests.unit.nodedb.session.session_world import User

ROWS = 400
INDEX = "CREATE INDEX near ON t USING hnsw (v vector_l2_ops)"
DISTANCE = "v <-> '[0.5,0,0,1]'"
NEAREST = f"SELECT id FROM t ORDER BY {DISTANCE} LIMIT 5"


@pytest.fixture(autouse=True)
def small_tables_have_graphs(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(graphs, "ROWS_MIN", 100)
    monkeypatch.setattr(nearest, "COPIED_ROWS_MIN", 100)


def filled(world: VectorSessions, index: str = INDEX) -> User:
    user, rng = world.user(), random.Random(1)
    user.run("CREATE TABLE t (id int PRIMARY KEY, kind int, v vector(4))")
    rows = [f"{n}\t{n % 10}\t{some_vector(rng)}\n" for n in range(ROWS)]
    user.copy_in("COPY t FROM STDIN", "".join(rows), "-1\t0\t\\N\n-2\t0\t[0,0,0,0]\n")
    user.run(f"ANALYZE t; {index}")
    return user


@pytest.fixture(scope="module")
def shared() -> User:
    return filled(VectorSessions())


def placed_keys(world: VectorSessions) -> int:
    requests, world.requests = world.requests, []
    return sum(len(each.entries) for each in requests if isinstance(each, m.PlaceVectors))


def test_queries_of_many_shapes() -> None:
    world = VectorSessions()
    user = filled(world)
    user.run(
        "CREATE TABLE k AS SELECT n AS kind, n % 3 AS part FROM generate_series(0, 9) n;"
        "CREATE VIEW seen AS SELECT id AS key, v FROM t WHERE kind > 2; SET enable_seqscan = off"
    )
    for text in (
        NEAREST,
        f"SELECT id, {DISTANCE} AS d FROM t ORDER BY d, id DESC LIMIT 7 OFFSET 3",
        "SELECT id FROM t ORDER BY '[1,1,1,1]' <-> v LIMIT 3",
        f"SELECT id FROM t WHERE kind = 3 ORDER BY {DISTANCE} LIMIT 3",
        f"SELECT id FROM t WHERE {DISTANCE} < 0.6 ORDER BY {DISTANCE} LIMIT 50",
        f"SELECT id FROM t WHERE 1 - ({DISTANCE}) > 5 ORDER BY {DISTANCE} LIMIT 5",
        f"SELECT id FROM t WHERE {DISTANCE} > 0.9 ORDER BY {DISTANCE} LIMIT 5",
        f"SELECT id, part FROM k JOIN t USING (kind) WHERE part = 1 ORDER BY {DISTANCE} LIMIT 5",
        f"SELECT id, k.kind FROM t LEFT JOIN k ON part = t.kind ORDER BY {DISTANCE}, 2 LIMIT 9",
        f"SELECT id FROM t WHERE EXISTS (SELECT FROM k WHERE part = t.kind)"
        f" ORDER BY {DISTANCE} LIMIT 4",
        f"SELECT key FROM seen ORDER BY {DISTANCE} LIMIT 5",
        "SELECT id FROM t ORDER BY v <-> (SELECT v FROM t WHERE id = 7) LIMIT 5",
        "SELECT a.id, b.id FROM t a, LATERAL (SELECT id FROM t ORDER BY v <-> a.v LIMIT 2) b"
        " WHERE a.id BETWEEN 1 AND 9 ORDER BY 1, 2",
    ):
        assert is_by_graph(user, text), explained(user, text)
        assert user.run(text) == by_scan(user, text), text
    assert world.graphs.sweep_count == 1
    assert '"Index Name": "near"' in explained(user, NEAREST, "FORMAT JSON")


def test_no_row_is_lost_that_a_scan_has() -> None:
    world = VectorSessions()
    user = filled(world)
    user.run(NEAREST)
    world.link()
    user.run("SET enable_seqscan = off")
    for text, count in (
        (f"SELECT id FROM t WHERE id % 100 = 1 ORDER BY {DISTANCE} LIMIT 10", 4),
        (f"SELECT id FROM t ORDER BY {DISTANCE} LIMIT 1000", ROWS + 2),
        (f"SELECT id FROM t ORDER BY {DISTANCE} LIMIT NULL + 1", ROWS + 2),
        (f"SELECT id FROM t ORDER BY {DISTANCE} FETCH FIRST 3 ROWS WITH TIES", 3),
        (f"SELECT id FROM t ORDER BY {DISTANCE} LIMIT 3 FOR UPDATE", 3),
        (f"SELECT id FROM t ORDER BY {DISTANCE} DESC LIMIT 3", 3),
        ("SELECT id FROM t ORDER BY v <-> NULL, id LIMIT 3", 3),
    ):
        rows = user.run(text)
        assert (len(rows), rows) == (count, by_scan(user, text)), text
    wrong = "SELECT id FROM t ORDER BY v <-> '[1]' LIMIT 1"
    assert user.fails(wrong) == "22000 different vector dimensions 4 and 1"


@pytest.mark.sample(2)
@pytest.mark.parametrize(
    ("method", "key", "distance", "sign"),
    [
        *(
            ("hnsw", key, distance, sign)
            for key in ("v::vector(4)", "v::halfvec(4)", "v::sparsevec(4)")
            for distance, sign in (("l2", "<->"), ("ip", "<#>"), ("cosine", "<=>"), ("l1", "<+>"))
        ),
        ("hnsw", "binary_quantize(v || (v * v - '[1,1,1,1]'))::bit(8)", "hamming", "<~>"),
        ("hnsw", "binary_quantize(v)::bit(4)", "jaccard", "<%>"),
        ("ivfflat", "v", "l2", "<->"),
        ("ivfflat", "v::halfvec(4)", "cosine", "<=>"),
    ],
)
def test_every_class_finds_the_nearest(
    shared: User, method: str, key: str, distance: str, sign: str
) -> None:
    name = key.rpartition("::")[2].partition("(")[0] if "::" in key else "vector"
    world, user = shared.sessions, shared
    options = "WITH (lists = 4)" if method == "ivfflat" else ""
    user.run("DROP INDEX near")
    user.run(f"CREATE INDEX near ON t USING {method} (({key}) {name}_{distance}_ops) {options}")
    user.run("SET ivfflat.probes = 4; SET hnsw.ef_search = 400")
    text = f"SELECT {key} {sign} (SELECT {key} FROM t WHERE id = 5) FROM t ORDER BY 1 LIMIT 20"
    expected = by_scan(user, text)
    assert user.run(text) == expected
    world.link()
    assert user.run(text) == expected
    assert is_by_graph(user, text)
    assert "Unlinked" not in explained(user, text)


def test_the_breadth_of_a_search_decides_its_recall() -> None:
    world = VectorSessions()
    user = filled(world, "CREATE INDEX ON t USING ivfflat (v) WITH (lists = 40)")
    user.run(NEAREST)
    world.link()
    texts = [f"SELECT id FROM t ORDER BY v <-> '[{n},1,0,-1]' LIMIT 5" for n in range(-3, 4)]
    expected = [by_scan(user, text) for text in texts]
    narrow = [user.run(text) for text in texts]
    user.run("SET ivfflat.probes = 40")
    assert [user.run(text) for text in texts] == expected != narrow
    assert {len(rows) for rows in narrow} == {5}


def test_a_partial_index_serves_where_its_predicate_holds() -> None:
    world = VectorSessions()
    user = filled(world, f"{INDEX} WHERE kind < 5")
    text = f"SELECT id FROM t WHERE kind < 5 ORDER BY {DISTANCE} LIMIT 5"
    assert "using near" not in explained(user, NEAREST)
    assert is_by_graph(user, text)
    user.run("UPDATE t SET kind = 9 - kind")
    assert user.run(text) == by_scan(user, text)


def test_an_index_that_was_rolled_back_leaves_nothing_to_the_next() -> None:
    user = filled(VectorSessions(), "SELECT")
    for key in ("v", "(v * v)::vector(4)"):
        text = f"SELECT id FROM t ORDER BY {key} <-> '[1,1,1,1]' LIMIT 5"
        user.run(f"BEGIN; CREATE INDEX ON t USING hnsw (({key}) vector_l2_ops)")
        assert is_by_graph(user, text)
        assert user.run(text) == by_scan(user, text)
        user.run("ROLLBACK")


def test_a_column_that_is_searched_often_is_copied_and_gives_exact_answers() -> None:
    world = VectorSessions()
    user = filled(world, "UPDATE t SET v = '[1,1,1,1]' WHERE kind = 4")
    ties = "SELECT id FROM t ORDER BY cosine_distance(v, '[2,2,2,2]'), id DESC LIMIT 3"
    assert [is_by_graph(user, ties) for _ in range(3)] == [False, False, True]
    assert user.run(ties) == [(394,), (384,), (374,)]
    # NaN, the distance to the vector of zeros, is greater than any number.
    alike = "SELECT id FROM t WHERE 1 - (v <=> '[1,0,0,0]') > 2 ORDER BY v <=> '[1,0,0,0]' LIMIT 3"
    assert user.run(alike) == [(-2,)]
    for _ in range(graphs.IDLE_LOOKS):
        user.pass_time(graphs.LOOK_SECONDS)
    assert [process.is_killed for process in world.processes] == [True]


def test_only_what_has_changed_is_sent_again() -> None:
    world = VectorSessions()
    user = filled(world)
    (first,), (second,), *_ = user.run(NEAREST)
    assert placed_keys(world) == ROWS + 2
    user.run(f"DELETE FROM t WHERE id = {first}; INSERT INTO t VALUES (1000, 0, '[0.5,0,0,1]')")
    assert (user.run(NEAREST)[:2], placed_keys(world)) == ([(1000,), (second,)], 2)
    assert (user.run(NEAREST)[:2], placed_keys(world)) == ([(1000,), (second,)], 0)


@pytest.mark.thorough
@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", range(2))
def test_every_statement_searches_its_snapshot(seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    """Limits are so low that logs are lost, snapshots fall behind, and graphs wear out."""
    monkeypatch.setattr(change_log, "ENTRIES_MAX", 60)
    monkeypatch.setattr(graph, "RECENT_KEYS", 80)
    monkeypatch.setattr(vector_set, "DEAD_MIN", 10)
    world, rng = VectorSessions(), random.Random(seed)
    users = [filled(world), world.user(), world.user()]
    for step in range(150):
        user = rng.choice(users)
        # Each has rows of its own, so none waits for another.
        mine = f"id % 3 = {users.index(user)} AND id % {rng.choice((7, 31))} = {rng.randrange(7)}"
        text = rng.choice(
            (
                f"UPDATE t SET v = v * '[-1,1,0.5,1]' + '{some_vector(rng)}' WHERE {mine}",
                f"UPDATE t SET v = v + '{some_vector(rng)}' WHERE {mine}",
                f"DELETE FROM t WHERE {mine} AND kind = {step % 10}",
                f"INSERT INTO t VALUES ({3 * (ROWS + step) + users.index(user)}, 0,"
                f" '{some_vector(rng)}')",
                "BEGIN ISOLATION LEVEL REPEATABLE READ" if user.status == "I" else "COMMIT",
                "BEGIN" if user.status == "I" else "ROLLBACK",
            )
        )
        try:
            user.run(text)
        except SqlError:
            user.run("ROLLBACK")
        reader = rng.choice(users)
        search = f"SELECT id, v FROM t ORDER BY v <-> '{some_vector(rng)}' LIMIT 8"
        assert reader.run(search) == by_scan(reader, search), (seed, step)
    assert world.graphs.proposed_count > 100
    assert world.graphs.sweep_count > 1


def test_a_cancel_costs_neither_the_graph_nor_the_others_their_turn() -> None:
    world = VectorSessions()
    user, second, third = filled(world), world.user(), world.user()
    world.holds = lambda request: isinstance(request, m.PlaceVectors) and len(world.requests) > 3
    tasks = [each.start(NEAREST) for each in (user, second, third)]
    for each in (second, user):
        each.context.interrupts.interrupt(QueryCanceled("cancelled"))
    world.release()
    assert [type(task.error) for task in tasks[:2]] == [QueryCanceled] * 2
    assert tasks[2].result() == by_scan(third, NEAREST)
    assert (placed_keys(world), len(world.processes)) == (ROWS + 2, 1)


def test_a_process_that_ends_is_replaced_but_not_again_and_again() -> None:
    world = VectorSessions()
    user = filled(world)
    expected = by_scan(user, NEAREST)
    for _ in range(2):
        assert is_by_graph(user, NEAREST)
        world.processes[-1].kill()
        assert user.run(NEAREST) == expected
    assert "Table Scanned: its process has ended twice" in explained(user, NEAREST)


def test_graphs_keep_to_their_memory() -> None:
    world = VectorSessions(graphs.MEMORY_SHARE * (graphs.LIBRARY_BYTES + 200_000))
    user = filled(world, f"{INDEX}; CREATE INDEX ON t USING hnsw (v vector_ip_ops)")
    other = NEAREST.replace("<->", "<#>")
    assert is_by_graph(user, NEAREST)
    assert "do not fit the memory" in explained(user, other)
    for _ in range(graphs.IDLE_LOOKS):
        user.pass_time(graphs.LOOK_SECONDS)
    assert is_by_graph(user, other)
    user.run("INSERT INTO t SELECT id + 1000 * n, 0, v FROM t, generate_series(1, 2) n")
    assert user.run(other.replace("id", "v")) == by_scan(user, other.replace("id", "v"))
    assert [process.is_killed for process in world.processes] == [True, True]


@pytest.mark.quick_sample(1)
@pytest.mark.parametrize("text", ["DROP INDEX near", "TRUNCATE t", "DROP TABLE t"])
def test_a_graph_ends_with_its_index(text: str) -> None:
    world = VectorSessions()
    user = filled(world)
    user.run(NEAREST)
    for statement, is_killed in (("SELECT", False), (text, True)):
        user.run(statement)
        for _ in range(graphs.IDLE_LOOKS + 1):
            user.pass_time(graphs.LOOK_SECONDS)
        assert world.processes[0].is_killed == is_killed
