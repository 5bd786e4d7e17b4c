"""The plan cache: from text (or a parsed statement) to something that can be executed many times.

A plan is good for one search path, database and role, and for the session's rules
(``sql.parser.rules``): all are in the key. Each tenant's schema therefore has its own plans, and
the process's memory decides how many are kept (``nodedb.runtime.sized_cache``).

A plan is made for one version of the catalog. Another version, or a transaction with uncommitted
DDL, takes it over if it answers all that planning has asked in the same way
(``nodedb.session.plans.asked_catalog``). Privileges are then checked again.
"""

from __future__ import annotations

# It keeps only finished results of self-contained calls.
__suspension_class__ = "preparing"

from functools import partial
from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple, cast

from nodedb.session.plans.asked_catalog import Answers, AskedCatalog
from nodedb.session.plans.counted_vshard import counted_vshard
from nodedb.session.plans.execution_site import (
    ExecutionSite,
    checks_call_routines,
    made_user_types,
    reads_rows_and_catalog,
    site_of_bound,
)
from nodedb.session.plans.key_relations import (
    bounding_relations,
    cascaded_relations,
    checked_relations,
    written_tables,
)
from nodedb.session.plans.plan_tenants import tenants_of
from nodedb.session.plans.process_ids import node_of
from nodedb.session.plans.program_keys import meaning_of
from nodedb.session.plans.snapshot_tables import snapshot_tables
from sql.ast.query import (
    Delete,
    DmlStatement,
    Insert,
    Merge,
    Select,
    SetOperation,
    Update,
    Values,
)
from sql.binder import bind_statement, column_privileges
from sql.binder.analysis.column_use import reads_only_public_columns
from sql.binder.bound import BoundStatement, RulePlan, WithPlan
from sql.binder.calling.by_rules import follow_rules
from sql.binder.literals.enum_literals import enum_places
from sql.binder.literals.time_literals import has_unread_times, read_times
from sql.binder.overloads.user_routines import check_execute
from sql.catalog.descriptor import Sequence as SequenceDescriptor
from sql.catalog.descriptor import Table, View, is_materialized
from sql.catalog.key_versions.input_records import may_differ
from sql.ddl.clauses.options import WRITER_NODE, is_loading_dump
from sql.errors import FeatureNotSupported, ReadOnlySqlTransaction, SqlSyntaxError
from sql.functions.long_calls import TakesLong, self_contained
from sql.parser import parse_statements
from sql.parser.normalize import NumberShapes, VaryingLiterals
from sql.parser.rules import STANDARD
from sql.planner import PhysicalPlan, plan_statement
from sql.planner.variants import Variants, plan_for_values

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Mapping, Sequence

    from nodedb.runtime.sized_cache import SizedCache
    from nodedb.session.plans.home_route import HomeRoute
    from sql.access.session_catalog import SessionCatalog
    from sql.ast.utility import Statement
    from sql.binder.scopes.names import VariableResolver
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.functions.context import ExecutionContext
    from sql.functions.programs import RowFields
    from sql.parser.rules import Rules
    from sql.planner.compiled_plans.plan import WholePlan
    from sql.span import Span
    from sql.types.base import SqlType
    from sql.types.io import FormatContext

TEXT_BYTES_MAX: Final = 64 * 1024
"""Longer texts are not worth their memory: they are bulk loads, seldom repeated."""
SHORT_TEXT_BYTES_MAX: Final = 4096
"""Going through the tree of such a text keeps nobody waiting."""
_PLAN_BYTES: Final = 20 * 1024
_TREE_BYTES: Final = 1024
_CHARACTER_BYTES: Final = 40
_COLUMN_BYTES: Final = 640
"""With these four the size of a plan or a syntax tree is guessed, until some are weighed."""
_SESSION_ENTRY_BYTES: Final = 64 * 1024
_GENERIC: Final = "force_generic_plan"

PlanKey = tuple[object, ...]
DML_CLASSES: Final = (Select, Values, SetOperation, Insert, Update, Delete, Merge)


class ProgramNames(NamedTuple):
    """What a program's statement may name beside the catalog's objects."""

    variables: VariableResolver | None
    transition_tables: Mapping[str, RowFields]
    text: str
    """The part of the program that has the statement."""


