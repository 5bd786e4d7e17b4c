"""The state of one binding run, and the record that it keeps for a tree that will be stored.

A *stored tree* is syntax that the catalog keeps, such as a view's query or a column's default. It
must keep its meaning when users later create or rename objects.
"""

from __future__ import annotations

from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING, Any, Protocol

from sql.ast.query import NO_PINS, JsonClauses, OperatorName, Pins, RowAlias, StringLiteral
from sql.binder.bound import BoundExpr, ColumnVar, LogicalPlan, OutputColumn, Versions
from sql.binder.needs import StatementNeeds
from sql.binder.overloads.resolve import Resolver
from sql.binder.overloads.user_routines import user_cast
from sql.binder.parameters import ParameterTypes
from sql.binder.plan_columns import PlanColumns, RecordShape
from sql.binder.scopes.scope import Item, note_lateral, qualifier_of
from sql.binder.trace import Trace
from sql.catalog.lookup.job_view import is_listed_as_table
from sql.errors import (
    InvalidObjectDefinition,
    ObjectNotInPrerequisiteState,
)
from sql.span import NO_SPAN, Span
from sql.types.base import SqlType
from sql.types.catalog import ANY
from sql.types.locales.names import PLAIN

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from sql.ast.query import ColumnRef, DmlStatement, Expression
    from sql.binder.scopes.names import VariableResolver
    from sql.binder.scopes.scope import Scope
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import View
    from sql.catalog.descriptors.routines import UserOperator
    from sql.errors import SqlError


@dataclass(slots=True)
class Tracker:
    """What an aggregate's or window function's arguments contain, collected while they are bound.

    The columns decide which query level an aggregate belongs to. Nested calls may be errors.
    A statement that writes uses one too, to learn whether it reads its target's columns.
    """

    level: int = -1
    """The depth of the query in which the call stands. Calls in its sub-queries are not nested."""
    depths: set[int] = field(default_factory=set)
    aggregates: list[tuple[int, Span]] = field(default_factory=list)
    windows: list[Span] = field(default_factory=list)
    sets: list[Span] = field(default_factory=list)


