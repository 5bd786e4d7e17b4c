"""Schedules, pg_cron and collections on real processes, alone and in a cluster."""

import itertools
from collections.abc import Iterator
from pathlib import Path

import psycopg
import pytest
from psycopg import errors

from tests.lib.cluster_process import query, running_cluster, wait_for
from tests.lib.node_process import NodeProcess

SECONDS = 30
OBJECTS = """
SELECT (SELECT count(*) FROM [SHOW COLLECTIONS]), (SELECT count(*) FROM [SHOW SCHEDULES]),
       (SELECT count(*) FROM pg_proc WHERE proname = 'stamp'),
       (SELECT count(*) FROM pg_trigger WHERE tgname = 'stamp')
"""
DEFINITIONS = """
CREATE COLLECTION ticks FIELDS (second bigint, stamped boolean);
CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN NEW.document := NEW.document || '{"stamped": true}'; RETURN NEW; END $$;
CREATE TRIGGER stamp BEFORE INSERT ON ticks FOR EACH ROW EXECUTE FUNCTION stamp();
CREATE SCHEDULE tick CRON '1 second' AS BEGIN
    INSERT INTO ticks (document) VALUES (jsonb_build_object(
        'second', extract(epoch FROM current_setting('cron.scheduled_at')::timestamptz)::bigint));
    PERFORM pg_sleep(0.3);
END
"""


@pytest.mark.parametrize("groups", ["1", "3"])
def test_objects_come_and_go_on_all_nodes_and_runs_outlive_the_leader(
    tmp_path: Path, groups: str
) -> None:
    with running_cluster(tmp_path, 3, "--num-groups", groups) as cluster:
        leader = cluster.leader()
        one, other = (node for node in cluster.nodes if node is not leader)

        def everywhere(count: int) -> bool:
            return all(query(node, OBJECTS) == [(count,) * 4] for node in cluster.running())

        def seconds() -> list[int]:
            rows = query(other, "SELECT second FROM ticks WHERE second > 0 AND stamped")
            return sorted(second for (second,) in rows)

        query(one, DEFINITIONS)
        wait_for(lambda: everywhere(1), SECONDS, "the objects")
        inserted = """INSERT INTO ticks VALUES ('a', '{"second": 0}') RETURNING second, stamped"""
        assert query(other, inserted) == [(0, True)]
        before = len(wait_for(seconds, SECONDS, "a run"))
        wait_for(
            lambda: query(one, "SHOW SCHEDULE HISTORY tick")[0][5] == "running", SECONDS, "a run"
        )
        leader.kill()
        wait_for(lambda: len(seconds()) >= before + 3, SECONDS, "runs at the new leader")
        assert {b - a for a, b in itertools.pairwise(seconds())} == {1}
        query(other, "DROP SCHEDULE tick; DROP COLLECTION ticks; DROP FUNCTION stamp")
        wait_for(lambda: everywhere(0), SECONDS, "the end of the objects")


def test_collections(node: NodeProcess) -> None:
    run = node.connect().execute
    run("CREATE COLLECTION people FIELDS (age int CHECK (age >= 0), tags jsonb, s char(2))")
    run("CREATE COLLECTION IF NOT EXISTS people; CREATE TABLE plain (id int PRIMARY KEY)")
    run("CREATE COLLECTION fixed TYPE DOCUMENT STRICT (code int PRIMARY KEY, name varchar(5))")
    run("""INSERT INTO people (document) VALUES ('{"age": 41, "tags": ["a"], "more": 1}')""")
    assert run("SELECT age + 1, tags, length(id) FROM people").fetchall() == [(42, ["a"], 36)]
    assert [row[0] for row in run("SHOW COLLECTIONS")] == ["fixed", "people"]
    assert run("DESCRIBE fixed").fetchall() == [
        ("code", "integer", "false"),
        ("name", "character varying(5)", "true"),
    ]
    run("CREATE VIEW ages AS SELECT age FROM people")
    for text, error in (
        ("""INSERT INTO people VALUES ('b', '{"age": "old"}')""", errors.InvalidTextRepresentation),
        ("""UPDATE people SET document = '{"age": -1}'""", errors.CheckViolation),
        ("""UPDATE people SET document = '{"s": "long"}'""", errors.StringDataRightTruncation),
        ("CREATE COLLECTION dated FIELDS (day date)", errors.InvalidObjectDefinition),
        ("CREATE COLLECTION alike (LIKE plain)", errors.FeatureNotSupported),
        ("CREATE COLLECTION plain", errors.DuplicateTable),
        ("DROP COLLECTION plain", errors.WrongObjectType),
        ("DROP COLLECTION nothing", errors.UndefinedTable),
        ("DROP COLLECTION people", errors.DependentObjectsStillExist),
    ):
        with pytest.raises(error):
            run(text)
    run("DROP COLLECTION IF EXISTS nothing, people, fixed CASCADE")
    assert run("SHOW COLLECTIONS").fetchall() == []


