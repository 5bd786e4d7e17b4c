"""Which statements may take a snapshot without the oracle, and of which tables (rule 100)."""

from __future__ import annotations

import pytest

from nodedb.runtime.memory import UNLIMITED
from nodedb.runtime.sized_cache import SizedCache
from nodedb.session.plans.plan_cache import PlanCache, as_dml
from tests.unit.nodedb.session.session_world import Sessions

SCHEMA = [
    "CREATE TABLE parent (id serial PRIMARY KEY, name text UNIQUE)",
    "CREATE TABLE child (id int PRIMARY KEY, parent_id int REFERENCES parent ON DELETE CASCADE)",
    "CREATE VIEW family AS SELECT c.id, name FROM child c JOIN parent p ON p.id = parent_id",
    "CREATE TABLE parts (id int PRIMARY KEY) PARTITION BY RANGE (id)",
    "CREATE TABLE low PARTITION OF parts FOR VALUES FROM (0) TO (10)",
    "CREATE TABLE high PARTITION OF parts FOR VALUES FROM (10) TO (20)",
    "CREATE FUNCTION counted() RETURNS int STABLE LANGUAGE plpgsql"
    " AS 'BEGIN RETURN (SELECT count(*) FROM child); END'",
    "CREATE FUNCTION noted() RETURNS trigger STABLE LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END'",
    "CREATE TABLE watched (id int PRIMARY KEY)",
    "CREATE TRIGGER noting BEFORE INSERT ON watched FOR EACH ROW EXECUTE FUNCTION noted()",
    "CREATE TRIGGER noting BEFORE INSERT ON high FOR EACH ROW EXECUTE FUNCTION noted()",
    "CREATE FUNCTION recounted() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN counted(); END'",
    "CREATE FUNCTION inlined() RETURNS int LANGUAGE sql AS 'SELECT counted()'",
    "CREATE FUNCTION step(int, int) RETURNS int STABLE LANGUAGE sql AS 'SELECT max(id) FROM child'",
    "CREATE AGGREGATE stepped(int) (sfunc = step, stype = int)",
    "CREATE FUNCTION logging() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END'",
    "CREATE TABLE logged (id int DEFAULT recounted())",
    "CREATE TRIGGER logging AFTER INSERT OR UPDATE ON logged EXECUTE FUNCTION logging()",
    "CREATE TABLE picky (id int)",
    "CREATE TRIGGER logging AFTER INSERT ON picky WHEN (counted() > 0) EXECUTE FUNCTION logging()",
    "CREATE TABLE checked (id int PRIMARY KEY CHECK (id < counted()))",
    "CREATE DOMAIN few AS int CHECK (VALUE < counted())",
    "CREATE TABLE ruled (id int)",
    "CREATE RULE copied AS ON INSERT TO ruled DO ALSO DELETE FROM child",
    "CREATE TABLE guarded (id int)",
    "ALTER TABLE guarded ENABLE ROW LEVEL SECURITY",
    "CREATE POLICY some_rows ON guarded USING (id IN (SELECT id FROM child))",
    "CREATE POLICY few_rows ON guarded FOR INSERT WITH CHECK (id < counted())",
    "CREATE ROLE reader",
    "SET ROLE reader",
]
CASES = {
    "SELECT * FROM parent WHERE name = 'a'": "parent",
    "SELECT (SELECT count(*) FROM child WHERE parent_id = p.id), now() FROM parent p": "child parent",
    "SELECT * FROM family": "child parent",
    "SELECT * FROM parts": "high low",
    "SELECT * FROM guarded": "child guarded",
    "SELECT * FROM watched": "watched",
    "SELECT * FROM child FOR SHARE": "child",
    "SELECT * FROM checked": "checked",
    "UPDATE parent SET name = 'b' WHERE id > 3": "parent",
    "DELETE FROM parent": "parent",
    "INSERT INTO child SELECT id, id FROM parent": "child parent",
    "INSERT INTO parent VALUES (1, 'a') ON CONFLICT (name) DO UPDATE SET id = 2": "parent",
    "MERGE INTO child USING (VALUES (1)) v (n) ON id = n WHEN MATCHED THEN DELETE": "child",
    "INSERT INTO parent (name) VALUES ('a'), ('b') RETURNING id": "",
    "INSERT INTO child VALUES (1, 1)": "",
    "SELECT nextval('parent_id_seq')": "",
    "SELECT recounted()": "",
    "SELECT * FROM recounted()": "",
    "SELECT recounted() FROM parent": "parent",
    "INSERT INTO logged DEFAULT VALUES": "",
    "UPDATE logged SET id = 1": "logged",
    "DELETE FROM guarded": "child guarded",
    "INSERT INTO guarded VALUES (1)": None,
    "INSERT INTO picky VALUES (1)": None,
    "SELECT recounted() + counted()": None,
    "SELECT inlined()": None,
    "SELECT stepped(id) FROM parent": None,
    "SELECT counted() FROM parent": None,
    "SELECT id::few FROM parent": None,
    "INSERT INTO watched VALUES (1)": None,
    "INSERT INTO parts VALUES (1)": None,
    "SELECT count(*) FROM ONLY parts": None,
    "DELETE FROM ONLY parts": None,
    "WITH gone AS (INSERT INTO watched VALUES (1) RETURNING id) SELECT * FROM gone": None,
    "INSERT INTO checked VALUES (1)": None,
    "INSERT INTO ruled VALUES (1)": None,
    "SELECT * FROM parent, pg_class": None,
    "SELECT * FROM parent_id_seq": None,
    "SELECT lo_get(id) FROM parent": None,
    "SELECT pg_export_snapshot() FROM parent": None,
    "SELECT table_to_xml('child', true, true, '') FROM parent": None,
    "SELECT * FROM parent, ts_stat('SELECT to_tsvector(id::text) FROM child')": None,
    "DELETE FROM parent WHERE CURRENT OF somewhere": None,
}


@pytest.fixture(scope="module")
def session():
    user = Sessions().user()
    for text in SCHEMA:
        user.run(text)
    return user.session.context


@pytest.mark.parametrize("text", CASES)
def test_the_plan_names_all_tables_of_the_snapshot_or_none(session, text):
    cache = PlanCache(SizedCache(UNLIMITED))
    plan = cache.plan(as_dml(cache.parse_one(text)), text, (), session.catalog(), plan_key=None)
    tables = plan.snapshot_tables(session.catalog)
    assert (None if tables is None else " ".join(sorted(t.name for t in tables))) == CASES[text]
