"""ALTER TABLE: its actions in PostgreSQL's order of passes.

Drops go first, then type changes, new columns, changes of column attributes, constraints, and the
rest; so ``ADD COLUMN b, ADD CHECK (b > 0)`` works in any order. Source: PostgreSQL docs, "ALTER
TABLE".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, assert_never

import msgspec

from sql.ast.ddl import (
    AddColumn,
    AddConstraint,
    AlterColumnAddIdentity,
    AlterColumnDefault,
    AlterColumnDropExpression,
    AlterColumnDropIdentity,
    AlterColumnNotNull,
    AlterColumnSetExpression,
    AlterColumnSetIdentity,
    AlterColumnType,
    AlterConstraint,
    AlterTable,
    AlterTableAction,
    CheckConstraint,
    DropColumn,
    DropConstraint,
    ForeignKeyConstraint,
    NotNullConstraint,
    OwnerTo,
    ResetOptions,
    RowSecurity,
    SetOptions,
    UniqueConstraint,
    ValidateConstraint,
)
from sql.ast.indexes import ExclusionConstraint
from sql.ast.table_settings import (
    AlterColumnOptions,
    ChangeForeignOptions,
    ReplicaIdentity,
    SetColumnStatistics,
    SetParent,
    TableSetting,
)
from sql.ast.triggers import SetFiring
from sql.catalog.descriptor import (
    Sequence,
    View,
    is_materialized,
)
from sql.catalog.inheritance.partitioned_indexes import all_indexes
from sql.catalog.lookup.job_view import is_listed_as_table
from sql.catalog.snapshot import IndexPlace
from sql.catalog.temporary import refuse_other_sessions
from sql.ddl.alter_table import columns as alter_columns
from sql.ddl.alter_table import generated as alter_generated
from sql.ddl.alter_table import not_nulls as alter_not_nulls
from sql.ddl.alter_table.constraints import alter_constraint, foreign_key_named, validate_constraint
from sql.ddl.alter_table.drops import drop_column, drop_constraint
from sql.ddl.alter_table.inheritance_tree import InheritanceTree
from sql.ddl.alter_table.parents import set_parent
from sql.ddl.alter_table.redistribution import redistribute, wanted_by
from sql.ddl.clauses.options import (
    DISTRIBUTE_BY,
    DISTRIBUTION,
    WRITER_NODE,
    check_options,
    refuse_for_partitioned,
)
from sql.ddl.clauses.places import without_position
from sql.ddl.expressions.rewrite import columns_in, has_whole_row
from sql.ddl.keys.index_classes import index_options
from sql.ddl.keys.key_renewal import EARLIER_ORDER, reordered
from sql.ddl.naming.objects import find_any, kind_of, require_owner, require_table
from sql.ddl.partitions.keys import spread_keys
from sql.ddl.privileges import owner
from sql.ddl.privileges.policies import with_row_security
from sql.ddl.relations.exclusion import add_exclusion
from sql.ddl.relations.view import alter_view
from sql.ddl.tables import table_settings
from sql.ddl.tables.constraints import (
    add_check,
    add_foreign_key,
    add_key,
    merge_check,
)
from sql.ddl.tables.foreign_options import alter_foreign_options
from sql.ddl.tables.foreign_tables import require_possible, suits_table, unsuitable
from sql.ddl.tables.inheritance import inherited_check, whole_row_error
from sql.ddl.tables.not_nulls import declared_not_null, require_valid
from sql.ddl.triggers.triggers import set_firing, set_firing_below
from sql.errors import (
    ObjectNotInPrerequisiteState,
    WrongObjectType,
)
from sql.versions import Change

if TYPE_CHECKING:
    from sql.catalog.descriptor import Table
    from sql.ddl.environment import DdlCatalog, DdlEnvironment
    from sql.ddl.naming.objects import AnyRelation
    from sql.ddl.tables.editor import TableEditor

_LOCK_MODES = ("share update exclusive", "share row exclusive", "access exclusive")
_LOCKING_OPTIONS = frozenset(("user_catalog_table", WRITER_NODE))
_ACTION_NAMES = {
    AddColumn: "ADD COLUMN",
    DropColumn: "DROP COLUMN",
    AlterColumnType: "ALTER COLUMN ... SET DATA TYPE",
    AlterColumnDefault: "ALTER COLUMN ... SET DEFAULT",
    AddConstraint: "ADD CONSTRAINT",
    DropConstraint: "DROP CONSTRAINT",
    ValidateConstraint: "VALIDATE CONSTRAINT",
    AlterConstraint: "ALTER CONSTRAINT",
    SetOptions: "SET",
    ResetOptions: "RESET",
    SetColumnStatistics: "ALTER COLUMN ... SET STATISTICS",
    AlterColumnAddIdentity: "ALTER COLUMN ... ADD IDENTITY",
    AlterColumnSetIdentity: "ALTER COLUMN ... SET",
    AlterColumnDropIdentity: "ALTER COLUMN ... DROP IDENTITY",
    AlterColumnSetExpression: "ALTER COLUMN ... SET EXPRESSION",
    AlterColumnDropExpression: "ALTER COLUMN ... DROP EXPRESSION",
    ReplicaIdentity: "REPLICA IDENTITY",
}


def _action_name(action: AlterTableAction) -> str:
    """Return what PostgreSQL calls an action where a relation does not take it."""
    if isinstance(action, AlterColumnNotNull):
        return f"ALTER COLUMN ... {'SET' if action.not_null else 'DROP'} NOT NULL"
    if isinstance(action, SetFiring | TableSetting):
        return action.words
    if isinstance(action, ChangeForeignOptions):
        return "ALTER COLUMN ... OPTIONS" if action.column else "OPTIONS"
    if isinstance(action, RowSecurity):
        return f"{action.kind.upper()} ROW SECURITY"
    if isinstance(action, SetParent):
        return "INHERIT" if action.is_added else "NO INHERIT"
    if isinstance(action, AlterColumnOptions):
        is_listed = action.option in ("set", "reset")
        return f"ALTER COLUMN ... {'' if is_listed else 'SET '}{action.option.upper()}"
    return _ACTION_NAMES.get(type(action), "ALTER COLUMN")


def _pass(action: AlterTableAction) -> int:
    match action:
        case (
            DropColumn()
            | DropConstraint()
            | AlterColumnDropExpression()
            | AlterColumnDropIdentity()
        ):
            return 0
        case AlterColumnNotNull():
            return 3 if action.not_null else 0
        case AlterColumnType():
            return 1
        case AddColumn():
            return 2
        case AlterColumnSetExpression():
            return 3
        case AlterColumnDefault():
            return 0 if action.expression is None else 4
        case AlterColumnSetIdentity() | AlterColumnAddIdentity():
            return 4
        case AddConstraint(NotNullConstraint()):
            return 3
        case AddConstraint():
            return 6 if isinstance(action.constraint, ForeignKeyConstraint) else 5
        case _:
            return 7


def _is_inherited(action: AlterTableAction) -> bool:
    """Tell whether an action changes children by their editors, if at all."""
    if isinstance(action, AddConstraint):
        return isinstance(action.constraint, CheckConstraint | NotNullConstraint)
    return _pass(action) < 5


def _suits_materialized(action: AlterTableAction) -> bool:
    if isinstance(action, TableSetting):
        return not action.words.endswith(("LOGGED", "OIDS"))
    return isinstance(
        action,
        AlterColumnOptions
        | SetColumnStatistics
        | SetOptions
        | ResetOptions
        | OwnerTo
        | ReplicaIdentity,
    )


async def alter_table(env: DdlEnvironment, statement: AlterTable) -> str:
    """ALTER TABLE (also as ALTER INDEX, VIEW or SEQUENCE with the same actions)."""
    tag = f"ALTER {statement.relation_kind.upper()}"
    found = find_any(env, statement.name)
    if isinstance(found, (View, Sequence)) or (found is not None and kind_of(found) == "index"):
        return await _alter_other(env, statement, tag)
    if (table := await table_to_alter(env, statement)) is not None:
        tree = InheritanceTree(env, table, _mode_of(statement), only=statement.only)
        await _Alteration(tree).run(statement.actions)
        if wanted := wanted_by(statement.actions):
            await redistribute(env, tree.root.table, wanted, only=statement.only)
    return tag


async def table_to_alter(env: DdlEnvironment, statement: AlterTable) -> Table | None:
    """Check and lock the table or materialized view of a statement; None after IF EXISTS."""
    found = find_any(env, statement.name)
    refused = [a for a in statement.actions if not _suits_materialized(a)]
    if is_materialized(found) and not refused:
        require_owner(env, found)
        table = found
    else:
        first = (refused or statement.actions)[0]
        allowed = require_table(
            env,
            statement.name,
            missing_ok=statement.if_exists,
            action=_action_name(first),
        )
        if allowed is None:
            return None
        table = allowed
    _require_kind(statement, table)
    for action in statement.actions:
        if not suits_table(table, action):
            raise unsuitable(table, _action_name(action))
    refuse_other_sessions(table, env.session_id, "alter")
    await env.locks.lock_table(table.id, _mode_of(statement))
    env.locks.require_unused(table, "ALTER TABLE")
    _refuse_pending_detach(env, table)
    return table


def _mode_of(statement: AlterTable) -> str:
    return max(map(_lock_mode, statement.actions), key=_LOCK_MODES.index)


def _refuse_pending_detach(env: DdlCatalog, table: Table) -> None:
    """Keep a partition as it is while older snapshots may still reach it through its parent."""
    parent = env.overlay.snapshot.table(table.parent_ids[0]) if table.is_partition else None
    pending = parent.partitioning.detaching if parent and parent.partitioning else None
    if pending is not None and pending.table_id == table.id:
        raise ObjectNotInPrerequisiteState(
            f'cannot alter partition "{table.name}" with an incomplete detach',
            hint="Use ALTER TABLE ... DETACH PARTITION ... FINALIZE to complete the pending "
            "detach operation.",
        )


def _require_kind(statement: AlterTable, found: AnyRelation) -> None:
    """Refuse ALTER VIEW of what is none, and its like (42809); ALTER TABLE takes anything."""
    kind = statement.relation_kind
    if kind not in ("table", kind_of(found)):
        article = "an" if kind == "index" else "a"
        raise WrongObjectType(f'"{statement.name.name}" is not {article} {kind}')


def _lock_mode(action: AlterTableAction) -> str:
    """Return the lock that an action needs."""
    match action:
        case (
            ValidateConstraint()
            | SetColumnStatistics()
            | AlterColumnOptions(option="set" | "reset")
            | TableSetting("CLUSTER ON" | "SET WITHOUT CLUSTER")
        ):
            return "share update exclusive"
        case SetOptions() if not _LOCKING_OPTIONS & {each.name for each in action.options}:
            return "share update exclusive"
        case ResetOptions() if not _LOCKING_OPTIONS & set(action.names):
            return "share update exclusive"
        case AddConstraint(ForeignKeyConstraint()) | SetFiring(kind="trigger"):
            return "share row exclusive"
        case _:
            return "access exclusive"


class _Alteration:
    """One ALTER TABLE."""

    def __init__(self, tree: InheritanceTree) -> None:
        self.env = tree.env
        self.tree = tree
        self._waiting: list[AlterTableAction] = []
        self._handed_on = tree.root.table
        """The named table when its partitions last followed its keys."""

    @property
    def editor(self) -> TableEditor:
        """The editor of the table that the statement names."""
        return self.tree.root

    async def run(self, actions: tuple[AlterTableAction, ...]) -> None:
        """Run the actions pass by pass.

        Drops take effect in the overlay before the rest is planned.
        """
        converted = {
            name
            for action in actions
            if isinstance(action, AlterColumnType) and action.using is not None
            for name in columns_in(action.using)
        }

        def order(action: AlterTableAction) -> tuple[int, bool]:
            # USING may read a column that the same statement drops.
            is_read = isinstance(action, DropColumn) and action.name in converted
            return (1, True) if is_read else (_pass(action), False)

        waiting = sorted(actions, key=order)
        while waiting:
            await self._edit(waiting.pop(0))
            waiting = sorted((*self._waiting, *waiting), key=order)
            self._waiting.clear()
        await self._hand_on()

    async def _hand_on(self) -> None:
        old = self._handed_on
        await self.tree.store()
        await spread_keys(self.env, old.id, old, only=self.tree.only)
        self._handed_on = self.editor.table

    async def _edit(self, action: AlterTableAction) -> None:
        tree = self.tree
        if not _is_inherited(action):
            await tree.store_children()
        editor = self.editor
        match action:
            case AddColumn():
                self._waiting += map(AddConstraint, await alter_columns.add(tree, action))
            case DropColumn():
                await drop_column(tree, action)
            case DropConstraint():
                await drop_constraint(tree, action)
            case SetFiring():
                editor.table = set_firing(self.env, editor.table, action)
                if not tree.only:
                    await set_firing_below(self.env, editor.table, action)
            case AlterColumnType():
                await alter_columns.set_type(tree, action)
            case AlterColumnDefault():
                for each in await tree.reached():
                    alter_columns.set_default(each, action)
            case AlterColumnNotNull(not_null=True):
                await alter_not_nulls.set_not_null(tree, action.name)
            case AlterColumnNotNull():
                await alter_not_nulls.drop_not_null(tree, action.name)
            case AlterColumnAddIdentity():
                await alter_generated.make_identity(tree, action)
            case AlterColumnSetIdentity():
                await alter_generated.set_identity(tree, action)
            case AlterColumnDropIdentity():
                await alter_generated.drop_identity(tree, action)
            case AlterColumnDropExpression():
                await alter_generated.drop_expression(tree, action)
            case AlterColumnSetExpression():
                await alter_generated.set_expression(tree, action)
            case SetColumnStatistics():
                for each in await tree.reached():
                    table_settings.set_statistics(each, action)
            case AlterColumnOptions():
                for each in await tree.reached() if action.option == "storage" else (editor,):
                    table_settings.set_column_option(each, action)
            case AddConstraint():
                await self._add_constraint(action)
            case AlterConstraint() | ValidateConstraint():
                await self._change_constraint(action)
            case SetOptions():
                self._set_options(action)
            case ResetOptions():
                if EARLIER_ORDER in action.names:
                    new = await reordered(self.env, editor.table)
                    editor.change(partitioning=new.partitioning, key_version=new.key_version)
                names = set(action.names) - {DISTRIBUTE_BY}
                editor.change(options=tuple(o for o in editor.table.options if o[0] not in names))
            case OwnerTo():
                await tree.store()
                await owner.change_owner(self.env, editor.table, action.role)
            case ReplicaIdentity():
                table_settings.set_replica_identity(editor, action)
            case TableSetting():
                await table_settings.apply_setting(editor, action)
            case SetParent():
                await set_parent(editor, action)
            case ChangeForeignOptions():
                await alter_foreign_options(editor, action)
            case RowSecurity():
                self.editor.table = with_row_security(self.editor.table, action)
            case _:
                assert_never(action)

    async def _add_constraint(self, action: AddConstraint) -> None:
        constraint = action.constraint
        require_possible(self.editor.table, constraint)
        if isinstance(constraint, UniqueConstraint) and constraint.primary:
            for name in _key_column_names(self.editor.table, constraint):
                if constraint.using_index:
                    require_valid(self.editor.table, self.editor.column(name).not_null_constraint)
                await alter_not_nulls.set_for_primary_key(self.tree, name)
            await self.tree.store_children()
        match constraint:
            case NotNullConstraint():
                wanted = declared_not_null(self.env.settings, constraint)
                await alter_not_nulls.add_not_null(self.tree, constraint.column, wanted)
            case CheckConstraint():
                await self._add_check(constraint)
            case UniqueConstraint():
                add_key(self.editor, constraint)
            case ExclusionConstraint():
                add_exclusion(self.editor, constraint)
            case ForeignKeyConstraint():
                if self.editor.table.partitioning is not None:
                    await self._hand_on()  # It may refer to a key that this statement adds.
                add_foreign_key(self.editor, constraint)

    async def _add_check(self, constraint: CheckConstraint) -> None:
        with without_position():
            check = add_check(self.editor, constraint, is_new=False)
        if check is None or check.no_inherit:
            return
        self.tree.require_whole("constraint must be added to child tables too")
        name = self.editor.table.name
        waiting = (await self.tree.children(self.editor))[::-1]
        while waiting:
            child = waiting.pop()
            if has_whole_row(check.expression):
                raise whole_row_error(
                    f'Constraint "{check.name}" contains a whole-row reference to table "{name}".'
                )
            if merge_check(child, inherited_check(self.env, check)):
                waiting += reversed(await self.tree.children(child))

    async def _change_constraint(self, action: AlterConstraint | ValidateConstraint) -> None:
        if foreign_key_named(self.editor.table, action.name) is not None:
            await self._hand_on()  # This statement may have added it.
        if isinstance(action, AlterConstraint):
            await alter_constraint(self.tree, action)
        else:
            await validate_constraint(self.tree, action.name)

    def _set_options(self, action: SetOptions) -> None:
        changes = self.env.catalog.postgres.changes
        if self.editor.table.partitioning and Change.PARTITIONED_STORAGE in changes:
            refuse_for_partitioned(action.options, allowed=WRITER_NODE)
        options = dict(self.editor.table.options)
        given = dict(check_options("table", action.options))
        for name in (DISTRIBUTION, DISTRIBUTE_BY):
            given.pop(name, None)  # ``redistribute`` follows, after all other actions.
        self.editor.change(options=tuple((options | given).items()))


def _key_column_names(table: Table, constraint: UniqueConstraint) -> tuple[str, ...]:
    """Return the columns that a key names, or else those of the index that it names."""
    keys = (key for i in table.indexes if i.name == constraint.using_index for key in i.keys)
    return constraint.columns or tuple(
        table.columns[key.position].name for key in keys if key.expression is None
    )


async def _alter_other(env: DdlEnvironment, statement: AlterTable, tag: str) -> str:
    """Run the few actions that views, sequences and indexes take."""
    found = find_any(env, statement.name)
    assert found is not None
    _require_kind(statement, found)
    for action in statement.actions:
        if isinstance(action, OwnerTo) and isinstance(found, (View, Sequence)):
            await owner.change_owner(env, found, action.role)
        elif isinstance(found, View) and isinstance(
            action, (SetOptions, ResetOptions, AlterColumnDefault)
        ):
            await alter_view(env, found.id, action)
        elif (
            isinstance(action, (SetOptions, ResetOptions))
            and isinstance(found, IndexPlace)
            and found.table.partitioning is None
        ):
            _alter_index_options(env, found, action)
        elif isinstance(action, SetColumnStatistics) and isinstance(found, IndexPlace):
            await table_settings.set_index_statistics(env, found, action)
        elif (
            isinstance(action, TableSetting)
            and isinstance(found, Sequence)
            and action.words.endswith("LOGGED")
        ):
            require_owner(env, found)
            await table_settings.set_sequence_unlogged(
                env, found, unlogged=action.words == "SET UNLOGGED"
            )
        elif isinstance(found, IndexPlace) and _action_name(action) == "SET TABLESPACE":
            assert isinstance(action, TableSetting)
            table_settings.require_tablespace(action.name)
        elif (
            isinstance(action, SetFiring)
            and action.group
            and isinstance(found, View)
            and is_listed_as_table(env.overlay.snapshot, found)
        ):
            require_owner(env, found)  # Its triggers store its rows, so a restore needs them.
        elif isinstance(action, OwnerTo):
            env.notice(
                "WARNING",
                "42809",
                f'cannot change owner of index "{statement.name.name}"',
                hint="Change the ownership of the index's table, instead.",
            )
        else:
            require_table(env, statement.name, action=_action_name(action))
    return tag


def _alter_index_options(env: DdlCatalog, found: object, action: SetOptions | ResetOptions) -> None:
    assert isinstance(found, IndexPlace)
    index = found.definition or next(all_indexes(found.table))
    require_owner(env, found.table, "index", index.name)
    options = dict(index.options)
    if isinstance(action, SetOptions):
        given = dict(index_options(env, index.method, action.options))
        options = {k: v for k, v in options.items() if k not in given} | given
    else:
        options = {k: v for k, v in options.items() if k not in action.names}
    if found.definition is None:
        env.overlay.put(
            msgspec.structs.replace(found.table, primary_options=tuple(options.items()))
        )
        return
    changed = msgspec.structs.replace(found.definition, options=tuple(options.items()))
    indexes = tuple(changed if i is found.definition else i for i in found.table.indexes)
    env.overlay.put(msgspec.structs.replace(found.table, indexes=indexes))
