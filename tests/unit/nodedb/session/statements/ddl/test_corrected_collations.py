"""New definitions get ICU's order, and what is stored in the library's own order goes on working."""

import pytest

from sql.types.locales.icu import library_keys, sort_keys
from tests.unit.nodedb.session.earlier_definitions import define_at
from tests.unit.nodedb.session.session_world import Sessions

EARLIER = """
CREATE COLLATION own (provider = icu, locale = 'el-u-ks-level2', deterministic = false);
CREATE TABLE word (s text COLLATE "el-x-icu" UNIQUE, o text COLLATE own UNIQUE);
INSERT INTO word VALUES ('β', 'β'), ('ϣ', 'ϣ'), ('z', 'z');
CREATE TABLE parted (s text COLLATE "el-x-icu") PARTITION BY RANGE (s);
CREATE TABLE low PARTITION OF parted FOR VALUES FROM (MINVALUE) TO ('m');
CREATE TABLE high PARTITION OF parted FOR VALUES FROM ('m') TO (MAXVALUE);
INSERT INTO parted SELECT s FROM word;
SET enable_seqscan = off
"""
RIGHT, AS_BEFORE = [("β",), ("z",), ("ϣ",)], [("β",), ("ϣ",), ("z",)]


@pytest.fixture
def user():
    made = Sessions().user()
    define_at(13, made, EARLIER)
    return made


def uses_index(user, condition):
    return "Index Cond" in str(user.run(f"EXPLAIN SELECT * FROM word WHERE {condition}"))


@pytest.mark.parametrize("tag", ["el", "dz", "ko"])
def test_stored_tags_keep_their_keys(tag):
    assert [sort_keys(tag).key("ϣཀ\uf9e1")] == library_keys(tag, ["ϣཀ\uf9e1"])


def test_an_earlier_index_serves_equality_until_it_is_rebuilt(user):
    outdated = "SELECT index_name, reason FROM nodedb_internal.outdated_indexes"
    for is_rebuilt in (False, True):
        assert user.run(outdated) == [("word_s_key", "order")] * (not is_rebuilt)
        assert uses_index(user, "s = 'ϣ'")
        assert uses_index(user, "s > 'z'") == is_rebuilt
        assert user.run("SELECT s FROM word ORDER BY s") == RIGHT
        assert user.run("SELECT s FROM word WHERE s > 'z'") == [("ϣ",)]
        assert user.fails("INSERT INTO word VALUES ('ϣ')").startswith("23505")
        user.run("DELETE FROM word WHERE s = 'ϣ'; INSERT INTO word VALUES ('ϣ')")
        user.run("REINDEX DATABASE nodedb")


def test_an_earlier_collation_keeps_its_order(user):
    assert uses_index(user, "o > 'z'")
    assert user.run("SELECT o FROM word ORDER BY o") == AS_BEFORE
    user.run("CREATE COLLATION anew (provider = icu, locale = 'el-u-ks-level2')")
    assert user.run("SELECT o FROM word ORDER BY o COLLATE anew") == RIGHT


def test_earlier_partitions_divide_rows_as_before(user):
    assert user.run("SELECT s FROM parted ORDER BY s") == RIGHT
    for condition in ("s > 'z'", "s = 'ϣ'"):
        assert user.run(f"SELECT s FROM parted WHERE {condition}") == [("ϣ",)]
    assert "high" not in str(user.run("EXPLAIN SELECT s FROM parted WHERE s = 'ϣ'"))
    assert "el-x-icu" in str(user.run("SELECT pg_get_partition_constraintdef('low'::regclass)"))
    user.run("INSERT INTO low VALUES ('ϣ'); ALTER TABLE parted DETACH PARTITION low")
    user.run("ALTER TABLE parted ATTACH PARTITION low FOR VALUES FROM (MINVALUE) TO ('m')")
    assert user.fails("INSERT INTO high VALUES ('ϣ')").startswith("23514")
    user.run("ALTER TABLE parted DETACH PARTITION low CONCURRENTLY")
    user.run("UPDATE low SET s = s")


def test_a_language_without_an_order_in_icu_has_the_root_s(user):
    user.run("""CREATE COLLATION c FROM "wae-x-icu"; CREATE TABLE t (s text COLLATE "dz-x-icu" UNIQUE);
        CREATE COLLATION d (provider = icu, locale = 'dz_BT'); INSERT INTO t VALUES ('ཀ')""")
    found = user.run("SELECT s > 'z', s > 'z' COLLATE d, 'á' < 'aa' COLLATE c FROM t")
    assert found == [(True, True, True)]


def test_partitions_in_different_orders_are_not_joined_in_pairs(user):
    user.run("""CREATE TABLE anew (LIKE parted) PARTITION BY RANGE (s);
        CREATE TABLE anew_low PARTITION OF anew FOR VALUES FROM (MINVALUE) TO ('m');
        CREATE TABLE anew_high PARTITION OF anew FOR VALUES FROM ('m') TO (MAXVALUE);
        INSERT INTO anew TABLE parted; SET enable_partitionwise_join = on""")
    assert user.run("SELECT s FROM parted JOIN anew USING (s) ORDER BY s") == RIGHT
