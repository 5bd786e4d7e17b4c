"""What a new table takes from its parents: columns, defaults and checks, merged with its own.

Source: PostgreSQL docs, "CREATE TABLE" (INHERITS), "Inheritance".
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.catalog.descriptor import Column, Table, is_plain_table
from sql.catalog.lookup.collation_names import collation_name
from sql.ddl.address import ObjectAddress
from sql.ddl.expressions.comparing import is_same_expression
from sql.ddl.expressions.rewrite import has_whole_row
from sql.ddl.naming.objects import find_any, kind_of, refuse_system, require_owner, undefined
from sql.ddl.tables.table_settings import storage_of
from sql.errors import (
    CollationMismatch,
    DatatypeMismatch,
    DuplicateObject,
    DuplicateTable,
    FeatureNotSupported,
    InvalidColumnDefinition,
    InvalidTableDefinition,
    SqlError,
    WrongObjectType,
)
from sql.functions.naming.reg import RegResolver
from sql.rewording import is_an_index
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Collection

    from sql.ast.query import QualifiedName
    from sql.catalog.descriptor import Check
    from sql.ddl.environment import DdlCatalog
    from sql.ddl.tables.columns import Definition
    from sql.ddl.tables.editor import TableEditor

_WORDS: Final = {"p": "PLAIN", "e": "EXTERNAL", "x": "EXTENDED", "m": "MAIN"}


async def named_parents(editor: TableEditor, names: tuple[QualifiedName, ...]) -> list[Table]:
    """Find and lock the tables after INHERITS."""
    env = editor.env
    parents: list[Table] = []
    for name in names:
        found = find_any(env, name)
        if found is None:
            raise undefined(env, name)
        refuse_system(env, found)
        if kind_of(found) == "index":
            raise is_an_index(name.name)
        if not is_plain_table(found):
            raise WrongObjectType(
                f'inherited relation "{name.name}" is not a table or foreign table'
            )
        if found in parents:
            raise inherited_twice(found)
        require_inheritable(found, editor.table)
        require_owner(env, found)
        await env.locks.lock_table(found.id, "share update exclusive")
        parents.append(found)
    return parents


def inherited_twice(parent: Table) -> DuplicateTable:
    """Return the error for a parent that is named again."""
    return DuplicateTable(f'relation "{parent.name}" would be inherited from more than once')


def require_inheritable(parent: Table, child: Table) -> None:
    """Raise WrongObjectType (42809) for a table that cannot be this one's parent."""
    if parent.partitioning is not None:
        raise WrongObjectType(f'cannot inherit from partitioned table "{parent.name}"')
    if parent.is_partition:
        raise WrongObjectType(f'cannot inherit from partition "{parent.name}"')
    if parent.temporary_session and not child.temporary_session:
        raise WrongObjectType(f'cannot inherit from temporary relation "{parent.name}"')
    if parent.temporary_session not in (0, child.temporary_session):
        raise WrongObjectType("cannot inherit from temporary relation of another session")


def require_parents_columns(env: DdlCatalog, dropped: Collection[ObjectAddress]) -> None:
    """Raise 42P16 if a cascade would take a column from a child, and leave it to a parent."""
    snapshot = env.overlay.snapshot
    for address in dropped:
        child = snapshot.table(address.id) if address.kind == "column" else None
        if child is None or ObjectAddress("object", child.id) in dropped:
            continue
        name = child.columns[address.part].name
        for parent in filter(None, map(snapshot.table, child.parent_ids)):
            kept = parent.column_by_name.get(name)
            if kept and ObjectAddress("column", parent.id, kept.position) not in dropped:
                raise InvalidTableDefinition(f'cannot drop inherited column "{name}"')


def unlink_child(env: DdlCatalog, parent_id: int, child_id: int) -> None:
    """Have a parent, if it is still there, forget a child table."""
    parent = env.overlay.snapshot.table(parent_id)
    if parent is not None and child_id in parent.inheritor_ids:
        env.overlay.put(
            replace(parent, inheritor_ids=tuple(i for i in parent.inheritor_ids if i != child_id))
        )


def link_child(env: DdlCatalog, parent_id: int, child_id: int) -> None:
    """Tell a parent of a new child table. Child tables are read oldest first."""
    parent = env.overlay.snapshot.table(parent_id)
    assert parent is not None, parent_id
    env.overlay.put(replace(parent, inheritor_ids=tuple(sorted((*parent.inheritor_ids, child_id)))))


