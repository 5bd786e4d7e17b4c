"""Which conditions and orders of a scan its table's inverted indexes serve (ADR 0066)."""

from __future__ import annotations

from dataclasses import replace
from math import prod
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from sql.binder import bound as b
from sql.catalog.index_statistics import has_token_statistics, with_analyzed_objects
from sql.catalog.key_versions.key_changes import is_readable
from sql.executor.searches.search import SearchedKey
from sql.indexes.classes import class_of, type_names
from sql.indexes.frequencies import SEARCH_SHARE, search_measure
from sql.indexes.readings import readings
from sql.planner.access_paths.indexes import is_key
from sql.planner.access_paths.predicates import Premises, predicate_of
from sql.planner.compiler.tables import bind_target, statistics_keys
from sql.planner.estimates import estimate as est
from sql.planner.walk import free_columns, is_volatile, substitute

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.catalog.operator_classes import OperatorClass
    from sql.planner.plan import Planner

_OPERATORS_OF: Final = {"varchar": "text", "cidr": "inet"}


class Served(NamedTuple):
    """``key operator operand``; ``code`` is the class's, ``shown`` has the key on the left."""

    key: SearchedKey
    code: Any
    operand: Any
    shown: Any
    share: float


class ServedJunction(NamedTuple):
    """An AND with some of its operands, or an OR with all."""

    condition: b.BoolExpr
    parts: tuple[Served | ServedJunction, ...]
    is_whole: bool

    @property
    def share(self) -> float:
        """Of the rows that are found."""
        shares = [part.share for part in self.parts]
        return prod(shares) if self.condition.kind == "and" else min(1.0, sum(shares))


class _Key(NamedTuple):
    place: SearchedKey
    expression: Any
    operator_class: OperatorClass
    predicate: Any


class InvertedKeys:
    """The keys of the inverted indexes of a scan's table."""

    def __init__(self, planner: Planner, scan: b.TableScan, conditions: list[Any]) -> None:
        self._planner = planner
        self._own = {column.id for column in scan.columns}
        self._keys = list(self._readable(scan))
        self._premises = Premises(planner.origins, conditions)

    def _readable(self, scan: b.TableScan) -> Iterator[_Key]:
        table, planner = scan.table, self._planner
        target = bind_target(table, planner.catalog)
        columns = [b.ColumnVar(c.id, c.type, c.typmod) for c in scan.columns]
        own = {row.id: column for row, column in zip(target.row_columns, columns, strict=True)}
        # Partial ones first: they are smaller.
        for index in sorted(table.indexes, key=lambda index: index.predicate is None):
            if not is_readable(table, index) or index.is_ordered:
                continue
            predicate = predicate_of(index, target, scan)
            expressions = target.index_expressions.get(index.index_id, ())
            computed = iter(expressions)
            for number, key in enumerate(index.keys):
                if key.position >= 0:
                    expression = columns[key.position]
                else:
                    is_full = len(expressions) == len(index.keys)
                    expression = substitute(expressions[number] if is_full else next(computed), own)
                found = class_of(index, number)
                if found.tokens is not None:
                    place = SearchedKey(table, index, number)
                    yield _Key(place, est.unlabelled(expression), found, predicate)

    def serve(self, condition: Any) -> Served | ServedJunction | None:
        """Return how the indexes find the rows that a condition may be true of."""
        return self._serve(condition, self._premises)

    def _serve(self, condition: Any, around: Premises) -> Served | ServedJunction | None:
        premises = around.with_also(condition)
        if not isinstance(condition, b.BoolExpr):
            return self._match(condition, premises, is_order=False)
        if condition.kind == "not":
            return None
        parts = tuple(filter(None, (self._serve(each, premises) for each in condition.operands)))
        is_whole = len(parts) == len(condition.operands)
        if not parts or (condition.kind == "or" and not is_whole):
            return None
        return ServedJunction(condition, parts, is_whole)

    def serve_order(self, item: b.SortItem) -> Served | None:
        """Return how an index finds the rows that come first."""
        if item.descending or item.nulls_first or not isinstance(item.expression, b.CallExpr):
            return None
        return self._match(item.expression, self._premises, is_order=True)

    def _match(self, node: Any, premises: Premises, *, is_order: bool) -> Served | None:
        origins, snapshot = self._planner.origins, self._planner.catalog.snapshot
        for name, left_type, right_type, left, right, shown in readings(node, snapshot):
            if free_columns(right) & self._own or is_volatile(right):
                continue
            for key in self._keys:
                found = key.operator_class
                takes = _OPERATORS_OF.get(found.type, found.type) in type_names(left_type)
                # A class of int4[] may serve an operator over all arrays.
                takes = takes or (left_type is right_type and left_type.kind == "p")
                if not takes or not is_key(est.unlabelled(left), key.expression, origins):
                    continue
                if not premises.imply(key.predicate):
                    continue
                known = found.distances if is_order else found.searches
                # An extension's operator over int4[] is not the one over all arrays.
                names = type_names(right_type)[: None if right_type.kind == "e" else 1]
                for operator in (f"{name} {each}" for each in names):
                    if operator in known:
                        code = known[operator]
                        share = 1.0 if is_order else self._share(node, key.place, code, right)
                        return Served(key.place, code, right, shown, share)
        return None

    def _share(self, condition: Any, key: SearchedKey, search: Any, operand: Any) -> float:
        origins, operator = self._planner.origins, condition.operator
        if operator is None:
            return est.selectivity(condition, origins)
        measure = search_measure(*key, search, is_any=isinstance(condition, b.ScalarArrayExpr))
        if measure is not None and not operator.comparison and est.is_evaluable(operand):
            purpose = f"tokens {key.definition.id} {key.number} {operator.name}"
            origins.searched[condition] = origins.share([operand], measure, SEARCH_SHARE, purpose)
            return origins.searched[condition]
        share = est.selectivity(condition, origins)
        is_comparison = operator.comparison and operator.left.kind != "p"
        return share if is_comparison else min(share, SEARCH_SHARE)


def note_statistics(planner: Planner, scan: b.TableScan, conditions: list[Any]) -> None:
    """Tell the estimates what is known of a scan's expressions, and of the tokens it asks for."""
    if (analyzed := with_analyzed_objects(scan.table)) is not None:
        own = replace(scan, table=analyzed)
        planner.origins.add_groups(own, statistics_keys(planner.catalog, own), is_key)
    if conditions and has_token_statistics(scan.table):
        keys = InvertedKeys(planner, scan, conditions)
        for condition in conditions:
            keys.serve(condition)