@pytest.fixture
def cron(connection: psycopg.Connection) -> Iterator[psycopg.Connection]:
    connection.execute("CREATE EXTENSION pg_cron; CREATE ROLE cron_user")
    yield connection
    connection.execute("RESET ROLE; DROP EXTENSION pg_cron; DROP ROLE cron_user")
    assert connection.execute("SHOW SCHEDULES").fetchall() == []


def test_a_job_of_pg_cron(node: NodeProcess, cron: psycopg.Connection) -> None:
    run = cron.execute
    (job,) = run("SELECT cron.schedule('job', '@yearly', 'SELECT')").fetchone()
    again = "SELECT cron.schedule_in_database('job', '1 seconds', 'SELECT 1', 'postgres')"
    assert run(again).fetchone() == (job,)
    ended = "SELECT runid, database, return_message FROM cron.job_run_details WHERE job_pid > 0"
    run_id, *rest = wait_for(lambda: run(ended).fetchone(), SECONDS, "a run")
    assert rest == ["postgres", "1 row"]
    run("UPDATE cron.job SET active = false")
    run("SELECT cron.alter_job(%s, schedule := '0 3 * * *')", (job,))
    jobs = run("SELECT jobid, jobname, schedule, active FROM cron.job").fetchall()
    assert jobs == [(job, "job", "0 3 * * *", False)]
    for count in (1, 0):
        assert run("DELETE FROM cron.job_run_details WHERE runid = %s", (run_id,)).rowcount == count
    assert node.metric('nodedb_schedule_runs_total{status="succeeded"}') >= 1
    assert run("SELECT cron.unschedule('job')").fetchone() == (True,)


def test_each_role_has_jobs_of_its_own(cron: psycopg.Connection) -> None:
    run = cron.execute
    schedule = "SELECT cron.schedule('job', '@yearly', 'SELECT')"
    (job,) = run(schedule).fetchone()
    run("GRANT USAGE ON SCHEMA cron TO cron_user; SET ROLE cron_user")
    run(f"{schedule}; SELECT cron.schedule('@yearly', 'SELECT')")
    jobs = run("SELECT jobname, username FROM cron.job").fetchall()
    assert jobs == [("job", "cron_user"), (None, "cron_user")]
    with pytest.raises(errors.UndefinedObject):
        run("SELECT cron.unschedule(%s)", (job,))
    with pytest.raises(errors.InsufficientPrivilege):
        run("SELECT cron.schedule_in_database('x', '@daily', 'SELECT', 'nodedb', 'nodedb')")


def test_a_schema_named_cron_stays_the_users(connection: psycopg.Connection) -> None:
    with connection.transaction(force_rollback=True):
        connection.execute("CREATE SCHEMA cron; CREATE TABLE cron.mine AS SELECT 1")
        connection.execute("CREATE EXTENSION pg_cron; TABLE cron.job; DROP EXTENSION pg_cron")
        assert connection.execute("TABLE cron.mine").fetchall() == [(1,)]
        connection.execute("CREATE ROLE cron_owner; ALTER SCHEMA cron OWNER TO cron_owner")
        with pytest.raises(errors.DuplicateSchema):
            connection.execute("CREATE EXTENSION pg_cron")
