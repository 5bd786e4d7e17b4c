"""What access methods, indexes and their columns can do, and the maintenance functions.

Source: PostgreSQL docs, "System Catalog Information Functions".
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from sql.catalog.access_methods import METHOD_OIDS, METHODS
from sql.catalog.listed.system_oids import PG_OPCLASS, PG_OPFAMILY
from sql.catalog.packaging.modules import load_module
from sql.errors import InternalError, NumericValueOutOfRange, WrongObjectType
from sql.functions.implementation import implements, register
from sql.functions.information.catalog_rows import row_by_oid

if TYPE_CHECKING:
    from sql.catalog.descriptor import Index, IndexKey
    from sql.functions.context import ExecutionContext

_PG_CONVERSION: Final = 2607
_BLOCK_MAX: Final = 0xFFFFFFFE
_NAMES: Final = {oid: name for name, oid in METHOD_OIDS.items()}
_COLUMN_PROPERTIES: Final = (
    *("asc", "desc", "nulls_first", "nulls_last", "orderable", "distance_orderable"),
    *("search_array", "search_nulls"),
)
_WITH_DISTANCES: Final = (
    "point_ops",
    "box_ops",
    "poly_ops",
    "circle_ops",
    "quad_point_ops",
    "kd_point_ops",
)
"""Of the built-in classes."""


@implements("pg_indexam_has_property(oid,text)")
def _method_property(oid: int, name: str) -> bool | None:
    method = METHODS.get(_NAMES.get(oid, ""))
    if method is None:
        return None
    return {
        "can_order": method.name == "btree",
        "can_unique": method.name == "btree",
        "can_multi_col": method.can_multi_column,
        "can_exclude": method.can_exclude,
        "can_include": method.can_include,
    }.get(name)


@implements("pg_index_has_property(regclass,text)", context=True)
def _index_property(context: ExecutionContext, index: int, name: str) -> bool | None:
    found = context.catalog.snapshot.index_by_id(index)
    if found is None:
        return None
    method = "btree" if found.definition is None else found.definition.method
    return {
        "clusterable": False,
        "index_scan": method not in ("gin", "brin"),
        "bitmap_scan": method in METHODS,
        "backward_scan": method in ("btree", "hash"),
    }.get(name)


def _has_distances(index: Index, key: IndexKey) -> bool:
    chosen = key.chosen_class
    if chosen is None or not chosen.module:
        return chosen is not None and chosen.name in _WITH_DISTANCES
    return index.method not in METHODS or any(
        (each.method, each.name) == (index.method, chosen.name) and each.distances
        for each in load_module(chosen.module).operator_classes
    )


@implements("pg_index_column_has_property(regclass,int4,text)", context=True)
def _column_property(context: ExecutionContext, oid: int, column: int, name: str) -> bool | None:
    found = context.catalog.snapshot.index_by_id(oid)
    if found is None:
        return None
    table, index = found
    keys = len(table.clustering_key) if index is None else len(index.keys)
    included = len(table.primary_include if index is None else index.include)
    if not 1 <= column <= keys + included:
        return None
    if column > keys:
        return {"returnable": True}.get(name, False if name in _COLUMN_PROPERTIES else None)
    key = None if index is None else index.keys[column - 1]
    is_btree = index is None or index.method == "btree"
    descending = key is not None and key.descending
    nulls_first = key is not None and key.nulls_first
    return {
        "asc": is_btree and not descending,
        "desc": descending,
        "nulls_first": nulls_first,
        "nulls_last": is_btree and not nulls_first,
        "orderable": is_btree,
        "distance_orderable": index is not None and key is not None and _has_distances(index, key),
        "returnable": is_btree,
        "search_array": is_btree,
        "search_nulls": is_btree,
    }.get(name)


def _is_visible(table: int, context: ExecutionContext, oid: int) -> bool | None:
    row = row_by_oid(context, table, oid)
    if row is None:
        return None
    schema_id = next(value for name, value in row.items() if name.endswith("namespace"))
    return schema_id in context.catalog.search_path_ids()


register("pg_opclass_is_visible(oid)", partial(_is_visible, PG_OPCLASS), context=True)
register("pg_opfamily_is_visible(oid)", partial(_is_visible, PG_OPFAMILY), context=True)
register("pg_conversion_is_visible(oid)", partial(_is_visible, _PG_CONVERSION), context=True)


@implements("amvalidate(oid)", context=True)
def _is_valid(context: ExecutionContext, oid: int) -> bool:
    """Return true for any class: none can be defined incompletely."""
    if row_by_oid(context, PG_OPCLASS, oid) is None:
        raise InternalError(f"cache lookup failed for operator class {oid}")
    return True


def _require_method(context: ExecutionContext, oid: int, method: str) -> None:
    found = context.catalog.snapshot.index_by_id(oid)
    if found is None:
        other = context.catalog.relation_by_id(oid)
        if other is None:
            raise InternalError(f"could not open relation with OID {oid}")
        raise WrongObjectType(f'"{other.name}" is not an index')
    table, index = found
    if index is None or index.method != method:
        name = table.primary_name if index is None else index.name
        raise WrongObjectType(f'"{name}" is not a {method.upper()} index')


def _require_block(block: int) -> None:
    if not 0 <= block <= _BLOCK_MAX:
        raise NumericValueOutOfRange(f"block number out of range: {block}")


# Every write makes its entries itself: there is never anything to catch up with.


@implements("gin_clean_pending_list(regclass)", context=True)
def _clean_pending_list(context: ExecutionContext, oid: int) -> int:
    _require_method(context, oid, "gin")
    return 0


@implements(
    "brin_summarize_new_values(regclass)", "brin_summarize_range(regclass,int8)", context=True
)
def _summarize(context: ExecutionContext, oid: int, block: int = 0) -> int:
    _require_block(block)
    _require_method(context, oid, "brin")
    return 0


@implements("brin_desummarize_range(regclass,int8)", context=True)
def _desummarize(context: ExecutionContext, oid: int, block: int) -> str:
    _require_block(block)
    _require_method(context, oid, "brin")
    return ""
