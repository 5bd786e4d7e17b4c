"""The policies of a table, bound for the role that reads or writes it.

They are part of the plan, which is kept for one role, catalog and value of ``row_security``. Inside
a view or rule the role is its owner, for the policies' sub-queries too.

Source: PostgreSQL docs, "CREATE POLICY", "Policies Applied by Command Type".
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final, NoReturn

from sql.ast.pins import pins_of
from sql.binder import bound as b
from sql.binder.analysis.barriers import in_order
from sql.binder.coerce import coerce_to_boolean
from sql.binder.dispatch import bind
from sql.binder.scopes.scope import Item, Scope
from sql.binder.state import var_of
from sql.binder.tree import transform
from sql.catalog.descriptors.policies import POLICY_ROW, PUBLIC_ROLE
from sql.catalog.row_security import is_restricted
from sql.errors import InsufficientPrivilege, InvalidObjectDefinition
from sql.functions.registry import Function
from sql.types.catalog import BOOL, TEXT

if TYPE_CHECKING:
    from sql.binder.state import BindState
    from sql.catalog.descriptor import Table
    from sql.catalog.descriptors.policies import Policy, PolicyCondition

Columns = tuple[b.OutputColumn, ...]
NEW_ROW: Final = "new row violates row-level security policy{} for table {}"
CONFLICTING_ROW: Final = (
    "new row violates row-level security policy{} (USING expression) for table {}"
)
TARGET_ROW: Final = (
    "target row violates row-level security policy{} (USING expression) for table {}"
)
_TRUE: Final = b.Const(value=True, type=BOOL)
_FALSE: Final = b.Const(value=False, type=BOOL)


def _refuse(_context: object, message: str) -> NoReturn:
    raise InsufficientPrivilege(message)


_REFUSE: Final = Function(
    0, "refuse_row", (TEXT,), BOOL, _refuse, volatility="stable", needs_context=True
)


def guarded_read(state: BindState, plan: b.LogicalPlan, item: Item, scope: Scope) -> b.LogicalPlan:
    """Return the rows of a table in FROM that the policies show; locking counts as updating."""
    scan = item.scan
    policies = None if scan is None else policies_of(state, scan.table, state.needs.view_owner)
    if scan is None or policies is None:
        return plan
    is_locked = any(not clause.of or item.alias in clause.of for clause in scope.locking)
    commands = ("update", "select") if is_locked else ("select",)
    return b.GuardedPlan(plan, policies.filters(commands, scan))


def policies_of(state: BindState, table: Table, role_id: int) -> TablePolicies | None:
    """Return what binds a role (0: the user), None if nothing does.

    Raises 42501 where ``row_security`` is off: that setting asks for all rows, or none.
    """
    if not table.has_row_security or state.any_target or state.is_definition:
        return None
    catalog = state.catalog
    if not is_restricted(catalog, table, role_id):
        return None
    roles = catalog.roles_of(role_id or catalog.user_id)
    if not catalog.applies_policies:
        hint = (
            "To disable the policy for the table's owner, "
            "use ALTER TABLE NO FORCE ROW LEVEL SECURITY."
        )
        raise InsufficientPrivilege(
            f'query would be affected by row-level security policy for table "{table.name}"',
            hint=hint if table.owner in roles else "",
        )
    return TablePolicies(state, table, role_id, roles | {PUBLIC_ROLE})


def policy_item(table: Table, columns: Columns, scan: b.Scan) -> Item:
    """Make the row that stored conditions are about, of columns parallel to the table's."""
    shown = table.visible_columns
    values: list[b.BoundExpr] = [var_of(columns[c.position], POLICY_ROW) for c in shown]
    names = [column.name for column in shown]
    return Item(POLICY_ROW, names, values, relation_id=table.id, has_user_alias=True, scan=scan)


