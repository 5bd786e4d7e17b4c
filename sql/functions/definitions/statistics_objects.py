"""The definitions of statistics objects, which CREATE STATISTICS makes.

Source: PostgreSQL docs, "System Catalog Information Functions".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.ast.deparse_names import quote_identifier
from sql.functions.definitions.as_listed import describes
from sql.functions.definitions.relations import key_text
from sql.functions.definitions.stored_text import shown
from sql.functions.implementation import implements
from sql.functions.naming.reg import RegResolver
from sql.types.array import ArrayValue

if TYPE_CHECKING:
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import StatisticsObject, Table
    from sql.functions.context import ExecutionContext

_KINDS: Final = {"d": "ndistinct", "f": "dependencies", "m": "mcv"}


def _find(context: ExecutionContext, oid: int) -> tuple[Table, StatisticsObject] | None:
    table = context.catalog.snapshot.table_of_part(oid)
    if table is None:
        return None
    return next(((table, each) for each in table.statistics_objects if each.id == oid), None)


def key_texts(
    catalog: Catalog, table: Table, each: StatisticsObject, *, only_expressions: bool = False
) -> list[str]:
    """Return the columns and expressions of a statistics object as they are written."""
    texts = [
        key_text(table, key, ordered=False, pretty=False, catalog=catalog)
        for key in each.keys
        if key.position < 0 or not only_expressions
    ]
    # Operators have their own parentheses, which an index shows besides.
    return [text[1:-1] if text.startswith("((") and text.endswith("))") else text for text in texts]


@describes("pg_get_statisticsobjdef(oid)")
def _definition(context: ExecutionContext, oid: int) -> str | None:
    found = _find(context, oid)
    if found is None:
        return None
    table, each = found
    schema = quote_identifier(context.catalog.schema_name(table.schema_id))
    kinds = ""
    if each.kinds and len(each.kinds) < len(_KINDS):
        kinds = f" ({', '.join(_KINDS[letter] for letter in each.kinds)})"
    relation = quote_identifier(table.name)
    if not RegResolver(context.catalog).is_visible(table.id):
        relation = f"{schema}.{relation}"
    keys = shown(context, ", ".join(key_texts(context.catalog, table, each)))
    return (
        f"CREATE STATISTICS {schema}.{quote_identifier(each.name)}{kinds} ON {keys} FROM {relation}"
    )


@describes("pg_get_statisticsobjdef_columns(oid)")
def _columns(context: ExecutionContext, oid: int) -> str | None:
    found = _find(context, oid)
    return None if found is None else shown(context, ", ".join(key_texts(context.catalog, *found)))


@describes("pg_get_statisticsobjdef_expressions(oid)")
def _expressions(context: ExecutionContext, oid: int) -> ArrayValue | None:
    found = _find(context, oid)
    texts = [] if found is None else key_texts(context.catalog, *found, only_expressions=True)
    return ArrayValue(tuple(shown(context, text) for text in texts)) if texts else None


@implements("pg_statistics_obj_is_visible(oid)", context=True)
def _is_visible(context: ExecutionContext, oid: int) -> bool | None:
    found = _find(context, oid)
    return None if found is None else found[0].schema_id in context.catalog.search_path_ids()