def _is_plain_write(plan: PhysicalPlan) -> bool:
    """Tell whether a plan writes one row, and can name all its keys before it has read any."""
    point = plan.point
    return not (
        point is None
        or point.kind == "get"
        or point.needs_foreign_keys
        or point.key_columns
        or point.changes_key
    )


class PreparedPlan:
    """A bound and planned query or DML statement."""

    __slots__ = (
        "_bounding",
        "_checks_by_routines",
        "_enum_places",
        "_has_unread_times",
        "_reads_rows_and_catalog",
        "_relations",
        "_site",
        "_snapshot_tables",
        "_variants",
        "bound",
        "checked_privileges",
        "checked_relations",
        "columns",
        "counted_vshard",
        "differing",
        "has_run_compiled",
        "has_waiting_calls",
        "is_by_key",
        "is_point_read",
        "is_read_only",
        "is_writing",
        "key_relations",
        "keyed_blocks",
        "lock_relations",
        "materialized",
        "plan",
        "role_id",
        "route",
        "suits_replica",
        "table_locks",
        "tenants",
        "view_ids",
        "written_name",
    )

    def __init__(
        self,
        bound: BoundStatement,
        plan: PhysicalPlan,
        catalog: SessionCatalog,
        written_name: str = "",
        variants: Variants | None = None,
    ) -> None:
        self.written_name = written_name or bound.kind.upper()
        """What PostgreSQL calls it where writing is refused."""
        self.bound = bound
        self.plan = plan
        self.role_id = catalog.user_id
        """The role whose policies it applies, and for which ``checked_privileges`` holds."""
        self.route: HomeRoute | None = None
        """Where it is best run, once ``nodedb.pgwire.forwarding.destinations`` has found that."""
        self.suits_replica: bool | None = None
        """Whether a follower may run it, once ``execution.replica_reads`` has found that."""
        self.table_locks: Sequence[tuple[int, int]] | None = None
        """Each relation that it may use with its lock mode, once admission has listed them."""
        self._site: ExecutionSite | None = None
        self._reads_rows_and_catalog: bool | None = None
        self._enum_places: dict[Span, SqlType] | None = None
        self._has_unread_times: bool | None = None
        self._checks_by_routines: bool | None = None
        self._snapshot_tables: tuple[Table, ...] | Literal["unknown"] | None = "unknown"
        self._variants = variants or (Variants(bound, plan) if plan.guesses else None)
        self.checked_privileges = False
        self.columns: tuple[Any, ...] | None = None
        self.is_read_only = bound.kind == "select" and not writes_or_locks(bound)
        self.is_point_read = (
            self.is_read_only and plan.point is not None and plan.point.kind == "get"
        )
        self.is_by_key = not bound.runs_routines and (self.is_point_read or _is_plain_write(plan))
        """It uses one row, and any process can run it with one request to that row's leader."""
        self.keyed_blocks = 0
        """How many blocks in a row it has begun whose statements were all ``is_by_key``."""
        self.has_run_compiled = False
        """A compiled plan has done an execution, so the fast path may try that too."""
        self.has_waiting_calls = False
        """Its point plan has given up in a routine, so fetching a remote row for it is in vain."""
        modifying = isinstance(bound.plan, WithPlan) and any(
            definition.modifies for definition in bound.plan.definitions
        )
        self.is_writing = bound.kind != "select" or modifying
        """Whether it writes rows, and not only locks them."""
        cascaded = cascaded_relations(bound, catalog.snapshot) if self.is_writing else []
        relations = [*bound.relations, *cascaded]
        self.lock_relations = tuple(dict.fromkeys(relations))
        checked = checked_relations(bound, catalog.snapshot, cascaded) if self.is_writing else set()
        self.checked_relations = tuple(sorted(checked - set(relations)))
        """Tables in which foreign keys look rows up."""
        self.key_relations = (*cascaded, *sorted(checked.intersection(relations)))
        """Those of ``lock_relations`` that foreign keys need, whichever partitions are written."""
        self._bounding = bounding_relations(bound, catalog.snapshot) if self.is_writing else set()
        self.differing: tuple[Table, ...] = ()
        """The tables of a write whose keys other nodes may compute otherwise (ADR 0164)."""
        for number in (*self.lock_relations, *self._bounding) if self.is_writing else ():
            if (table := catalog.snapshot.table(number)) is not None and may_differ(table):
                self.differing += (table,)

        found = self._relations = list(map(catalog.snapshot.get, bound.relations))
        self.materialized = tuple(view for view in found if is_materialized(view))
        """Materialized views that are read."""
        self.view_ids = tuple(view.id for view in found if isinstance(view, View))
        written = () if self.is_read_only else written_tables(bound, catalog.snapshot, {*"awd"})
        self.counted_vshard = counted_vshard(found, [table.id for table in written])
        self.tenants = tenants_of(bound, found)
        """None unless it uses a table with ``distribute_by``."""

    def taken_over_by(self, catalog: SessionCatalog) -> PreparedPlan:
        """Return the same plan for a catalog that it suits, without what was found in its own."""
        taken = PreparedPlan(self.bound, self.plan, catalog, self.written_name, self._variants)
        taken.columns, taken._site = self.columns, self._site
        taken._reads_rows_and_catalog = self._reads_rows_and_catalog
        taken._enum_places, taken._has_unread_times = self._enum_places, self._has_unread_times
        return taken

    def enum_places(self, catalog: SessionCatalog) -> dict[Span, SqlType]:
        """Return the places and types of its literals that have labels of enums."""
        if self._enum_places is None:
            self._enum_places = enum_places(self.bound, catalog)
        return self._enum_places

    def has_unread_times(self, catalog: SessionCatalog) -> bool:
        """Tell whether each execution reads literals of dates or times by the settings."""
        if self._has_unread_times is None:
            self._has_unread_times = has_unread_times(self.bound, catalog)
        return self._has_unread_times

    def with_times_read(
        self, catalog: SessionCatalog, context: FormatContext, avoided: frozenset[str]
    ) -> PreparedPlan:
        """Return a plan for one prepared statement, in which those literals are constants."""
        bound = read_times(self.bound, catalog, context)
        plan = plan_statement(bound, catalog, None, avoided)
        return PreparedPlan(bound, plan, catalog, self.written_name)

    @property
    def needed_ids(self) -> tuple[int, ...]:
        """The relations that it locks or takes bounds from, and the routines that it calls."""
        return *self.lock_relations, *self.checked_relations, *self.bound.routines, *self._bounding

    def suited(self, context: ExecutionContext, catalog: SessionCatalog, mode: str) -> PhysicalPlan:
        """Return the plan for an execution's values, as ``plan_cache_mode`` wants it."""
        if self._variants is None or mode == _GENERIC:
            return self.plan
        if mode == "force_custom_plan":
            return self_contained(plan_for_values, self.bound, catalog, context, self.plan)
        return self._variants.choose(context, catalog)

    @property
    def prefers_compiled(self) -> bool:
        """Tell whether its routines read rows, which they can under a compiled plan only."""
        return self.has_run_compiled and self.has_waiting_calls and self.is_read_only

    def compiled_for(
        self, context: ExecutionContext, setting: Callable[[str], str]
    ) -> WholePlan | None:
        """Return the compiled form of ``suited``, if that exists and is not pausing."""
        plan: PhysicalPlan | None = self.plan
        if self._variants is not None and (mode := setting("plan_cache_mode")) != _GENERIC:
            try:
                plan = self._variants.known(context) if mode == "auto" else None
            except TakesLong:
                return None
        whole = None if plan is None else plan.whole
        return None if whole is None or whole.run is None or whole.pause else whole

    @property
    def site(self) -> ExecutionSite:
        """Where it may run."""
        if self._site is None:
            self._site = site_of_bound(self.bound)
        return self._site

    @property
    def reads_rows_and_catalog(self) -> bool:
        """Tell whether it could see one half of a transaction that has changed both."""
        if self._reads_rows_and_catalog is None:
            self._reads_rows_and_catalog = reads_rows_and_catalog(self.bound)
        return self._reads_rows_and_catalog

    def snapshot_tables(self, catalog: Callable[[], SessionCatalog]) -> tuple[Table, ...] | None:
        """Return the tables that it reads at its snapshot; None if it may read any."""
        if isinstance(self._snapshot_tables, str):
            self._snapshot_tables = snapshot_tables(self.bound, catalog(), self._relations)
        return self._snapshot_tables

    def look_ahead(self) -> None:
        """Find out now what admission asks where it must not be suspended."""
        is_here = self.site is ExecutionSite.HERE
        self._reads_rows_and_catalog = not is_here and reads_rows_and_catalog(self.bound)

    def is_good_in(self, later: CatalogSnapshot, planned_in: CatalogSnapshot) -> bool:
        """Tell whether the relations that it locks and the routines that it calls are the same.

        Then it is as if it had held its locks since it was planned.
        """
        return later is planned_in or all(
            later.get(n) == planned_in.get(n) for n in self.needed_ids
        )

    def checks_by_routines(self, catalog: SessionCatalog) -> bool:
        """Tell whether its domains' constraints, which no plan holds, may run programs."""
        if self._checks_by_routines is None:
            types = *made_user_types(self.bound), *self.bound.parameters
            self._checks_by_routines = checks_call_routines(catalog, types)
        return self._checks_by_routines

    def schema_of(self, catalog: SessionCatalog, table_name: str) -> str:
        """Return the schema of one of its tables."""
        for relation_id in self.bound.relations:
            table = catalog.snapshot.table(relation_id)
            if table is not None and table.name == table_name:
                return catalog.schema_name(table.schema_id)
        return ""

    def writes_only_temporary(self, catalog: SessionCatalog) -> bool:
        """Tell whether all it writes is temporary, which a read-only transaction may write."""
        asked = [*self.bound.privileges, *[each[1:] for each in self.bound.view_privileges]]
        written = [
            catalog.snapshot.get(relation_id)
            for relation_id, letters in asked
            if set(letters) & set("awdD")
        ]
        return bool(written) and all(
            isinstance(each, (Table, View)) and each.temporary_session for each in written
        )

    def check_privileges(self, catalog: SessionCatalog) -> None:
        """Raise InsufficientPrivilege (42501) unless the role may run it.

        Once per plan, for the role is in the key. What views read and write, their owners must
        be allowed to. Each time where a table is written at one node only (25006).
        """
        for relation_id, letters in self.bound.privileges:
            self._check_privilege(catalog, relation_id, letters, 0)
        for owner, relation_id, letters in self.bound.view_privileges:
            self._check_privilege(catalog.as_role(owner), relation_id, letters, owner)
        left = self.bound.target_routines
        check_execute(catalog, [each for each in self.bound.routines if each not in left])
        if not self._has_writer_node(catalog) and catalog.user_id == self.role_id:
            self.checked_privileges = True

    def _has_writer_node(self, catalog: SessionCatalog) -> bool:
        """Tell whether a table's rows are written at one node only; 25006 if it is another one."""
        found = False
        for table in written_tables(self.bound, catalog.snapshot, {"a", "w", "d"}):
            if table.options and (writer := dict(table.options).get(WRITER_NODE)) is not None:
                found = True
                # A dump sets the option before it loads the rows, and may be from another cluster.
                is_exempt = is_loading_dump(catalog) and catalog.session_owns(table)
                if not is_exempt and int(writer) != node_of(catalog.session_id):
                    raise ReadOnlySqlTransaction(
                        f'table "{table.name}" is written at node {writer} only',
                        hint="Connect to that node, or reset the table's parameter writer_node.",
                    )
        return found

    def _check_privilege(
        self, catalog: SessionCatalog, relation_id: int, letters: str, reader: int
    ) -> None:
        relation = catalog.snapshot.get(relation_id)
        if relation is None:
            if letters != "r" or not reads_only_public_columns(self.bound, relation_id, reader):
                catalog.check_system_privilege(relation_id, letters)
            return
        if isinstance(relation, Table) and relation.temporary_session not in (
            0,
            catalog.session_id,
        ):
            # Their sessions change them without telling other processes (PROTOCOL rule 129).
            raise FeatureNotSupported("cannot access temporary tables of other sessions")
        if not isinstance(relation, (Table, View, SequenceDescriptor)):
            return
        if isinstance(relation, (Table, View)) and not catalog.has_privilege(relation, letters):
            self._check_column_privileges(catalog, relation, letters, reader)
        else:
            catalog.check_privilege(relation, letters)

    def _check_column_privileges(
        self, catalog: SessionCatalog, table: Table | View, letters: str, reader: int
    ) -> None:
        """Accept grants on every column the statement uses in place of one on the relation."""
        found = False
        for relation_id, letter, positions in column_privileges(self.bound, reader):
            if relation_id == table.id and letter in letters:
                catalog.check_column_privileges(table, letter, positions)
                found = True
        if not found:
            catalog.check_privilege(table, letters)