class TablePolicies:
    """The policies of one table for one role. Without a permissive one no row passes."""

    def __init__(self, state: BindState, table: Table, role_id: int, roles: frozenset[int]) -> None:
        self._state = state
        self._table = table
        self._role_id = role_id
        self._policies = [each for each in table.policies if not roles.isdisjoint(each.role_ids)]

    def filters(self, commands: tuple[str, ...], scan: b.Scan) -> tuple[b.BoundExpr, ...]:
        """Return what the rows of a scan must satisfy for all these commands, in order."""
        item = policy_item(self._table, scan.columns, scan)
        found: list[b.BoundExpr] = []
        for command in commands:
            permitted, *restrictions = self._conditions(command, item, is_new=False)
            found += (condition for _, condition in (*restrictions, permitted))
        return tuple(found)

    def demand(
        self, commands: tuple[str, ...], columns: Columns, message: str, scan: b.Scan | None = None
    ) -> b.BoundExpr:
        """Return what is true of a row that passes for all these commands, and raises for others.

        WITH CHECK counts for a ``NEW_ROW``, USING for any other; the error is 42501.
        """
        table = self._table
        item = policy_item(table, columns, scan or b.TableScan(table, columns, table.name))
        if scan is None and len(columns) > len(table.columns):
            item.origin = var_of(columns[-1], POLICY_ROW)
        tests: list[b.BoundExpr] = []
        for command in commands:
            is_new = message == NEW_ROW and command != "select"
            for name, condition in self._conditions(command, item, is_new=is_new):
                text = b.Const(message.format(name and f' "{name}"', f'"{table.name}"'), TEXT)
                refusal = b.CallExpr(_REFUSE, (text,), BOOL)
                tests.append(b.CaseExpr(None, ((condition, _TRUE),), refusal, BOOL))
        return in_order(tests)

    def _conditions(
        self, command: str, item: Item, *, is_new: bool
    ) -> list[tuple[str, b.BoundExpr]]:
        """Return the permissive policies as one, without a name, then each restrictive one."""
        chosen = [
            (policy, condition)
            for policy in self._policies
            if policy.command in ("all", command)
            and (condition := (policy.check or policy.using) if is_new else policy.using)
        ]
        permitting = [self._bound(p, c, item) for p, c in reversed(chosen) if p.is_permissive]
        if not permitting:
            return [("", _FALSE)]
        permitted = permitting[0]
        if len(permitting) > 1:
            permitted = b.BoolExpr("or", tuple(permitting), BOOL)
        restrictions = [(p.name, self._bound(p, c, item)) for p, c in chosen if not p.is_permissive]
        return [("", permitted), *restrictions]

    def _bound(self, policy: Policy, condition: PolicyCondition, item: Item) -> b.BoundExpr:
        state, table = self._state, self._table
        if policy.has_subquery and table.id in state.open_policies:
            raise InvalidObjectDefinition(
                f'infinite recursion detected in policy for relation "{table.name}"'
            )
        scope = Scope(None, "policy")
        scope.items = scope.all_items = [item]
        outer = state.needs.view_owner, state.trackers, state.open_policies
        state.needs.view_owner, state.trackers = self._role_id, []
        state.open_policies = state.open_policies | {table.id}
        try:
            with state.stored(pins_of(condition.expression)):
                bound = coerce_to_boolean(state, bind(state, condition.expression, scope), "POLICY")
        finally:
            state.needs.view_owner, state.trackers, state.open_policies = outer
        assert item.scan is not None
        return _as_read_by_policy(bound, {column.id for column in item.scan.columns})


def _as_read_by_policy(condition: b.BoundExpr, own: set[int]) -> b.BoundExpr:
    """Mark the table's columns, also those behind system columns: they take no privilege."""

    def mark(node: Any) -> Any:
        if type(node) is b.ColumnVar and node.id in own and node.qualifier != POLICY_ROW:
            return replace(node, qualifier=POLICY_ROW)
        return None

    marked: b.BoundExpr = transform(condition, mark)
    return marked
