"""An outdated index is not read, keeps its constraint, and is rebuilt while writers go on.

Replacing the indexed function stands for a release that computes other keys.
"""

import random
import re

import pytest

from nodedb.kv.changes import change_log
from nodedb.runtime.held_up import HeldUpWork
from nodedb.server.cron.outdated_keys import OutdatedKeys
from nodedb.txn.rows.writes import key_directory, outdated_entries
from sql.catalog.descriptor import Table
from sql.catalog.key_versions.input_records import InputRecords
from sql.catalog.key_versions.key_changes import KEY_VERSION
from tests.unit.nodedb.session.earlier_definitions import define_at, hold
from tests.unit.nodedb.session.session_world import Sessions, User

KEY = "CREATE OR REPLACE FUNCTION k(n int) RETURNS int IMMUTABLE RETURN "
OUTDATED = "SELECT index_name FROM nodedb_internal.outdated_indexes"
EARLIER_ARRAY = re.compile(r"\{[a-z,]+\}")
"""Accepts ``{a,}``, as release 267f1499 did under Python 3.11.2."""


def begin_renewal(user: User, version: int = KEY_VERSION) -> None:
    hold(user, version)
    OutdatedKeys(user.sessions.manager, lambda: True).run()
    user.pass_time(1)


def alerts(user: User) -> list[str]:
    return [each.summary for each in user.sessions.manager.health.alerts.held.values()]


def is_trusted_wrongly(user: User) -> bool:
    catalog = user.context.node.metadata.catalog
    return any(InputRecords(catalog, each).trusted_wrongly() for each in catalog.all(Table))


@pytest.fixture
def user() -> User:
    made = Sessions().user()
    define_at(
        9,
        made,
        f"""{KEY} n + 1; CREATE TABLE t (id int PRIMARY KEY, v int);
        CREATE UNIQUE INDEX by_key ON t (k(v)); INSERT INTO t VALUES (1, 1), (2, 2), (3, 13);
        {KEY} n % 10; SET enable_seqscan = off""",
    )
    return made


def test_indexes_that_no_change_concerns_stay_in_use(user: User) -> None:
    define_at(
        9,
        user,
        """CREATE TYPE mood AS ENUM ('ok'); CREATE TABLE w (s text, m mood, i interval);
        CREATE INDEX ON w (s, i, (s::int + 1), substring(s, 1, 2))
            WHERE s LIKE 'a%' AND m = 'ok'::mood""",
    )
    assert user.run(OUTDATED) == [("by_key",)]


def test_reindex_renews_an_earlier_index(user: User) -> None:
    define_at(9, user, "DROP TABLE t; CREATE TABLE w (s text); CREATE INDEX upper ON w (upper(s))")
    assert user.run(OUTDATED) == [("upper",)]
    user.run("REINDEX DATABASE nodedb")
    assert user.run(OUTDATED) == []


@pytest.mark.parametrize(
    ("definition", "is_outdated"),
    [
        ("USING gin (to_tsvector('english', s))", True),
        ("USING gin (jsonb_to_tsvector('simple', j, '\"all\"'))", True),
        ("(s) WHERE words @@ websearch_to_tsquery('simple', 'a.com: x')", True),
        ("(ts_headline('simple', s, 'x'::tsquery))", True),
        ("(k(length(s)))", True),
        ("USING gin (words)", False),
        ("(lower(s), tsvector_to_array(words)) WHERE words @@ 'x'", False),
    ],
)
def test_version_14_may_have_split_words_otherwise(user, definition, is_outdated) -> None:
    define_at(
        14,
        user,
        f"""DROP TABLE t; CREATE TABLE w (s text, j jsonb, words tsvector);
        CREATE INDEX earlier ON w {definition}""",
    )
    user.run(f"CREATE INDEX later ON w {definition}")
    assert user.run(OUTDATED) == [("earlier",)] * is_outdated
    # All nodes know of the change, so none has to lock the table to tell the others.
    assert not is_trusted_wrongly(user)
    begin_renewal(user)
    assert user.run(OUTDATED) == []


