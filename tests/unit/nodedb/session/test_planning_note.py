"""The query of ``docs/design/planning.md`` gets the plan that the page shows."""

import re
from pathlib import Path

from tests.unit.nodedb.session.session_world import Sessions

PAGE = Path(__file__).parents[4] / "docs/design/planning.md"
TABLES = """
CREATE TABLE customers (id int PRIMARY KEY, email text UNIQUE);
CREATE TABLE orders (id int PRIMARY KEY, customer int, placed date);
CREATE INDEX ON orders (customer);
INSERT INTO customers SELECT g, 'c' || g || '@example.org' FROM generate_series(1, 1000) g;
INSERT INTO orders SELECT g, g % 1000, date '2024-01-01' + g % 365 FROM generate_series(1, 3000) g;
ANALYZE
"""


def test_the_example_has_its_plan():
    query, plan = re.findall(r"^```\w.*\n((?:.*\n)*?)```", PAGE.read_text(), re.MULTILINE)
    user = Sessions().user()
    user.run(TABLES)
    assert [line for (line,) in user.run(f"EXPLAIN (COSTS off) {query}")] == plan.splitlines()
