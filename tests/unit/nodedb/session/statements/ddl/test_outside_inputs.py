"""Indexes, checks, generated columns and partitions follow a change of their outside inputs."""

import re

import pytest

from nodedb.server.cron.outdated_keys import OutdatedKeys
from sql.catalog.descriptor import Table
from sql.catalog.key_versions import outside_inputs
from sql.catalog.key_versions.key_changes import computes_alike, key_rules
from sql.catalog.key_versions.outside_inputs import OUTSIDE_INPUTS, OutsideInput
from sql.errors import ExclusionViolation, LockNotAvailable
from sql.types.times import timezone
from tests.unit.nodedb.session.earlier_definitions import define_at, hold
from tests.unit.nodedb.session.session_world import Sessions, User
from tests.unit.nodedb.session.statements.ddl.test_outdated_keys import (
    OUTDATED,
    alerts,
    begin_renewal,
    is_trusted_wrongly,
)
from tests.unit.nodedb.txn.simulation import Task

LOCAL = "(at AT TIME ZONE 'America/Vancouver')"
VANCOUVER = "time zones:America/Vancouver"
WINTER, SUMMER = "'2026-12-01 20:00Z'", "'2026-07-01 20:00Z'"
FUNCTION = "CREATE OR REPLACE FUNCTION {}(at timestamptz) RETURNS timestamp IMMUTABLE "
GENERATED = f"local timestamp GENERATED ALWAYS AS {LOCAL} STORED"


def tables(user: User) -> dict[str, Table]:
    return {each.name: each for each in user.context.node.metadata.catalog.all(Table)}


def index_ids(user: User) -> dict[str, int]:
    return {i.name: i.index_id for each in tables(user).values() for i in each.indexes}


def restart(user: User) -> None:
    """Make new descriptors, because what a process has concluded is kept with them."""
    for name in tables(user):
        user.run(f"COMMENT ON TABLE {name} IS 'restarted'")


@pytest.fixture
def user() -> User:
    made = Sessions().user()
    made.run("SET enable_seqscan = off")
    return made


@pytest.fixture
def reinstall(user, monkeypatch):
    """Vancouver has a winter time at first. The returned function abolishes it."""
    read, stand_ins = timezone._rules, {"America/Vancouver": "America/Los_Angeles"}
    monkeypatch.setattr(timezone, "_rules", lambda name: read(stand_ins.get(name, name)))

    def forget() -> None:
        for name in ("find_zone", "named_zone", "session_zone", "rules_version"):
            getattr(timezone, name).cache_clear()

    def change(like: str = "America/Phoenix") -> None:
        stand_ins["America/Vancouver"] = like
        forget()
        restart(user)

    forget()
    yield change
    forget()


@pytest.mark.quick_sample(5)
@pytest.mark.parametrize(
    ("definition", "labels"),
    [
        (f"({LOCAL})", [VANCOUVER]),
        (f"(s) WHERE {LOCAL} > '2020-01-01'", [VANCOUVER]),
        ("((at AT TIME ZONE 'msk'))", ["time zones:Europe/Moscow"]),
        ("((at AT TIME ZONE s))", ["time zones"]),
        ("((at AT TIME ZONE 'UTC'), (at AT TIME ZONE 'PST'), at)", []),
        ("(standard(at))", [VANCOUVER]),
        ("(nested(at))", [VANCOUVER]),
        ("((@@@ at))", [VANCOUVER]),
        ("(by_setting(at))", [VANCOUVER]),
        ("(computed(at))", ["time zones"]),
        ("(lower(s))", ["unicode"]),
        ("USING gin (to_tsvector('english', s))", ["stemmers", "unicode"]),
        ("(at) WHERE german < 'm'", ["collations:de"]),
        ("(at) WHERE s COLLATE \"de-x-icu\" BETWEEN 'a' AND 'b'", ["collations:de"]),
        ("(at) WHERE german = 'm' AND length(german) > 1", []),
    ],
)
def test_an_index_records_what_it_uses(user: User, definition: str, labels: list[str]) -> None:
    user.run(f"""{FUNCTION.format("standard")} RETURN {LOCAL};
        {FUNCTION.format("nested")} LANGUAGE plpgsql AS 'BEGIN RETURN public.Standard(at); END';
        {FUNCTION.format("by_setting")} SET timezone = 'America/Vancouver' RETURN at::timestamp;
        {FUNCTION.format("computed")} LANGUAGE sql AS $$ SELECT timezone('Asia/' || 'Baku', at) $$;
        CREATE OPERATOR @@@ (rightarg = timestamptz, function = nested);
        CREATE TABLE t (at timestamptz, s text, german text COLLATE "de-x-icu");
        CREATE INDEX ON t {definition}""")
    (index,) = tables(user)["t"].indexes
    assert list(dict(index.outside_inputs.versions)) == labels
    assert user.run(OUTDATED) == []


