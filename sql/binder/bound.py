"""Bound expressions and logical plans: what the binder makes and the planner consumes.

Every column that a plan node puts out has a ``ColumnId``, unique within the statement, so
expressions refer to columns without positions and the planner may reorder freely. A ``ColumnVar``
whose id is not among a sub-plan's own columns refers to an enclosing query: that is all there is to
correlation. Types are final: every implicit cast has become a ``CastExpr``.
"""

from __future__ import annotations

from dataclasses import field
from typing import Literal, Union

from sql.ast.query import MergeMatch, WindowFrame
from sql.binder.immutable import immutable
from sql.catalog.catalog import VirtualTable
from sql.catalog.descriptor import Sequence, Table
from sql.catalog.inheritance.hierarchy import Hierarchy
from sql.functions.registry import AggregateFunction, Cast, Function, Operator, WindowFunction
from sql.span import NO_SPAN, Span
from sql.types.base import NO_TYPMOD, Datum, SqlType

ColumnId = int


@immutable()
class OutputColumn:
    """A column a plan node puts out.

    ``table_oid``/``column_number`` trace it to a table column for RowDescription.
    """

    id: ColumnId
    name: str
    type: SqlType
    typmod: int = NO_TYPMOD
    table_oid: int = 0
    column_number: int = 0
    collation: str = ""
    """A result column's collation, if it differs from its type's; "?" if collations conflict."""


@immutable(eq=False)
class Const:
    """A constant datum (None is a typed NULL)."""

    value: Datum
    type: SqlType
    typmod: int = NO_TYPMOD
    span: Span = NO_SPAN


@immutable(eq=False)
class ParameterRef:
    """``$n``; ``index`` counts from 0. A program's variable may have the last two."""

    index: int
    type: SqlType
    typmod: int = NO_TYPMOD
    span: Span = NO_SPAN
    fields: tuple[tuple[str, SqlType, int], ...] | None = None
    collation: str = ""


@immutable(eq=False)
class ColumnVar:
    """A column of some plan node, by id; ``name`` is for EXPLAIN, as ``relation_alias.column``."""

    id: ColumnId
    type: SqlType
    typmod: int = NO_TYPMOD
    name: str = ""
    qualifier: str = ""
    span: Span = NO_SPAN


@immutable(eq=False)
class CallExpr:
    """A function call; ``operator`` is set when it was written as one.

    Variadic arguments are already one array.
    """

    function: Function
    args: tuple[BoundExpr, ...]
    type: SqlType
    operator: Operator | None = None
    typmod: int = NO_TYPMOD
    span: Span = NO_SPAN


@immutable(eq=False)
class CastExpr:
    """``operand`` as ``type(typmod)``.

    ``method``: "function" (``cast.function``), "relabel" (same datum), "text" (output then input),
    "array" (per element by ``element``, a CastExpr over ``CastElement``), "typmod" (length coercion
    alone). After any method the length coercion for ``typmod`` follows if it is not -1;
    ``explicit`` chooses truncation rules.
    """

    operand: BoundExpr
    type: SqlType
    method: Literal["function", "relabel", "text", "array", "typmod"]
    cast: Cast | None = None
    element: CastExpr | None = None
    typmod: int = NO_TYPMOD
    explicit: bool = True
    span: Span = NO_SPAN


@immutable(eq=False)
class CollateExpr:
    """``operand COLLATE collation``, of the operand's type.

    ``sql.binder.collations.assignment`` takes it out at the end of binding.
    """

    operand: BoundExpr
    collation: str
    type: SqlType
    typmod: int = NO_TYPMOD
    span: Span = NO_SPAN


@immutable(eq=False)
class CastElement:
    """The element inside an array cast."""

    type: SqlType
    typmod: int = NO_TYPMOD
    span: Span = NO_SPAN


@immutable(eq=False)
class BoolExpr:
    """AND, OR, NOT (one operand)."""

    kind: Literal["and", "or", "not"]
    operands: tuple[BoundExpr, ...]
    type: SqlType
    typmod: int = NO_TYPMOD
    span: Span = NO_SPAN


