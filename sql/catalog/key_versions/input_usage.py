"""Collects all that a stored definition names, also through users' routines and domains.

``sql.catalog.key_versions.outside_inputs`` concludes from that which libraries and data the
definition uses. The result errs towards too much: a routine that is stored as text counts with all
its words.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from sql.ast import query as q
from sql.ast.walk import walk
from sql.catalog.base import FIRST_USER_ID
from sql.catalog.descriptor import Database
from sql.catalog.descriptors.collations import Collation, locale_of, predefined_named
from sql.catalog.descriptors.routines import Routine, UserCast, UserOperator
from sql.catalog.descriptors.user_types import Domain
from sql.catalog.key_versions.key_inputs import column_types, type_names
from sql.catalog.trees import tree_needs
from sql.types.domains import type_collation
from sql.types.locales.names import PLAIN

if TYPE_CHECKING:
    from collections.abc import Iterable

    from sql.ast.node import Node
    from sql.catalog.descriptor import Column, Index, IndexKey, Table
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.types.locales.names import Locale

COMPARISON: Final = "<"
"""Stands among the names for any comparison of order whose operands may be texts."""
_WORD: Final = re.compile(r'(?<=")[^"]+(?=")|\w+|[-+*/<>=~!@#%^&|`?]+')
_OF_ORDER: Final = frozenset(("<", "<=", ">", ">=", "between", "greatest", "least", "order"))


class InputUsage:
    """What some expressions of a table name. Without a snapshot, users' objects are not read."""

    def __init__(self, table: Table, snapshot: CatalogSnapshot | None) -> None:
        self.names: set[str] = set()
        """Of functions, operators, types and extensions, in lower case."""
        self.calls: list[q.FunctionCall] = []
        self.sources: list[str] = []
        """The texts and the settings of the routines that may run."""
        self._collations: set[str] = set()
        self._table = table
        self._snapshot = snapshot
        self._seen: set[int] = set()

    def locales(self) -> set[Locale]:
        """Return the collations of the texts that the expressions compute with."""
        snapshot = self._snapshot
        database = snapshot and snapshot.get(snapshot.database_of(self._table))
        default = database.locale if isinstance(database, Database) else PLAIN
        return {locale_of(each, default) for each in self._collations}

    def add_keys(self, keys: Iterable[IndexKey]) -> None:
        """Add keys. The order in which a key is stored has its version in ``IndexKey.ordering``."""
        for key in keys:
            if key.chosen_class is not None:
                self.names.add(key.chosen_class.module)
                self._add_object(key.chosen_class.class_id)
            if key.position >= 0:
                self.names |= type_names(self._table.columns[key.position])
            self.add_tree(key.expression)

    def add_domains(self, column: Column) -> None:
        """Add the checks of the domains in a column's type."""
        for each in column_types(column):
            if each.kind == "d":
                self._add_operand(column)
                self._add_object(each.descriptor_id)

    def add_tree(self, tree: Node | None, *, is_body: bool = False) -> None:
        """Add an expression over the table's columns, or a part of a routine's body."""
        if tree is None:
            return
        for node in walk(tree):
            match node:
                case q.ColumnRef(parts=(*_, name)) if not is_body:
                    if (column := self._table.column_by_name.get(name)) is not None:
                        self._add_operand(column)
                case q.OperatorName(name=name) | q.Like(kind=name) if name not in _OF_ORDER:
                    self.names.add(name)
                case q.BinaryOp(right=q.IntegerLiteral()) | q.Between(low=q.IntegerLiteral()):
                    pass
                case q.FunctionCall():
                    self.names.add(node.name[-1])
                    self.calls.append(node)
                case q.TypeName(name=name):
                    self.names.add(name)
                    self.sources += [name] * is_body  # Only a routine can hide a stable cast.
                case q.Collate():
                    self._add_collation(node)
                case _ if _compares_order(node):
                    self.names.add(COMPARISON)
                case _:
                    pass
        for need in tree_needs(tree) if self._table.needed else ():
            self._add_object(need.on)

    def _add_collation(self, node: q.Collate) -> None:
        """Older trees have only the name of a user's collation."""
        name = node.collation[-1]
        if not node.collation_id and predefined_named(name):
            self._collations.add(name)
        elif self._snapshot is not None:
            for each in self._snapshot.all(Collation):
                if each.id == node.collation_id or (not node.collation_id and each.name == name):
                    self._collations.add(each.reference)

    def _add_operand(self, column: Column) -> None:
        self.names |= type_names(column)
        for each in column_types(column):
            if each.category == "S" or each.name in ("json", "jsonb"):
                self._collations.add(column.collation or type_collation(column.type))
            if each.descriptor_id and self._snapshot is not None:
                for cast in self._snapshot.all(UserCast):  # Older trees do not name their casts.
                    if cast.source_oid == each.oid:
                        self._add_object(cast.function_id)
        if column.is_virtual and -column.number not in self._seen:
            self._seen.add(-column.number)
            self.add_tree(column.generated)

    def _add_object(self, oid: int) -> None:
        if self._snapshot is None or oid < FIRST_USER_ID or oid in self._seen:
            return
        self._seen.add(oid)
        match found := self._snapshot.defining(oid):
            case Routine():
                self._add_routine(self._snapshot, found)
            case Domain():
                for check in found.checks:
                    self.add_tree(check.expression)
            case _:
                pass
        if found is not None and found.NAMES != "relation":
            for need in found.needed:
                self._add_object(need.on)

    def _add_routine(self, snapshot: CatalogSnapshot, routine: Routine) -> None:
        if routine.library:
            self.names.add(routine.library)
            return
        statements = routine.standard_body.statements if routine.standard_body else ()
        for tree in (*statements, *(each.default for each in routine.arguments)):
            self.add_tree(tree, is_body=True)
        source = " ".join([routine.source, *(f"{n}('{v}')" for n, v in routine.settings)])
        self.sources.append(source)
        words = {*_WORD.findall(source), *_WORD.findall(source.lower().replace('"', " "))}
        self.names |= {COMPARISON if each in _OF_ORDER else each for each in words}
        own = snapshot.within(snapshot.database_of(routine))
        if "collate" in words:
            self._collations.update(filter(predefined_named, words))
            self._collations.update(c.reference for c in own.all(Collation) if c.name in words)
        for each in (*own.all_called(Routine, words), *own.all_called(UserOperator, words)):
            self._add_object(each.id)