def test_an_index_records_geos_and_proj_only_if_it_computes_with_them(user: User) -> None:
    user.run("""CREATE EXTENSION postgis; CREATE TABLE plain (g geometry); CREATE TABLE t (g geometry);
        CREATE INDEX ON plain USING gist (g); CREATE INDEX ON plain (ST_X(g));
        CREATE INDEX ON t (ST_IsValid(g)); CREATE INDEX ON t USING gist (ST_Transform(g, 3857));
        CREATE INDEX ON t (ST_Area(g::geography))""")
    plain, computed = tables(user)["plain"], tables(user)["t"]
    indexes = *plain.indexes, *computed.indexes
    labels = [list(dict(each.outside_inputs.versions)) for each in indexes]
    assert labels == [[], [], ["GEOS"], ["PROJ"], ["GEOS", "PROJ"]]
    without_extra = re.sub(r"\[(GEOS|PROJ) [^]]*", r"[\1 ", key_rules())
    assert computes_alike(without_extra, plain)
    assert not computes_alike(without_extra, computed)


@pytest.mark.parametrize("version", [14, 19, 20])
def test_only_indexes_with_other_keys_are_rebuilt(user: User, reinstall, version: int) -> None:
    define_at(
        version,
        user,
        f"""CREATE TABLE t (id int PRIMARY KEY, at timestamptz);
        CREATE UNIQUE INDEX moved ON t ({LOCAL}); CREATE INDEX summer ON t ({LOCAL}) WHERE id = 2;
        CREATE INDEX tokyo ON t USING gin ((ARRAY[at AT TIME ZONE 'Asia/Tokyo']));
        CREATE INDEX utc ON t ((at AT TIME ZONE 'UTC'));
        INSERT INTO t VALUES (1, {WINTER}), (2, {SUMMER})""",
    )
    before, look_up = index_ids(user), f"SELECT id FROM t WHERE {LOCAL} = '2026-12-01 13:00'"
    reinstall()
    assert user.run(OUTDATED) == [("moved",), ("summer",)] + [("tokyo",)] * (version < 20)
    assert user.run(look_up) == [(1,)]
    assert user.fails(f"INSERT INTO t VALUES (3, {WINTER})").startswith("23505")
    assert user.run("INSERT INTO t VALUES (3, '2026-12-01 19:00Z')") == "INSERT 0 1"
    begin_renewal(user)
    assert user.run(OUTDATED) == alerts(user) == []
    assert [name for name, number in index_ids(user).items() if number != before[name]] == ["moved"]
    assert "moved" in str(user.run(f"EXPLAIN {look_up}"))
    assert user.run(look_up) == [(1,)]


def test_the_renewal_of_unknown_inputs_waits_for_the_cluster_version(user, monkeypatch) -> None:
    hold(user, 21)
    with monkeypatch.context() as earlier:
        earlier.setattr("sql.ddl.keys.key_collations.NO_INPUTS", None)
        earlier.setattr("nodedb.session.statements.ddl.recorded_inputs.may_differ", lambda _: False)
        user.run(f"""{FUNCTION.format("f")} RETURN {LOCAL};
            CREATE FUNCTION g(s text) RETURNS text IMMUTABLE RETURN lower(s);
            CREATE TABLE t (at timestamptz, s text); CREATE INDEX ON t (lower(s));
            CREATE INDEX zoned ON t (f(at)); CREATE INDEX cased ON t (g(s))""")
    before = index_ids(user)
    assert user.run(OUTDATED) == [("cased",), ("zoned",)]
    begin_renewal(user, 21)
    settled = tables(user)
    user.pass_time(20)
    assert (user.run(OUTDATED), tables(user)) == ([("cased",), ("zoned",)], settled)
    hold(user, 22)
    user.pass_time(2)
    assert user.run(OUTDATED) == []
    assert index_ids(user)["t_lower_idx"] == before["t_lower_idx"]


