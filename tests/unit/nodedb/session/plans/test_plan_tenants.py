"""Which tables of a statement are confined to which tenant (rule 160)."""

from __future__ import annotations

import pytest

from nodedb.runtime.memory import UNLIMITED
from nodedb.runtime.sized_cache import SizedCache
from nodedb.session.plans.plan_cache import PlanCache, as_dml
from nodedb.txn.encoding.table_codec import codec_of
from tests.unit.nodedb.session.session_world import Sessions

SHARDED = "WITH (distribute_by = 't')"
SCHEMA = [
    f"CREATE TABLE a (id int PRIMARY KEY, t bigint NOT NULL, n int) {SHARDED}",
    f"CREATE TABLE b (t int, id int, n int, PRIMARY KEY (t, id)) {SHARDED}",
    f"CREATE TABLE g (id int PRIMARY KEY, t bigint NOT NULL) {SHARDED}",
    "CREATE TABLE parts (n int, t int NOT NULL) PARTITION BY RANGE (n)",
    f"CREATE TABLE p (t int NOT NULL, n int) {SHARDED}",
    "ALTER TABLE parts ATTACH PARTITION p DEFAULT",
    "CREATE VIEW v AS SELECT * FROM a WHERE n IN (SELECT n FROM b WHERE b.t = a.t) WITH CHECK OPTION",
    "ALTER TABLE g ENABLE ROW LEVEL SECURITY",
    "CREATE POLICY own ON g USING (t = current_setting('app.tenant')::bigint)",
    "CREATE ROLE reader",
    "SET ROLE reader",
    "SET app.tenant = 3",
]
CASES = {
    "SELECT * FROM a WHERE t = $1 AND n > 0": "a1",
    "SELECT * FROM a WHERE 2 = t": "a2",
    "SELECT * FROM a WHERE t = n AND n = 1 + 1": "a2",
    "SELECT * FROM a WHERE (t = 1 AND n = 1) OR (t = 1 AND n = 2)": "a1",
    "SELECT * FROM a WHERE t = (SELECT nullif(current_setting('app.tenant', true), '')::int)": "a3",
    "SELECT * FROM a JOIN b USING (t) WHERE a.t = 1": "a1 b1",
    "SELECT * FROM a, b WHERE a.t = 1 AND b.t = 2": "a1 b2",
    "SELECT * FROM a LEFT JOIN b ON a.t = b.t WHERE a.t = 1": "a1 b1",
    "SELECT * FROM a LEFT JOIN b ON a.t = b.t AND b.t = 1": "b1",
    "SELECT * FROM a RIGHT JOIN b ON a.t = b.t AND b.t = 1": "a1",
    "SELECT * FROM a FULL JOIN b ON a.t = b.t AND b.t = 1": "",
    "SELECT * FROM g LEFT JOIN a ON a.t = g.t": "a3 g3",
    "SELECT * FROM a LEFT JOIN b ON a.t = b.t JOIN g ON a.t = g.t": "a3 g3",
    "SELECT * FROM a LEFT JOIN b ON a.n = b.n JOIN g ON b.t = g.t": "g3",
    "SELECT * FROM a, LATERAL (SELECT max(n) FROM b WHERE b.t = a.t) l, g WHERE a.t = g.t": "a3 g3",
    "SELECT (SELECT max(n) FROM b WHERE b.t = a.t) FROM g JOIN a ON a.t = g.t": "a3 b3 g3",
    "SELECT * FROM g JOIN a ON a.t = g.t": "a3 g3",
    "SELECT (SELECT count(*) FROM b WHERE b.t = a.t) FROM a WHERE t = 1": "a1 b1",
    "SELECT * FROM a WHERE t = 1 AND NOT EXISTS (SELECT FROM b WHERE b.t = a.t)": "a1 b1",
    "SELECT * FROM a WHERE NOT EXISTS (SELECT FROM b WHERE b.t = a.t AND a.t = 1)": "b1",
    "SELECT * FROM a, LATERAL (SELECT * FROM b WHERE b.t = a.t LIMIT 1) l WHERE a.t = 1": "a1 b1",
    "SELECT * FROM (SELECT t, count(*) FROM a GROUP BY t) s WHERE t = 1": "a1",
    "SELECT * FROM (SELECT * FROM a ORDER BY n LIMIT 3) s WHERE t = 1": "",
    "SELECT * FROM (SELECT t, rank() OVER (ORDER BY n) FROM a) s WHERE t = 1": "",
    "SELECT * FROM (SELECT DISTINCT ON (n) * FROM a) s WHERE t = 1": "",
    "SELECT * FROM (SELECT t + 1 AS t FROM a) s WHERE t = 1": "",
    "SELECT * FROM a WHERE t = 1 AND n = (SELECT max(n) FROM a)": "",
    "SELECT n FROM a WHERE t = 1 UNION SELECT n FROM a WHERE t = 2": "",
    "SELECT n FROM a WHERE t = 1 UNION SELECT n FROM a WHERE t = $1": "a1",
    "SELECT * FROM a WHERE t = 1 OR n = 1": "",
    "SELECT * FROM a WHERE t = (random() * 3)::int": "",
    "SELECT * FROM a WHERE t = current_setting('app.missing')::int": "",
    "SELECT * FROM b WHERE t = 10000000000": "",
    "SELECT * FROM set_config('app.tenant', '1', true), g": "",
    "SELECT * FROM parts WHERE t = 2": "p2",
    "SELECT * FROM a WHERE t = 1 FOR UPDATE": "a1",
    "INSERT INTO a VALUES (7, 2)": "a2",
    "INSERT INTO a SELECT id, t FROM b WHERE t = $1": "a1 b1",
    "INSERT INTO a SELECT id, 1 FROM a": "",
    "INSERT INTO parts VALUES (1, 2)": "p2",
    "UPDATE a SET n = (SELECT max(n) FROM b WHERE b.t = a.t) WHERE t = 1": "a1 b1",
    "UPDATE a SET t = 2 WHERE t = 1 RETURNING (SELECT max(n) FROM b WHERE b.t = a.t)": "a1",
    "UPDATE v SET t = 2 WHERE t = 1": "a1",
    "DELETE FROM a USING b WHERE a.t = b.t AND b.t = 2": "a2 b2",
    "MERGE INTO a USING b ON a.t = b.t AND b.t = 2 WHEN MATCHED THEN DELETE"
    " WHEN NOT MATCHED THEN INSERT VALUES (b.id, 2)": "a2",
}


@pytest.fixture(scope="module")
def session():
    user = Sessions().user()
    for text in SCHEMA:
        user.run(text)
    return user.session.context


def confined(session, text: str, **options) -> str:
    cache = PlanCache(SizedCache(UNLIMITED))
    plan = cache.plan(as_dml(cache.parse_one(text)), text, (), session.catalog(), plan_key=None)
    tenants = plan.tenants.confinement((1,), session.make_context, **options).tenants
    found = set()
    for table in (use.table for use in plan.tenants.uses):
        if tenant := tenants[table.storage_id]:
            assert tenant.vshard == codec_of(table).tenant_vshard(tenant.values)
            found.add(f"{table.name}{tenant.values[0]}")
    return " ".join(sorted(found))


@pytest.mark.parametrize("text", CASES)
def test_a_table_is_confined_only_if_no_other_tenants_row_matters(session, text):
    assert confined(session, text) == CASES[text]


def test_a_setting_does_not_confine_a_cursor(session):
    assert confined(session, "SELECT * FROM g, a WHERE a.t = 1", runs_now=False) == "a1"
