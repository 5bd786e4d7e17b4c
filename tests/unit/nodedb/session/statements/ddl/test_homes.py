"""Which distribution and which home a new table gets."""

from __future__ import annotations

import pytest

from cluster.metadata.command import CreateHome
from cluster.metadata.data import GroupRecord, HomeRecord, joined_ranges
from cluster.metadata.outcome import APPLIED, CommandRefused
from cluster.metadata.routing import create_home
from cluster.metadata.state import ClusterState
from nodedb.session.statements.ddl import homes
from sql.catalog.descriptor import Table
from sql.catalog.snapshot import CatalogSnapshot
from sql.errors import InvalidParameterValue
from tests.unit.nodedb.session.session_world import Sessions, User


@pytest.fixture
def user() -> User:
    return Sessions().user()


def placed(user: User) -> dict[str, tuple[int, bool]]:
    """Return each table's home, and whether its distribution is fixed."""
    tables = user.context.node.metadata.catalog.all(Table)
    return {table.name: (table.home, table.has_fixed_distribution) for table in tables}


def test_options_go_before_the_partitioned_table_and_that_before_the_variable(user: User) -> None:
    user.run("""
        CREATE TABLE plain (a int);
        CREATE TABLE by_prefix (a int, b int, PRIMARY KEY (a, b)) WITH (distribute_by = 'a');
        CREATE TABLE parent (a int) PARTITION BY LIST (a) WITH (distribution = 'hash');
        CREATE TABLE following PARTITION OF parent FOR VALUES IN (1);
        CREATE TABLE differing PARTITION OF parent FOR VALUES IN (2) WITH (distribution = 'home');
        SET nodedb.distribution = hash;
        CREATE TABLE copied AS TABLE plain;
        CREATE MATERIALIZED VIEW kept WITH (distribution = 'auto') AS TABLE plain
    """)
    hashed = dict.fromkeys(("by_prefix", "parent", "following", "copied"), (0, True))
    at_home = {"plain": (1024, False), "differing": (1024, True), "kept": (1024, False)}
    assert placed(user) == hashed | at_home
    tables = user.context.node.metadata.catalog.all(Table)
    assert [name for table in tables for name, _ in table.options] == ["distribute_by"]


@pytest.mark.parametrize(
    "text",
    ["CREATE TABLE t (a int) WITH (distribution = 'range')", "SET nodedb.distribution = range"],
)
def test_an_unknown_distribution_is_refused_with_the_valid_ones(user: User, text: str) -> None:
    with pytest.raises(InvalidParameterValue) as caught:
        user.start(text).result()
    of_tables = ", replicated" if text.startswith("CREATE") else ""
    assert caught.value.hint == f"Available values: auto, hash, home{of_tables}."


def test_only_new_schemas_get_their_own_homes(user: User) -> None:
    user.run("CREATE SCHEMA old; ALTER DATABASE nodedb SET nodedb.home = 'schema'")
    user.run("CREATE SCHEMA one; CREATE SCHEMA two; SET nodedb.home = database; CREATE SCHEMA few")
    for schema in ("public", "one", "old", "two", "few", "pg_temp"):
        user.run(f"CREATE TABLE {schema}.in_{schema} (a int)")
    own = {name: home for name, (home, _) in placed(user).items() if home != 1024}
    assert own == {"in_one": 1025, "in_two": 1026}


def test_homes_of_dropped_schemas_are_reused_but_not_one_with_a_table(user: User) -> None:
    user.run("SET nodedb.home = schema; CREATE SCHEMA s; CREATE TABLE s.moved (a int)")
    user.run("ALTER TABLE s.moved SET SCHEMA public; DROP SCHEMA s")
    for _ in range(homes.UNUSED_KEPT + 5):
        user.run("CREATE SCHEMA s; CREATE TABLE s.t (a int)")
        assert placed(user)["t"][0] > placed(user)["moved"][0]
        user.run("DROP SCHEMA s CASCADE")
    assert len(user.context.node.metadata.cluster.homes) == homes.UNUSED_KEPT + 2


def test_without_a_free_home_a_schema_shares_its_databases(
    user: User, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(homes, "HOMES_MAX", 1)
    user.run("CREATE TABLE t (a int); SET nodedb.home = schema")
    user.run("CREATE SCHEMA s; CREATE TABLE s.shared (a int)")
    assert placed(user)["shared"] == (1024, False)


def test_one_tenant_takes_at_most_half_of_the_homes(
    user: User, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(homes, "HOMES_MAX", 16)
    user.run("CREATE ROLE tenant; ALTER DATABASE nodedb OWNER TO tenant; CREATE TABLE t ()")
    user.run("SET SESSION AUTHORIZATION tenant; SET nodedb.home = schema")
    for n in range(20):
        user.run(f"CREATE SCHEMA s{n}; CREATE TABLE s{n}.t{n} ()")
        if n % 2:  # The table keeps the home of its former schema.
            user.run(f"ALTER TABLE s{n}.t{n} SET SCHEMA public; DROP SCHEMA s{n}")
    assert len(set(placed(user).values())) == 8
    assert placed(user)["t19"] == placed(user)["t"]
    user.run("RESET SESSION AUTHORIZATION; CREATE SCHEMA s; CREATE TABLE s.own ()")
    assert len(set(placed(user).values())) == 9


def test_without_any_home_a_table_is_hashed_unless_it_insists(
    user: User, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(homes, "HOMES_MAX", 0)
    user.run("CREATE TABLE t (a int)")
    assert placed(user) == {"t": (0, False)}
    assert user.fails("CREATE TABLE u (a int) WITH (distribution = 'home')").startswith("54000")


@pytest.fixture
def two_groups() -> ClusterState:
    cluster = ClusterState()
    cluster.groups = {number: GroupRecord(number, (1,), ()) for number in (0, 1, 2)}
    cluster.vshards = joined_ranges([1] * 1022 + [2] * 2)
    return cluster


def test_a_group_that_is_being_emptied_gets_no_home(two_groups: ClusterState) -> None:
    two_groups.wanted = {1022: 1}
    assert create_home(two_groups, CreateHome(7, 2), 1) == APPLIED
    two_groups.wanted[1023] = 1
    assert two_groups.groups_for_homes() == {1}
    assert isinstance(create_home(two_groups, CreateHome(8, 2), 2), CommandRefused)
    assert two_groups.homes == (HomeRecord(7, 2),)


def test_only_one_of_two_takes_an_unused_home_over(two_groups: ClusterState) -> None:
    count = homes.UNUSED_KEPT + 2
    two_groups.homes = tuple(HomeRecord(50_000 + n, 1 + n % 2) for n in range(count))
    first, second = (homes.home_command(two_groups, [CatalogSnapshot()], n, 2) for n in (7, 8))
    assert first is not None
    assert second is not None
    assert create_home(two_groups, first, 1) == APPLIED
    assert isinstance(create_home(two_groups, second, 2), CommandRefused)
    assert (two_groups.home_of(7), two_groups.home_of(8)) == (1025, 0)