def writes_or_locks(bound: BoundStatement) -> bool:
    """Tell whether any privilege beyond reading is asked: data-modifying CTEs and FOR UPDATE do."""
    return any(set(letters) - {"r", "U"} for _, letters in bound.privileges)


class _LastingPlan:
    """A plan with what it was made from, as the last catalog to ask for it has it."""

    __slots__ = ("_answers", "_catalog_identity", "_plan")

    def __init__(self, answers: Answers, plan: PreparedPlan, catalog: SessionCatalog) -> None:
        self._answers = answers
        self._plan = plan
        self._catalog_identity = catalog.snapshot.identity

    def plan_in(self, catalog: SessionCatalog) -> PreparedPlan | None:
        """Return the plan for a catalog, None if it does not suit that."""
        if catalog.snapshot.identity is not self._catalog_identity:
            if not self._answers.are_those_of(catalog):
                return None
            self._plan = self._plan.taken_over_by(catalog)
            self._catalog_identity = catalog.snapshot.identity
        return self._plan


class KeptPlan:
    """What is kept of a text under one search path and role."""

    __slots__ = ("database_id", "lasting", "plan", "statement", "version")

    def __init__(self, database_id: int) -> None:
        self.database_id = database_id
        self.lasting: _LastingPlan | None = None
        self.version: object = None
        """The committed catalog that ``plan`` is for."""
        self.plan: PreparedPlan | None = None
        self.statement: Any = None
        """What sessions share around the plan: a simple query with parameters, or a CALL."""


