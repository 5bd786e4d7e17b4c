r"""System tables and views computed from a catalog snapshot.

Nothing here is stored. Each table is a ``VirtualTable`` whose *producer* (``registry``) makes rows
from the descriptors, as a ``catalog_view.CatalogView`` shows them. The producers are in
``producers``, a module for each subject. A table without a producer is empty.

To add a system catalog:

1. Its columns. Those of PostgreSQL are in ``sql/system_catalogs/columns_table.py``, which
   ``tools/gen_virtual_columns.py`` writes.
2. A producer that yields a dictionary for each row: ``@system_table`` if the rows depend only on
   the catalog, ``@role_table`` if on the role too, ``@live_table`` if they change without DDL. A
   new module must be imported in ``virtual_tables`` below.
3. If its rows are about relations, the columns that find them:
   ``sql/system_catalogs/locating.py``.
4. Tests: a corpus file in ``tests/oracle``, recorded from PostgreSQL.

Each version of PostgreSQL (``sql.versions``) has its own tables, and they share the producers:

* To fill a column that only one version has, add its name to the producer's dictionary. A version
  takes the keys that it has columns for, so a renamed column is given under both names.
* Where a row or a value differs, ask ``Change.X in view.postgres.changes``. Rows are kept for each
  version apart.
* The views of ``nodedb/session/statements/views/`` give the columns of all versions, by
  ``named_row``.
* Under 15, a query can name the relations and columns that only 18 has, but ``*`` and the catalogs
  do not list them. A stored query always reads the tables of the version that it was made under
  (``sql.binder.system_tables``).
* An object that pg_dump would misread under 15 needs a line in ``older_dumps``.

A view of ``nodedb_internal`` has its columns in ``sql/system_catalogs/cluster_views.py`` instead,
and its rows in ``nodedb/session/statements/views/``.
"""

from __future__ import annotations

# Nothing that it has called is suspended.
__suspension_class__ = "node"

from functools import cache

from sql.access.session_catalog import VirtualTables
from sql.versions import POSTGRES_15, PostgresVersion


def virtual_tables() -> VirtualTables:
    """Return all system tables: of pg_catalog, information_schema, nodedb_internal."""
    return _tables_of(POSTGRES_15)


@cache
def _tables_of(postgres: PostgresVersion) -> VirtualTables:
    from sql.system_catalogs import cluster_views, registry  # noqa: PLC0415 - importing them registers their producers
    from sql.system_catalogs.producers import (  # noqa: PLC0415 - importing them registers their producers
        collations,
        dependencies,
        extensions,
        foreign_data,
        index_classes,
        information_schema,
        partitions,
        policies,
        privileges,
        publications,
        relations,
        roles,
        routines,
        standard_routines,
        standard_types,
        static,
        statistics,
        subscriptions,
        text_search,
        triggers,
        types,
        views,
    )

    assert all((dependencies, extensions, information_schema, privileges, relations, roles, static))
    assert all((routines, standard_routines, standard_types, statistics, triggers, types, views))
    assert all((collations, foreign_data, index_classes, partitions, policies, text_search))
    assert all((publications, subscriptions))
    listed = *registry.listed_tables(postgres), *cluster_views.internal_views()
    return VirtualTables(listed, registry.unlisted_tables(postgres), _tables_of)
