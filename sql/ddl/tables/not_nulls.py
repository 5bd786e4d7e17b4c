"""The NOT NULL constraints of one table: when it is made, renamed, or gets a key or a parent.

Source: PostgreSQL docs, "CREATE TABLE", "Not-Null Constraints".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.catalog.base import NotNull
from sql.catalog.descriptor import Table
from sql.catalog.listed.made_up_names import NAME_BYTES_MAX
from sql.catalog.listed.not_nulls import (
    OwnerT,
    choose_not_null_name,
    not_nulls_of,
    parent_count,
    passed_on,
    position_named,
    with_not_nulls,
)
from sql.catalog.snapshot import constraint_names
from sql.ddl.expressions.system_names import SYSTEM_COLUMNS
from sql.errors import (
    DatatypeMismatch,
    DuplicateObject,
    FeatureNotSupported,
    InvalidObjectDefinition,
    ObjectNotInPrerequisiteState,
    SqlSyntaxError,
)
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable

    from sql.ast.ddl import NotNullConstraint
    from sql.catalog.descriptor import Column
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.ddl.environment import DdlCatalog
    from sql.ddl.services import DdlSettings
    from sql.ddl.tables.editor import TableEditor

MAKE_INHERITABLE: Final = (
    "You might need to make the existing constraint inheritable using"
    " ALTER TABLE ... ALTER CONSTRAINT ... INHERIT."
)
_UNCUT_CHARACTERS: Final = 6
"""So many of a table's name are in each name that is made of it, even at four bytes each."""
_VALIDATE: Final = "You might need to validate it using ALTER TABLE ... VALIDATE CONSTRAINT."


def declared_not_null(settings: DdlSettings, constraint: NotNullConstraint) -> NotNull:
    """Return what a statement asks for; its name may still be empty."""
    is_named = bool(constraint.name and (constraint.column or settings.is_written_for_18()))
    return NotNull(
        constraint.name,
        validated=not constraint.not_valid,
        no_inherit=constraint.no_inherit,
        is_explicit=is_named or constraint.not_valid or constraint.no_inherit,
    )


def constrained_position(editor: TableEditor, column_name: str, wanted: NotNull) -> int:
    """Find the column for a new constraint; 42703, or 0A000 if it cannot have one."""
    if wanted.no_inherit and editor.table.partitioning is not None:
        raise FeatureNotSupported("not-null constraints on partitioned tables cannot be NO INHERIT")
    if column_name in SYSTEM_COLUMNS:
        raise FeatureNotSupported(
            f'cannot add not-null constraint on system column "{column_name}"'
        )
    return editor.column(column_name).position


def named_not_null(
    editor: TableEditor, position: int, wanted: NotNull, taken: Collection[str]
) -> NotNull:
    """Give a new constraint a name that its table has not ``taken``; DuplicateObject (42710)."""
    table, snapshot = editor.table, editor.env.overlay.snapshot
    if wanted.name and wanted.name not in taken:
        return wanted
    if wanted.name and _keeps_name(editor.env, wanted):
        raise DuplicateObject(
            f'constraint "{wanted.name}" for relation "{table.name}" already exists'
        )

    def is_taken(name: str) -> bool:
        if name in taken or snapshot.has_constraint(table.schema_id, name):
            return True
        is_shown = Change.NOT_NULL_CONSTRAINTS in editor.env.catalog.postgres.changes
        return is_shown and _is_implied_elsewhere(snapshot, table, name)

    return replace(wanted, name=choose_not_null_name(table, position, is_taken))


def _is_implied_elsewhere(snapshot: CatalogSnapshot, table: Table, name: str) -> bool:
    """Tell whether a flag in another table has this name: ``a_b.c`` and ``a.b_c``, or cut names."""
    others: Iterable[object]
    if len(name.encode()) < NAME_BYTES_MAX:
        ends = (at for at, char in enumerate(name) if char == "_")
        others = (snapshot.relation(table.schema_id, name[:end]) for end in ends)
    else:
        start = table.name[:_UNCUT_CHARACTERS].partition("_")[0]
        others = (each for each in snapshot.all(Table) if each.name.startswith(start))
    return any(
        isinstance(each, Table)
        and each.id != table.id
        and each.schema_id == table.schema_id
        and position_named(not_nulls_of(each), name) is not None
        for each in others
    )


def _keeps_name(env: DdlCatalog, wanted: NotNull) -> bool:
    """Tell whether a name must be the one given; 15 ignores those in column definitions."""
    return wanted.is_explicit or Change.NOT_NULL_CONSTRAINTS in env.catalog.postgres.changes


