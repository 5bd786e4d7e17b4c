"""What ANALYZE has found out about columns and statistics objects.

Source: PostgreSQL docs, "pg_stats", "pg_statistic_ext", "pg_stats_ext", "pg_stats_ext_exprs".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from sql.access.acl import owns
from sql.catalog.descriptor import GroupStatistics, Role, StatisticsObject, Table
from sql.catalog.inheritance.partitioned_indexes import all_indexes
from sql.catalog.row_security import is_restricted
from sql.functions.column_rights import readable_columns
from sql.functions.definitions.statistics_objects import key_texts
from sql.functions.definitions.stored_text import stored_text, with_names
from sql.functions.information.catalog_rows import attribute_rows
from sql.functions.information.shown_statistics import shown_columns, value_types
from sql.system_catalogs.producers.relations import vector
from sql.system_catalogs.registry import Record, live_table, system_table
from sql.types.array import AnyArrayValue, ArrayValue
from sql.types.catalog import known_type, type_by_oid

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptors.restored_statistics import RestoredColumn
    from sql.functions.context import ExecutionContext
    from sql.system_catalogs.catalog_view import CatalogView


@live_table("pg_stats")
def pg_stats(context: ExecutionContext, view: CatalogView) -> Iterator[Record]:
    """List the statistics of the columns that one may read, and of one's own indexes."""
    for table in view.tables:
        if table.statistics is None and table.restored is None:
            continue
        schema, readable = (
            view.schema_names[table.schema_id],
            readable_columns(context.catalog, table),
        )
        for each in shown_columns(table):
            if readable is None or each.position in readable:
                yield _column_row(schema, table.name, table.columns[each.position].name, each)
        if readable is None and _is_owner(context.catalog, table):
            for index in all_indexes(table):
                for each in shown_columns(table, index.index_id):
                    name = attribute_rows(context, index.id)[each.position]["attname"]
                    yield _column_row(schema, index.name, name, each)


def _column_row(schema: str, relation: str, name: str, column: RestoredColumn) -> Record:
    row: dict[str, Any] = dict(column.facts)
    types = value_types(known_type(column.type_oid))
    for fact, value in row.items():
        if isinstance(value, tuple):
            element = types.get(fact)
            row[fact] = ArrayValue(value) if element is None else AnyArrayValue(value, element)
    names = {"schemaname": schema, "tablename": relation, "attname": name}
    return {**row, **names, "inherited": column.is_inherited}


def _kinds(each: StatisticsObject) -> ArrayValue:
    has_expressions = any(key.position < 0 for key in each.keys)
    return ArrayValue(tuple(each.kinds + "e" * has_expressions))


def _numbers(table: Table, each: StatisticsObject) -> list[int]:
    """Return the keys as findings name them: numbers of columns, -1, -2... for expressions."""
    columns = [table.columns[key.position].number for key in each.keys if key.position >= 0]
    return [*columns, *range(-1, len(columns) - len(each.keys) - 1, -1)]


@system_table("pg_statistic_ext")
def pg_statistic_ext(view: CatalogView) -> Iterator[Record]:
    """Statistics objects."""
    for table in view.tables:
        for each in table.statistics_objects:
            trees = [stored_text(k.expression) for k in each.keys if k.expression]
            yield {
                "oid": each.id,
                "stxrelid": table.id,
                "stxname": each.name,
                "stxnamespace": table.schema_id,
                "stxowner": table.owner,
                "stxstattarget": view.statistics_target(each.target),
                "stxkeys": vector(tuple(n for n in _numbers(table, each) if n > 0)),
                "stxkind": _kinds(each),
                "stxexprs": ", ".join(trees) if trees else None,
            }


def _is_owner(catalog: Catalog, table: Table) -> bool:
    return owns(catalog.snapshot, catalog.user_id, table.owner, catalog.database_id)


def _found(
    context: ExecutionContext, view: CatalogView
) -> Iterator[tuple[Record, Table, StatisticsObject]]:
    """Yield what is known of one's own tables, with what both views show of it."""
    for table in view.tables:
        if not any(each.found for each in table.statistics_objects):
            continue
        # Also values that expressions have made are shown, so it takes more than SELECT.
        if not _is_owner(context.catalog, table) or is_restricted(context.catalog, table):
            continue
        owner = view.snapshot.get(table.owner)
        assert isinstance(owner, Role), table
        for each in table.statistics_objects:
            if each.found is None:
                continue
            schema = view.schema_names[table.schema_id]
            shown = {
                "schemaname": schema,
                "tablename": table.name,
                "statistics_schemaname": schema,
                "statistics_name": each.name,
                "statistics_owner": owner.name,
                "inherited": table.partitioning is not None,
            }
            yield shown, table, each


@live_table("pg_stats_ext")
def pg_stats_ext(context: ExecutionContext, view: CatalogView) -> Iterator[Record]:
    """ANALYZE's findings for columns and expressions together."""
    for shown, table, each in _found(context, view):
        assert each.found is not None
        names = [table.columns[key.position].name for key in each.keys if key.position >= 0]
        expressions = key_texts(context.catalog, table, each, only_expressions=True)
        yield {
            **shown,
            "attnames": ArrayValue(tuple(names)) if names else None,
            "exprs": ArrayValue(tuple(with_names(context.catalog, e) for e in expressions))
            if expressions
            else None,
            "kinds": _kinds(each),
            **_together(each.found, _numbers(table, each)),
        }


def _together(found: GroupStatistics, numbers: list[int]) -> Record:
    def listed(places: tuple[int, ...]) -> str:
        return ", ".join(str(numbers[place]) for place in places)

    distinct = [f'"{listed(places)}": {count:.0f}' for places, count in found.distinct]
    dependencies = [
        f'"{listed(places)} => {numbers[decided]}": {degree:.6f}'
        for places, decided, degree in found.dependencies
    ]
    usual = found.most_common
    values = tuple(value for combination, _, _ in usual for value in combination)
    dims: Any = (len(usual), len(numbers)), (1, 1)
    return {
        "n_distinct": f"{{{', '.join(distinct)}}}" if distinct else None,
        "dependencies": f"{{{', '.join(dependencies)}}}" if dependencies else None,
        "most_common_vals": ArrayValue(values, *dims) if usual else None,
        "most_common_val_nulls": ArrayValue(tuple(v is None for v in values), *dims)
        if usual
        else None,
        "most_common_freqs": ArrayValue(tuple(f for _, f, _ in usual)) if usual else None,
        "most_common_base_freqs": ArrayValue(tuple(b for _, _, b in usual)) if usual else None,
    }


@live_table("pg_stats_ext_exprs")
def pg_stats_ext_exprs(context: ExecutionContext, view: CatalogView) -> Iterator[Record]:
    """ANALYZE's findings for expressions by themselves."""
    for shown, table, each in _found(context, view):
        assert each.found is not None
        texts = key_texts(context.catalog, table, each, only_expressions=True)
        for text, item in zip(texts, each.found.expressions, strict=False):
            element = type_by_oid(each.keys[item.position].type_oid)
            assert element is not None, each
            common = item.most_common
            values = tuple(value for value, _ in common)
            yield {
                **shown,
                "expr": with_names(context.catalog, text),
                "null_frac": item.null_fraction,
                "avg_width": item.average_width,
                "n_distinct": item.distinct,
                "most_common_vals": AnyArrayValue(values, element) if common else None,
                "most_common_freqs": ArrayValue(tuple(f for _, f in common)) if common else None,
                "histogram_bounds": AnyArrayValue(item.histogram, element)
                if item.histogram
                else None,
            }
