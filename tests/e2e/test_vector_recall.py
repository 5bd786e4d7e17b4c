"""An HNSW index finds the nearest rows also where many vectors are equal, or nearly so."""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np
import pytest

from tests.lib.cluster_process import wait_for

if TYPE_CHECKING:
    import psycopg

SEED = 1
ROWS = 1000
SIGNS = {"cosine": "<=>", "l2": "<->", "hamming": "<~>"}


def literal(kind: str, vector: np.ndarray) -> str:
    if kind == "bit":
        return "".join("1" if element > 0 else "0" for element in vector)
    return str(vector.tolist())


@pytest.mark.sample(2)
@pytest.mark.parametrize(
    ("kind", "dimensions", "distance", "centre", "noise", "count"),
    [
        pytest.param("vector", 16, "cosine", 1, 0, 1000, id="equal"),
        pytest.param("vector", 96, "l2", 0, 0, 1, id="one zero"),
        pytest.param("bit", 1024, "hamming", 1, 0.003, 1000, id="nearly equal bits"),
        pytest.param("vector", 16, "cosine", 1, 1e-7, 1000, id="nearly equal"),
        pytest.param("vector", 16, "l2", 0, 0, 500, id="zeros"),
        pytest.param("halfvec", 96, "l2", 1, 1e-6, 1000, id="equal halves"),
        pytest.param("bit", 128, "hamming", 1, 0, 1000, id="equal bits"),
    ],
)
def test_recall_among_equal_vectors(
    connection: psycopg.Connection,
    kind: str,
    dimensions: int,
    distance: str,
    centre: int,
    noise: float,
    count: int,
) -> None:
    print(f"seed {SEED}")
    rng = np.random.default_rng(SEED)
    others = rng.normal(size=(ROWS, dimensions)).round(3)
    crowd = centre * rng.normal(size=dimensions) + noise * rng.normal(size=(count, dimensions))
    connection.execute("CREATE EXTENSION vector")
    connection.execute(f"CREATE TABLE item (id int PRIMARY KEY, v {kind}({dimensions}))")
    with connection.cursor().copy("COPY item FROM STDIN") as copy:
        for number, vector in enumerate(rng.permutation(np.concatenate([others, crowd]))):
            copy.write_row((number, literal(kind, vector)))
    connection.execute(f"CREATE INDEX ON item USING hnsw (v {kind}_{distance}_ops); ANALYZE item")

    def search(vector: np.ndarray, order: str = "", limit: int = 10) -> str:
        measure = f"(v {SIGNS[distance]} '{literal(kind, vector)}'){order}"
        return f"SELECT {measure} FROM item ORDER BY 1 LIMIT {limit}"

    def is_linked() -> bool:
        plan = str(connection.execute(f"EXPLAIN ANALYZE {search(others[0])}").fetchall())
        return "Index Scan" in plan and "Unlinked" not in plan and "Table Scanned" not in plan

    def found(vector: np.ndarray, limit: int) -> int:
        (farthest,) = connection.execute(search(vector, " + 0", limit)).fetchall()[-1]
        rows = connection.execute(search(vector, "", limit))
        return sum(each <= farthest + 1e-6 for (each,) in rows)

    wait_for(is_linked, 60, "the graph")
    assert sum(found(vector, 10) for vector in others[:20]) >= 190
    assert found(crowd[0], min(count, 100)) == min(count, 100)