class Heritage:
    """The merging for one new table, child table or partition; without parents it does nothing.

    ``take`` comes before the table's own columns, ``finish`` after them.
    """

    def __init__(self, editor: TableEditor) -> None:
        self.editor = editor
        self.env = editor.env
        self._own_count = 0
        self._undecided: set[str] = set()

    def take(self, parent: Table) -> None:
        """Add a parent with its columns and checks. The parent is not told."""
        self.editor.change(parent_ids=(*self.editor.table.parent_ids, parent.id))
        for column in parent.visible_columns:
            self._take_column(column)
        for check in sorted(parent.checks, key=lambda each: each.name):
            if not check.no_inherit and has_whole_row(check.expression):
                raise whole_row_error(
                    f'Constraint "{check.name}" contains a whole-row reference to table'
                    f' "{parent.name}".'
                )
            if not check.no_inherit:
                self._take_check(check)

    def _take_column(self, column: Column) -> None:
        editor, name = self.editor, column.name
        known = editor.table.column_by_name.get(name)
        if known is None:
            editor.change(columns=(*editor.table.columns, inherited_column(column, editor.table)))
            return
        self.env.notice(
            "NOTICE", "00000", f'merging multiple inherited definitions of column "{name}"'
        )
        self._require_alike(f'inherited column "{name}"', known, column)
        self._merge_storage(f'inherited column "{name}"', known, column, is_inherited=True)
        if _generation(known) != _generation(column):
            raise DatatypeMismatch(f'inherited column "{name}" has a generation conflict')
        defaults = {known.default is None, column.default is None}
        is_same = partial(is_same_expression, self.env, editor.table)
        if not is_same(known.generated, column.generated) or (
            defaults == {False} and not is_same(known.default, column.default)
        ):
            self._undecided.add(name)
        editor.change_column(
            known.position,
            inherited=known.inherited + 1,
            default=column.default if known.default is None else known.default,
        )

    def _take_check(self, check: Check) -> None:
        editor = self.editor
        known = next((each for each in editor.table.checks if each.name == check.name), None)
        if known is None:
            editor.add_check(replace(inherited_check(self.env, check), validated=check.enforced))
        elif is_same_expression(self.env, editor.table, known.expression, check.expression):
            is_enforced = known.enforced or check.enforced
            editor.change_check(
                known, inherited=known.inherited + 1, enforced=is_enforced, validated=is_enforced
            )
        else:
            raise DuplicateObject(
                f'check constraint name "{check.name}" appears multiple times but with different'
                " expressions"
            )

    def merge(self, own: Column) -> Column | None:
        """Make one of a column that the table defines and the inherited one of its name, if any."""
        self._own_count += 1
        known = self.editor.table.column_by_name.get(own.name)
        if known is None or known.is_local:
            return None
        what = f'column "{own.name}"'
        if known.number == self._own_count:
            self.env.notice("NOTICE", "00000", f"merging {what} with inherited definition")
        else:
            self.env.notice(
                "NOTICE",
                "00000",
                f"moving and merging {what} with inherited definition",
                "User-specified column moved to the position of the inherited column.",
            )
        self._require_alike(what, known, own)
        self._merge_storage(what, known, own, is_inherited=False)
        return self.editor.change_column(known.position, is_local=True)

    def override(self, column: Column, definition: Definition) -> None:
        """Drop an inherited default where the table's definition gives the column its values."""
        what = f'column "{column.name}"'
        has_default = definition.default is not None or definition.serial
        if definition.generated is not None:
            self.allow_generation(column, is_virtual=definition.generated.is_virtual)
        elif column.generated is not None and (has_default or definition.identity is not None):
            given = "default" if has_default else "identity"
            raise InvalidColumnDefinition(
                f"{what} inherits from generated column but specifies {given}"
            )
        if has_default or definition.generated or definition.identity:
            self._undecided.discard(column.name)
            self.editor.change_column(column.position, default=None)

    def allow_generation(self, column: Column, *, is_virtual: bool) -> None:
        """Raise 42611 unless the table may give a column a generation expression of its own."""
        if column.generated is not None:
            if column.is_virtual != is_virtual:
                raise _other_kind(InvalidColumnDefinition, column)
        elif column.inherited and (
            is_virtual or self.editor.table.is_partition or _generates_as_parent(self.env)
        ):
            raise InvalidColumnDefinition(
                f'child column "{column.name}" specifies generation expression',
                hint="A child table column cannot be generated unless its parent column is.",
            )

    def finish(self) -> None:
        """Raise InvalidColumnDefinition (42611) where parents disagree and the table is mute."""
        for column in self.editor.table.visible_columns:
            if column.name not in self._undecided:
                continue
            what = f'column "{column.name}" inherits conflicting'
            if column.generated is not None:
                raise InvalidColumnDefinition(f"{what} generation expressions").in_18(
                    hint="To resolve the conflict, specify a generation expression explicitly."
                )
            raise InvalidColumnDefinition(
                f"{what} default values",
                hint="To resolve the conflict, specify a default explicitly.",
            )

    def _merge_storage(
        self, what: str, known: Column, other: Column, *, is_inherited: bool
    ) -> None:
        first, second = (each.storage or storage_of(each.type) for each in (known, other))
        # A definition of the table's own says nothing about storage.
        if first != second and (other.storage or is_inherited):
            raise DatatypeMismatch(
                f"{what} has a storage parameter conflict",
                detail=f"{_WORDS[first]} versus {_WORDS[second]}",
            )
        if known.compression and other.compression and known.compression != other.compression:
            raise DatatypeMismatch(
                f'column "{known.name}" has a compression method conflict',
                detail="pglz versus lz4" if known.compression == "p" else "lz4 versus pglz",
            )
        self.editor.change_column(
            known.position,
            storage=known.storage or other.storage,
            compression=known.compression or other.compression,
        )

    def _require_alike(self, what: str, known: Column, other: Column) -> None:
        if (known.type_oid, known.typmod) != (other.type_oid, other.typmod):
            names = RegResolver(self.env.catalog)
            shown = (names.type_name(each.type_oid, each.typmod) or "" for each in (known, other))
            raise DatatypeMismatch(f"{what} has a type conflict", detail=" versus ".join(shown))
        if known.collation != other.collation:
            raise CollationMismatch(
                f"{what} has a collation conflict", detail=_collations(self.env, known, other)
            )


