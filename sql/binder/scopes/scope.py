"""Names in scope: what a column reference may mean at each place of a statement.

A ``Scope`` is one query level. Its ``items`` are the FROM entries that are visible right now, in
the manner of PostgreSQL's namespace list: an item may be visible as a relation (``t.a``), as a
source of bare column names (``a``), both, or only to LATERAL. ``all_items`` remembers every entry
of the level for error messages. Scopes are linked to the enclosing query's.

Source: PostgreSQL docs, "Table Expressions", "Lexical Structure" (column references).
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

from sql.binder.bound import (
    BoolExpr,
    CaseExpr,
    ColumnVar,
    Const,
    CteDefinition,
    HierarchyScan,
    NullTestExpr,
    OutputColumn,
    Scan,
    Versions,
)
from sql.binder.scopes.fuzzy import column_hint
from sql.catalog.descriptor import FIRST_USER_ID
from sql.catalog.descriptors.policies import POLICY_ROW
from sql.catalog.keys import never_null_position
from sql.errors import (
    AmbiguousAlias,
    AmbiguousColumn,
    DuplicateAlias,
    InvalidColumnReference,
    SqlError,
    UndefinedColumn,
    UndefinedTable,
)
from sql.span import NO_SPAN, Span
from sql.types.catalog import BOOL, OID

if TYPE_CHECKING:
    from sql.ast.query import Alias, LockingClause
    from sql.binder.bound import BoundExpr
    from sql.binder.scopes.select_context import SelectContext
    from sql.catalog.descriptor import Table
    from sql.types.base import SqlType

AMBIGUOUS = -1
SYSTEM_COLUMNS = frozenset(("ctid", "xmin", "xmax", "cmin", "cmax"))


class Item:
    """One FROM entry. ``expressions[i]`` is what column ``names[i]`` stands for.

    Hidden ones are absent.
    """

    __slots__ = (
        "alias",
        "columns_visible",
        "either",
        "expressions",
        "has_user_alias",
        "ids",
        "index",
        "is_event",
        "is_inserted",
        "is_join",
        "is_old",
        "lateral_ok",
        "lateral_only",
        "may_conflict",
        "names",
        "nullable",
        "origin",
        "relation_id",
        "relation_visible",
        "row",
        "row_type",
        "scan",
        "table_name",
        "unlisted",
        "used",
        "version_presence",
        "whole_row_scalar",
        "written",
        "yields_to_variables",
    )

    def __init__(
        self,
        alias: str,
        names: list[str],
        expressions: list[BoundExpr],
        *,
        relation_id: int = 0,
        has_user_alias: bool = False,
        scan: Scan | None = None,
    ) -> None:
        self.alias = alias
        self.names = names
        self.expressions = expressions
        self.relation_id = relation_id
        self.has_user_alias = has_user_alias
        self.scan = scan
        self.table_name = alias if scan is None else scan.table.name
        self.relation_visible = True
        self.columns_visible = True
        self.lateral_only = False
        self.lateral_ok = True
        self.is_join = False
        self.used: list[BoundExpr] | None = None
        """The columns that the statement has named, if this is the relation that it writes."""
        self.nullable = False
        self.origin: BoundExpr | None = None
        """``tableoid`` of a row that no scan gives."""
        self.whole_row_scalar = False
        self.written: tuple[Table, tuple[OutputColumn, ...]] | None = None
        """The table and all columns of a row that is written, and has no scan."""
        self.is_inserted = self.may_conflict = False
        self.is_event = False
        """Whether this entry is a rule's OLD or NEW."""
        self.is_old = self.yields_to_variables = False
        self.version_presence: BoundExpr | None = None
        """NULL if this version of a row is absent. Like ``is_old`` and ``yields_to_variables``, it
        is for the old and the new row of RETURNING (``sql.binder.writes.returning``)."""
        self.either: tuple[Item, ...] = ()
        """In MERGE's RETURNING the target is the first of these versions that is present."""
        self.row_type: SqlType | None = None
        """The composite type that a function returns, or that stands in for a relation's."""
        self.row: tuple[list[str], list[BoundExpr]] | None = None
        """Names and values of the whole row where they are not those of the columns.

        A table's or view's row keeps its own names under an alias, and has all columns in a view
        that knows only some of them.
        """
        self.unlisted: dict[str, BoundExpr] | None = None
        """The columns that a system table has only in later versions of PostgreSQL."""
        index: dict[str, int] = {}
        for position, name in enumerate(names):
            index[name] = AMBIGUOUS if name in index else position
        self.index = index

    def presence(self) -> tuple[BoundExpr, ...]:
        """Return what is NULL only where an outer join found no row; () if there is none above.

        A sub-query's row may be all NULLs itself: it is taken for missing then.
        """
        if self.version_presence is not None:
            return (self.version_presence,)
        if not self.nullable:
            return ()
        if self.scan is None:
            return tuple(self.expressions)
        key = self.scan.columns[never_null_position(self.scan.table)]
        if type(self.scan) is HierarchyScan:
            key = self.scan.origin
        return (ColumnVar(key.id, key.type, key.typmod, "*", self.alias),)