@immutable(eq=False)
class NullTestExpr:
    """IS [NOT] NULL; on a row operand, PostgreSQL's all-fields rule (``row``)."""

    operand: BoundExpr
    negated: bool
    type: SqlType
    row: bool = False
    typmod: int = NO_TYPMOD
    span: Span = NO_SPAN


@immutable(eq=False)
class BooleanTestExpr:
    """IS [NOT] TRUE, FALSE, UNKNOWN."""

    operand: BoundExpr
    value: Literal["true", "false", "unknown"]
    negated: bool
    type: SqlType
    typmod: int = NO_TYPMOD
    span: Span = NO_SPAN


@immutable(eq=False)
class DistinctExpr:
    """IS [NOT] DISTINCT FROM by the ``=`` operator's function."""

    left: BoundExpr
    right: BoundExpr
    equals: Operator
    negated: bool
    type: SqlType
    typmod: int = NO_TYPMOD
    span: Span = NO_SPAN


@immutable(eq=False)
class CaseExpr:
    """CASE.

    The simple form was rewritten to comparisons with ``CaseOperand`` and keeps ``operand``.
    """

    operand: BoundExpr | None
    whens: tuple[tuple[BoundExpr, BoundExpr], ...]
    default: BoundExpr | None
    type: SqlType
    typmod: int = NO_TYPMOD
    span: Span = NO_SPAN
    is_guard: bool = False
    """The planner has made it, to keep its one value from rows that a join drops."""


@immutable(eq=False)
class CaseOperand:
    """The value of the innermost simple CASE's or NULLIF's operand, inside its comparisons."""

    type: SqlType
    typmod: int = NO_TYPMOD
    span: Span = NO_SPAN


@immutable(eq=False)
class CoalesceExpr:
    """COALESCE."""

    args: tuple[BoundExpr, ...]
    type: SqlType
    typmod: int = NO_TYPMOD
    span: Span = NO_SPAN


@immutable(eq=False)
class NullIfExpr:
    """NULLIF: ``left`` unless ``comparison`` is true, in which ``CaseOperand`` stands for it."""

    left: BoundExpr
    comparison: BoundExpr
    type: SqlType
    typmod: int = NO_TYPMOD
    span: Span = NO_SPAN


@immutable(eq=False)
class MinMaxExpr:
    """GREATEST or LEAST, by the type's default ordering, NULLs ignored."""

    kind: Literal["greatest", "least"]
    args: tuple[BoundExpr, ...]
    type: SqlType
    typmod: int = NO_TYPMOD
    span: Span = NO_SPAN


@immutable(eq=False)
class ArrayExpr:
    """ARRAY[...]; ``nested`` when the elements are arrays themselves (a further dimension)."""

    elements: tuple[BoundExpr, ...]
    type: SqlType
    nested: bool = False
    typmod: int = NO_TYPMOD
    span: Span = NO_SPAN


@immutable(eq=False)
class RowExpr:
    """ROW(...): a tuple datum. ``names`` are the field names (f1, f2... or a table's columns).

    Where all of ``presence`` are NULL, an outer join found no row, and the whole is NULL.
    """

    items: tuple[BoundExpr, ...]
    names: tuple[str, ...]
    type: SqlType
    typmod: int = NO_TYPMOD
    span: Span = NO_SPAN
    presence: tuple[BoundExpr, ...] = ()
    collations: tuple[str, ...] = ()
    """Those that the fields of an anonymous row have, if any differs from that of its type."""


@immutable(eq=False)
class FieldExpr:
    """Field ``index`` of a row-valued operand."""

    operand: BoundExpr
    index: int
    type: SqlType
    typmod: int = NO_TYPMOD
    span: Span = NO_SPAN
    collation: str = ""


