"""System tables and views computed from a catalog snapshot."""

from __future__ import annotations

from functools import cache

from nodedb.catalog.session_catalog import VirtualTables


@cache
def virtual_tables() -> VirtualTables:
    """Return all system tables: of pg_catalog, information_schema, nodedb_internal."""
    from nodedb.catalog.virtual import (  # noqa: PLC0415 - importing them registers their producers
        cluster_views,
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
        registry,
        relations,
        roles,
        routines,
        standard_routines,
        standard_types,
        static,
        statistics,
        text_search,
        triggers,
        types,
        views,
    )

    assert all((dependencies, extensions, information_schema, privileges, relations, roles, static))
    assert all((routines, standard_routines, standard_types, statistics, triggers, types, views))
    assert all(
        (collations, foreign_data, index_classes, partitions, policies, publications, text_search)
    )
    return VirtualTables((*registry.listed_tables(), *cluster_views.internal_views()))
