"""The overlay: transactions over the catalog, their net effect, and conflicts at commit."""

import random
from unittest.mock import patch

import msgspec
import pytest
from msgspec.structs import replace

from sql.catalog.changes import (
    LONG_PUTS,
    Author,
    CatalogChange,
    CatalogOverlay,
    IdAllocator,
    apply_change,
    decode_change,
)
from sql.catalog.descriptor import (
    FIRST_USER_ID,
    AclItem,
    Enum,
    Index,
    IndexKey,
    Partitioning,
    Role,
    Schema,
)
from sql.catalog.descriptors.partitions import PartitionEntry
from sql.catalog.long_lists import encode_descriptor
from sql.catalog.shared_parts import sharing_parts
from sql.catalog.snapshot import CatalogSnapshot
from sql.ddl.databases.bootstrap import bootstrap_catalog
from sql.errors import DuplicateSchema, DuplicateTable, SerializationFailure
from sql.types.catalog import INT4
from tests.lib.catalog_fixture import make_table


@pytest.fixture
def base():
    return apply_change(CatalogSnapshot(), bootstrap_catalog(), 1)


def schema(number, name="s"):
    return Schema(id=number, name=name, database_id=5)


def test_bootstrap_has_databases_roles_and_public_schemas(base):
    assert base.database("nodedb").id == 5
    assert base.database("postgres") is not None
    assert base.role("nodedb").superuser
    assert base.schema(5, "public").id == 2200
    assert base.next_id == FIRST_USER_ID


def test_own_changes_are_visible_and_the_base_untouched(base):
    overlay = CatalogOverlay(base)
    overlay.put(schema(overlay.allocate_id()))
    assert overlay.snapshot.schema(5, "s") is not None
    assert base.schema(5, "s") is None


def test_only_what_a_transaction_has_created_is_its_own(base):
    maker = CatalogOverlay(base)
    number = maker.allocate_id()
    assert not maker.has_created(number)
    maker.put(schema(number))
    assert maker.has_created(number)

    committed = apply_change(base, maker.changes(), 2)
    changer, dropper = CatalogOverlay(committed), CatalogOverlay(committed)
    changer.put(schema(number, "renamed"))
    assert not changer.has_created(number)
    dropper.delete(number)
    changer.rebase(apply_change(committed, dropper.changes(), 3))
    assert not changer.has_created(number)
    maker.rebase(committed)
    assert not maker.has_created(number)


def test_rollback_to_a_mark_leaves_no_trace_of_ids(base):
    overlay = CatalogOverlay(base)
    mark = overlay.mark()
    first = overlay.allocate_id()
    overlay.put(schema(first))
    overlay.rollback(mark)
    assert overlay.changes() is None
    assert overlay.allocate_id() == first


def test_version_grows_once_per_transaction(base):
    overlay = CatalogOverlay(base)
    role = base.role("nodedb")
    for comment in ("a", "b", "c"):
        overlay.put(Role(id=role.id, name=role.name, superuser=True, comment=comment))
    assert overlay.snapshot.role("nodedb").version == role.version + 1


def test_created_and_dropped_is_nothing(base):
    overlay = CatalogOverlay(base)
    number = overlay.allocate_id()
    overlay.put(schema(number))
    overlay.delete(number)
    assert overlay.changes() is None


def test_change_survives_its_encoding(base):
    overlay = CatalogOverlay(base)
    overlay.put(schema(overlay.allocate_id()))
    overlay.delete(2201)
    change = overlay.changes(Author("alice", 1001, "192.0.2.7", 99))
    assert (change.user, change.process_id, change.client) == ("alice", 1001, "192.0.2.7")
    assert decode_change(change.encode()) == change
    applied = apply_change(base, change, 9)
    assert applied.schema_version == 9
    assert applied.schema(5, "s").version == 1
    assert applied.get(2201) is None