@pytest.mark.parametrize(
    ("definition", "is_outdated"),
    [
        ("USING gin (s gin_trgm_ops)", True),
        ("(s) WHERE s ~* 'i'", True),
        ("(s) WHERE s !~ '(?i)x'", True),
        ("(s) WHERE 'x' ~ s", True),
        ("(s) WHERE s ~ ANY (ARRAY['(?i)i', 'z'])", True),
        ("(s) WHERE s !~ ALL ('{z,(?i)i}')", True),
        ("(s) WHERE s ~ ANY (ARRAY['^x', 'z'])", False),
        ("(regexp_replace(s, 'x', '', 'gi'))", True),
        ("(parse_ident(s))", True),
        ("((json_strip_nulls(s::json) ->> 'a'))", True),
        ("(regexp_replace(s, '\\D', '', 'g'), substring(s, 1, 2)) WHERE s ~ '^x'", False),
    ],
)
def test_version_21_had_other_letters_cases_and_spellings(user, definition, is_outdated) -> None:
    hold(user, 21)
    user.run(f"""DROP TABLE t; CREATE EXTENSION pg_trgm; CREATE TABLE w (s text);
        CREATE INDEX earlier ON w {definition}""")
    hold(user, KEY_VERSION)
    assert user.run(OUTDATED) == [("earlier",)] * is_outdated
    begin_renewal(user)
    assert user.run(OUTDATED) == []


@pytest.mark.quick_sample(8)
@pytest.mark.parametrize(
    ("definition", "is_outdated"),
    [
        ("((s::text[]))", True),
        ("USING gin ((s::varchar[]))", True),
        ("((s::_text))", True),
        ("(_text(s))", True),
        ("((s::tags))", True),
        ("(tags(s))", True),
        ("(s) WHERE cardinality(s::text[]) > 1", True),
        ("((('{' || s || '}')::text[]))", True),
        ("((texts[1]::text[]))", True),
        ("((texts::text::text[]))", True),
        ("((btrim(s)::text[]))", True),
        ("((coalesce(NULL, s)::text[]))", True),
        ("((s::text[]::varchar[]))", True),
        ("(json_value(j, '$' RETURNING text[]))", True),
        ("USING gin (texts)", False),
        ("((numbers::bigint[]))", False),
        ("((texts::int[]), (tagged::varchar[]))", False),
        ("(s) WHERE numbers && '{1}'::int[] AND texts <> '{a}'", False),
        ("(s) WHERE numbers IS DISTINCT FROM NULL::int[]", False),
        ("((string_to_array(s, ',')::int[]))", False),
        ("((ARRAY[s]::varchar[]))", False),
        ("((numbers[1:2]::bigint[]), ((numbers || 1)::bigint[]))", False),
        ("((coalesce(numbers, '{}')::bigint[]), (nullif(texts, '{}')::int[]))", False),
        ("(((CASE WHEN s = '' THEN numbers END)::bigint[]))", False),
        ("(json_value(j, '$' RETURNING int))", False),
    ],
)
def test_version_14_may_have_read_malformed_arrays(user, definition, is_outdated) -> None:
    define_at(
        14,
        user,
        f"""DROP TABLE t; CREATE DOMAIN tags AS text[];
        CREATE TABLE w (s text, j jsonb, texts text[], numbers int[], tagged tags);
        CREATE INDEX earlier ON w {definition}""",
    )
    user.run(f"CREATE INDEX later ON w {definition}")
    assert user.run(OUTDATED) == [("earlier",)] * is_outdated
    begin_renewal(user)
    assert user.run(OUTDATED) == []


@pytest.mark.quick_sample(3)
@pytest.mark.parametrize(
    ("definition", "alert"),
    [
        ("(v text); CREATE UNIQUE INDEX ON w ((v::text[]))", "cannot be renewed: malformed"),
        ("(v text); CREATE INDEX ON w USING gin ((v::text[]))", "cannot be renewed: malformed"),
        ("(v text); CREATE INDEX ON w (v) WHERE v::text[] <> '{}'", "cannot be renewed: malformed"),
        ("(v text CHECK (v::text[] <> '{}'))", "break the check w_v_check"),
        ("(v text CHECK (pg_input_is_valid(v, 'text[]')))", "break the check w_v_check"),
        ("(v listed, value int[])", "break the check listed_check"),
        ("(v text, g text[] GENERATED ALWAYS AS (v::text[]) STORED)", "would get another g"),
        ("(v text, g tags GENERATED ALWAYS AS (v::tags) STORED)", "would get another g"),
        (
            "(v text) PARTITION BY LIST ((v::text[])); CREATE TABLE rest PARTITION OF w DEFAULT",
            "belong in another partition",
        ),
    ],
)
def test_a_row_with_a_malformed_array_can_be_mended(user, monkeypatch, definition, alert) -> None:
    define_at(
        14,
        user,
        f"""DROP TABLE t; CREATE DOMAIN tags AS text[];
        CREATE DOMAIN listed AS text CHECK (VALUE::text[] <> '{{}}');
        CREATE TABLE w {definition}""",
    )
    with monkeypatch.context() as earlier:
        earlier.setattr("sql.types.array._BARE", EARLIER_ARRAY)
        user.run("INSERT INTO w VALUES ('{a,}'), ('{b,}'), ('{c}')")
    begin_renewal(user)
    (found,) = alerts(user)
    assert alert in found
    assert user.run("UPDATE w SET v = '{a}' WHERE v = '{a,}'") == "UPDATE 1"
    assert user.run("DELETE FROM w WHERE v = '{b,}'") == "DELETE 1"
    user.pass_time(10)
    assert alerts(user) == user.run(OUTDATED) == []
    assert user.run("SELECT v FROM w WHERE v::text[] <> '{}' ORDER BY v") == [("{a}",), ("{c}",)]


