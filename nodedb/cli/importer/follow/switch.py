"""Ends a move: makes sure that the last change has arrived, compares the rows, and hands over.

Writes have to stop until the handover. ``--compare after`` hands over first, and then compares the
snapshots of that moment.
"""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Final

from nodedb.cli.importer.findings import ImportStopped
from nodedb.cli.importer.follow import catalog, unfollowed
from nodedb.cli.importer.follow.catalog import relations_where, some_of
from nodedb.cli.importer.follow.connections import (
    announce,
    connected,
    first_value,
    text_rows,
    through_failures,
    warn,
)
from nodedb.cli.importer.follow.lag import wait_until_applied
from nodedb.cli.importer.follow.verification import MoveVerification
from nodedb.cli.sql_client import SqlFailed
from nodedb.runtime.clock import SystemClock
from sql.ast.deparse_names import quote_literal

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.cli.importer.follow.move import DatabaseMove, MoveRecord
    from nodedb.cli.sql_client import SqlClient

QUIET_SECONDS: Final = 1.0
"""The source has to be without writes for so long."""
_SNAPSHOT: Final = "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY"
_BEING_WRITTEN: Final = f"""{catalog.TABLES} AND oid IN (
    SELECT relation FROM pg_locks JOIN pg_database d ON d.oid = database
    WHERE datname = current_database() AND mode = 'RowExclusiveLock')
"""


def finish_move(move: DatabaseMove, compare: str | None) -> bool:
    """Switch, compare and clean up. Returns whether nothing is left for the operator to look at."""
    differences, is_complete = through_failures(lambda: _switch_and_compare(move, compare))
    through_failures(move.unsubscribe)
    through_failures(move.clear_source)
    announce("Removed the subscription, the slot and the publication.")
    if differences:
        raise ImportStopped("\n  ".join(["the rows were NOT equal at the switch:", *differences]))
    return is_complete


def _switch_and_compare(move: DatabaseMove, compare: str | None) -> tuple[list[str], bool]:
    with connected(move.source) as source, connected(move.target) as target:
        record = move.read_record(source)
        if record is None:
            raise ImportStopped(f"the source has no publication {move.name}: run --abandon")
        if record.switched_at:
            _return_to_switch(source, target, record)
            rows = MoveVerification(source, target)
        else:
            rows = _switch(move, source, target, record, compare)
        left = sorted(rows.tables.keys() - rows.verdicts.keys())
        rest = f"Not compared yet: {some_of(left)}." if left else ""
        announce(f'Switched: start the application on "{move.database}". {rest}'.rstrip())
        with connected(move.target) as writer:
            are_views_fresh = unfollowed.refresh_views(source, writer)
        differences = list(rows.differences(rows.tables).values())
        announce(rows.summary())
        source.run("COMMIT")
        _refuse_late_writes(move, source)
        changed = catalog.changed_definitions(source, record.definitions)
    for what in changed:
        warn(f"changed at the source since the copy, so check it here: {what}")
    return differences, are_views_fresh and not changed


def _switch(
    move: DatabaseMove,
    source: SqlClient,
    target: SqlClient,
    record: MoveRecord,
    compare: str | None,
) -> MoveVerification:
    """Make both sides equal, and leave each connection in a snapshot of that state."""
    rows = MoveVerification(source, target)
    if mismatches := list(_schema_mismatches(source, target, record)):
        lead = "not switched, because the schemas differ. Make the same changes here first:"
        raise ImportStopped("\n  ".join([lead, *mismatches]))
    move.write_record(source, record)
    move.end_with_node(target)  # Or it might set a sequence back after the switch.
    target.run(f"ALTER SUBSCRIPTION {move.name} ENABLE")
    wait_until_applied(move, source)
    with connected(move.source) as witness:
        try:
            target.run(f"ALTER SUBSCRIPTION {move.name} DISABLE")
            move.wait_for_free_slot(witness)
            quiet_until = SystemClock.monotonic() + QUIET_SECONDS
            source.run(_SNAPSHOT)
            followed = _followed_tables(move, source, target)
            for table in sorted(rows.tables.keys() - followed):
                unfollowed.copy_table(source, target, table, rows.tables[table])
            altered = rows.altered_tables(record) & followed
            if diverged := rows.differences(altered):
                # The slot must not hold a change that the copy has too, or it would arrive twice.
                move.write_record(witness, record)
                _refuse_writers(move, witness)
                for table in diverged:
                    announce(f"Copying {table} again: it was altered, and its rows differ.")
                    unfollowed.copy_table(source, target, table, rows.tables[table])
                rows.verdicts.clear()
            unfollowed.copy_large_objects(source, target)
            unfollowed.copy_sequences(source, target)
            differences = {} if compare == "after" else rows.differences(rows.tables)
            time.sleep(max(quiet_until - SystemClock.monotonic(), 0))
            _refuse_writers(move, witness)
            _refuse_differences(differences)
            target.run(_SNAPSHOT)
            switched_at = first_value(target, "SELECT clock_timestamp() FROM pg_class LIMIT 1")
        except BaseException:
            through_failures(move.resume)
            raise
        move.write_record(witness, record._replace(switched_at=switched_at))
    return rows