def test_an_index_without_a_record_of_its_inputs_is_unchecked(user: User) -> None:
    define_at(
        14,
        user,
        f"""CREATE TABLE t (at timestamptz, n int); CREATE INDEX local ON t ({LOCAL});
        CREATE INDEX next ON t ((n + 1))""",
    )
    reasons = user.run("SELECT index_name, reason FROM nodedb_internal.outdated_indexes")
    assert reasons == [("local", "unchecked")]


def test_duplicates_are_named_and_kept(user: User, reinstall) -> None:
    user.run(f"""CREATE TABLE t (id int PRIMARY KEY, at timestamptz);
        CREATE UNIQUE INDEX daily ON t (({LOCAL}::date));
        INSERT INTO t VALUES (1, '2026-12-01 07:30Z'), (2, {WINTER})""")
    reinstall()
    begin_renewal(user)
    assert "index daily of table public.t has duplicates: (id, at)=('1'," in alerts(user)[0]
    assert user.run(f"SELECT id FROM t WHERE {LOCAL}::date = '2026-12-01'") == [(1,), (2,)]
    user.run("DELETE FROM t WHERE id = 1")
    user.pass_time(10)
    assert user.run(OUTDATED) == alerts(user) == []


@pytest.mark.parametrize(
    "write", [f"INSERT INTO t VALUES (2, {SUMMER})", "DELETE FROM t WHERE id=1"]
)
def test_a_write_waits_until_no_node_reads_the_index(user: User, reinstall, write: str) -> None:
    user.run(f"""CREATE TABLE t (id int PRIMARY KEY, at timestamptz);
        CREATE UNIQUE INDEX ON t ({LOCAL}); INSERT INTO t VALUES (1, {WINTER})""")
    reinstall()
    holder = user.sessions.user()
    holder.run("BEGIN; LOCK t IN ROW EXCLUSIVE MODE")
    OutdatedKeys(user.sessions.manager, lambda: False).run()
    writing = user.start(write)
    user.pass_time(2)
    assert holder.run("SELECT id FROM t") == [(1,)]
    holder.run("COMMIT")
    user.pass_time(10)
    assert writing.result().endswith(" 1")
    assert tables(user)["t"].indexes[0].outside_inputs.is_mixed


@pytest.mark.parametrize(
    ("definition", "alert"),
    [
        (f"(at timestamptz CHECK (extract(hour FROM {LOCAL}) < 13))", "break the check t_at_check"),
        (
            f"(at timestamptz); ALTER TABLE t ADD CHECK (extract(hour FROM {LOCAL}) < 13)",
            "break the check t_at_check",
        ),
        ("(at morning)", "break the check morning_check"),
        (
            f"""(at timestamptz) PARTITION BY LIST (extract(hour FROM {LOCAL}));
            CREATE TABLE noon PARTITION OF t FOR VALUES IN (12);
            CREATE TABLE rest PARTITION OF t DEFAULT""",
            "belong in another partition",
        ),
        (f"(at timestamptz, {GENERATED} CHECK (local::time < '13:00'))", "would get another local"),
        (f"(at timestamptz, {GENERATED} REFERENCES hours)", "would get another local"),
    ],
)
def test_rows_at_fault_are_found_and_named(user, reinstall, definition: str, alert: str) -> None:
    user.run(f"""CREATE DOMAIN morning AS timestamptz
            CHECK (extract(hour FROM VALUE AT TIME ZONE 'America/Vancouver') < 13);
        CREATE TABLE hours (h timestamp PRIMARY KEY); INSERT INTO hours VALUES ('2026-12-01 12:00');
        CREATE TABLE t {definition}; INSERT INTO t VALUES ({WINTER});
        SET constraint_exclusion = on""")
    reinstall()
    assert user.run(f"SELECT count(*) FROM t WHERE extract(hour FROM {LOCAL}) = 13") == [(1,)]
    begin_renewal(user)
    (found,) = alerts(user)
    assert alert in found
    user.run("UPDATE t SET at = at - interval '1 hour'")
    user.pass_time(10)
    assert alerts(user) == []
    assert not tables(user)["t"].outside_inputs.is_mixed


