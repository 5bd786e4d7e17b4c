"""What a cluster must not define while nodes of an earlier release may run."""

import pytest
from msgspec.structs import replace

from sql.catalog.descriptor import Column, Enum, Table
from sql.catalog.descriptors.triggers import RewriteRule
from sql.ddl.upgrades.newer import newer_feature, write_feature
from sql.parser import parse_statements
from sql.types.catalog import INET, INT4, INT4RANGE, TEXT


def table(type_oid: int) -> Table:
    column = Column(name="a", type_oid=type_oid, position=0, number=1)
    return Table(
        id=20000, name="t", schema_id=2200, storage_id=20000, columns=(column,), clustering_key=(0,)
    )


@pytest.mark.parametrize("sql_type", [INT4, TEXT, TEXT.array])
def test_old_types_need_nothing(sql_type) -> None:
    assert newer_feature(table(sql_type.oid)) == ""


@pytest.mark.parametrize("sql_type", [INET, INET.array, INT4RANGE])
def test_new_types_are_named(sql_type) -> None:
    assert newer_feature(table(sql_type.oid)) == f"type {sql_type.display_name}"


@pytest.mark.parametrize(
    ("text", "is_newer"),
    [
        ("delete from t returning a", False),
        ("delete from t returning with (old as o) o.a", True),
        ("merge into t using s on true when not matched by target then do nothing", False),
        ("merge into t using s on true when not matched by source then delete", True),
        ("merge into t using s on true when matched then delete returning 1", True),
        ("with m as (merge into t using s on true when matched then delete) select 1", True),
    ],
)
def test_newer_writes_are_named(text, is_newer) -> None:
    rule = RewriteRule(
        id=1,
        name="r",
        event="insert",
        is_instead=True,
        actions=(parse_statements(text)[0].statement,),
    )
    assert bool(write_feature(replace(table(INT4.oid), rules=(rule,)))) is is_newer


def test_enums_and_dropped_objects() -> None:
    assert newer_feature(Enum(id=20000, name="e", schema_id=2200, array_id=20001)) == "an enum type"
    assert newer_feature(None) == ""
