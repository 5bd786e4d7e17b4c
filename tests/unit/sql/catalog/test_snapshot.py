"""Snapshots of the catalog: each is whole, whatever it shares with the one before."""

import random

from sql.catalog.descriptor import FIRST_USER_ID, AclItem, Role, Schema, Table
from sql.catalog.snapshot import CatalogSnapshot
from sql.catalog.structures.id_set import RUN_IDS
from tests.lib.catalog_fixture import make_table


def test_all_of_a_kind_are_those_of_the_snapshot() -> None:
    role, schema = Role(id=10, name="r"), Schema(id=20, name="s", owner=10, database_id=1)
    first = CatalogSnapshot().with_changes([role, schema], (), schema_version=1, next_id=100)
    assert [*first.all(Role)] == [role]
    assert [*first.all(Schema)] == [schema]
    assert not [*first.all(Table)]
    table = make_table("t", [], [], table_id=50)
    other = Role(id=5, name="other")
    second = first.with_changes([table], (), schema_version=2, next_id=100)
    third = second.with_changes([other], (schema.id,), schema_version=3, next_id=100)
    assert [*second.all(Table)] == [*third.all(Table)] == [table]
    assert [*second.all(Schema)] == [schema]
    assert [*third.all(Schema)] == []
    assert [*third.all(Role)] == [other, role]
    assert [*first.all(Role)] == [role]
    assert [*first.all(Table)] == []


def test_groups_follow_all_changes() -> None:
    seed = random.randrange(1 << 32)
    print(f"seed {seed}")
    chance, roles = random.Random(seed), range(FIRST_USER_ID, FIRST_USER_ID + 3)
    history: list[tuple[CatalogSnapshot, dict[int, Schema]]] = [(CatalogSnapshot(), {})]
    for _ in range(200):
        snapshot, model = chance.choice(history[-3:])
        ids = chance.sample(range(100, 100 + 3 * RUN_IDS, RUN_IDS // 4), 3)
        puts = [
            Schema(
                id=number,
                name=f"s{number}",
                database_id=chance.choice((1, 2)),
                owner=chance.choice(roles),
                acl=(AclItem(chance.choice(roles), 10, "U"),),
            )
            for number in ids[1:]
        ]
        changed = snapshot.with_changes(puts, ids[:2], schema_version=1, next_id=1)
        kept = {number: each for number, each in model.items() if number != ids[0]}
        history.append((changed, kept | {each.id: each for each in puts}))
    for snapshot, model in history:
        schemas = [model[number] for number in sorted(model)]
        assert [*snapshot.all(Schema)] == schemas
        assert snapshot.children(1) == [each for each in schemas if each.database_id == 1]
        for role in roles:
            naming = [each for each in schemas if role in (each.owner, each.acl[0].grantee)]
            assert snapshot.naming_roles([role]) == naming