@pytest.mark.parametrize("constraint", ["", "UNIQUE", "PRIMARY KEY"])
def test_a_generated_column_is_computed_again(user: User, reinstall, constraint: str) -> None:
    user.run(f"""CREATE TABLE t (at timestamptz, {GENERATED} {constraint});
        INSERT INTO t SELECT {WINTER}::timestamptz + n * interval '1h' FROM generate_series(1, 300) n;
        CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''no''; END';
        CREATE TRIGGER refuse BEFORE UPDATE ON t FOR EACH ROW EXECUTE FUNCTION refuse()""")
    reinstall()
    right = f"SELECT count(*) FROM t WHERE local = {LOCAL} AND local > '2000-01-01'"
    assert user.run(right) == [(0,)]
    begin_renewal(user)
    assert (user.run(right), alerts(user)) == ([(300,)], [])


def test_a_renewal_runs_code_as_the_owner(user: User, reinstall) -> None:
    user.run(f"""CREATE ROLE keeper; GRANT CREATE ON SCHEMA public TO keeper; SET ROLE keeper;
        {FUNCTION.format("f")} LANGUAGE plpgsql AS
          $$ BEGIN ASSERT current_user = 'keeper'; RETURN {LOCAL}; END $$;
        CREATE DOMAIN moment AS timestamp CHECK (f(VALUE AT TIME ZONE 'UTC') > '2000-01-01');
        CREATE TABLE t (at timestamptz CHECK (f(at) > '2000-01-01'),
          local moment GENERATED ALWAYS AS (f(at)) STORED);
        INSERT INTO t VALUES ({WINTER})""")
    user.run("CREATE UNIQUE INDEX ON t (f(at))")
    user.run("RESET ROLE")
    reinstall()
    assert user.run(OUTDATED) != []
    begin_renewal(user)
    assert user.run(f"SELECT local = {LOCAL} FROM t") == [(True,)]
    assert (user.run(OUTDATED), alerts(user)) == ([], [])


def test_a_function_that_is_not_immutable_overwrites_nothing(user: User, reinstall) -> None:
    user.run(f"""{FUNCTION.format("f")} RETURN {LOCAL} + random() * interval '1 year';
        CREATE TABLE t (at timestamptz, local timestamp GENERATED ALWAYS AS (f(at)) STORED);
        INSERT INTO t VALUES ({WINTER})""")
    before = user.run("TABLE t")
    reinstall()
    begin_renewal(user)
    assert "would get another local" in alerts(user)[0]
    assert user.run("TABLE t") == before


def test_a_replaced_function_brings_its_inputs(user: User) -> None:
    user.run(f"""{FUNCTION.format("f")} RETURN at AT TIME ZONE 'UTC';
        CREATE TABLE t (at timestamptz); CREATE INDEX ON t (f(at))""")
    begin_renewal(user)
    user.run(f"{FUNCTION.format('f')} RETURN {LOCAL}")
    user.pass_time(2)
    assert user.run(OUTDATED) == []
    assert list(dict(tables(user)["t"].indexes[0].outside_inputs.versions)) == [VANCOUVER]