def if_present(presence: BoundExpr | None, value: BoundExpr) -> BoundExpr:
    """Return a value of a row's version, which is NULL where the version's ``presence`` is."""
    if presence is None:
        return value
    test = NullTestExpr(presence, negated=True, type=BOOL)
    return CaseExpr(None, ((test, value),), None, value.type, value.typmod, value.span)


def without_presence(expression: BoundExpr, versions: Versions) -> BoundExpr:
    """Return the value that ``if_present`` was given; any other expression as it is."""
    if isinstance(expression, CaseExpr):
        test, value = expression.whens[0]
        if isinstance(test, NullTestExpr) and any(test.operand is v.presence for v in versions):
            return value
    return expression


def item_over(
    alias: str,
    names: list[str],
    columns: tuple[OutputColumn, ...],
    *,
    relation_id: int = 0,
    has_user_alias: bool = False,
) -> Item:
    """Make the item of a plan's output columns under (possibly renamed) ``names``."""
    expressions: list[BoundExpr] = [
        ColumnVar(c.id, c.type, c.typmod, n, alias) for c, n in zip(columns, names, strict=True)
    ]
    return Item(alias, names, expressions, relation_id=relation_id, has_user_alias=has_user_alias)


def renamed_by(
    names: list[str], alias: Alias | None, shown: str, *, what: str = "table"
) -> list[str]:
    """Apply an alias's column list; 42P10 when it is too long."""
    if alias is None or not alias.columns:
        return names
    if len(alias.columns) > len(names):
        raise InvalidColumnReference(
            f'{what} "{shown}" has {len(names)} columns available '
            f"but {len(alias.columns)} columns specified"
        )
    return [*alias.columns, *names[len(alias.columns) :]]


@dataclass(slots=True)
class CteEntry:
    """A WITH query in scope; ``definition`` is None while its own recursive term is being bound."""

    name: str
    cte_id: int
    names: list[str]
    columns: tuple[OutputColumn, ...]
    definition: CteDefinition | None = None
    recursive_refs: int = 0
    is_recursive_self: bool = False
    forbidden: str = ""
    has_returning: bool = True


class Scope:
    """One query level."""

    __slots__ = (
        "all_items",
        "clause",
        "ctes",
        "depth",
        "future_ctes",
        "items",
        "lateral_active",
        "lateral_refs",
        "locking",
        "merge_action",
        "parent",
        "reads_itself",
        "select",
    )

    def __init__(self, parent: Scope | None = None, clause: str = "select") -> None:
        self.parent = parent
        self.depth: int = 0 if parent is None else parent.depth + 1
        self.items: list[Item] = []
        self.all_items: list[Item] = []
        self.ctes: dict[str, CteEntry] | None = None
        self.clause = clause
        self.lateral_active = False
        self.lateral_refs: set[int] = set()
        self.locking: tuple[LockingClause, ...] = ()
        self.select: SelectContext | None = None
        self.reads_itself = False
        self.merge_action: BoundExpr | None = None if parent is None else parent.merge_action
        self.future_ctes: set[str] = set()

    def is_future_cte(self, name: str) -> bool:
        """Tell whether a WITH item of this name comes later, out of reach."""
        scope: Scope | None = self
        while scope is not None:
            if name in scope.future_ctes:
                return True
            scope = scope.parent
        return False

    def find_cte(self, name: str) -> CteEntry | None:
        """Find a WITH query by name, innermost first."""
        scope: Scope | None = self
        while scope is not None:
            if scope.ctes is not None:
                found = scope.ctes.get(name)
                if found is not None:
                    return found
            scope = scope.parent
        return None


