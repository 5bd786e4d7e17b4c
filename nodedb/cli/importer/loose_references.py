"""Triggers in place of a foreign key to columns that are not unique, which MySQL allows.

As in InnoDB, a parent's row acts as if no other had the same values.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, NamedTuple

from nodedb.cli.importer.quoting import quoted_names
from sql.ast.deparse_names import quote_literal, quoted_name

if TYPE_CHECKING:
    from nodedb.cli.importer.definitions import SourceReference, SourceTable


class LooseReference(NamedTuple):
    """A foreign key with its two tables."""

    child: SourceTable
    parent: SourceTable
    key: SourceReference

    @property
    def is_valid(self) -> bool:
        """Whether InnoDB would take it: its columns begin an index, and it is checked at once."""
        wanted = self.key.parent_columns
        beginnings = ([p.column for p in each.parts[: len(wanted)]] for each in self.parent.indexes)
        is_plain = not re.search("DEFERRED|DEFAULT|MATCH", self.key.actions)
        return is_plain and len(wanted) == len(self.key.columns) and wanted in beginnings

    def orphan_query(self) -> str:
        """Return a query for the values of one row without a parent."""
        own, match = self._own("c"), self._match("c", "p")
        return (
            f"SELECT ROW{own} FROM {self.child.sql} c WHERE {own} IS NOT NULL "
            f"AND NOT EXISTS (SELECT FROM {self.parent.sql} p WHERE {match}) LIMIT 1"
        )

    def child_trigger(self, name: str) -> str:
        """Return the statements that make new values need a parent."""
        new = self._own("NEW")
        body = (
            f"IF {new} IS NOT NULL AND {new} IS DISTINCT FROM {self._own('OLD')} THEN "
            f"PERFORM FROM {_with_schema(self.parent)} p "
            f"WHERE {self._match('NEW', 'p')} LIMIT 1 FOR SHARE; "
            f"IF NOT FOUND THEN {self._violation('insert or update', self.child)} END IF; END IF;"
        )
        return _trigger(name, "INSERT", self.child, self.key.columns, body)

    def parent_trigger(self, name: str) -> str:
        """Return the statements that carry out ON DELETE and ON UPDATE."""
        body = (
            f"IF TG_OP = 'DELETE' THEN {self._action('DELETE')} ELSIF {self._theirs('NEW')} "
            f"IS DISTINCT FROM {self._theirs('OLD')} THEN {self._action('UPDATE')} END IF;"
        )
        return _trigger(name, "DELETE", self.parent, self.key.parent_columns, body)

    def _action(self, event: str) -> str:
        child, where = f"{_with_schema(self.child)} c", f"WHERE {self._match('c', 'OLD')}"
        update = f"UPDATE {child} SET ({quoted_names(self.key.columns)}) = ROW"
        if f"ON {event} SET NULL" in self.key.actions:
            return f"{update}({', '.join('NULL' for _ in self.key.columns)}) {where};"
        if f"ON {event} CASCADE" not in self.key.actions:
            violation = self._violation("update or delete", self.parent)
            return f"IF EXISTS (SELECT FROM {child} {where}) THEN {violation} END IF;"
        if event == "DELETE":
            return f"DELETE FROM {child} {where};"
        return f"{update}{self._theirs('NEW')} {where};"

    def _violation(self, event: str, table: SourceTable) -> str:
        key = f"foreign key ({quoted_names(self.key.columns)}) of {self.child.sql}"
        message = quote_literal(f"{event} on table {table.sql} violates {key}")
        return f"RAISE foreign_key_violation USING MESSAGE = {message};"

    def _match(self, child: str, parent: str) -> str:
        """Return the condition that one row refers to another, whatever the search path is."""
        conditions = []
        for own, theirs in zip(self.key.columns, self.key.parent_columns, strict=True):
            pair = (self.child.column(own), self.parent.column(theirs))
            ignores_case = all(each and each.type == "citext" for each in pair)
            equals = "OPERATOR(public.=)" if ignores_case else "="
            conditions.append(f"{child}.{quoted_name(own)} {equals} {parent}.{quoted_name(theirs)}")
        return " AND ".join(conditions)

    def _own(self, row: str) -> str:
        return _columns_of(row, self.key.columns)

    def _theirs(self, row: str) -> str:
        return _columns_of(row, self.key.parent_columns)


def _with_schema(table: SourceTable) -> str:
    return table.sql if len(table.path) > 1 else f"public.{table.sql}"


def _columns_of(row: str, names: list[str]) -> str:
    return f"({', '.join(f'{row}.{quoted_name(name)}' for name in names)})"


def _trigger(name: str, event: str, table: SourceTable, columns: list[str], body: str) -> str:
    """Return a trigger with the writer's rights. A table's next owner could abuse a definer's.

    It fails where a policy would hide rows. An owner may still make it a definer, so nobody else
    may attach it, and it does not search ``public``, where others may define operators.
    """
    name, source = quoted_name(name), quote_literal(f"BEGIN {body} RETURN NULL; END")
    return (
        f"CREATE FUNCTION {name}() RETURNS trigger LANGUAGE plpgsql SET row_security = off "
        f"SET search_path = pg_catalog, pg_temp AS {source}; "
        f"REVOKE ALL ON FUNCTION {name}() FROM PUBLIC; "
        f"CREATE TRIGGER {name} AFTER {event} OR UPDATE OF {quoted_names(columns)} ON {table.sql} "
        f"FOR EACH ROW EXECUTE FUNCTION {name}()"
    )
