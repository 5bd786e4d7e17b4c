"""Brings over at the switch what logical replication does not send. Each step can be repeated."""

from __future__ import annotations

import graphlib
import tempfile
from typing import TYPE_CHECKING, Final

from nodedb.cli.importer.follow import catalog
from nodedb.cli.importer.follow.connections import first_value, text_rows, warn
from nodedb.cli.importer.loader import BATCH_BYTES_MAX, is_passing
from nodedb.cli.importer.quoting import quoted_names
from nodedb.cli.sql_client import SqlFailed
from sql.ast.deparse_names import quote_literal, quoted_name

if TYPE_CHECKING:
    from nodedb.cli.sql_client import SqlClient

_SEQUENCES_AT_ONCE: Final = 50
_LARGE_OBJECTS: Final = (
    "SELECT oid, md5(lo_get(oid)), pg_get_userbyid(lomowner) FROM pg_largeobject_metadata"
)
_VIEWS_READ: Final = """
    SELECT DISTINCT ev_class::regclass, refobjid::regclass
    FROM pg_rewrite r JOIN pg_depend ON classid = 'pg_rewrite'::regclass AND objid = r.oid
    WHERE refclassid = 'pg_class'::regclass AND refobjid <> ev_class AND ev_type = '1'
"""


def copy_sequences(source: SqlClient, target: SqlClient) -> None:
    """Have each sequence go on where the source's has stopped."""
    names = catalog.relations_where(source, catalog.SEQUENCES)
    for start in range(0, len(names), _SEQUENCES_AT_ONCE):
        states = " UNION ALL ".join(
            f"SELECT {quote_literal(name)}, last_value, is_called FROM {name}"
            for name in names[start : start + _SEQUENCES_AT_ONCE]
        )
        calls = (
            f"setval({', '.join(map(quote_literal, state))})" for state in text_rows(source, states)
        )
        target.run(f"SELECT {', '.join(calls)}")


def copy_table(
    source: SqlClient, target: SqlClient, table: str, columns: list[catalog.MovedColumn]
) -> None:
    """Replace a table's rows. As under a subscription, triggers and foreign keys do not act."""
    stored = [column for column in columns if not column.is_generated]
    names = quoted_names([column.name for column in stored])
    target.run("SET session_replication_role = replica; SET nodedb.run_as_owner = on")
    # Only inside COPY does a statement run as the table's owner.
    target.receive(f"COPY (DELETE FROM ONLY {table} RETURNING 1) TO STDOUT", len)
    with tempfile.TemporaryFile() as spool:
        source.receive(catalog.copy_out_statement(table, stored), spool.write)
        spool.seek(0)
        while rows := spool.readlines(BATCH_BYTES_MAX):
            target.send(f"COPY {table} {names and f'({names})'} FROM STDIN", [b"".join(rows)])
    target.run("RESET session_replication_role; RESET nodedb.run_as_owner")


def copy_large_objects(source: SqlClient, target: SqlClient) -> None:
    """Create, rewrite and remove the large objects that differ."""
    here = {oid: digest for oid, digest, _ in text_rows(target, _LARGE_OBJECTS)}
    roles = {name for (name,) in text_rows(target, "SELECT rolname FROM pg_roles")}
    for oid, digest, owner in text_rows(source, _LARGE_OBJECTS):
        if oid not in here:
            handing_over = f"ALTER LARGE OBJECT {oid} OWNER TO {quoted_name(owner)}"
            target.run(f"SELECT lo_create({oid}); {handing_over if owner in roles else ''}")
        if here.pop(oid, None) != digest:
            _rewrite_large_object(source, target, oid)
    for oid in here:
        target.run(f"SELECT lo_unlink({oid})")


def _rewrite_large_object(source: SqlClient, target: SqlClient, oid: str) -> None:
    for_writing, at = 0x20000, 0
    target.run(f"SELECT lo_truncate(lo_open({oid}, {for_writing}), 0)")
    while (piece := first_value(source, f"SELECT lo_get({oid}, {at}, {BATCH_BYTES_MAX})")) != r"\x":
        target.run(f"SELECT lo_put({oid}, {at}, {quote_literal(piece)})")
        at += BATCH_BYTES_MAX


def refresh_views(source: SqlClient, target: SqlClient) -> bool:
    """Refresh the materialized views, each after those it reads. Returns whether all could be."""
    filled = catalog.relations_where(source, catalog.FILLED_VIEWS)
    order: graphlib.TopologicalSorter[str] = graphlib.TopologicalSorter(dict.fromkeys(filled, ()))
    for view, read in text_rows(source, _VIEWS_READ) if filled else ():
        order.add(view, read)
    are_all_fresh = True
    for view in filter(filled.__contains__, order.static_order()):
        try:
            target.run(f"REFRESH MATERIALIZED VIEW {view}")
        except SqlFailed as error:
            if is_passing(error):
                raise
            are_all_fresh = False
            warn(f"{view} is not refreshed: {error.whole_message}")
    return are_all_fresh