@immutable(eq=False)
class SubscriptExpr:
    """Array subscripts in order, each (lower, upper, is_slice); jsonb subscripts are CallExprs."""

    operand: BoundExpr
    subscripts: tuple[tuple[BoundExpr | None, BoundExpr | None, bool], ...]
    type: SqlType
    typmod: int = NO_TYPMOD
    span: Span = NO_SPAN


@immutable(eq=False)
class ScalarArrayExpr:
    """``left operator ANY | ALL (array)``.

    Also IN over a list (array is then an ArrayExpr or Const).
    """

    operator: Operator
    left: BoundExpr
    array: BoundExpr
    use_any: bool
    type: SqlType
    typmod: int = NO_TYPMOD
    span: Span = NO_SPAN


@immutable(eq=False)
class RowCompareExpr:
    """Lexicographic comparison of two rows with ``<``, ``<=``, ``>``, ``>=``.

    = and <> became AND/OR.
    """

    comparison: Literal["<", "<=", ">", ">="]
    left: tuple[BoundExpr, ...]
    right: tuple[BoundExpr, ...]
    equals: tuple[Operator, ...]
    less: tuple[Operator, ...]
    type: SqlType
    typmod: int = NO_TYPMOD
    span: Span = NO_SPAN


@immutable(eq=False, weakref_slot=True)
class SubqueryExpr:
    """A sub-query inside an expression.

    ``kind``: "scalar" (one column, at most one row, else 21000), "exists", "array", and
    "any"/"all": the ``test`` is a bool expression over the outer query's columns and the sub-plan's
    output columns, evaluated per row with three-valued logic (``x IN (q)`` is any with =; NOT IN is
    not any). ``row_width`` > 1 scalar sub-queries yield a tuple. ``equalities``, set for any with
    plain ``=`` tests, pairs (outer expression, sub-plan column) for hashing.
    """

    kind: Literal["scalar", "exists", "array", "any", "all"]
    plan: LogicalPlan
    type: SqlType
    test: BoundExpr | None = None
    equalities: tuple[tuple[BoundExpr, ColumnVar, Operator], ...] = ()
    typmod: int = NO_TYPMOD
    span: Span = NO_SPAN


@immutable(eq=False)
class DomainDefault:
    """DEFAULT in a VALUES list of INSERT before it is replaced by the column's default."""

    type: SqlType
    typmod: int = NO_TYPMOD
    span: Span = NO_SPAN


BoundExpr = Union[
    Const,
    ParameterRef,
    ColumnVar,
    CallExpr,
    CastExpr,
    CollateExpr,
    CastElement,
    BoolExpr,
    NullTestExpr,
    BooleanTestExpr,
    DistinctExpr,
    CaseExpr,
    CaseOperand,
    CoalesceExpr,
    NullIfExpr,
    MinMaxExpr,
    ArrayExpr,
    RowExpr,
    FieldExpr,
    SubscriptExpr,
    ScalarArrayExpr,
    RowCompareExpr,
    SubqueryExpr,
    DomainDefault,
]


@immutable(eq=False)
class SortItem:
    """One sort key. ``nulls_first`` is resolved."""

    expression: BoundExpr
    descending: bool = False
    nulls_first: bool = False


@immutable(eq=False)
class AggregateCall:
    """One aggregate of an AggregatePlan.

    ``direct`` arguments only for ordered sets (whose sort is ``order_by``).
    """

    aggregate: AggregateFunction
    args: tuple[BoundExpr, ...]
    type: SqlType
    distinct: bool = False
    order_by: tuple[SortItem, ...] = ()
    filter: BoundExpr | None = None
    direct: tuple[BoundExpr, ...] = ()


@immutable(eq=False)
class WindowCall:
    """One window function or aggregate over a window."""

    function: WindowFunction | AggregateFunction
    args: tuple[BoundExpr, ...]
    type: SqlType
    filter: BoundExpr | None = None


@immutable(eq=False)
class OneRow:
    """SELECT without FROM: one row without columns."""

    columns: tuple[OutputColumn, ...] = ()


