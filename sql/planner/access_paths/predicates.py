"""What a scan's conditions prove about its table's partial indexes and CHECK constraints.

A proof that depends on parameters is a guess of the plan (``ColumnOrigins.passes``). A plan that
rests on it runs only for values that pass the proof's test.

Source: PostgreSQL docs, "Partial Indexes", "Partitioning and Constraint Exclusion".
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final

from msgspec.structs import replace

from sql.binder import bound as b
from sql.binder.analysis.volatility import is_immutable
from sql.binder.implication import all_true, is_false, is_true, joined, proof
from sql.catalog.key_versions.key_changes import reliable_checks
from sql.errors import SqlError
from sql.planner.compiler.given_values import given_value
from sql.planner.compiler.tables import bind_target
from sql.planner.walk import rewrite, substitute
from sql.types.io import text_input

if TYPE_CHECKING:
    from collections.abc import Iterable

    from sql.binder.implication import Claim
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Index
    from sql.planner.estimates.estimate import ColumnOrigins

REFUTED_SCANS: Final = "refuted scans"
"""Among the methods that a plan avoids, where ``constraint_exclusion`` is ``on``."""


class Premises:
    """Conditions that are true of all rows that are wanted."""

    def __init__(self, origins: ColumnOrigins, conditions: Iterable[Any]) -> None:
        self._origins = origins
        self._conditions = tuple(conditions)
        self._claim: Claim | None = None

    def with_also(self, condition: Any) -> Premises:
        """Return the premises of one branch of an OR."""
        return Premises(self._origins, (condition, *self._conditions))

    def imply(self, predicate: Any | None) -> bool:
        """Tell whether a predicate, if there is one, is true in every execution of the plan."""
        return predicate is None or self._prove(is_true(rewrite(predicate, _as_constant)))

    def break_a_check(self, catalog: Catalog, scan: b.TableScan) -> bool:
        """Tell whether a CHECK constraint would have refused every such row."""
        checks = tuple(reliable_checks(scan.table))
        if not checks or not self._conditions:
            return False
        target = bind_target(replace(scan.table, indexes=(), checks=checks), catalog)
        bound = (over_scan(check.expression, target, scan) for check in target.checks if check.name)
        broken = (is_false(rewrite(each, _as_constant)) for each in bound if is_immutable(each))
        return self._prove(joined("any", broken))

    def _prove(self, wanted: Claim) -> bool:
        if self._claim is None:
            self._claim = all_true(rewrite(self._conditions, _as_constant))
        found = proof(self._claim, wanted)
        return found if isinstance(found, bool) else self._origins.passes(found)


def over_scan(stored: Any, target: b.TargetTable, scan: b.TableScan) -> Any:
    """Put a scan's columns into expressions of its table."""
    pairs = zip(target.row_columns, scan.columns, strict=True)
    return substitute(stored, {row.id: b.ColumnVar(c.id, c.type, c.typmod) for row, c in pairs})


def predicate_of(index: Index, target: b.TargetTable, scan: b.TableScan) -> Any | None:
    """Return an index's predicate over a scan's columns, with its constants computed."""
    if index.predicate is None:
        return None
    predicate = over_scan(target.index_predicates[index.index_id], target, scan)
    return rewrite(rewrite(predicate, _as_stored_literal), _as_constant)


def _as_constant(node: Any) -> Any | None:
    if type(node) in {b.SubqueryExpr, b.Const}:
        return node
    if (compute := given_value(node, has_parameters=False)) is not None:
        with suppress(SqlError):  # It is for the execution to fail, if it comes to that.
            return b.Const(compute(()), node.type)
    return None


def _as_stored_literal(node: Any) -> b.Const | None:
    """Read a literal as the making of index entries does: without a session's settings."""
    if type(node) is not b.CastExpr or node.method != "text" or type(node.operand) is not b.Const:
        return None
    text, element = node.operand.value, node.type.element or node.type
    if isinstance(text, str) and not element.descriptor_id and not element.name.startswith("reg"):
        with suppress(SqlError):
            return b.Const(text_input(node.type)(text, node.typmod), node.type)
    return None