def test_a_malformed_array_under_an_exclusion_constraint_can_be_deleted(user, monkeypatch) -> None:
    define_at(14, user, "DROP TABLE t; CREATE TABLE w (v text, EXCLUDE ((v::text[]) WITH =))")
    with monkeypatch.context() as earlier:
        earlier.setattr("sql.types.array._BARE", EARLIER_ARRAY)
        user.run("INSERT INTO w VALUES ('{a,}')")
    begin_renewal(user)
    assert "cannot be renewed: malformed" in alerts(user)[0]
    assert user.run("DELETE FROM w") == "DELETE 1"
    user.pass_time(10)
    assert alerts(user) == user.run(OUTDATED) == []
    assert user.fails("INSERT INTO w VALUES ('{a}'), ('{ a }')").startswith("23P01")


@pytest.mark.quick_sample(1)
@pytest.mark.parametrize("seed", range(4))
def test_random_writes_answer_as_with_a_current_index(user: User, seed: int) -> None:
    user.run("CREATE TABLE model (LIKE t INCLUDING ALL); INSERT INTO model TABLE t")
    assert user.run(OUTDATED) == [("by_key",)]
    chance = random.Random(seed)
    forms = (
        "INSERT INTO @ VALUES ({}, {}), ({}, {})",
        "INSERT INTO @ VALUES ({}, {}) ON CONFLICT (k(v)) DO UPDATE SET v = {} RETURNING *",
        "INSERT INTO @ VALUES ({}, {}), ({}, {}) ON CONFLICT DO NOTHING",
        "UPDATE @ SET v = v + {} WHERE id > {}",
        "UPDATE @ SET id = {} WHERE k(v) = {}",
        "DELETE FROM @ WHERE id = {}",
        "SELECT * FROM @ ORDER BY k(v)",
    )
    for step in range(150):
        if step == 120:
            begin_renewal(user)
        text = chance.choice(forms).format(*chance.choices(range(14), k=4))
        tasks = [user.start(text.replace("@", name)) for name in ("t", "model")]
        found, expected = (each.error.sqlstate if each.error else each.result() for each in tasks)
        assert found == expected, text
    assert user.run(OUTDATED) == []


@pytest.mark.parametrize(
    ("first", "value", "is_refused"),
    [("INSERT INTO t VALUES (5, 5)", 15, True), ("DELETE FROM t WHERE id = 3", 3, False)],
)
def test_a_writer_waits_for_the_holder_of_its_key(user, first, value, is_refused) -> None:
    user.run(f"BEGIN; {first}")
    other = user.sessions.user()
    other.run("BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE t")
    waiting = other.start(f"INSERT INTO t VALUES (9, {value})")
    user.run("COMMIT")
    assert waiting.error.sqlstate == "23505" if is_refused else waiting.result() == "INSERT 0 1"


def test_duplicates_stay_until_a_user_removes_them(user: User) -> None:
    user.run(f"{KEY} n % 12")
    begin_renewal(user)
    (alert,) = alerts(user)
    assert "(id, v)=('1', '1'), ('3', '13')" in alert
    assert user.run("SELECT id FROM t WHERE k(v) = 1") == [(1,), (3,)]
    assert user.run("UPDATE t SET v = v") == "UPDATE 3"
    assert user.copy_in_fails("COPY t FROM STDIN", "9\t25\n").startswith("23505")
    user.run("DELETE FROM t WHERE id = 1")
    assert user.fails("INSERT INTO t VALUES (9, 25)").startswith("23505")
    user.pass_time(10)
    assert alerts(user) == user.run(OUTDATED) == []
    assert user.run("SELECT id FROM t WHERE k(v) = 1") == [(3,)]