def create_not_nulls(editor: TableEditor, declared: Iterable[tuple[str, NotNull]]) -> None:
    """Give a new table the constraints that it declares on columns, and those of its parents."""
    table = editor.table
    own: dict[int, NotNull] = {}
    for name, wanted in declared:
        at = constrained_position(editor, name, wanted)
        own[at] = merged_not_null(editor.env, name, own[at], wanted) if at in own else wanted
    taken = constraint_names(table)
    for at in sorted(own, key=lambda at: not own[at].name):
        own[at] = named_not_null(editor, at, own[at], taken)
        taken.add(own[at].name)
    for parent in filter(None, map(editor.env.overlay.snapshot.table, table.parent_ids)):
        for column in table.visible_columns:
            at, above = column.position, passed_on(parent, column.name)
            if above is not None and at not in own:
                name = "" if above.name in taken else above.name
                wanted = replace(above, name=name, comment="", is_local=False)
                own[at] = named_not_null(editor, at, wanted, taken)
                taken.add(own[at].name)
            elif above is not None and own[at].no_inherit:
                raise DatatypeMismatch(
                    f'cannot define not-null constraint with NO INHERIT on column "{column.name}"',
                    detail="The column has an inherited not-null constraint.",
                )
    for at, each in own.items():
        editor.put_not_null(at, replace(each, validated=True))


def merged_not_null(env: DdlCatalog, column: str, first: NotNull, second: NotNull) -> NotNull:
    """Make one of two declarations for a column; SqlSyntaxError (42601) if they disagree."""
    if first.no_inherit != second.no_inherit:
        raise SqlSyntaxError(
            f'conflicting NO INHERIT declaration for not-null constraint on column "{column}"'
        )
    is_explicit = first.is_explicit or second.is_explicit
    merged = replace(first, name=first.name or second.name, is_explicit=is_explicit)
    if second.name not in ("", merged.name) and _keeps_name(env, merged):
        raise SqlSyntaxError(
            f'conflicting not-null constraint names "{first.name}" and "{second.name}"'
        )
    return merged


def adopt_not_null(editor: TableEditor, parent: Table, column: Column, own: NotNull | None) -> None:
    """Check a column's constraint against that of a parent which its table is about to get."""
    table, wanted = editor.table, passed_on(parent, column.name)
    if wanted is None:
        return
    if own is None:
        what, rest = f'column "{column.name}" in child table', "must be marked NOT NULL"
        raise DatatypeMismatch(f"{what} {rest}").in_18(message=f'{what} "{table.name}" {rest}')
    if own.no_inherit or (wanted.validated and not own.validated):
        kind = "non-inherited" if own.no_inherit else "NOT VALID"
        raise InvalidObjectDefinition(
            f'constraint "{own.name}" conflicts with {kind} constraint on child table'
            f' "{table.name}"'
        )
    is_local = parent.partitioning is None and is_own(editor, column.position, own)
    editor.put_not_null(column.position, replace(own, is_local=is_local))


def is_own(editor: TableEditor, position: int, constraint: NotNull) -> bool:
    """Tell whether a table would have a constraint without its parents."""
    table, snapshot = editor.table, editor.env.overlay.snapshot
    return constraint.is_local or not parent_count(snapshot, table, position)


def require_valid(table: Table, own: NotNull | None) -> None:
    """Raise 55000 for a NOT VALID constraint where a valid one is needed."""
    if own is not None and not own.validated:
        raise ObjectNotInPrerequisiteState(
            f'incompatible NOT VALID constraint "{own.name}" on relation "{table.name}"',
            hint=_VALIDATE,
        )


def require_fit_for_key(table: Table, position: int) -> None:
    """Raise 55000 if a column's constraint is one that a primary key cannot rely on."""
    column = table.columns[position]
    own = column.not_null_constraint
    if own is not None and (own.no_inherit or not own.validated):
        mark = "NO INHERIT" if own.no_inherit else "NOT VALID"
        raise ObjectNotInPrerequisiteState(
            f'cannot create primary key on column "{column.name}"',
            detail=f'The constraint "{own.name}" on column "{column.name}" of table'
            f' "{table.name}", marked {mark}, is incompatible with a primary key.',
            hint=MAKE_INHERITABLE if own.no_inherit else _VALIDATE,
        )


def with_lasting_names(owner: OwnerT) -> OwnerT:
    """Store the constraints' names, before a name changes that they are made of."""
    return with_not_nulls(owner, not_nulls_of(owner))