@pytest.mark.parametrize(
    ("name", "definition"),
    [
        ("unicode", "(upper(s))"),
        ("stemmers", "USING gin (to_tsvector('english', s))"),
        ("collations", "(s) WHERE s COLLATE \"de-x-icu\" > 'a'"),
        ("digests", "(md5(s))"),
    ],
)
def test_each_input_is_one_declaration(user, monkeypatch, name: str, definition: str) -> None:
    declared = [*OUTSIDE_INPUTS, OutsideInput("digests", lambda: "1", "md5")]
    monkeypatch.setattr(outside_inputs, "OUTSIDE_INPUTS", declared)
    user.run(f"""CREATE TABLE t (s text); CREATE INDEX ON t (length(s));
        CREATE INDEX i ON t {definition}; INSERT INTO t VALUES ('words')""")
    at = [each.name for each in declared].index(name)
    declared[at] = declared[at]._replace(release=lambda: "newer", part_version=None)
    restart(user)
    assert user.run("TABLE nodedb_internal.outdated_indexes") == [("public", "i", name)]
    begin_renewal(user)
    assert user.run(OUTDATED) == []


@pytest.mark.parametrize("word", ["sars-cov-", "a.com:", "/usr/lib/", "a.@b.com", "1.e5"])
def test_an_alert_names_a_column_with_an_earlier_parsers_words(user: User, word: str) -> None:
    define_at(
        14,
        user,
        f"""CREATE TABLE t (id int PRIMARY KEY, body text, words tsvector);
        INSERT INTO t VALUES (1, '{word} a.com/b-c- a.com/d/', array_to_tsvector('{{{word}}}'));
        CREATE TRIGGER fill BEFORE UPDATE ON t FOR EACH ROW
            EXECUTE FUNCTION tsvector_update_trigger(words, 'pg_catalog.english', body)""",
    )
    begin_renewal(user)
    assert "table public.t have words in column words" in alerts(user)[0]
    user.run("UPDATE t SET body = body")
    user.pass_time(10)
    assert alerts(user) == []


def wait_for(user: User, task: Task) -> None:
    for _ in range(30):
        if not task.done:
            user.pass_time(0.5)


def open_writer(user: User) -> User:
    """Begin to set indexes aside while another transaction has written to ``t``."""
    holder = user.sessions.user()
    holder.run("BEGIN; LOCK t IN ROW EXCLUSIVE MODE")
    OutdatedKeys(user.sessions.manager, lambda: False).run()
    return holder


@pytest.mark.parametrize(
    "definition",
    [
        f"(at timestamptz); CREATE INDEX ON t ({LOCAL})",
        f"(at timestamptz CHECK ({LOCAL} > '2000-01-01'), {GENERATED})",
        f"(at timestamptz) PARTITION BY RANGE ({LOCAL}); CREATE TABLE p PARTITION OF t DEFAULT",
    ],
)
def test_only_a_constraint_waits_for_earlier_writers(user, reinstall, definition: str) -> None:
    hold(user, 21)
    user.run(f"CREATE TABLE t {definition}")
    reinstall()
    assert is_trusted_wrongly(user)
    holder = open_writer(user)
    writing = holder.start(f"INSERT INTO t VALUES ({WINTER})")
    wait_for(user, writing)
    assert writing.result() == "INSERT 0 1"
    assert not is_trusted_wrongly(user)


@pytest.mark.parametrize(
    ("write", "is_refused"),
    [
        ("UPDATE t SET note = 'new'", False),
        ("INSERT INTO other SELECT at FROM t", False),
        ("UPDATE t SET at = at + interval '1 day'", True),
        ("UPDATE t SET id = 2", True),
        ("UPDATE t SET live = false", True),
        ("WITH gone AS (DELETE FROM t RETURNING at) INSERT INTO other TABLE gone", True),
        ("DELETE FROM parent", True),
    ],
)
def test_a_write_that_makes_no_key_is_not_refused(user, reinstall, write: str, is_refused) -> None:
    hold(user, 21)
    user.run(f"""CREATE TABLE other (at timestamptz); CREATE TABLE parent (id int PRIMARY KEY);
        CREATE TABLE t (id int PRIMARY KEY REFERENCES parent ON DELETE CASCADE,
            at timestamptz CHECK ({LOCAL} > '2000-01-01'), live bool, note text);
        CREATE UNIQUE INDEX ON t ({LOCAL}) WHERE live; INSERT INTO parent VALUES (1), (2);
        INSERT INTO t VALUES (1, {WINTER}, true); SET lock_timeout = '10s'""")
    reinstall()
    open_writer(user)
    writing = user.start(write)
    wait_for(user, writing)
    if is_refused:
        with pytest.raises(LockNotAvailable, match="outdated keys"):
            writing.result()
    else:
        assert writing.result().endswith(" 1")
    reinstall("America/Los_Angeles")
    look_up = f"SELECT id FROM t WHERE live AND {LOCAL} = '2026-12-01 12:00'"
    assert "Index" in str(user.run(f"EXPLAIN {look_up}"))
    assert user.run(look_up) == [(1,)]