def _return_to_switch(source: SqlClient, target: SqlClient, record: MoveRecord) -> None:
    """Open the snapshots again. The source should not have changed since."""
    source.run(_SNAPSHOT)
    try:
        target.run(f"BEGIN AS OF SYSTEM TIME {quote_literal(record.switched_at)}")
        target.run("SELECT 1 FROM pg_class LIMIT 1")
    except SqlFailed as error:
        if error.sqlstate != "72000":
            raise
        raise ImportStopped(
            f"the switch was at {record.switched_at}, too long ago to compare the rows: "
            "--abandon removes the slot and keeps the database"
        ) from None


def _schema_mismatches(source: SqlClient, target: SqlClient, record: MoveRecord) -> Iterator[str]:
    """Name the differences under which rows or sequence values would be lost or left over."""
    there, here = catalog.columns_by_table(source), catalog.columns_by_table(target)
    for table, columns in there.items():
        if table not in here:
            yield f"table {table} is only at the source"
            continue
        for column in sorted(set(columns) ^ set(here[table])):
            side = "at the source" if column in columns else "here"
            yield f"column {column.name} {column.type_name} of {table} is only {side}"
    for table in sorted(here.keys() - there.keys()):
        if f"table {table}" in record.definitions:
            yield f"table {table} is no longer at the source"
    sequences = set(relations_where(source, catalog.SEQUENCES))
    for name in sorted(sequences.difference(relations_where(target, catalog.SEQUENCES))):
        yield f"sequence {name} is only at the source"


def _followed_tables(move: DatabaseMove, source: SqlClient, target: SqlClient) -> set[str]:
    published = (
        "oid IN (SELECT prrelid FROM pg_publication_rel JOIN pg_publication p ON p.oid = prpubid "
        f"WHERE pubname = '{move.name}')"
    )
    subscribed = (
        "oid IN (SELECT srrelid FROM pg_subscription_rel JOIN pg_subscription s ON s.oid = srsubid "
        f"WHERE subname = '{move.name}' AND srsubstate = 'r')"
    )
    return set(relations_where(source, published)) & set(relations_where(target, subscribed))


def _tables_with_waiting_changes(move: DatabaseMove, source: SqlClient) -> list[str]:
    """Look into the slot. pgoutput describes a table in an R message before its first change."""
    messages = text_rows(
        source,
        f"SELECT encode(data, 'hex') FROM pg_logical_slot_peek_binary_changes('{move.name}', "
        f"NULL, NULL, 'proto_version', '1', 'publication_names', '{move.name}') "
        "WHERE get_byte(data, 0) = ascii('R')",
    )
    names = {b".".join(bytes.fromhex(text)[5:].split(b"\0")[:2]) for (text,) in messages}
    return sorted(name.decode(errors="replace") for name in names)


def _tables_being_written(move: DatabaseMove, source: SqlClient) -> list[str]:
    """Look at open transactions first: one that commits meanwhile is then found in the slot."""
    return relations_where(source, _BEING_WRITTEN) or _tables_with_waiting_changes(move, source)


def _refuse_writers(move: DatabaseMove, source: SqlClient) -> None:
    if tables := _tables_being_written(move, source):
        raise ImportStopped(
            f"not switched, because the source is still being written: {some_of(tables)}. "
            "Stop its writers and run --finish again; the database goes on following"
        )


def _refuse_late_writes(move: DatabaseMove, source: SqlClient) -> None:
    if tables := _tables_being_written(move, source):
        raise ImportStopped(
            f"the source was written AFTER the switch: {some_of(tables)}. The slot keeps these "
            f"changes, and ALTER SUBSCRIPTION {move.name} ENABLE applies them here. "
            "Then, or to do without them, remove the slot by --abandon"
        )


def _refuse_differences(differences: dict[str, str]) -> None:
    if differences:
        lead = (
            "not switched, because rows differ; the database goes on following. Correct them here "
            "and run --finish again, or add --compare after to switch all the same:"
        )
        raise ImportStopped("\n  ".join([lead, *differences.values()]))
