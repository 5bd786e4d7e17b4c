"""The rules on homes (PROTOCOL 88 to 90): each scene holds, but not with its canary."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from cluster.metadata.command import CreateHome
from cluster.metadata.data import ClusterData, GroupRecord, joined_ranges
from cluster.metadata.routing import create_home
from nodedb.kv.keys import HEADER, HEADER_BYTES, prefix_range, storage_prefix
from nodedb.txn.encoding.table_codec import TableCodec
from nodedb.txn.rows import storage_copy
from nodedb.txn.rows.writes.long_writes import references_in
from sql.catalog.descriptor import Table
from tests.unit.nodedb.session.session_world import Sessions, User

if TYPE_CHECKING:
    from collections.abc import Callable

TABLE = "CREATE TABLE t (id int PRIMARY KEY, n int UNIQUE, body text)"


def is_in_owners_home(user: User, table: Table, owner_id: int) -> bool:
    """Tell whether the descriptor, all keys and all references to long values name that home."""
    node = user.context.node
    items = node.transactions.group.rows.scan(*prefix_range(storage_prefix(table.storage_id)), 999)
    assert items
    named = {HEADER.unpack_from(value)[1] for _, value in items}
    for _, value in items:
        named.update(each.vshard for each in references_in(value[HEADER_BYTES:]).values())
    return named == {table.home} == {node.metadata.cluster.home_of(owner_id)}


def a_table_in_another_schema_keeps_its_home(user: User) -> bool:
    user.run(f"{TABLE}; INSERT INTO t VALUES (1, 1)")
    user.run("SET nodedb.home = schema; CREATE SCHEMA s; CREATE TABLE s.native (a int)")
    user.run("ALTER TABLE t SET SCHEMA s")
    user.run("INSERT INTO s.t VALUES (2, 2)")
    (table,) = (t for t in user.context.node.metadata.catalog.all(Table) if t.name == "t")
    return is_in_owners_home(user, table, user.context.database_id)


def a_copy_is_in_its_own_home(user: User) -> bool:
    user.run(f"{TABLE}; INSERT INTO t VALUES (1, 1, repeat('x', 300000))")
    user.run("CREATE DATABASE made TEMPLATE nodedb")
    catalog = user.context.node.metadata.catalog
    copy = max(catalog.all(Table), key=lambda table: table.id)
    assert catalog.database_of(copy) != user.context.database_id
    return is_in_owners_home(user, copy, catalog.database_of(copy))


def an_emptied_group_gets_no_home(_user: User) -> bool:
    cluster = ClusterData()
    cluster.groups = {number: GroupRecord(number, (1,), ()) for number in (0, 1, 2)}
    cluster.vshards, cluster.wanted = joined_ranges([1] * 1023 + [2]), {1023: 1}
    create_home(cluster, CreateHome(7, 2), 1)
    return not cluster.homes


def ask_the_owner(patch: pytest.MonkeyPatch, user: User) -> None:
    begin, cluster = TableCodec.__init__, user.context.node.metadata.cluster

    def mistaken(codec: TableCodec, table: Table) -> None:
        begin(codec, table)
        codec.home = cluster.home_of(table.schema_id) or table.home

    patch.setattr(TableCodec, "__init__", mistaken)


def keep_the_templates_home(patch: pytest.MonkeyPatch, _user: User) -> None:
    patch.setattr(Table, "stored_in", lambda table, _home: table)


def keep_the_references(patch: pytest.MonkeyPatch, _user: User) -> None:
    patch.setattr(storage_copy, "with_references_to", lambda payload, _vshard: payload)


def ignore_moves_to_come(patch: pytest.MonkeyPatch, _user: User) -> None:
    patch.setattr(ClusterData, "groups_for_homes", ClusterData.groups_with_vshards)


@pytest.mark.parametrize(
    ("holds", "plant"),
    [
        (a_table_in_another_schema_keeps_its_home, ask_the_owner),
        (a_copy_is_in_its_own_home, keep_the_templates_home),
        (a_copy_is_in_its_own_home, keep_the_references),
        (an_emptied_group_gets_no_home, ignore_moves_to_come),
    ],
)
def test_a_scene_holds_but_not_with_its_canary(
    holds: Callable[[User], bool],
    plant: Callable[[pytest.MonkeyPatch, User], None],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    assert holds(Sessions().user())
    user = Sessions().user()
    plant(monkeypatch, user)
    assert not holds(user)