def test_long_lists_are_taken_over_from_the_change_that_was_encoded(base):
    acl = tuple(AclItem(number, 10, "r") for number in range(100))
    entries = tuple(PartitionEntry(table_id=n, lower=(str(n),), upper=(1,)) for n in range(100))
    partitioning = Partitioning(strategy="range", keys=(), partitions=entries)
    table = replace(make_table("p", [], [], table_id=20000), acl=acl, partitioning=partitioning)
    change = CatalogChange(puts=(table, schema(20001)))
    payload = change.encode(7)
    assert decode_change(CatalogChange().encode()) == CatalogChange()
    own, elsewhere = decode_change(payload), decode_change(payload)
    assert own == elsewhere == replace(change, timestamp=7)
    assert own.puts[0].partitioning.partitions is entries
    assert own.puts[0].acl is acl
    assert elsewhere.puts[0].acl is not acl


def test_long_lists_are_encoded_alike_however_they_have_changed():
    entries = tuple(PartitionEntry(table_id=n, lower=(str(n),), upper=(1,)) for n in range(200))
    table = make_table("p", [], [], table_id=20000)
    appended, dropped = (entries[:100], entries[:101], entries[:150]), (entries[1:150],)
    others = entries[30:150], entries[30:140], entries[30:90] + entries[95:], entries[:3], entries
    for partitions in (*appended, *dropped, *others, entries):
        partitioning = Partitioning(strategy="range", keys=(), partitions=partitions)
        acl = tuple(AclItem(each.table_id, 10, "r") for each in partitions)
        changed = replace(table, acl=acl, partitioning=partitioning)
        assert encode_descriptor(changed) == msgspec.msgpack.encode(changed)


def test_snapshots_tell_in_which_ids_they_differ(base):
    def changed(older, puts, deletes):
        return older.with_changes(puts, deletes, schema_version=9, next_id=30000)

    first = changed(base, [schema(20000), make_table("t", [], [], table_id=20001)], [])
    second = changed(first, [make_table("u", [], [], table_id=20001 + 4096)], [20001])
    assert second.changed_ids(first) == first.changed_ids(second) == {20001, 20001 + 4096}
    assert second.changed_ids(base) == {20000, 20001 + 4096}
    assert second.surroundings is first.surroundings is not base.surroundings


def test_unknown_format_is_refused(base):
    payload = bootstrap_catalog().encode()
    with pytest.raises(ValueError, match="unknown format version 99"):
        decode_change(bytes((99,)) + payload[1:])


def test_a_name_taken_meanwhile_is_a_duplicate(base):
    allocate = IdAllocator(base)
    ours, theirs = CatalogOverlay(base, allocate), CatalogOverlay(base, allocate)
    for overlay in (ours, theirs):
        overlay.put(schema(overlay.allocate_id()))
    newer = apply_change(base, theirs.changes(), 2)
    assert isinstance(ours.conflict(newer), DuplicateSchema)
    assert theirs.conflict(base) is None


def test_an_object_changed_meanwhile_must_be_retried(base):
    ours, theirs = CatalogOverlay(base), CatalogOverlay(base)
    role = base.role("nodedb")
    for overlay, comment in ((ours, "x"), (theirs, "y")):
        overlay.put(Role(id=role.id, name=role.name, superuser=True, comment=comment))
    assert isinstance(ours.conflict(apply_change(base, theirs.changes(), 2)), SerializationFailure)


def test_unrelated_changes_do_not_conflict(base):
    allocate = IdAllocator(base)
    ours, theirs = CatalogOverlay(base, allocate), CatalogOverlay(base, allocate)
    ours.put(schema(ours.allocate_id(), "a"))
    theirs.put(schema(theirs.allocate_id(), "b"))
    newer = apply_change(base, theirs.changes(), 2)
    assert ours.conflict(newer) is None
    final = apply_change(newer, ours.changes(), 3)
    assert final.schema(5, "a") is not None
    assert final.schema(5, "b") is not None


def test_a_schema_dropped_meanwhile_orphans_nothing(base):
    with_schema = apply_change(base, _created(base), 2)
    from sql.catalog.descriptor import Sequence

    ours, theirs = CatalogOverlay(with_schema), CatalogOverlay(with_schema)
    schema_id = with_schema.schema(5, "s").id
    ours.put(
        Sequence(
            id=ours.allocate_id(),
            name="q",
            schema_id=schema_id,
            type_oid=20,
            start=1,
            increment=1,
            min_value=1,
            max_value=9,
        )
    )
    theirs.delete(schema_id)
    assert isinstance(
        ours.conflict(apply_change(with_schema, theirs.changes(), 3)), SerializationFailure
    )


