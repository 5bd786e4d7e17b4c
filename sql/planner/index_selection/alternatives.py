"""Access paths for conditions joined by OR: what each branch finds, taken together.

One index that serves every branch is read in one scan, of the ranges of them all. Otherwise each
branch is read through the index that suits it, and a row that several find comes once.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from sql.binder import bound as b
from sql.planner.access_paths.access import AccessPath, sargables
from sql.planner.access_paths.skip_scans import skipping
from sql.planner.index_selection.path_costs import path_cost
from sql.planner.walk import conjuncts, disjuncts

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.catalog.descriptor import Index
    from sql.planner.access_paths.access import Sargable
    from sql.planner.access_paths.indexes import ReadableIndexes
    from sql.planner.plan import Planner, Want


class Alternatives:
    """The branches of one condition, and how indexes serve them."""

    def __init__(
        self,
        scan: b.TableScan,
        readable: ReadableIndexes,
        condition: b.BoolExpr,
        common: list[Sargable],
    ) -> None:
        """Take ``common`` from the conditions that hold besides."""
        self._scan = scan
        self._readable = readable
        self._common = common
        self.condition = readable.originals.get(id(condition), condition)
        own = {c.id for c in scan.columns} | readable.columns
        self._operands = disjuncts(condition)
        self._found = [sargables(conjuncts(operand), own) for operand in self._operands]
        written = disjuncts(self.condition)
        if len(written) != len(self._operands):  # Some branches together are an index's key.
            written = self._operands
        self._partial = [readable.of_branches.get(each, []) for each in written]
        """For each branch, the indexes that have all its rows, but not all of the scan's."""
        self.is_served = all(map(any, zip(self._found, self._partial, strict=True)))

    def path(self, index: Index | None) -> AccessPath | None:
        """Return one scan of an index that finds what each branch wants, None if it cannot."""
        branches = []
        for found in self._found:
            branch = self._branch(index, found)
            if branch is None:
                return None
            branches.append(branch)
        return self._union(index, branches, self._operands)

    def paths(
        self, planner: Planner, rows: float, conditions: list[Any], want: Want
    ) -> list[AccessPath] | None:
        """Return a scan for each index that is the best for some branch."""
        chosen: dict[int, tuple[Index | None, list[AccessPath], list[Any]]] = {}
        for operand, found, partial in zip(self._operands, self._found, self._partial, strict=True):
            best: tuple[float, AccessPath] | None = None
            paths = [self._branch(index, found) for index in (None, *self._readable.indexes)]
            paths += [self._readable.path(self._scan, i, found + self._common) for i in partial]
            for path in paths:
                if path is not None:
                    cost, _ = path_cost(planner, path, rows, conditions, want)
                    if best is None or cost < best[0]:
                        best = cost, path
            if best is None:
                return None
            index = best[1].index
            group = chosen.setdefault(0 if index is None else index.index_id, (index, [], []))
            group[1].append(best[1])
            group[2].append(operand)
        return [self._union(*group) for group in chosen.values()]

    def _branch(self, index: Index | None, found: list[Sargable]) -> AccessPath | None:
        """Return the path of one branch, None when none of its own conditions shapes it."""
        path = self._readable.path(self._scan, index, found + self._common)
        path = skipping(self._scan, path, found) or path
        own = {id(sargable) for sargable in found}
        return path if any(id(s) in own for s in [*path.fixed, *path.ranges]) else None

    def _union(
        self, index: Index | None, branches: list[AccessPath], operands: Sequence[Any]
    ) -> AccessPath:
        is_whole = len(operands) == len(self._operands)
        joined = b.BoolExpr("or", tuple(operands), self.condition.type)
        return AccessPath(
            self._scan.table,
            index,
            branches[0].keys,
            branches=branches,
            union_of=self.condition if is_whole else joined if operands[1:] else operands[0],
            is_exact_union=all(
                all(any(part is done for done in path.fulfilled) for part in conjuncts(operand))
                for path, operand in zip(branches, operands, strict=True)
            ),
        )


def find_alternatives(
    scan: b.TableScan, readable: ReadableIndexes, common: list[Sargable]
) -> list[Alternatives]:
    """Return the ORs among a scan's conditions of which each branch may be served by an index."""
    found = [
        Alternatives(scan, readable, condition, common)
        for condition in readable.conditions
        if isinstance(condition, b.BoolExpr) and condition.kind == "or"
    ]
    return [each for each in found if each.is_served]