@immutable(eq=False)
class TableScan:
    """All rows of a table; ``columns`` has one entry per ``table.columns``.

    Dropped and hidden ones included. ``role_id`` is the owner of the view that reads it, or 0.
    """

    table: Table
    columns: tuple[OutputColumn, ...]
    alias: str
    role_id: int = 0

    @property
    def has_foreign_rows(self) -> bool:
        """Whether it is of a foreign table."""
        return self.table.foreign is not None


@immutable(eq=False)
class HierarchyScan:
    """All rows of a table and of its partitions or child tables.

    ``columns`` has one entry per ``table.columns``, NULL for dropped and hidden ones; then come
    ``origin``, ``key`` and ``stored``.
    """

    table: Table
    columns: tuple[OutputColumn, ...]
    alias: str
    hierarchy: Hierarchy
    role_id: int = 0

    @property
    def has_foreign_rows(self) -> bool:
        """Whether a member is a foreign table."""
        return any(member.foreign is not None for member in self.hierarchy.members)

    @property
    def origin(self) -> OutputColumn:
        """The OID of the member that a row is in."""
        return self.columns[len(self.table.columns)]

    @property
    def key(self) -> OutputColumn:
        """The row's clustering key in that member, as one tuple."""
        return self.columns[len(self.table.columns) + 1]

    @property
    def stored(self) -> OutputColumn:
        """The whole row as that member has it, as one tuple."""
        return self.columns[len(self.table.columns) + 2]


Scan = Union[TableScan, HierarchyScan]


@immutable(eq=False)
class VirtualScan:
    """All rows of a virtual table."""

    table: VirtualTable
    columns: tuple[OutputColumn, ...]
    alias: str


@immutable(eq=False)
class SequenceScan:
    """``SELECT ... FROM sequence``: last_value, log_cnt, is_called."""

    sequence: Sequence
    columns: tuple[OutputColumn, ...]
    alias: str


@immutable(eq=False)
class ValuesPlan:
    """Literal rows; expressions may be correlated."""

    rows: tuple[tuple[BoundExpr, ...], ...]
    columns: tuple[OutputColumn, ...]
    alias: str = ""


@immutable(eq=False)
class FunctionScan:
    """Set-returning (or scalar) function calls side by side.

    With ``ordinality`` the last column is int8 from 1.

    ``widths[i]`` is the number of columns that call i contributes (composite results are spread).
    """

    calls: tuple[BoundExpr, ...]
    widths: tuple[int, ...]
    ordinality: bool
    columns: tuple[OutputColumn, ...]
    alias: str


@immutable(eq=False)
class ProjectSet:
    """A select list with set-returning functions: ``sets`` are evaluated in lock step.

    Added to the input's columns.
    """

    input: LogicalPlan
    sets: tuple[tuple[OutputColumn, BoundExpr], ...]
    columns: tuple[OutputColumn, ...]


@immutable(eq=False)
class FilterPlan:
    """Rows for which the condition is true."""

    input: LogicalPlan
    condition: BoundExpr

    @property
    def columns(self) -> tuple[OutputColumn, ...]:
        """The input's."""
        return self.input.columns


@immutable(eq=False)
class GuardedPlan:
    """A table's rows for which its policies' ``conditions`` are true, tested in that order.

    No condition that is not leakproof may see another row (``sql.planner.guards``).
    """

    input: LogicalPlan
    conditions: tuple[BoundExpr, ...]

    @property
    def columns(self) -> tuple[OutputColumn, ...]:
        """The input's."""
        return self.input.columns


@immutable(eq=False)
class ProjectPlan:
    """Computes ``expressions`` (parallel to ``columns``); nothing else of the input goes on."""

    input: LogicalPlan
    expressions: tuple[BoundExpr, ...]
    columns: tuple[OutputColumn, ...]
    is_barrier: bool = False
    """Only leakproof conditions may go below it (``sql.binder.analysis.barriers``)."""


