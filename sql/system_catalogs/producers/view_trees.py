"""``pg_rewrite.ev_action`` of a view: as much of PostgreSQL's query tree as tools read.

PostgREST finds the keys behind a view by the origins of its columns, in ``targetList``. The tree
has those, and the relations that the view reads; it has no expressions.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from sql.ast.query import TableRef
from sql.ast.walk import walk
from sql.binder.statement import bind_statement
from sql.catalog.descriptor import Table, View
from sql.errors import SqlError

if TYPE_CHECKING:
    from collections.abc import Iterable

    from sql.ast.query import Query
    from sql.catalog.catalog import Catalog

NO_TREE: Final = "<>"
_OF_ANALYSIS: Final = ("0A", "22", "3F", "42", "54")
"""Classes of errors. A view that cannot be read, as in a circle of views, must not stop a dump."""
_NEEDS_BACKSLASH: Final = re.compile(r'[ \n\t(){}\\]|^[<"0-9]|^[+-](?=[0-9.])')


def view_tree(catalog: Catalog, relation: Table | View) -> str:
    """Return the tree of a view or a materialized view."""
    if isinstance(relation, View):
        query, names = relation.query, [column.name for column in relation.columns]
    else:
        assert relation.stored_query is not None, relation
        query = relation.stored_query.query
        names = [column.name for column in relation.visible_columns]
    read = dict.fromkeys(node.relation_id for node in walk(query) if isinstance(node, TableRef))
    tables = (f"RANGETBLENTRY :rtekind 0 :relid {oid} :lateral false" for oid in read if oid)
    origins = _origins(catalog, query) or [(0, 0)] * len(names)
    targets = (
        f"TARGETENTRY :expr {NO_TREE} :resno {number} :resname {_token(name)} :ressortgroupref 0"
        f" :resorigtbl {table} :resorigcol {column} :resjunk false"
        for number, (name, (table, column)) in enumerate(zip(names, origins, strict=False), 1)
    )
    fields = f":rtable {_nodes(tables)} :targetList {_nodes(targets)} :onConflict {NO_TREE}"
    return _nodes([f"QUERY :commandType 1 {fields}"])


def _origins(catalog: Catalog, query: Query) -> list[tuple[int, int]]:
    """Return the relation and the column that each of a query's columns passes on, or zeros."""
    try:
        columns = bind_statement(query, catalog).columns
    except SqlError as error:
        if not error.sqlstate.startswith(_OF_ANALYSIS):
            raise
        return []
    return [(column.table_oid, column.column_number) for column in columns]


def _nodes(nodes: Iterable[str]) -> str:
    listed = " ".join(f"{{{node}}}" for node in nodes)
    return f"({listed})" if listed else NO_TREE


def _token(name: str) -> str:
    return _NEEDS_BACKSLASH.sub(r"\\\g<0>", name)