@pytest.mark.parametrize("version", [19, 20])
def test_writers_of_an_exclusion_constraint_meet_under_other_zones(
    user, reinstall, version
) -> None:
    define_at(version, user, f"CREATE TABLE t (at timestamptz, EXCLUDE ({LOCAL} WITH =))")
    first, write = user.sessions.user(), f"INSERT INTO t VALUES ({WINTER})"
    reinstall()
    OutdatedKeys(user.sessions.manager, lambda: False).run()
    user.pass_time(1)
    first.run(f"BEGIN; {write}")
    reinstall("America/Los_Angeles")
    writing = user.start(write)
    assert not writing.done
    first.run("COMMIT")
    with pytest.raises(ExclusionViolation):
        writing.result()


def test_ddl_under_a_weak_lock_sets_no_constraint_aside(user: User, reinstall) -> None:
    user.run(f"""CREATE TABLE t (at timestamptz); CREATE UNIQUE INDEX ON t ({LOCAL});
        ALTER TABLE t ADD CONSTRAINT known CHECK (at IS NOT NULL) NOT VALID""")
    reinstall()
    user.run("ALTER TABLE t VALIDATE CONSTRAINT known")
    assert is_trusted_wrongly(user)
    user.run("ALTER TABLE t ADD note text")
    assert not is_trusted_wrongly(user)


def test_right_entries_do_not_hide_rows_that_conflict(user, reinstall, monkeypatch) -> None:
    async def no_conflict(*_arguments) -> None:
        """As on a node with other rules."""

    user.run(f"CREATE TABLE t (at timestamptz, EXCLUDE ({LOCAL} WITH =))")
    with monkeypatch.context() as other:
        other.setattr("sql.executor.constraints.exclusion.Exclusion._first_conflict", no_conflict)
        user.run(f"INSERT INTO t VALUES ({SUMMER}), ({SUMMER})")
    reinstall()
    begin_renewal(user)
    (found,) = alerts(user)
    assert "has conflicting rows" in found


@pytest.mark.parametrize("rows", [SUMMER, WINTER])
def test_an_exclusion_constraint_is_rebuilt_only_if_it_is_wrong(user, reinstall, rows) -> None:
    user.run(f"""CREATE TABLE t (at timestamptz, EXCLUDE ({LOCAL} WITH =));
        INSERT INTO t VALUES ({rows})""")
    before = index_ids(user)
    reinstall()
    begin_renewal(user)
    assert user.run(OUTDATED) == alerts(user) == []
    assert (index_ids(user) == before) == (rows == SUMMER)


def test_an_unchanged_input_does_not_explain_a_replaced_function(user: User, reinstall) -> None:
    slug = "CREATE OR REPLACE FUNCTION slug(s text) RETURNS text IMMUTABLE LANGUAGE sql AS"
    user.run(f"""{slug} 'SELECT lower(s)';
        CREATE TABLE t (at timestamptz, s text, link text GENERATED ALWAYS AS (slug(s)) STORED,
            {GENERATED});
        INSERT INTO t VALUES ({WINTER}, 'A B'); {slug} $$ SELECT lower(replace(s, ' ', '-')) $$""")
    reinstall()
    begin_renewal(user)
    assert user.run("SELECT link, local::time::text FROM t") == [("a b", "13:00:00")]
    assert "would get another link" in alerts(user)[0]