@immutable(eq=False)
class JoinPlan:
    """A join; its columns are left's then right's. ``lateral``.

    Right may refer to left's columns. USING was rewritten.
    """

    kind: Literal["inner", "left", "right", "full"]
    left: LogicalPlan
    right: LogicalPlan
    condition: BoundExpr | None
    lateral: bool = False

    @property
    def columns(self) -> tuple[OutputColumn, ...]:
        """Left's, then right's."""
        return self.left.columns + self.right.columns


@immutable(eq=False)
class AggregatePlan:
    """Grouping.

    Output: the group columns, then the aggregates, then ``grouping_ids`` for GROUPING().

    Without groups and sets there is exactly one output row. ``grouping_sets``: tuples of indexes
    into groups, None for plain GROUP BY.
    """

    input: LogicalPlan
    groups: tuple[tuple[OutputColumn, BoundExpr], ...]
    aggregates: tuple[tuple[OutputColumn, AggregateCall], ...]
    grouping_sets: tuple[tuple[int, ...], ...] | None = None
    grouping_ids: tuple[tuple[OutputColumn, tuple[int, ...]], ...] = ()

    @property
    def columns(self) -> tuple[OutputColumn, ...]:
        """Groups, aggregates, grouping ids."""
        return tuple(c for c, _ in (*self.groups, *self.aggregates, *self.grouping_ids))


@immutable(eq=False)
class WindowPlan:
    """Window calls sharing one window; output is the input's columns, then the calls'."""

    input: LogicalPlan
    partition_by: tuple[BoundExpr, ...]
    order_by: tuple[SortItem, ...]
    frame: WindowFrame | None
    start_offset: BoundExpr | None
    end_offset: BoundExpr | None
    calls: tuple[tuple[OutputColumn, WindowCall], ...]

    @property
    def columns(self) -> tuple[OutputColumn, ...]:
        """The input's, then the calls'."""
        return self.input.columns + tuple(c for c, _ in self.calls)


@immutable(eq=False)
class DistinctPlan:
    """DISTINCT over all columns, or DISTINCT ON ``keys`` (the input is sorted accordingly)."""

    input: LogicalPlan
    keys: tuple[BoundExpr, ...] | None = None
    has_order_by: bool = False
    """The query has ORDER BY, so its volatile columns are computed only for the rows that stay."""

    @property
    def columns(self) -> tuple[OutputColumn, ...]:
        """The input's."""
        return self.input.columns


@immutable(eq=False)
class SortPlan:
    """ORDER BY."""

    input: LogicalPlan
    keys: tuple[SortItem, ...]

    @property
    def columns(self) -> tuple[OutputColumn, ...]:
        """The input's."""
        return self.input.columns


@immutable(eq=False)
class LimitPlan:
    """LIMIT and OFFSET (int8 expressions or None). ``ties`` are the sort keys of WITH TIES."""

    input: LogicalPlan
    limit: BoundExpr | None
    offset: BoundExpr | None
    ties: tuple[SortItem, ...] = ()

    @property
    def columns(self) -> tuple[OutputColumn, ...]:
        """The input's."""
        return self.input.columns


@immutable(eq=False)
class SetOperationPlan:
    """UNION, INTERSECT, EXCEPT; both inputs already have the result's types, in order."""

    operator: Literal["union", "intersect", "except"]
    all: bool
    left: LogicalPlan
    right: LogicalPlan
    columns: tuple[OutputColumn, ...]
    places: tuple[Span, ...] = ()
    """For error messages: the spans of the expressions that have decided the columns' types."""


@immutable(eq=False, weakref_slot=True)
class CteDefinition:
    """A WITH query.

    A recursive one has ``step`` (reads itself through CteScan) and ``union_all``.
    """

    cte_id: int
    name: str
    plan: LogicalPlan
    columns: tuple[OutputColumn, ...]
    materialized: bool | None = None
    step: LogicalPlan | None = None
    union_all: bool = False
    modifies: bool = False