def _compares_order(node: Node) -> bool:
    operator = getattr(node, "operator", None)
    is_operator = isinstance(operator, q.OperatorName) and operator.name in _OF_ORDER
    return is_operator or isinstance(node, q.Between | q.MinMax)


def computes_keys(table: Table, index: Index) -> bool:
    """Tell whether an index has more than plain columns of built-in types."""
    for key in index.keys:
        if key.expression or key.chosen_class or table.columns[key.position].type.descriptor_id:
            return True
    return index.predicate is not None


def computes_rows(table: Table) -> bool:
    """Tell whether expressions may check, fill or place a table's rows."""
    for column in table.columns:
        if column.generated is not None or column.type_oid >= FIRST_USER_ID:
            return True
    return bool(table.checks or table.partitioning)


def usage_of(snapshot: CatalogSnapshot | None, table: Table, index: Index | None) -> InputUsage:
    """Return the usage of an index, or without one that of the table's own expressions."""
    usage = InputUsage(table, snapshot)
    if index is not None:
        usage.add_keys(index.keys)
        usage.add_tree(index.predicate)
    elif table.partitioning is not None:
        usage.add_keys(table.partitioning.keys)
    elif table.foreign is None:
        for check in table.checks:
            usage.add_tree(check.expression if check.validated else None)
        for column in table.visible_columns:
            if column.generated is not None and not column.is_virtual:
                usage.add_tree(column.generated)
            if column.type_oid >= FIRST_USER_ID:
                usage.add_domains(column)
    return usage