class PlanCache:
    """Parsed statements and plans, shared by all sessions of a process."""

    OWNED: Final = (PreparedPlan, PhysicalPlan, BoundStatement)
    """What counts for the size of an entry, although sessions may hold it too."""

    def __init__(self, kept: SizedCache) -> None:
        self.kept = kept
        self.number_shapes = NumberShapes()
        self.varying_literals = VaryingLiterals()
        self.hits = 0
        self.misses = 0

    def forget_plans(self, database_ids: Collection[int] | None = None) -> None:
        """Let go of the plans of some databases, or of all."""
        self.kept.forget(
            lambda each: (
                type(each) is KeptPlan
                and (database_ids is None or each.database_id in database_ids)
            )
        )

    def session_share(self, session_count: int) -> int:
        """Return how many more statements each session may hold, where many come back."""
        affordable = self.kept.bytes_max // _SESSION_ENTRY_BYTES // max(session_count, 1)
        return min(2 * self.kept.proven_count, affordable)

    def parse_one(self, text: str, rules: Rules = STANDARD) -> Statement | None:
        """Parse a text that may hold one statement (None: none at all), as Parse messages do."""
        found: Statement | None = self.kept.find(text if rules is STANDARD else (text, rules))
        if found is not None:
            return found
        statements = self_contained(parse_statements, text, rules)
        if not statements:
            return None
        if len(statements) > 1:
            raise SqlSyntaxError("cannot insert multiple commands into a prepared statement")
        statement = statements[0].statement
        self.remember_single(text, statement, rules)
        return statement

    def parsed_single(self, text: str, rules: Rules = STANDARD) -> Statement | None:
        """Return the statement of a text that was parsed before and held just one."""
        found: Statement | None = self.kept.find(text if rules is STANDARD else (text, rules))
        return found

    def remember_single(self, text: str, statement: Statement, rules: Rules = STANDARD) -> None:
        """Keep a parsed statement for its text."""
        if len(text) <= TEXT_BYTES_MAX:
            key = text if rules is STANDARD else (text, rules)
            self.kept.store(key, statement, _TREE_BYTES + _CHARACTER_BYTES * len(text), key)

    def plan(
        self,
        statement: DmlStatement,
        text: str,
        parameter_types: Sequence[SqlType | None],
        catalog: SessionCatalog,
        *,
        plan_key: PlanKey | None,
        fixed_parameters: bool = False,
        rules: Rules = STANDARD,
        avoided: frozenset[str] = frozenset(),
        names: ProgramNames | None = None,
        may_pause: bool = False,
    ) -> PreparedPlan:
        """Return a plan, from the cache when ``text`` was planned under the same catalog.

        ``plan_key`` begins with the catalog's version, or with None for uncommitted DDL. It says
        which rules are the session's, and which methods it avoids, too. With ``may_pause`` others
        may run meanwhile, and ``catalog`` may be an old one afterwards.
        """
        text = text if names is None else names.text
        is_kept = plan_key is not None and 0 < len(text) <= TEXT_BYTES_MAX
        version, meaning = (plan_key[0], plan_key[1:]) if plan_key else (None, ())
        if is_kept and names is not None:
            variables = None if names.transition_tables else names.variables
            named = None if variables is None else meaning_of(statement, variables)
            is_kept, meaning = named is not None, (*meaning, named)
        types = tuple(parameter_types)
        key = (text, types, fixed_parameters, meaning)
        kept: KeptPlan | None = self.kept.find(key) if is_kept else None
        if kept is not None and kept.plan is not None and kept.version == version:
            self.hits += 1
            return kept.plan
        lasting = None if kept is None else kept.lasting
        if lasting is not None and (plan := lasting.plan_in(catalog)) is not None:
            self.hits += 1
        else:
            self.misses += is_kept
            asked = AskedCatalog(catalog) if is_kept else None
            make = partial(
                self._make,
                statement,
                parameter_types,
                cast("SessionCatalog", asked or catalog),
                fixed_parameters=fixed_parameters,
                rules=rules,
                avoided=avoided,
                names=names,
                may_be_long=not 0 < len(text) <= SHORT_TEXT_BYTES_MAX,
            )
            plan = self_contained(make) if may_pause else make()
            if asked is not None:
                tables = filter(None, map(catalog.snapshot.table, plan.bound.relations))
                width = sum(len(each.columns) for each in tables)
                kept = self.keep(key, text, catalog, width, is_committed=version is not None)
                type_ids = [each.descriptor_id for each in types if each and each.descriptor_id]
                if answers := asked.finish((*plan.needed_ids, *type_ids)):
                    kept.lasting = _LastingPlan(answers, plan, catalog)
        if kept is not None and version is not None:
            kept.version, kept.plan, kept.statement = version, plan, None
        return plan

    def current(
        self, text: str, types: tuple[SqlType | None, ...], plan_key: PlanKey | None
    ) -> KeptPlan | None:
        """Return what is kept of a text that has been planned for just this catalog."""
        if plan_key is None:
            return None
        kept: KeptPlan | None = self.kept.find((text, types, False, plan_key[1:]))
        return kept if kept is not None and kept.version == plan_key[0] else None

    def keep(
        self,
        key: PlanKey,
        text: str,
        catalog: SessionCatalog,
        column_count: int = 0,
        *,
        is_committed: bool = True,
    ) -> KeptPlan:
        """Return the entry for a new plan. One that serves a single session stays on trial."""
        kept: KeptPlan = self.kept.find(key) or KeptPlan(catalog.database_id)
        family = (KeptPlan, text) if is_committed and not catalog.temp_schema_id else None
        byte_count = _PLAN_BYTES + _CHARACTER_BYTES * len(text) + _COLUMN_BYTES * column_count
        self.kept.store(key, kept, byte_count, family)
        return kept

    def _make(
        self,
        statement: DmlStatement,
        parameter_types: Sequence[SqlType | None],
        catalog: SessionCatalog,
        *,
        fixed_parameters: bool,
        rules: Rules,
        avoided: frozenset[str],
        names: ProgramNames | None,
        may_be_long: bool,
    ) -> PreparedPlan:
        """Bind and plan; with ``fixed_parameters`` a further $n is UndefinedParameter.

        42P02, as in a simple query.
        """
        bound = bind_statement(
            statement,
            catalog,
            parameter_types,
            fixed_parameters=fixed_parameters,
            variables=None if names is None else names.variables,
            transition_tables=None if names is None else names.transition_tables,
        )
        if rules is not STANDARD:
            bound = follow_rules(bound, rules)
        locking = statement.locking if isinstance(statement, (Select, SetOperation)) else ()
        name = f"SELECT FOR {locking[0].strength.upper()}" if locking else ""
        if isinstance(bound.plan, RulePlan) and 0 in bound.plan.selected:
            name = "SELECT"  # The first command that rules have made is the one that is refused.
        plan = PreparedPlan(bound, plan_statement(bound, catalog, None, avoided), catalog, name)
        if may_be_long:
            plan.look_ahead()
        return plan


def is_dml(statement: Statement) -> bool:
    """Tell whether a statement is bound and planned, rather than executed from its AST."""
    return isinstance(statement, DML_CLASSES)


def as_dml(statement: Statement) -> DmlStatement:
    """Narrow a statement that ``is_dml``."""
    return cast("DmlStatement", statement)