def _created(base):
    overlay = CatalogOverlay(base)
    overlay.put(schema(overlay.allocate_id()))
    return overlay.changes()


def test_an_overlay_follows_the_catalog(base):
    allocate = IdAllocator(base)
    ours, theirs = CatalogOverlay(base, allocate), CatalogOverlay(base, allocate)
    ours.put(schema(ours.allocate_id(), "a"))
    theirs.put(schema(theirs.allocate_id(), "b"))
    newer = apply_change(base, theirs.changes(), 2)
    ours.rebase(newer)
    assert ours.snapshot.schema(5, "a") is not None
    assert ours.snapshot.schema(5, "b") is not None
    assert ours.conflict(newer) is None


def test_what_was_made_from_an_old_version_is_a_conflict(base):
    ours, theirs = CatalogOverlay(base), CatalogOverlay(base)
    role = base.role("nodedb")
    theirs.put(replace(role, comment="theirs"))
    newer = apply_change(base, theirs.changes(), 2)
    mark = ours.mark()
    ours.rebase(newer)
    ours.put(replace(role, comment="ours"))
    assert isinstance(ours.conflict(newer), SerializationFailure)
    ours.rollback(mark)
    ours.put(replace(newer.role("nodedb"), comment="ours"))
    assert ours.conflict(newer) is None


def test_what_others_have_changed_is_not_deleted(base):
    with_schema = apply_change(base, _created(base), 2)
    found = with_schema.schema(5, "s")
    ours, theirs = CatalogOverlay(with_schema), CatalogOverlay(with_schema)
    ours.delete(found.id)
    theirs.put(replace(found, comment="theirs"))
    newer = apply_change(with_schema, theirs.changes(), 3)
    assert isinstance(ours.conflict(newer), SerializationFailure)


def test_changes_since_a_mark(base):
    overlay = CatalogOverlay(base)
    first = schema(overlay.allocate_id(), "a")
    overlay.put(first)
    mark = overlay.mark()
    assert overlay.changed_since(mark) == []
    second = schema(overlay.allocate_id(), "b")
    overlay.put(second)
    overlay.delete(2200)
    assert overlay.changed_since(mark) == [(base.get(2200), None), (None, second)]


def test_what_a_transaction_sees_step_by_step_is_what_it_commits(base):
    seed = random.randrange(1 << 32)
    print(f"seed {seed}")
    chance = random.Random(seed)
    overlay = CatalogOverlay(base)
    names = [f"s{number}" for number in range(6)]
    ids = [overlay.allocate_id() for _ in range(6)]
    marks = []
    for _ in range(400):
        number, name = chance.choice(ids), chance.choice(names)
        match chance.randrange(6):
            case 0:
                overlay.delete(number)
            case 1:
                marks.append(overlay.mark())
            case 2 if marks:
                del marks[chance.randrange(len(marks)) + 1 :]
                overlay.rollback(marks[-1])
            case _:
                holder = overlay.snapshot.schema(5, name)
                if holder is not None and holder.id != number:
                    overlay.delete(holder.id)  # The new holder of the name may come first.
                overlay.put(schema(number, name))
        if chance.random() < 0.5:
            change = overlay.changes()
            committed = base if change is None else apply_change(base, change, 9)
            seen = {item.id: item.name for item in overlay.snapshot.all(Schema)}
            assert seen == {item.id: item.name for item in committed.all(Schema)}
            for known in names:
                found = overlay.snapshot.schema(5, known)
                assert found == committed.schema(5, known), known
    assert all(base.schema(5, name) is None for name in names)


def test_a_name_may_be_taken_before_it_is_given_up(base):
    overlay = CatalogOverlay(base)
    old, new = overlay.allocate_id(), overlay.allocate_id()
    overlay.put(schema(old))
    assert overlay.snapshot.schema(5, "s").id == old
    overlay.put(schema(new))
    assert overlay.snapshot.schema(5, "s").id == new
    overlay.delete(old)
    assert overlay.snapshot.schema(5, "s").id == new