def check_no_conflict(items: list[Item], new: list[Item]) -> None:
    """Raise 42712 when a visible relation name of ``new`` is already one of ``items``."""
    seen = {i.alias: i for i in items if i.relation_visible and i.alias}
    for item in new:
        if not item.relation_visible or not item.alias:
            continue
        other = seen.get(item.alias)
        if other is None:
            continue
        both_plain = (
            item.relation_id
            and other.relation_id
            and not item.has_user_alias
            and not other.has_user_alias
            and item.relation_id != other.relation_id
        )
        if not both_plain:
            raise DuplicateAlias(f'table name "{item.alias}" specified more than once')


Found = tuple[Scope, Item, int]


def find_column(scope: Scope, name: str, span: Span) -> Found | None:
    """Find a bare column name, innermost level first; None when there is none.

    Raises AmbiguousColumn (42702).
    """
    level: Scope | None = scope
    while level is not None:
        found: Found | None = None
        for item in level.items:
            if not item.columns_visible:
                continue
            if item.lateral_only and not level.lateral_active:
                continue
            position = item.index.get(name)
            if position is None:
                continue
            if found is not None or position == AMBIGUOUS:
                raise AmbiguousColumn(f'column reference "{name}" is ambiguous', span=span)
            check_lateral(item, span)
            found = (level, item, position)
        if found is not None:
            return found
        level = level.parent
    return None


def check_lateral(item: Item, span: Span) -> None:
    """Raise 42P10 where the join's kind forbids the lateral reference."""
    if item.lateral_only and not item.lateral_ok:
        raise InvalidColumnReference(
            f'invalid reference to FROM-clause entry for table "{item.alias}"',
            span=span,
            detail="The combining JOIN type must be INNER or LEFT for a LATERAL reference.",
        )


def find_item(
    scope: Scope, name: str, span: Span, relation_id: int = 0
) -> tuple[Scope, Item] | None:
    """Find a relation by its visible name (and by OID when it was written with a schema)."""
    level: Scope | None = scope
    while level is not None:
        found: Item | None = None
        for item in level.items:
            if not item.relation_visible or item.alias != name:
                continue
            if item.lateral_only and not level.lateral_active:
                continue
            if relation_id and (item.relation_id != relation_id or item.has_user_alias):
                continue
            if found is not None:
                raise AmbiguousAlias(f'table reference "{name}" is ambiguous', span=span)
            check_lateral(item, span)
            found = item
        if found is not None:
            return level, found
        level = level.parent
    return None


def missing_table(scope: Scope, name: str, span: Span) -> SqlError:
    """Make PostgreSQL's error for a qualifier that names nothing visible (42P01)."""
    candidate = _any_level_item(scope, name)
    if candidate is None:
        return UndefinedTable(f'missing FROM-clause entry for table "{name}"', span=span)
    message = f'invalid reference to FROM-clause entry for table "{name}"'
    if candidate.alias != name:
        visible = find_item(scope, candidate.alias, NO_SPAN)
        if visible is not None and visible[1] is candidate:
            hint = f'Perhaps you meant to reference the table alias "{candidate.alias}".'
            return UndefinedTable(message, span=span, hint=hint)
    fact = (
        f'There is an entry for table "{candidate.alias}", '
        "but it cannot be referenced from this part of the query."
    )
    error = UndefinedTable(message, span=span, hint=fact)
    return error.in_18(detail=fact, hint=_lateral_hint(candidate, "table"))


def _lateral_hint(item: Item, what: str) -> str:
    if item.lateral_only and item.lateral_ok:
        return f"To reference that {what}, you must mark this subquery with LATERAL."
    return ""


def _any_level_item(scope: Scope, name: str) -> Item | None:
    level: Scope | None = scope
    while level is not None:
        for item in level.all_items:
            if item.alias == name and not item.is_join:
                return item
            if item.table_name == name:
                return item
        level = level.parent
    return None