def test_a_duplicate_that_leaves_does_not_free_the_key_of_one_that_stays(user: User) -> None:
    user.run(f"{KEY} n / 10")
    assert user.fails("UPDATE t SET v = CASE id WHEN 2 THEN 20 ELSE 1 END").startswith("23505")


def test_what_a_check_writes_during_renewal_is_undone(user: User) -> None:
    define_at(
        9,
        user,
        """CREATE TABLE calls (n int);
        CREATE FUNCTION noted(n int) RETURNS bool LANGUAGE sql
            AS 'INSERT INTO calls VALUES (n) RETURNING (SELECT count(*) < 2 FROM calls)';
        CREATE TABLE checked (n int CHECK (noted(n))); INSERT INTO checked VALUES (1), (2)""",
    )
    begin_renewal(user)
    user.pass_time(10)
    assert "break the check" in alerts(user)[0]
    assert user.run("TABLE calls") == [(1,), (2,)]


def test_an_outdated_check_does_not_vouch_for_a_new_partition(user: User) -> None:
    define_at(
        9,
        user,
        f"""CREATE TABLE part (v int CHECK (k(v) IS NOT NULL AND k(v) = 1));
        INSERT INTO part VALUES (11); {KEY} n % 100""",
    )
    user.run("CREATE TABLE whole (v int) PARTITION BY LIST (k(v))")
    attach = "ALTER TABLE whole ATTACH PARTITION part FOR VALUES IN (1)"
    assert user.fails(attach).startswith("23514")


def test_an_index_that_slows_writers_is_renewed_first(user: User) -> None:
    define_at(
        9,
        user,
        """DROP INDEX by_key; CREATE INDEX plain ON t (k(v));
        CREATE TABLE later (v int); CREATE UNIQUE INDEX ON later (k(v))""",
    )
    user.sessions.user().run("BEGIN; SELECT FROM t FOR UPDATE")
    begin_renewal(user)
    assert user.run(OUTDATED) == [("plain",)]


def test_renewal_gives_way_to_ddl(user: User) -> None:
    holder = user.sessions.user()
    holder.run("BEGIN; SELECT FROM t FOR UPDATE")
    begin_renewal(user)
    altering = user.start(f"ALTER TABLE t ADD w int; {OUTDATED}")
    user.pass_time(2)
    holder.run("COMMIT")
    assert altering.result() == [("by_key",)]
    user.pass_time(10)
    assert user.run(OUTDATED) == []
    assert user.run("SELECT id FROM t WHERE k(v) = 3") == [(3,)]


def test_renewal_always_gives_way_and_reports_it(user: User) -> None:
    holder, node = user.sessions.user(), user.context.node
    held_up = node.timers.supervisor.held_up = HeldUpWork(node.clock.monotonic)
    holder.run("BEGIN; SELECT FROM t FOR UPDATE")
    begin_renewal(user)
    for _ in range(7):
        commenting = user.start("COMMENT ON TABLE t IS 'again'")
        user.pass_time(0.5)
        assert commenting.result() == "COMMENT"
        user.pass_time(50)
    assert list(held_up.overdue()) == ["renew the keys of table nodedb.public.t"]
    holder.run("COMMIT")
    user.pass_time(60)
    assert (user.run(OUTDATED), held_up.overdue()) == ([], {})


def test_renewal_stalls_no_writer_behind_a_long_one(user: User) -> None:
    user.sessions.user().run("BEGIN; INSERT INTO t VALUES (5, 5)")
    begin_renewal(user)
    for _ in range(40):
        assert user.start("DELETE FROM t WHERE id = 9").result() == "DELETE 0"
        user.pass_time(0.5)


def test_a_renewals_session_can_close_after_its_database_is_dropped(user: User) -> None:
    user.run("CREATE DATABASE brief")
    worker, node = user.sessions.user(database="brief"), user.context.node
    node.sessions.own_work_ids.add(worker.context.process_id)
    user.run("DROP DATABASE brief")
    worker.close()
    assert worker.context.process_id not in node.sessions.local