def table(number, name, **fields):
    return replace(make_table(name, [("a", INT4), ("b", INT4)], table_id=number), **fields)


def commit(catalog, *puts, deletes=()):
    change = CatalogChange(puts=puts, deletes=deletes)
    return apply_change(catalog, change, catalog.schema_version + 1)


def test_a_new_version_shares_only_its_unchanged_parts(base):
    keys = (IndexKey(position=0),)
    indexes = tuple(Index(id=30_000 + n, name=f"i{n}", index_id=n, keys=keys) for n in (2, 3, 4))
    old = table(20_000, "t", indexes=indexes)
    renamed = replace(old.columns[0], name="c")
    for changed, shared in (
        ({"indexes": (*indexes, replace(indexes[0], name="i5"))}, [True] * 3 + [False]),
        ({"indexes": indexes[:2]}, [True, True]),
        ({"indexes": (indexes[2], replace(indexes[1], unique=True))}, [True, False]),
        ({"columns": (renamed, *old.columns[1:])}, [True] * 3),
    ):
        change = CatalogChange(puts=(replace(old, **changed),))
        [new] = sharing_parts(decode_change(change.encode()), commit(base, old)).puts
        assert new == change.puts[0]
        assert [any(each is known for known in indexes) for each in new.indexes] == shared
        assert (new.columns is old.columns) == ("columns" not in changed)
        assert new.columns[1] is old.columns[1]


READ, CHANGED, DROPPED, UNUSED, MADE = range(20_000, 20_005)
OTHERS_COMMITS = {
    "new table": ([table(MADE, "new")], [], None),
    "unused table changed": ([table(UNUSED, "renamed", version=2)], [], None),
    "unused table dropped": ([], [UNUSED], None),
    "temporary schema": ([schema(MADE, "pg_temp_7")], [], None),
    "name taken": ([table(MADE, "own0")], [], DuplicateTable),
    "name taken by a rename": ([table(UNUSED, "own0", version=2)], [], DuplicateTable),
    "same table changed": ([table(CHANGED, "t1", version=2)], [], SerializationFailure),
    "same table dropped": ([], [DROPPED], SerializationFailure),
    "needed table dropped": ([], [READ], SerializationFailure),
    "schema dropped": ([], [2200], SerializationFailure),
}


@pytest.mark.parametrize("name", OTHERS_COMMITS)
def test_a_long_transaction_follows_the_catalog_as_a_short_one_does(base, name):
    puts, deletes, error = OTHERS_COMMITS[name]
    base = commit(base, *(table(READ + n, f"t{n}") for n in range(4)))
    overlay, newer = CatalogOverlay(base), commit(base, *puts, deletes=tuple(deletes))
    for number in range(LONG_PUTS):
        overlay.put(table(21_000 + number, f"own{number}", of_type=READ))
    overlay.put(table(CHANGED, "t1", comment="own"))
    overlay.delete(DROPPED)
    assert overlay.new_conflict() is None
    overlay.rebase(newer)
    assert isinstance(overlay.new_conflict(), error or type(None))
    expected = apply_change(newer, overlay.changes(), newer.schema_version)
    assert overlay.snapshot.schema_version == newer.schema_version
    assert overlay.snapshot.everything() == expected.everything()
    for each in (*base.everything(), *expected.everything()):
        assert overlay.snapshot.namesake(each) is expected.namesake(each)


def test_the_commits_of_others_do_not_commit_a_new_enum_value(base):
    enum = Enum(id=MADE, name="e", schema_id=2200, array_id=MADE + 1, labels=())
    overlay = CatalogOverlay(base)
    for number in range(LONG_PUTS):
        overlay.put(table(21_000 + number, f"own{number}"))
    overlay.put(enum)
    with patch.object(Enum, "committed") as committed:
        overlay.rebase(commit(base, table(UNUSED, "t")))
        assert overlay.snapshot.get(MADE) is enum
    committed.assert_not_called()