def missing_column(scope: Scope, qualifier: str, name: str, span: Span) -> UndefinedColumn:
    """Make PostgreSQL's error for a column that does not exist (42703), with its spelling hint."""
    message = (
        f"column {qualifier}.{name} does not exist"
        if qualifier
        else f'column "{name}" does not exist'
    )
    items: list[Item] = []
    level: Scope | None = scope
    while level is not None:
        items.extend(item for item in level.all_items if not item.is_join)
        level = level.parent
    hint = column_hint([(item.alias, item.names) for item in items], qualifier, name)
    error = UndefinedColumn(message, span=span, hint=hint)
    match [item for item in items if name in item.index and qualifier in ("", item.alias)]:
        case [item] if not (qualifier or item.columns_visible or item.lateral_only):
            advice = "To reference that column, you must use a table-qualified name."
            error.in_18(detail=hint, hint=advice)
        case [item]:
            error.in_18(detail=hint, hint=_lateral_hint(item, "column"))
        case [_, *_]:
            error.in_18(
                detail=f'There are columns named "{name}", but they are in tables that cannot be '
                "referenced from this part of the query.",
                hint="" if qualifier else "Try using a table-qualified name.",
            )
        case _:
            pass
    return error


def system_column(item: Item, name: str, span: Span) -> BoundExpr | None:
    """Return a table's tableoid; ``expressions.system_columns`` binds the other system columns."""
    if name == "tableoid" and item.origin is not None:
        return located(item.origin, span)
    if name != "tableoid":
        return None
    if type(item.scan) is HierarchyScan:
        return ColumnVar(item.scan.origin.id, OID, name=name, qualifier=item.alias, span=span)
    if item.scan is None and not 0 < item.relation_id < FIRST_USER_ID:
        return None
    value = Const(item.relation_id if item.scan is None else item.scan.table.id, OID, span=span)
    tests = tuple(
        NullTestExpr(_without_privilege(each), negated=True, type=BOOL) for each in item.presence()
    )
    if not tests:
        return value
    test = tests[0] if len(tests) == 1 else BoolExpr("or", tests, BOOL)
    return CaseExpr(None, ((test, value),), None, OID, span=span)


def _without_privilege(presence: BoundExpr) -> BoundExpr:
    """Return a column that is read only to tell whether its row exists, which needs no grant."""
    return replace(presence, qualifier=POLICY_ROW) if type(presence) is ColumnVar else presence


def is_hidden(item: Item, level: Scope, scope: Scope) -> bool:
    """Tell whether qualifying with the item's name would find another, or nothing."""
    if not item.alias or not item.relation_visible:
        return True
    inner: Scope | None = scope
    while inner is not None and inner is not level:
        if any(other.alias == item.alias for other in inner.items):
            return True
        inner = inner.parent
    return sum(other.alias == item.alias for other in level.items) > 1


def qualifier_of(level: Scope, item: Item, position: int, scope: Scope) -> str:
    """Return the FROM entry that a column can be named by in ``scope``, "" if it stands bare.

    Columns of an unnamed join are those of the relations in it, but for what FULL JOIN merges.
    """
    if item.is_join and not item.alias:
        owner = item.expressions[position]
        if type(owner) is not ColumnVar or owner.name != item.names[position]:
            return ""
        found = [i for i in level.items if i.relation_visible and i.alias == owner.qualifier]
        if len(found) != 1:
            return ""
        item = found[0]
    return "" if is_hidden(item, level, scope) else item.alias


def located(expression: BoundExpr, span: Span) -> BoundExpr:
    """Return the column expression, a merged one of a join too, with the reference's place."""
    if type(expression) is ColumnVar:
        e = expression
        return ColumnVar(e.id, e.type, e.typmod, e.name, e.qualifier, span)
    return replace(expression, span=span)


def note_lateral(level: Scope, item: Item, expression: Any) -> None:
    """Remember that a lateral item's column was used, so that the join is marked lateral."""
    if item.lateral_only and type(expression) is ColumnVar:
        level.lateral_refs.add(expression.id)