def test_an_index_is_set_aside_although_long_writers_overlap(monkeypatch) -> None:
    user = Sessions().user()
    with monkeypatch.context() as earlier:
        earlier.setattr("sql.types.collated.order_version", lambda _tag: "0.1")
        user.run("""CREATE COLLATION c (provider = icu, locale = 'und');
            CREATE TABLE t (s text COLLATE c); CREATE INDEX ON t (s)""")
    user.run("COMMENT ON TABLE t IS 'restarted'")
    write = "BEGIN; LOCK t IN ROW EXCLUSIVE MODE"
    assert is_trusted_wrongly(user)
    for number in range(20):
        user.sessions.user().start(f"{write}; SELECT pg_sleep(2.5); COMMIT")
        if not number:
            OutdatedKeys(user.sessions.manager, lambda: False).run()
        user.pass_time(1)
    assert not is_trusted_wrongly(user)


@pytest.mark.parametrize("setting", ["nodedb.read_consistency = 'eventual'", "role = tenant"])
def test_a_database_setting_does_not_stop_renewal(user: User, setting: str) -> None:
    user.run("CREATE ROLE tenant")
    user.run(f"ALTER DATABASE nodedb SET {setting}")
    begin_renewal(user)
    assert user.run(OUTDATED) == []


def test_no_entry_of_a_failed_attempt_is_kept(user: User) -> None:
    user.run(f"{KEY} n % 12")
    begin_renewal(user)
    user.run(f"{KEY} -n")
    user.pass_time(10)
    assert user.run(OUTDATED) == []
    assert user.run("SELECT id FROM t ORDER BY k(v)") == [(3,), (2,), (1,)]


def test_a_row_on_which_the_key_fails_can_be_deleted(user: User) -> None:
    user.run(f"{KEY} 100 / (n - 2)")
    begin_renewal(user)
    assert "division by zero" in alerts(user)[0]
    user.run("DELETE FROM t WHERE id = 2")
    user.pass_time(10)
    assert alerts(user) == user.run(OUTDATED) == []


def test_renewal_outlasts_a_long_writer_and_spares_old_snapshots(user: User) -> None:
    writer = user.sessions.user()
    writer.run("BEGIN; INSERT INTO t VALUES (5, 5)")
    user.run("BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE t")
    begin_renewal(user)
    queued = user.sessions.user().start("INSERT INTO t VALUES (6, 6)")
    user.pass_time(1)
    assert queued.result() == "INSERT 0 1"
    writer.run("COMMIT")
    user.pass_time(10)
    assert writer.run(OUTDATED) == []
    assert user.run("SELECT id FROM t WHERE k(v) >= 3") == [(3,)]
    assert user.run("COMMIT; SELECT id FROM t WHERE k(v) >= 3") == [(3,), (5,), (6,)]


@pytest.mark.parametrize("timing", ["", "DEFERRABLE"])
def test_constraints_under_another_collation_library(monkeypatch, timing: str) -> None:
    user = Sessions().user()
    with monkeypatch.context() as earlier:
        earlier.setattr("sql.types.collated.order_version", lambda _tag: "0.1")
        earlier.setattr("sql.types.collated.CollationKey.__call__", lambda _, s: f"{s}\0".encode())
        user.run(f"""CREATE COLLATION c (provider = icu, locale = 'und-u-ks-level2',
                deterministic = false);
            CREATE TABLE parent (s text COLLATE c UNIQUE, twin text COLLATE c UNIQUE {timing});
            CREATE TABLE child (s text COLLATE c REFERENCES parent (s)); CREATE INDEX ON child (s);
            INSERT INTO parent VALUES ('a', 'x'), ('b', 'X'); INSERT INTO child VALUES ('a')""")
    user.run("COMMENT ON TABLE parent IS 'restarted'; COMMENT ON TABLE child IS 'restarted'")
    for is_renewed in (False, True):
        assert len(user.run(OUTDATED)) == (1 if is_renewed else 3)
        assert user.fails("DELETE FROM parent WHERE s = 'a'").startswith("23503")
        assert user.run("INSERT INTO child VALUES ('b'), ('B')") == "INSERT 0 2"
        assert user.fails("INSERT INTO child VALUES ('c')").startswith("23503")
        assert user.fails("INSERT INTO parent VALUES ('c', 'x')").startswith("23505")
        if not is_renewed:
            begin_renewal(user)
    assert "has duplicates: (twin)=('x'), ('X')" in alerts(user)[0]


