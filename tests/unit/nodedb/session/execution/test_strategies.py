"""The modes of ``nodedb.strategies`` really take other ways than the default does."""

import pytest

from tests.unit.nodedb.session.session_world import Sessions

SCHEMA = """
CREATE TABLE shop (id int PRIMARY KEY);
CREATE TABLE sale (id int PRIMARY KEY, shop int);
INSERT INTO shop VALUES (1), (2);
INSERT INTO sale VALUES (1, 1), (2, 1), (3, 7);
SET nodedb.columns = off
"""


def _user(mode):
    user = Sessions().user()
    user.run(SCHEMA)
    user.run(f"SET nodedb.strategies = {mode}")
    return user


def _shown(user, statement):
    return "\n".join(line for (line,) in user.run(statement))


@pytest.mark.parametrize("mode", ["auto", "plain"])
def test_plain_mode_runs_a_subquery_for_each_row(mode):
    user = _user(mode)
    query = "SELECT id FROM shop s WHERE EXISTS (SELECT FROM sale WHERE shop = s.id)"
    assert ("SubPlan" in _shown(user, f"EXPLAIN {query}")) == (mode == "plain")
    assert user.run(query) == [(1,)]


@pytest.mark.parametrize("mode", ["auto", "eager"])
def test_eager_mode_keeps_rows_by_key_at_once(mode):
    user = _user(mode)
    query = "SELECT (SELECT count(*) FROM sale WHERE shop = s.id) FROM shop s WHERE id = 1"
    assert ("Rows Kept by Key" in _shown(user, f"EXPLAIN ANALYZE {query}")) == (mode == "eager")
    assert user.run(query) == [(2,)]


@pytest.mark.parametrize("mode", ["auto", "plain", "eager"])
def test_only_eager_mode_compiles_a_plan_at_its_first_execution(mode):
    user = _user(mode)
    user.prepare("SELECT id FROM sale WHERE shop = 1 ORDER BY id DESC", "q")
    assert user.execute(name="q") == [(2,), (1,)]
    user.sync()
    assert user.context.prepared["q"].plan.has_run_compiled == (mode == "eager")