@immutable(eq=False)
class WithPlan:
    """WITH: definitions in order, then the body.

    Data-modifying ones run to completion exactly once.
    """

    definitions: tuple[CteDefinition, ...]
    body: LogicalPlan

    @property
    def columns(self) -> tuple[OutputColumn, ...]:
        """The body's."""
        return self.body.columns


@immutable(eq=False)
class CteScan:
    """A reference to a CTE; each reference has its own column ids.

    In the order of the definition's columns.
    """

    cte_id: int
    name: str
    columns: tuple[OutputColumn, ...]
    alias: str = ""
    varies: bool = False
    """Its rows depend on an outer row, or on the round of a recursion. The planner notes this."""
    has_effects: bool = False
    """Reading further rows may call a volatile function, or lock. The planner notes this too."""


@immutable(eq=False)
class RowLock:
    """Rows of ``scan`` to lock for FOR UPDATE and its kin.

    Its table's columns are all present in the input.
    """

    scan: Scan
    strength: Literal["update", "no key update", "share", "key share"]
    wait: Literal["wait", "nowait", "skip"]


@immutable(eq=False)
class LockPlan:
    """SELECT ... FOR ...: locks and, after waiting, re-checks rows. Above Sort.

    Below Limit, as in PostgreSQL.
    """

    input: LogicalPlan
    locks: tuple[RowLock, ...]
    """The locks on the query's own tables. It is empty if the clause applies only inside views."""
    is_handed_on: bool = False

    @property
    def columns(self) -> tuple[OutputColumn, ...]:
        """The input's."""
        return self.input.columns


@immutable(eq=False)
class ColumnCheck:
    """What every new row of a table must satisfy; expressions are over ``row_columns``."""

    name: str
    expression: BoundExpr
    check_id: int
    not_null_position: int | None = None
    """If this check stands for a virtual column's NOT NULL, that column's position. Such a check
    has no name."""


@immutable(eq=False)
class ViewCheck:
    """What every row written through a view WITH CHECK OPTION must satisfy, as ``ColumnCheck``."""

    view: str
    expression: BoundExpr


@immutable(eq=False)
class TargetTable:
    """The table written by INSERT, UPDATE, DELETE, with its bound expressions.

    ``row_columns`` has one OutputColumn per ``table.columns`` (the new row in checks, generated
    columns and index expressions). ``generated``: (position, expression).
    ``index_expressions[index_id]`` are the bound keys of indexes that have expressions,
    ``index_predicates[index_id]`` the bound predicate of partial ones. ``view_checks`` are verified
    once a row is written. ``written``: positions of the columns that the statement itself gives
    values; complete once all of it is bound.
    """

    table: Table
    row_columns: tuple[OutputColumn, ...]
    checks: tuple[ColumnCheck, ...] = ()
    generated: tuple[tuple[int, BoundExpr], ...] = ()
    index_expressions: dict[int, tuple[BoundExpr, ...]] = field(default_factory=dict)
    index_predicates: dict[int, BoundExpr] = field(default_factory=dict)
    view_checks: tuple[ViewCheck, ...] = ()
    written: set[int] = field(default_factory=set)
    insert_policy: BoundExpr | None = None
    update_policy: BoundExpr | None = None
    """These two expressions raise if row security refuses a new row. They run before ``checks``."""
    origin: OutputColumn | None = None
    """The ``tableoid`` of the written row, if partitions or child tables are written too."""
    shown: Table | None = None
    """If this is a partition, the ancestor that the statement names. ``written`` refers to it."""
    role_id: int = 0
    """The owner of the view through which it is written, or 0."""
    virtual: tuple[tuple[int, BoundExpr], ...] = ()
    """The positions and expressions of the virtual generated columns, which are not stored."""
    fires_statement_triggers: bool = True
    definitions: object = field(default=None, compare=False, repr=False)
    """If an outdated index calls users' routines: an object that changes when they may have."""
    writer_id: int = 0
    """The role that needs EXECUTE on the table's routines, if no statement is being bound."""
    refusal: str = ""
    """The error (42501) for each new row if that role lacks the privilege."""
    has_unchecked_routines: bool = False
    """Whether the planner has yet to check EXECUTE on the table's routines, and set ``refusal``."""

    @property
    def columns(self) -> tuple[OutputColumn, ...]:
        """The columns of a written row, followed by ``origin`` if there is one."""
        return self.row_columns if self.origin is None else (*self.row_columns, self.origin)


