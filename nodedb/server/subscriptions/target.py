"""Turns the row changes of one published table into prepared statements on the local table.

So defaults, generated columns, checks, partitions, row triggers and privileges work as they do for
a client. As in PostgreSQL, rules and statement triggers do not apply.
Columns are matched by name.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import astuple, replace

from nodedb.server.subscriptions.local_session import parsed
from nodedb.server.subscriptions.pgoutput import BINARY, NULL, UNCHANGED
from nodedb.session.context.prepared import PreparedStatement
from sql.ast.deparse_names import quote_identifier
from sql.ast.query import Delete, Insert, ReplicatedAssignment, ReplicatedName, Update
from sql.catalog.base import FIRST_USER_ID
from sql.catalog.descriptors.collations import collation_oid
from sql.catalog.lookup.collation_names import shown_collation
from sql.catalog.replication.publishing import replica_identity_index
from sql.errors import ObjectNotInPrerequisiteState
from sql.functions.naming.object_names import type_text
from sql.types.compare import is_comparable
from sql.types.domains import type_collation
from sql.types.enums import EnumType
from sql.types.methods import ExtensionType

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.server.subscriptions.local_session import LocalSession
    from nodedb.server.subscriptions.pgoutput import RemoteChange, RemoteRelation
    from sql.ast.utility import Statement
    from sql.catalog.descriptor import Column, Table

STATEMENTS_MAX: Final = 64
"""For one table. Each pattern of unchanged values, or of NULLs in a whole old row, takes one."""
_Positions = tuple[int, ...]


class ApplyTarget:
    """Valid for one definition of the table on each side. Positions are those of remote columns."""

    def __init__(self, local: LocalSession, remote: RemoteRelation, table: Table) -> None:
        self.table = table
        self._local = local
        self._remote = remote
        self._columns = local_columns(table, str(remote), remote.columns)
        self._names = [quote_identifier(name) for name in remote.columns]
        self._all = tuple(range(len(remote.columns)))
        self._key = self._unique_key()
        self._spared = () if local.fired_triggers(table) else self._key
        """An UPDATE is faster if it leaves an unchanged key alone, but UPDATE OF would notice."""
        self._rounds = any(self._columns[at].typmod >= 0 for at in self._key or self._all)
        """The stored row has rounded values, so only values that are rounded alike find it."""
        self._statements: dict[tuple[str, _Positions, _Positions], PreparedStatement] = {}

    async def apply(self, change: RemoteChange) -> bool:
        """Make a change; False if it has found no row."""
        action, _, old, new = change
        written, compared = self._written(change), self._compared(change)
        prepared = self._statements.get((action, written, compared))
        if prepared is None:
            prepared = self._prepare(action, written, compared)
        values = [new.values[at] for at in written] + [old.values[at] for at in compared]
        formats: Sequence[int] = ()
        if self._local.subscription.binary:
            kinds = [new.kinds[at] for at in written] + [old.kinds[at] for at in compared]
            formats = [int(kind in (BINARY, NULL)) for kind in kinds]
        typmods: Sequence[int] = ()
        if self._rounds and compared:
            typmods = [-1] * len(written) + [self._columns[at].typmod for at in compared]
        with self._local.writing_to(self.table):
            result = await self._local.execute(prepared, values, formats, typmods)
        return not result.tag.endswith(" 0")

    def _written(self, change: RemoteChange) -> _Positions:
        """Return the columns that get values."""
        action, _, old, new = change
        if action != "UPDATE":
            return self._all if action == "INSERT" else ()
        return tuple(
            at
            for at, kind in enumerate(new.kinds)
            if kind != UNCHANGED and (at not in self._spared or new.values[at] != old.values[at])
        )

    def _compared(self, change: RemoteChange) -> _Positions:
        """Return the columns whose old values find the row."""
        if change.action == "INSERT":
            return ()
        return self._key or tuple(at for at in self._all if change.old.kinds[at] != NULL)

    def _local_key(self) -> dict[str, str]:
        """Return the key's columns, each with the collation that its index names, if any."""
        table = self.table
        index = replica_identity_index(table) or replica_identity_index(
            replace(table, replica_identity="d")
        )
        return {table.columns[k.position].name: k.collation for k in index.keys} if index else {}

    def _unique_key(self) -> _Positions:
        """Return the local replica identity or primary key, if the publisher sends all of it."""
        sent = {self._remote.columns[at]: at for at in self._remote.identity}
        names = self._local_key()
        return tuple(sent[name] for name in names) if sent.keys() >= set(names) else ()

    def _prepare(self, action: str, written: _Positions, compared: _Positions) -> PreparedStatement:
        text = "/* replicated */ " + self._text(action, written, compared)
        statement = _as_replicated(parsed(text))
        if len(self._statements) >= STATEMENTS_MAX:
            self._statements.clear()
        types = tuple(self._columns[at].type for at in written + compared)
        prepared = PreparedStatement("", text, statement, types)
        self._statements[action, written, compared] = prepared
        return prepared

    def _text(self, action: str, written: _Positions, compared: _Positions) -> str:
        values = {self._names[at]: f"${number}" for number, at in enumerate(written, 1)}
        if action == "INSERT":
            names, parameters = ", ".join(values), ", ".join(values.values())
            row = f"({names}) OVERRIDING SYSTEM VALUE VALUES ({parameters})"
            table = self._local.name_of(self.table)
            return f"INSERT INTO {table} {row if values else 'DEFAULT VALUES'}"
        rows = self._local.rows_of(self.table)
        condition = self._condition({at: f"${n}" for n, at in enumerate(compared, len(values) + 1)})
        if action == "DELETE":
            return f"DELETE FROM {rows} WHERE {condition}"
        values = values or {self._names[0]: self._names[0]}  # Triggers fire all the same.
        assignments = ", ".join(f"{name} = {value}" for name, value in values.items())
        return f"UPDATE {rows} SET {assignments} WHERE {condition}"

    def _condition(self, parameters: dict[int, str]) -> str:
        """Return a condition that at most one row meets."""
        tests = [self._equality(at, parameter) for at, parameter in parameters.items()]
        if self._key:
            return " AND ".join(tests)
        if not self._remote.has_full_identity:
            raise self._lacks_identity()
        tests += (f"{self._names[at]}::text IS NULL" for at in self._all if at not in parameters)
        # A ctid is unique only within a partition, so the tests are needed outside as well.
        equal, rows = " AND ".join(tests) or "true", self._local.rows_of(self.table)
        return f"ctid = (SELECT ctid FROM {rows} WHERE {equal} LIMIT 1) AND {equal}"

    def _equality(self, at: int, parameter: str) -> str:
        name, column, catalog = self._names[at], self._columns[at], self._local.context.catalog()
        base = column.type.base
        if not self._key:
            same_text = f'{name}::text = {parameter}::text COLLATE "C"'
            if base.oid >= FIRST_USER_ID or not is_comparable(base, ordered=True):
                return same_text  # It may lack "=", or have a loose one.
            if column.collation or type_collation(column.type):
                return f"{name} = {parameter} AND {same_text}"
        elif collation := self._local_key()[column.name]:  # The key is unique only under this one.
            parameter += f" COLLATE {shown_collation(catalog, collation_oid(collation))}"
        if isinstance(base, EnumType) and base is not column.type:  # Such a domain has no "=".
            enum = type_text(catalog, base.oid)
            return f"{name}::{enum} = {parameter}::{enum}"
        if isinstance(base, ExtensionType):  # Its operator is not on the search path.
            described = catalog.snapshot.get(base.descriptor_id)
            assert described is not None, base
            schema = quote_identifier(catalog.schema_name(described.parent_id))
            return f"{name} OPERATOR({schema}.=) {parameter}"
        return f"{name} = {parameter}"

    def _lacks_identity(self) -> ObjectNotInPrerequisiteState:
        target = f'logical replication target relation "{self._remote}"'
        return ObjectNotInPrerequisiteState(
            f"publisher did not send replica identity column expected by the {target}"
            if self._local_key()
            else f"{target} has neither REPLICA IDENTITY index nor PRIMARY KEY and published"
            " relation does not have REPLICA IDENTITY FULL"
        )


def _as_replicated(statement: Statement) -> Statement:
    if isinstance(statement, Insert):
        return replace(statement, table=ReplicatedName(*astuple(statement.table)))
    if isinstance(statement, Update):
        forced = (ReplicatedAssignment(*astuple(each)) for each in statement.assignments)
        statement = replace(statement, assignments=tuple(forced))
    assert isinstance(statement, Update | Delete)
    name = ReplicatedName(*astuple(statement.table.name))
    return replace(statement, table=replace(statement.table, name=name))


def local_columns(table: Table, shown_name: str, names: Sequence[str]) -> list[Column]:
    """Return the columns that take the publisher's; 55000 if one is missing or generated."""
    known = table.column_by_name
    faults = {
        "is missing replicated": [name for name in names if name not in known],
        "has incompatible generated": [
            name for name in names if name in known and known[name].generated is not None
        ],
    }
    for fault, wrong in faults.items():
        if wrong:
            listed = ", ".join(f'"{name}"' for name in wrong)
            raise ObjectNotInPrerequisiteState(
                f'logical replication target relation "{shown_name}" {fault}'
                f" column{'s' * (len(wrong) > 1)}: {listed}"
            )
    return [known[name] for name in names]