@dataclass(slots=True)
class Recorder:
    """What the binder has resolved, kept so that a syntax tree can be stored with that meaning.

    For example, a view's ``*`` is stored as today's columns. A key of type int is the ``id()`` of a
    syntax node, unless its field says otherwise. Calls are keyed by the ``id()`` of their name,
    which copies of the node share.
    """

    relations: dict[int, int] = field(default_factory=dict)
    """The id of the table or view that each FROM entry or target names."""
    stars: dict[int, list[tuple[tuple[str, ...], str]]] = field(default_factory=dict)
    """The columns that each ``*`` stands for."""
    qualifiers: dict[int, str] = field(default_factory=dict)
    """The name of the FROM entry that each unqualified column belongs to."""
    newer_shapes: set[int] = field(default_factory=set)
    """The calls of built-in functions in a form that PostgreSQL 15 lacks."""
    rows: set[int] = field(default_factory=set)
    """The column references that mean a whole row, as in ``SELECT t FROM t``."""
    system_users: set[int] = field(default_factory=set)
    """The column references that mean the function SYSTEM_USER."""
    row_aliases: dict[int, tuple[RowAlias, ...]] = field(default_factory=dict)
    """The names by which each statement's RETURNING refers to the old and the new row."""
    common_columns: dict[int, tuple[str, ...]] = field(default_factory=dict)
    """The columns that each NATURAL join compares."""
    keys: set[int] = field(default_factory=set)
    """The ids of tables whose primary key lets GROUP BY omit columns, so a view depends on it."""
    column_names: dict[int, tuple[str, ...]] = field(default_factory=dict)
    """The full list of column names of an aliased join or an INSERT, whose text may omit some."""
    functions: dict[int, Any] = field(default_factory=dict)
    """Each function in FROM, rewritten to name all its columns, because its result may change."""
    matched: dict[int, BoundExpr] = field(default_factory=dict)
    """Like ``bound``, for expressions that must stay equal to keys of GROUP BY or DISTINCT."""
    operands: set[int] = field(default_factory=set)
    """The keys of ``bound`` that are arguments. A view's text shows their implicit casts too."""
    bound: dict[int, BoundExpr] = field(default_factory=dict)
    """The bound form of conditions and select lists, from which a view's text gets its casts."""
    literals: list[BoundExpr] = field(default_factory=list)
    """The values that untyped literals were read as, except those that became text."""
    pins: dict[int, tuple[object, int]] = field(default_factory=dict)
    """The (name, id) of the user's routine or operator that each name means."""
    notations: dict[tuple[str, Span], int] = field(default_factory=dict)
    """The ids of users' functions that are called as ``row.name``, by that name and its span."""
    fields: dict[tuple[str, Span], tuple[int, dict[str, int]]] = field(default_factory=dict)
    """For ``(value).field`` and ``(value).*``: the composite type's OID and its fields' places."""
    arguments: dict[int, tuple[tuple[str, ...], int, int]] = field(default_factory=dict)
    """For each name that means a routine's argument: the name's parts, the argument's number, and
    how many of the parts name the argument rather than a field of it."""
    result_tables: dict[int, tuple[int, ...]] = field(default_factory=dict)
    """The column positions, by table id, of tables whose rows a function in FROM returns."""
    function_casts: dict[int, tuple[object, SqlType]] = field(default_factory=dict)
    """The (name, type) of each cast to a user's type that is written as a call, like
    ``mood(x)``."""
    json_forms: dict[int, tuple[object, JsonClauses | None]] = field(default_factory=dict)
    """The (name, clauses) of each call that may be SQL/JSON. The clauses are None if it is not."""
    coercions: set[tuple[int, int]] = field(default_factory=set)
    """The (source OID, target OID) of each conversion in the tree itself, not in views it uses."""
    operators: list[tuple[OperatorName, int]] = field(default_factory=list)
    """The (name, id) of the users' operators in the tree, also implied ones, as in NULLIF."""
    has_older_rivals: bool = False
    """Whether the tree may imply an operator that has a namesake from before cluster version 10."""
    own_pins: Pins | None = None
    """The pins of the recorded tree, if it is stored already. They tell it apart from the views and
    defaults that it uses, which have pins of their own."""
    rewritten: list[object] = field(default_factory=list)
    """Keeps alive the syntax that the binder has made, so that no other node reuses its
    ``id()``."""
    trace: Trace | None = None
    """Further details, which are collected only when a tree is bound in order to print it."""


def note_arguments(
    recorder: Recorder,
    nodes: Sequence[Expression],
    bound: Sequence[BoundExpr],
    declared: Sequence[SqlType],
) -> None:
    """Remember arguments, whose implicit casts a view shows. Those of type "any" get no type."""
    for node, each, wanted in zip(nodes, bound, declared, strict=False):
        if wanted is not ANY or not isinstance(node, StringLiteral):
            recorder.bound[id(node)] = each
            recorder.operands.add(id(node))


def note_bound(recorder: Recorder, nodes: Sequence[Expression], bound: Sequence[BoundExpr]) -> None:
    """Remember for a view what expressions were bound to."""
    recorder.bound.update(zip(map(id, nodes), bound, strict=False))


@dataclass(slots=True)
class BoundQuery:
    """A bound query: its plan and visible output columns, as its parent sees them."""

    plan: LogicalPlan
    columns: tuple[OutputColumn, ...]
    versions: Versions | None = None
    """The old and the new version of the row that an INSERT, UPDATE or DELETE writes."""