@immutable(eq=False)
class RowVersion:
    """The written row before or after its change, as RETURNING sees it.

    ``columns`` are parallel to the table's, and a next one is ``tableoid``. ``presence`` is NULL
    where there is no such version; it is None if there always is one.
    """

    columns: tuple[OutputColumn, ...]
    presence: BoundExpr | None = None


Versions = tuple[RowVersion, RowVersion]
"""The old and the new version of a written row, for RETURNING."""


@immutable(eq=False)
class ConflictPlan:
    """ON CONFLICT.

    ``arbiters`` are index ids (PRIMARY_INDEX_ID: clustering key); () for a bare DO NOTHING: any.
    ``tests`` has conditions on parameters for those that serve only where they are true.

    For update: ``assignments`` (position, expression) over ``existing_columns`` (the row in the
    table) and ``excluded_columns`` (the row proposed). ``view_conditions`` are over the former: a
    row that a view hides is not updated through it.
    """

    action: Literal["nothing", "update"]
    arbiters: tuple[int, ...]
    existing_columns: tuple[OutputColumn, ...] = ()
    excluded_columns: tuple[OutputColumn, ...] = ()
    assignments: tuple[tuple[int, BoundExpr], ...] = ()
    where: BoundExpr | None = None
    tests: tuple[tuple[int, BoundExpr], ...] = ()
    view_conditions: tuple[ViewCheck, ...] = ()
    presence: OutputColumn | None = None
    """A column that tells RETURNING whether the row has met a conflict. It is NULL if not."""


@immutable(eq=False)
class InsertPlan:
    """INSERT.

    ``values`` has one expression per table column (over input's columns; defaults filled in; None
    for hidden, generated and dropped ones). ``returning`` is over ``target.row_columns``; () with
    empty columns: no rows out.
    """

    target: TargetTable
    input: LogicalPlan
    values: tuple[BoundExpr | None, ...]
    conflict: ConflictPlan | None
    returning: tuple[BoundExpr, ...]
    columns: tuple[OutputColumn, ...]


@immutable(eq=False)
class UpdatePlan:
    """UPDATE.

    ``scan`` is the target's TableScan inside ``input`` (all its columns are in input's output).

    ``assignments`` (position, expression) are over input's columns (old values). ``condition`` is
    the whole WHERE, already applied in ``input`` too; it is what is checked again on the newest
    version after waiting for a lock. ``returning`` is over ``target.row_columns`` (new row) and
    input's other columns.
    """

    target: TargetTable
    scan: Scan
    input: LogicalPlan
    assignments: tuple[tuple[int, BoundExpr], ...]
    condition: BoundExpr | None
    returning: tuple[BoundExpr, ...]
    columns: tuple[OutputColumn, ...]


@immutable(eq=False)
class DeletePlan:
    """DELETE; as UpdatePlan. ``returning`` is over input's columns (the old row)."""

    target: TargetTable
    scan: Scan
    input: LogicalPlan
    condition: BoundExpr | None
    returning: tuple[BoundExpr, ...]
    columns: tuple[OutputColumn, ...]


@immutable(eq=False)
class MergeClause:
    """WHEN [NOT] MATCHED AND condition THEN ``change``; None: DO NOTHING.

    ``change`` reads the rows of the MergePlan's input; its own input is empty.
    """

    match: MergeMatch
    condition: BoundExpr | None
    change: InsertPlan | UpdatePlan | DeletePlan | None