@pytest.mark.parametrize("size", [300, 3000])
def test_a_write_looks_at_few_rows_whatever_the_table_has(user, monkeypatch, size: int) -> None:
    define_at(
        9,
        user,
        f"""CREATE TABLE mail (id serial PRIMARY KEY, address text);
        INSERT INTO mail (address) SELECT 'A' || generate_series(1, {size});
        CREATE UNIQUE INDEX ON mail (lower(address)); INSERT INTO mail VALUES (0, '')""",
    )
    upsert = """INSERT INTO mail (address) SELECT 'a' || generate_series({}, {})
        ON CONFLICT DO NOTHING"""
    user.run(upsert.format(1, 1))
    seen, values = [], outdated_entries.former_values
    monkeypatch.setattr(outdated_entries, "former_values", lambda *a: seen.append(a) or values(*a))
    assert user.fails("INSERT INTO mail (address) VALUES ('a7')").startswith("23505")
    user.run("INSERT INTO mail (address) VALUES ('b')")
    assert 0 < len(seen) < 20
    assert user.run(upsert.format(-199, 100)) == "INSERT 0 200"
    assert len(seen) < 10 * 300


@pytest.mark.parametrize("trouble", ["none", "lost logs", "no memory", "new directories"])
def test_keys_are_found_after_rollbacks(user: User, monkeypatch, trouble: str) -> None:
    if trouble == "lost logs":
        monkeypatch.setattr(change_log, "ENTRIES_MAX", 0)
    elif trouble == "no memory":
        monkeypatch.setattr(key_directory, "cache_bytes_max", lambda _memory: 0)
    elif trouble == "new directories":
        monkeypatch.setattr(key_directory, "WASTE_MIN", -1000)

    def is_taken(key: int) -> bool:
        return user.run(f"INSERT INTO t VALUES (99, {key}) ON CONFLICT DO NOTHING") == "INSERT 0 0"

    user.run("BEGIN; DELETE FROM t WHERE id = 1; INSERT INTO t VALUES (4, 4), (8, 8)")
    user.run("SAVEPOINT s; DELETE FROM t WHERE id = 4")
    assert is_taken(2)
    user.run("ROLLBACK TO s")
    assert is_taken(4)
    user.sessions.user().run("INSERT INTO t VALUES (5, 5)")
    user.run("DELETE FROM t WHERE id = 5")
    assert is_taken(8)
    user.run("ROLLBACK")
    assert [is_taken(key) for key in (1, 5, 4)] == [True, True, False]
    user.run(f"BEGIN; {KEY} n + 100; INSERT INTO t VALUES (6, 6); ROLLBACK")
    assert is_taken(4)


def test_directories_share_one_bound(user: User, monkeypatch) -> None:
    monkeypatch.setattr(key_directory, "cache_bytes_max", lambda _memory: 35_000)
    kept = user.sessions.manager.transactions.key_directories
    for name in "abcd":
        define_at(
            9,
            user,
            f"""CREATE TABLE {name} AS SELECT 'A' || generate_series(1, 100) AS v;
            CREATE UNIQUE INDEX ON {name} (lower(v))""",
        )
    for name in "abcdac":
        assert user.fails(f"INSERT INTO {name} VALUES ('a7')").startswith("23505")
        assert 0 < sum(each.byte_count for each in kept.values()) <= 35_000
    assert [each.index.name for each in kept][-2:] == ["a_lower_idx", "c_lower_idx"]


def test_a_key_is_found_in_a_long_value(user: User) -> None:
    define_at(
        9, user, "CREATE TABLE pages (body text); CREATE UNIQUE INDEX ON pages (md5(lower(body)))"
    )
    insert = "INSERT INTO pages VALUES (repeat('A', 2000000)) ON CONFLICT DO NOTHING"
    assert user.run(f"{insert}; {insert}") == user.run(insert) == "INSERT 0 0"


def test_only_readers_of_a_table_see_its_values_in_alerts(user: User) -> None:
    user.run(f"{KEY} n % 12; CREATE USER watcher IN ROLE pg_monitor")
    begin_renewal(user)
    watcher = user.sessions.user("watcher")

    def sees_values(who: User) -> bool:
        (row,) = who.run("SELECT summary, action FROM [SHOW ALERTS] WHERE name ~ 'Mending'")
        return "13" in str(row)

    assert sees_values(user)
    assert not sees_values(watcher)
    user.run("GRANT SELECT ON t TO watcher")
    assert sees_values(watcher)
    user.run("ALTER TABLE t ENABLE ROW LEVEL SECURITY")
    assert not sees_values(watcher)
