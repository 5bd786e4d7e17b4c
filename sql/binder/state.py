"""What one binding run carries around: catalog, registry, column ids, parameters, dependencies.

Parameters follow PostgreSQL's rule that the first use decides: a ``$n`` whose type is not known
becomes a ``ParameterRef`` of type unknown, and the coercion that gives it a type fixes it for the
statement.
"""

from __future__ import annotations

from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol

from sql.ast.query import NO_PINS, JsonClauses, OperatorName, Pins, RowAlias
from sql.binder.bound import BoundExpr, ColumnVar, LogicalPlan, OutputColumn, ParameterRef, Versions
from sql.binder.resolve import Resolver
from sql.binder.scope import Item, note_lateral, qualifier_of
from sql.binder.trace import Trace
from sql.binder.user_routines import user_cast
from sql.catalog.base import FIRST_USER_ID
from sql.catalog.descriptor import SYSTEM_COLUMN_NUMBERS
from sql.catalog.policies import POLICY_ROW
from sql.errors import (
    AmbiguousParameter,
    IndeterminateDatatype,
    InvalidObjectDefinition,
    ObjectNotInPrerequisiteState,
)
from sql.span import NO_SPAN, Span
from sql.types.base import NO_TYPMOD, SqlType
from sql.types.catalog import UNKNOWN
from sql.types.locales import PLAIN

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from sql.ast.query import ColumnRef, DmlStatement, Expression
    from sql.binder.names import VariableResolver
    from sql.binder.scope import Scope
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Table, View
    from sql.catalog.routines import UserOperator
    from sql.errors import SqlError
    from sql.functions.registry import Function

RecordShape = tuple[tuple[str, SqlType, int], ...]
"""Fields of a record-typed expression: (name, type, typmod)."""


@dataclass(slots=True)
class Tracker:
    """What was seen while binding the arguments of an aggregate.

    Depths of the columns and calls.
    """

    level: int = -1
    """Where the aggregate is written: windows and sets in its sub-queries are not in it."""
    depths: set[int] = field(default_factory=set)
    aggregates: list[tuple[int, Span]] = field(default_factory=list)
    windows: list[Span] = field(default_factory=list)
    sets: list[Span] = field(default_factory=list)


@dataclass(slots=True)
class Recorder:
    """What names and stars meant, by node id, for storing a view's query."""

    relations: dict[int, int] = field(default_factory=dict)
    stars: dict[int, list[tuple[tuple[str, ...], str]]] = field(default_factory=dict)
    qualifiers: dict[int, str] = field(default_factory=dict)
    """The FROM entry that an unqualified column belongs to."""
    newer_shapes: set[int] = field(default_factory=set)
    """Calls of built-ins in a form that PostgreSQL 15 lacks, by the identity of the name."""
    rows: set[int] = field(default_factory=set)
    """Names that mean a whole row."""
    system_users: set[int] = field(default_factory=set)
    """Names that mean SYSTEM_USER."""
    row_aliases: dict[int, tuple[RowAlias, ...]] = field(default_factory=dict)
    """What the RETURNING of a statement calls the old and the new row."""
    common_columns: dict[int, tuple[str, ...]] = field(default_factory=dict)
    """What NATURAL joins compare."""
    keys: set[int] = field(default_factory=set)
    """Tables whose primary key determines columns that are not grouped by."""
    column_names: dict[int, tuple[str, ...]] = field(default_factory=dict)
    """Of joins in FROM, where their aliases may name some only."""
    functions: dict[int, Any] = field(default_factory=dict)
    """Functions in FROM with the names of all their columns: the functions may change."""
    bound: dict[int, BoundExpr] = field(default_factory=dict)
    """What conditions, and select lists that nothing is compared with, were bound to."""
    literals: list[BoundExpr] = field(default_factory=list)
    """What literals without a type were read as, texts apart."""
    pins: dict[int, tuple[object, int]] = field(default_factory=dict)
    """Users' routines and operators: (name, id) by the identity of the name, which copies share."""
    notations: dict[tuple[str, Span], int] = field(default_factory=dict)
    """Users' functions that are called as ``row.name``."""
    fields: dict[tuple[str, Span], tuple[int, dict[str, int]]] = field(default_factory=dict)
    """Selections from composites, ``*`` too: the type's OID, and the places of its fields."""
    arguments: dict[int, tuple[tuple[str, ...], int, int]] = field(default_factory=dict)
    """Of a routine: (name, number, parts that name it) by the identity of the name."""
    result_tables: dict[int, tuple[int, ...]] = field(default_factory=dict)
    """Tables whose rows functions in FROM return, with the positions of their columns."""
    function_casts: dict[int, tuple[object, SqlType]] = field(default_factory=dict)
    """Casts to users' types that are written as calls: (name, type) by the identity of the name."""
    json_forms: dict[int, tuple[object, JsonClauses | None]] = field(default_factory=dict)
    """Forms of SQL/JSON: (name, clauses) by the identity of the name; None for a plain call."""
    coercions: set[tuple[int, int]] = field(default_factory=set)
    """From which types to which the tree itself converts."""
    operators: list[tuple[OperatorName, int]] = field(default_factory=list)
    """Users' operators that the tree itself uses, also where its syntax only implies them."""
    has_older_rivals: bool = False
    """It may imply an operator with the name of one that was made before cluster version 10."""
    own_pins: Pins | None = None
    """Of a tree that is stored already; other pins are those of trees that it only brings in."""
    rewritten: list[object] = field(default_factory=list)
    """Syntax that the binder has made itself: were it freed, other nodes would get its ids."""
    trace: Trace | None = None
    """Only for a tree that is bound in order to print it."""