@immutable(eq=False)
class MergePlan:
    """MERGE.

    ``input`` joins the source, left, with the target's ``scan``; ``condition`` is the join's.
    ``visibility`` is what views and policies ask of a target row, and is applied in ``input`` too.
    A presence is a column of ``input`` that is NULL only where the join found no row on that side.
    ``returning`` is over input's columns, ``action``, and ``target.columns``, which are the old row
    for a DELETE.
    """

    target: TargetTable
    scan: Scan
    input: LogicalPlan
    condition: BoundExpr
    clauses: tuple[MergeClause, ...]
    visibility: BoundExpr | None
    source_presence: OutputColumn | None
    target_presence: OutputColumn
    action: OutputColumn
    returning: tuple[BoundExpr, ...]
    columns: tuple[OutputColumn, ...]


@immutable(eq=False)
class RulePlan:
    """What rules make of a statement: commands that run one after the other. Only ever the root.

    Step ``counted`` gives the tag's count, the rows of step ``returned`` go out; -1: none.
    """

    steps: tuple[LogicalPlan, ...]
    counted: int
    returned: int
    columns: tuple[OutputColumn, ...]
    obstacle: str = ""
    """The kind of rule, if any, because of which the statement may not stand in WITH or COPY."""
    selected: tuple[int, ...] = ()
    """The SELECTs among the steps, whose rows a simple query sends in the absence of RETURNING."""


LogicalPlan = Union[
    OneRow,
    TableScan,
    HierarchyScan,
    VirtualScan,
    SequenceScan,
    ValuesPlan,
    FunctionScan,
    ProjectSet,
    FilterPlan,
    GuardedPlan,
    ProjectPlan,
    JoinPlan,
    AggregatePlan,
    WindowPlan,
    DistinctPlan,
    SortPlan,
    LimitPlan,
    SetOperationPlan,
    WithPlan,
    CteScan,
    LockPlan,
    InsertPlan,
    UpdatePlan,
    DeletePlan,
    MergePlan,
    RulePlan,
]


@immutable(eq=False)
class BoundStatement:
    """A bound query or DML statement.

    ``parameters``: final types of $1...; ``relations``: what it depends on.

    ``privileges``: (relation id, aclitem letters any of which suffices), checked at each execution.
    ``kind`` is of the outermost statement, for the command tag.
    """

    kind: Literal["select", "insert", "update", "delete", "merge"]
    plan: LogicalPlan
    columns: tuple[OutputColumn, ...]
    parameters: tuple[SqlType, ...]
    relations: tuple[int, ...] = ()
    privileges: tuple[tuple[int, str], ...] = ()
    has_returning: bool = False
    volatile: bool = False
    view_privileges: tuple[tuple[int, int, str], ...] = ()
    """(role id, relation id, letters): what owners of expanded views need on relations."""
    insert_columns: tuple[tuple[int, tuple[int, ...]], ...] = ()
    """(relation id, positions) that INSERTs write; ``column_privileges`` reads it."""
    view_columns: tuple[tuple[tuple[int, str], set[int]], ...] = ()
    """((view id, aclitem letter), positions) that are written, or read as they are."""
    readers: tuple[tuple[int, int], ...] = ()
    """(id of a scan's first column, the role that reads it); role 0 is the user."""
    row_keys: tuple[tuple[int, int, int, bool], ...] = ()
    """The hidden columns in which a cursor's rows carry their keys, for WHERE CURRENT OF. Each
    entry is (table id, first column, end, whether the table has partitions or children). With
    those, the columns are the scan's ``origin`` and ``key``."""
    routines: tuple[int, ...] = ()
    """The users' routines on which the statement needs EXECUTE, inlined ones included."""
    target_routines: tuple[int, ...] = ()
    """The ``routines`` that only a written table calls. EXECUTE on them is checked when a row is
    written (``sql.planner.compiler.refusals``)."""
    runs_routines: bool = False
    """Whether the plan may still call a user's routine, which could run any statement."""
    returns_xmin_number: bool = False
    """Whether a column is an ``xmin`` as a number, which no table may be filled with."""
    unexpanded: LogicalPlan | None = None
    """The plan before its virtual columns were expanded, to check the privileges on them."""