class QueryBinder(Protocol):
    """How the parts of a query bind the queries nested in them, without importing ``query``."""

    def __call__(
        self, state: BindState, node: DmlStatement, parent: Scope | None, *, resolve: bool = True
    ) -> BoundQuery:
        """Bind a query below ``parent``; with ``resolve`` unknown output columns become text."""


class BindState:
    """State shared by all scopes of one ``bind_statement`` call.

    A function that may bind an expression or a query takes the whole state. Any other takes only
    the part that it uses, such as ``catalog``, ``needs`` or ``plan_columns``.
    """

    __slots__ = (
        "_had_variables",
        "_live_resolver",
        "any_target",
        "bind_query",
        "catalog",
        "collated",
        "forbidden_column",
        "forbidden_subquery",
        "ignores_version",
        "is_definition",
        "late_error",
        "needs",
        "open_policies",
        "open_rules",
        "open_views",
        "operators",
        "parameters",
        "pins",
        "plan_columns",
        "recorder",
        "resolver",
        "row_keys",
        "subquery_names",
        "trackers",
        "transition_tables",
        "variables",
    )

    def __init__(
        self,
        catalog: Catalog,
        resolver: Resolver,
        parameter_types: Sequence[SqlType | None],
        bind_query: QueryBinder,
    ) -> None:
        self.bind_query = bind_query

        # What names mean. ``stored`` replaces these while a stored tree is being bound.
        self.catalog = catalog
        self.resolver = self._live_resolver = resolver
        self.operators: dict[str, Sequence[UserOperator]] = {}
        """A cache of the users' operators that the catalog has returned for each name."""
        self.variables: VariableResolver | None = None
        """The variables of the program whose statement is being bound, if there is one."""
        self._had_variables = False
        """Whether ``stored`` has hidden a program's variables."""
        self.transition_tables: Mapping[str, RecordShape] | None = None
        """The columns of a trigger's OLD TABLE and NEW TABLE, by the names it has given them."""
        self.pins: Pins | None = None
        """The users' casts and operators that the stored tree has recorded; None outside one."""

        # What the caller wants. It sets these before binding begins.
        self.recorder: Recorder | None = None
        self.is_definition = False
        """The result will be stored or described, and never run, so no policy applies to it."""
        self.ignores_version = False
        """The result must not depend on whether the session speaks PostgreSQL 15 or 18, because
        it is a definition's expression, or an inlined body that may compute an index's key."""
        self.any_target = False
        """Treat every view as a table that can be written. The caller will not run the plan: for
        example, it looks for errors that PostgreSQL reports before "cannot update view"."""
        self.forbidden_subquery = ""
        """The message (0A000) that refuses a sub-query, as in a CHECK; "" if one is allowed."""
        self.forbidden_column = ""
        """The message (0A000) that refuses a column, as in a DEFAULT; "" if one is allowed."""

        # What surrounds the node that is being bound.
        self.trackers: list[Tracker] = []
        """One for each enclosing aggregate, window function or statement that writes."""
        self.open_views: set[int] = set()
        """The views being expanded. To meet one of them again is infinite recursion (42P17)."""
        self.open_rules: set[tuple[int, str]] = set()
        """The (relation id, event) of the rules being applied, to detect their recursion."""
        self.open_policies: frozenset[int] = frozenset()
        """The tables whose policies are being bound, to detect their recursion."""

        # What binding has found so far.
        self.parameters = ParameterTypes(parameter_types)
        self.needs = StatementNeeds()
        self.plan_columns = PlanColumns()
        self.collated = catalog.default_locale() != PLAIN
        """Whether a collation may matter, so that ``collations.assignment`` has to run."""
        self.subquery_names: dict[int, str] = {}
        """The name of each sub-query's first column, by ``id(node)``. It labels the result."""
        self.row_keys: tuple[tuple[int, int, int, bool], ...] = ()
        """Where a cursor's rows carry their keys; see ``BoundStatement.row_keys``."""
        self.late_error: SqlError | None = None
        """Under ``any_target``, ON CONFLICT's error for a missing key. Other errors go first."""

    @property
    def follows_version(self) -> bool:
        """Whether the session's PostgreSQL version applies, as it does in statements and views."""
        if self.ignores_version:
            return False
        return self.variables is not None or not self.is_stored or bool(self.open_views)

    @property
    def is_in_program(self) -> bool:
        """Whether this is a program's statement, or a stored tree that one brings in."""
        return self.variables is not None or self._had_variables

    @property
    def is_stored(self) -> bool:
        """Whether a stored tree is being bound. Objects created since then cannot hide a name."""
        return self.pins is not None

    @property
    def own_recorder(self) -> Recorder | None:
        """The recorder, or None inside a view or default that the recorded tree merely uses."""
        recorder = self.recorder
        is_own = recorder is not None and (self.pins is None or self.pins is recorder.own_pins)
        return recorder if is_own else None

    def note_pin(self, name: object, oid: int) -> None:
        """Note for a tree that will be stored which routine or operator a name means."""
        if self.recorder is not None:
            self.recorder.pins[id(name)] = name, oid

    @contextmanager
    def stored(self, pins: Pins | None = None, *, is_body: bool = False) -> Iterator[None]:
        """Bind a stored tree, with the casts and operators that it has pinned.

        The names of a program do not reach it, unless it ``is_body`` of that program.
        Nor do the names that a portal keeps, because the tree may be newer than they are.
        """
        outer = self.variables, self.transition_tables, self.pins, self.resolver
        names = self.catalog, self.operators
        if (present := self.catalog.for_bodies) is not None:
            self.catalog, self.operators = present, {}
        self._had_variables |= self.variables is not None
        if not is_body:
            self.variables = self.transition_tables = None
        self.pins = pins = NO_PINS if pins is None else pins
        self.resolver = self._live_resolver
        if pins.casts or any(each.needs_pin for each in self.catalog.user_casts()):
            self.resolver = Resolver(
                self.resolver.registry, partial(user_cast, self.catalog, pins=pins)
            )
        try:
            yield
        finally:
            self.variables, self.transition_tables, self.pins, self.resolver = outer
            self.catalog, self.operators = names

    def check_unrestricted(self, view: View) -> None:
        """Refuse (55000) to go through a view that restrict_nonsystem_relation_kind forbids."""
        if "view" in self.catalog.restricted_kinds and not (self.is_definition or self.any_target):
            if is_listed_as_table(self.catalog.snapshot, view):
                return  # Only a superuser can have made it.
            raise ObjectNotInPrerequisiteState(
                f'access to non-system view "{view.name}" is restricted'
            )

    def enter_view(self, view: View) -> None:
        """Note that a view's query is about to be bound; 42P17 when that goes on already."""
        if view.id in self.open_views:
            raise InvalidObjectDefinition(
                f'infinite recursion detected in rules for relation "{view.name}"'
            )
        self.open_views.add(view.id)


def var_of(column: OutputColumn, qualifier: str = "", span: Span = NO_SPAN) -> ColumnVar:
    """Make a reference to an output column."""
    return ColumnVar(column.id, column.type, column.typmod, column.name, qualifier, span)


def note_qualifier(
    recorder: Recorder, node: ColumnRef, level: Scope, item: Item, scope: Scope
) -> None:
    """Remember for a view to which FROM entry an unqualified column belongs."""
    qualifier = qualifier_of(level, item, item.index[node.parts[0]], scope)
    if qualifier:
        recorder.qualifiers[id(node)] = qualifier


def note_column(state: BindState, level: Scope, item: Item, expression: BoundExpr) -> None:
    """Tell lateral joins and enclosing aggregates that a column of ``level`` was used."""
    if item.used is not None:
        item.used.append(expression)
    if item.lateral_only:
        note_lateral(level, item, expression)
    for tracker in state.trackers:
        tracker.depths.add(level.depth)