def note_bound(recorder: Recorder, nodes: Sequence[Expression], bound: Sequence[BoundExpr]) -> None:
    """Remember for a view what expressions were bound to."""
    recorder.bound.update(zip(map(id, nodes), bound, strict=False))


@dataclass(slots=True)
class BoundQuery:
    """A bound query: its plan and visible output columns, as its parent sees them."""

    plan: LogicalPlan
    columns: tuple[OutputColumn, ...]
    versions: Versions | None = None
    """Of the row that an INSERT, UPDATE or DELETE writes."""


class QueryBinder(Protocol):
    """How the parts of a query bind the queries nested in them, without importing ``query``."""

    def __call__(
        self, state: BindState, node: DmlStatement, parent: Scope | None, *, resolve: bool = True
    ) -> BoundQuery:
        """Bind a query below ``parent``; with ``resolve`` unknown output columns become text."""


class TableRow(NamedTuple):
    """The columns of a table's row in a plan. One after those of the table is ``tableoid``."""

    table: Table
    columns: tuple[OutputColumn, ...]

    def by_virtual(self) -> dict[int, TableRow]:
        """Return the row under the id of each of its virtual columns."""
        return {self.columns[each.position].id: self for each in self.table.virtual_columns}


class BindState:
    """State shared by all scopes of one ``bind_statement`` call."""

    __slots__ = (
        "_had_variables",
        "_live_resolver",
        "any_target",
        "bind_query",
        "catalog",
        "collated",
        "ctid_columns",
        "fixed_parameters",
        "forbidden_column",
        "forbidden_subquery",
        "ignores_version",
        "insert_columns",
        "is_definition",
        "late_error",
        "next_id",
        "open_policies",
        "open_rules",
        "open_views",
        "operators",
        "orders_xmins",
        "origins",
        "parameters",
        "pending",
        "pins",
        "privileges",
        "readers",
        "record_shapes",
        "recorder",
        "registry",
        "relations",
        "resolver",
        "routines",
        "row_keys",
        "subquery_names",
        "trackers",
        "transition_tables",
        "variables",
        "view_columns",
        "view_owner",
        "view_privileges",
        "virtual_rows",
        "volatile",
        "xmin_columns",
    )

    def __init__(
        self,
        catalog: Catalog,
        resolver: Resolver,
        parameter_types: Sequence[SqlType | None],
        bind_query: QueryBinder,
    ) -> None:
        self.catalog = catalog
        self.resolver = self._live_resolver = resolver
        self.registry = resolver.registry
        self.parameters: list[SqlType | None] = [
            None if t is UNKNOWN else t for t in parameter_types
        ]
        self.pending: dict[int, tuple[int, Span]] = {}
        self.any_target = False
        """Take every view for a table that can be written: only its errors are wanted."""
        self.late_error: SqlError | None = None
        """What is wrong with a target so taken, which all other errors come before."""
        self.next_id = 0
        self.operators: dict[str, Sequence[UserOperator]] = {}
        """Users' operators by name, as far as the catalog was asked."""
        self.origins: dict[int, tuple[int, int]] = {}
        self.ctid_columns: set[int] = set()
        """The ids of the columns by which queries pass on a table's ``ctid``."""
        self.orders_xmins = False
        self.xmin_columns: dict[int, str] = {}
        """The same for an "xmin" and its "age", with which of the two each column has."""
        self.relations: dict[int, None] = {}
        self.privileges: dict[tuple[int, str], None] = {}
        self.view_privileges: dict[tuple[int, int, str], None] = {}
        self.view_columns: dict[tuple[int, str], set[int]] = {}
        self.view_owner = 0
        self.readers: dict[int, int] = {}
        """Who reads a table in FROM, by its first column's id: a view's owner, 0 the user."""
        self.open_rules: set[tuple[int, str]] = set()
        self.open_views: set[int] = set()
        self.open_policies: frozenset[int] = frozenset()
        """Tables whose policies are being bound."""
        self.is_definition = False
        """What is bound will be stored or described, and never run: no policy applies to it."""
        self.virtual_rows: dict[int, TableRow] = {}
        """The row that each virtual column belongs to, by its id."""
        self.volatile = False
        self.collated = catalog.default_locale() != PLAIN
        self.insert_columns: dict[int, tuple[int, ...]] = {}
        self.record_shapes: dict[int, RecordShape] = {}
        self.subquery_names: dict[int, str] = {}
        self.trackers: list[Tracker] = []
        self.row_keys: tuple[tuple[int, int, int, bool], ...] = ()
        self.fixed_parameters = False
        self.recorder: Recorder | None = None
        self.forbidden_subquery = ""
        self.forbidden_column = ""
        self.bind_query = bind_query
        self.variables: VariableResolver | None = None
        self.transition_tables: Mapping[str, RecordShape] | None = None
        self.routines: dict[int, bool | None] = {}
        """True for those that only the indexes or generated columns of a changed table call."""
        self.pins: Pins | None = None
        """Those of the stored tree that is being bound, if one is."""
        self.ignores_version = False
        """This is an expression of a definition, or an inlined body that may compute a key."""
        self._had_variables = False

    @property
    def follows_version(self) -> bool:
        """Whether this is a statement or a view in it, and no expression of a definition."""
        if self.ignores_version:
            return False
        return self.variables is not None or not self.is_stored or bool(self.open_views)

    @property
    def is_in_program(self) -> bool:
        """Whether this is a program's statement, or a stored tree that one brings in."""
        return self.variables is not None or self._had_variables

    @property
    def is_stored(self) -> bool:
        """Whether a stored tree is being bound: what users have made since hides nothing."""
        return self.pins is not None

    @property
    def own_recorder(self) -> Recorder | None:
        """The recorder, unless a view or a default is being bound that its tree only brings in."""
        recorder = self.recorder
        is_own = recorder is not None and (self.pins is None or self.pins is recorder.own_pins)
        return recorder if is_own else None

    def note_call(self, function: Function) -> None:
        """Note that the statement calls a function."""
        if function.volatility == "volatile":
            self.volatile = True
        if function.oid >= FIRST_USER_ID:
            self.routines[function.oid] = None

    def absorb(self, inner: BindState) -> None:
        """Take over what a function's body needs, which was bound apart and is inlined."""
        self.next_id = inner.next_id
        self.relations |= inner.relations
        self.privileges |= inner.privileges
        self.view_privileges |= inner.view_privileges
        for key, positions in inner.view_columns.items():
            self.view_columns.setdefault(key, set()).update(positions)
        self.readers |= inner.readers
        self.routines |= inner.routines
        self.volatile |= inner.volatile
        self.collated |= inner.collated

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
            self.resolver = Resolver(self.registry, partial(user_cast, self.catalog, pins=pins))
        try:
            yield
        finally:
            self.variables, self.transition_tables, self.pins, self.resolver = outer
            self.catalog, self.operators = names

    def new_column(
        self,
        name: str,
        sql_type: SqlType,
        typmod: int = NO_TYPMOD,
        table_oid: int = 0,
        column_number: int = 0,
    ) -> OutputColumn:
        """Make an output column with a fresh id."""
        self.next_id += 1
        if table_oid:
            self.origins[self.next_id] = (table_oid, column_number)
        return OutputColumn(self.next_id, name, sql_type, typmod, table_oid, column_number)

    def note_newer(self, feature: str) -> None:
        """Note what older releases cannot bind: a definition with it waits for the upgrade."""
        if self.recorder is not None:
            self.catalog.require_upgrade(feature)

    def note_row(self, table: Table, columns: tuple[OutputColumn, ...]) -> None:
        """Note the columns of a table's row, for ``sql.binder.virtual_columns``."""
        if table.virtual_columns:
            self.virtual_rows |= TableRow(table, columns).by_virtual()

    def require(self, relation_id: int, letters: str) -> None:
        """Note that the statement needs a privilege: the user's, or inside a view its owner's."""
        if self.view_owner:
            self.view_privileges[self.view_owner, relation_id, letters] = None
        else:
            self.privileges[relation_id, letters] = None

    def note_system_column(self, item: Item, name: str) -> None:
        """Note that the statement reads a system column, which has privileges of its own."""
        if item.relation_id >= FIRST_USER_ID and item.alias != POLICY_ROW:
            read = self.view_columns.setdefault((item.relation_id, "r"), set())
            read.add(SYSTEM_COLUMN_NUMBERS[name])

    def check_unrestricted(self, view: View) -> None:
        """Refuse (55000) to go through a view that restrict_nonsystem_relation_kind forbids."""
        if "view" in self.catalog.restricted_kinds and not (self.is_definition or self.any_target):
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

    def parameter(self, number: int, span: Span) -> ParameterRef:
        """Return a reference to ``$number`` with the type known so far (or unknown)."""
        index = number - 1
        while len(self.parameters) <= index:
            self.parameters.append(None)
        known = self.parameters[index]
        if known is None:
            self.pending[span.start] = (index, span)
            return ParameterRef(index, UNKNOWN, NO_TYPMOD, span)
        return ParameterRef(index, known, NO_TYPMOD, span)

    def fix_parameter(self, reference: ParameterRef, sql_type: SqlType, span: Span) -> ParameterRef:
        """Give an untyped parameter its type; 42P08 if another use decided otherwise."""
        known = self.parameters[reference.index]
        if known is None:
            self.parameters[reference.index] = sql_type
        elif known is not sql_type:
            raise AmbiguousParameter(
                f"inconsistent types deduced for parameter ${reference.index + 1}",
                span=reference.span,
                detail=f"{known.display_name} versus {sql_type.display_name}",
            )
        self.pending.pop(reference.span.start, None)
        where = span if 0 <= span.start < reference.span.start else reference.span
        return ParameterRef(reference.index, sql_type, NO_TYPMOD, where)

    def final_parameters(self) -> tuple[SqlType, ...]:
        """Return the types of all parameters; 42P18 or 42P08 when one stayed undecided."""
        for index, span in self.pending.values():
            message = f"could not determine data type of parameter ${index + 1}"
            if self.parameters[index] is None:
                raise IndeterminateDatatype(message)
            raise AmbiguousParameter(message, span=span)
        result: list[SqlType] = []
        for index, sql_type in enumerate(self.parameters):
            if sql_type is None:
                raise IndeterminateDatatype(
                    f"could not determine data type of parameter ${index + 1}"
                )
            result.append(sql_type)
        return tuple(result)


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