def require_same_type(
    child: TableEditor, own: Column, wanted: Column, *, is_new: bool = False
) -> None:
    """Refuse a child's column of another type (42804) or collation (42P21) than its parent's."""
    differs = f'child table "{child.table.name}" has different'
    if (own.type_oid, own.typmod) != (wanted.type_oid, wanted.typmod):
        raise DatatypeMismatch(f'{differs} type for column "{own.name}"')
    if own.collation != wanted.collation:
        raise CollationMismatch(
            f'{differs} collation for column "{own.name}"',
            detail=_collations(child.env, wanted, own) if is_new else "",
        )


def require_same_generation(env: DdlCatalog, own: Column, wanted: Column) -> None:
    """Refuse (42804) a child's column that is not generated in the way that its parent's is."""
    what = f'column "{own.name}" in child table'
    if _generation(own) == _generation(wanted):
        return
    if own.generated is None:
        raise DatatypeMismatch(f"{what} must be a generated column")
    if wanted.generated is not None:
        raise _other_kind(DatatypeMismatch, wanted)
    if own.is_virtual or _generates_as_parent(env):
        raise DatatypeMismatch(f"{what} must not be a generated column")


def _generates_as_parent(env: DdlCatalog) -> bool:
    return Change.GENERATED_AS_PARENT in env.catalog.postgres.changes


def _generation(column: Column) -> str:
    return "" if column.generated is None else "VIRTUAL" if column.is_virtual else "STORED"


def _other_kind(error: type[SqlError], parents: Column) -> SqlError:
    own = "STORED" if parents.is_virtual else "VIRTUAL"
    return error(
        f'column "{parents.name}" inherits from generated column of different kind',
        detail=f"Parent column is {_generation(parents)}, child column is {own}.",
    )


def whole_row_error(detail: str) -> FeatureNotSupported:
    """Return the error for an expression over a parent's whole row, which a child has not."""
    return FeatureNotSupported("cannot convert whole-row table reference", detail=detail)


def _collations(env: DdlCatalog, first: Column, second: Column) -> str:
    """Return the detail of an error about two collations."""
    references = first.collation, second.collation
    names = (collation_name(env.catalog, each) if each else "default" for each in references)
    return " versus ".join(f'"{name}"' for name in names)


def inherited_column(column: Column, child: Table) -> Column:
    """Return a parent's column as the next one of a table. Identity is not inherited."""
    return Column(
        name=column.name,
        type_oid=column.type_oid,
        position=len(child.columns),
        number=sum(not each.hidden for each in child.columns) + 1,
        typmod=column.typmod,
        default=column.default,
        generated=column.generated,
        is_virtual=column.is_virtual,
        collation=column.collation,
        layouts=column.layouts,
        storage=column.storage,
        compression=column.compression,
        inherited=1,
        is_local=False,
    )


def inherited_check(env: DdlCatalog, check: Check) -> Check:
    """Return a parent's check as a child's."""
    return replace(check, id=env.overlay.allocate_id(), comment="", inherited=1, is_local=False)
