"""btree_gin: GIN classes for ordered types, so that one index can have such columns with others.

Source: PostgreSQL docs, "btree_gin".
"""

from typing import Final

from sql.catalog.packaging.modules import Module
from sql.indexes.scalars import ordered_class

MODULE: Final = Module("btree_gin")
_TYPES: Final = (
    *("int2", "int4", "int8", "float4", "float8", "money", "oid", "numeric", "bool", "uuid"),
    *("timestamp", "timestamptz", "time", "timetz", "date", "interval", "bit", "varbit"),
    *("macaddr", "macaddr8", "inet", "text", "char", "bytea", "name", "bpchar"),
)

MODULE.operator_classes += [ordered_class(f"{name}_ops", "gin", name) for name in _TYPES]
MODULE.operator_classes += [
    ordered_class("enum_ops", "gin", "anyenum"),
    ordered_class("varchar_ops", "gin", "text")._replace(type="varchar"),
    ordered_class("cidr_ops", "gin", "inet")._replace(type="cidr"),
]
