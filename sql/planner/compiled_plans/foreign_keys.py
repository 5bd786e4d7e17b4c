"""The foreign keys of a compiled write: what operators do about them if all is well.

It locks the parents of new keys, finds that deleted keys have no children, and cascades deletions
to plain tables. A deferred constraint gets its keys queued. It gives up on everything else: a
violation, a referenced key that changes, SET NULL with a child, SET DEFAULT, partitions, and keys
that need a cast.
"""

from __future__ import annotations

from collections import deque
from functools import cached_property
from typing import TYPE_CHECKING, Final

from sql.catalog.descriptor import PRIMARY_INDEX_ID
from sql.catalog.replication.publishing import check_identity
from sql.executor.at_once import GivesUp, ScanSite
from sql.executor.constraints.foreign_keys import DEFERRED, DeferredKeys, needs_parent
from sql.executor.constraints.key_lookups import (
    child_index,
    finds_more,
    has_readable_parents,
    index_keys,
)
from sql.executor.constraints.key_partitions import converted
from sql.executor.scan_counts import by_index, whole_table
from sql.executor.writes.target import TargetCode
from sql.executor.writes.triggers import picker
from sql.functions.services.trigger_functions import are_identical

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from sql.executor.constraints.deferred_checks import DeferredChecks
    from sql.executor.constraints.foreign_keys import ForeignKeyWork
    from sql.executor.constraints.key_lookups import Constraint
    from sql.executor.constraints.key_partitions import Key
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row

WRITE_COST: Final = 3
"""Locking and writing a row counts as so many rows of the allowance."""


def _defer(
    constraint: Constraint, keys: list[Key], context: ExecutionContext, *, of_children: bool
) -> bool:
    """Queue a check if its constraint is deferred, and tell whether it is."""
    queue: DeferredChecks | None = context.cache[DEFERRED]
    if queue is None or not queue.defers(constraint.key):
        return False
    queue.add(DeferredKeys(constraint, of_children, tuple(keys)), len(keys), context)
    return True


class ParentCheck:
    """A foreign key of the written table."""

    def __init__(self, constraint: Constraint) -> None:
        key, parent = constraint.key, constraint.parent
        self.constraint = constraint
        self.key_of = picker(list(key.columns))
        self._is_plain = not (constraint.cast or parent.partitioning or key.has_period)
        self._is_plain &= has_readable_parents(constraint)
        index_id = key.referenced_index_id
        self._scanned = by_index(parent, index_id)
        self._site = ScanSite(parent, index_id, frozenset(parent.clustering_key), self._scanned)
        # Then a child's key is the parent's clustering key as it stands.
        self._is_direct = key.referenced_columns == parent.clustering_key and all(
            constraint.child.columns[own].type is parent.columns[other].type
            for own, other in zip(key.columns, key.referenced_columns, strict=True)
        )

    def run(self, rows: Sequence[Row], context: ExecutionContext) -> None:
        """Lock the parents of rows whose keys are new."""
        constraint, keys = self.constraint, []
        for key in dict.fromkeys(map(self.key_of, rows)):
            if None not in key:
                keys.append(key)
            elif needs_parent(constraint.key, key):
                raise GivesUp
        if not keys or (
            constraint.key.deferrable and _defer(constraint, keys, context, of_children=True)
        ):
            return
        if not self._is_plain:
            raise GivesUp
        store, parent = context.store, constraint.parent
        if self._site.index_id == PRIMARY_INDEX_ID:
            store.keep_now(parent, keys if self._is_direct else index_keys(constraint, keys))
            store.count_scan(self._scanned, len(keys), len(keys))
            return
        if parent.distribute_by:
            if tenant := constraint.before_parent_keys(store):
                store.keep_now(parent, [tenant + key for key in index_keys(constraint, keys)])
                store.count_scan(self._scanned, len(keys), len(keys))
                return
            store = constraint.parents_store(store, keys)
        store.catch_up_now(parent)
        view = store.parents()
        found = view.find_now(self._site, index_keys(constraint, keys), context.allowance)
        if len(found) < len(keys):
            raise GivesUp
        view.lock_now(parent, [each[0] for each in found.values()], "key share")


class ChildAction:
    """A foreign key that refers to the written table."""

    def __init__(self, constraint: Constraint, work: ForeignKeyWork) -> None:
        self.constraint = constraint
        self.key_of = picker(list(constraint.key.referenced_columns))
        self._work = work
        self._finds_more = finds_more(constraint)

    @cached_property
    def _search(self) -> tuple[ScanSite, list[int] | None]:
        """Where children are found, and the order of a key's values there; None: in all rows."""
        child, found = self.constraint.child, child_index(self.constraint)
        if found is None:
            return ScanSite(child, PRIMARY_INDEX_ID, None, whole_table(child)), None
        return ScanSite(child, found[0], None, by_index(child, found[0])), found[1]

    @cached_property
    def _cascade(self) -> tuple[TargetCode, ShortKeys | None] | None:
        """The children's table and its foreign keys; None if anybody's code may run for it."""
        target = self._work.targets.of_table(self.constraint.child)
        if not isinstance(target, TargetCode):
            return None
        if target.triggers or target.has_routines or target.table.rules:
            return None
        return target, None if target.foreign_keys is None else ShortKeys(target.foreign_keys)

    def run(
        self, rows: Sequence[Row], context: ExecutionContext
    ) -> tuple[ShortKeys, list[Row]] | None:
        """Act for deleted rows. Returns the children that went too, if their own keys matter."""
        constraint, store = self.constraint, context.store
        action, child = constraint.key.on_delete, constraint.child
        keys = [key for key in dict.fromkeys(map(self.key_of, rows)) if None not in key]
        if not keys:
            return None
        if action == "no action" and _defer(constraint, keys, context, of_children=False):
            return None
        if constraint.cast or constraint.above or child.partitioning or action == "set default":
            raise GivesUp
        if action in {"no action", "restrict"}:
            if constraint.key.has_period or self._children(keys, context):
                raise GivesUp
            if action == "no action":  # Operators look whether the parent has the keys again.
                scanned = by_index(constraint.parent, constraint.key.referenced_index_id)
                store.count_scan(scanned, len(keys), 0)
            return None
        check_identity(context.catalog, child, "delete" if action == "cascade" else "update")
        if self._cascade is None:
            raise GivesUp
        children = self._children(keys, context)
        if not children:
            return None
        if action != "cascade":
            raise GivesUp
        target, following = self._cascade
        assert context.allowance is not None
        context.allowance.spend(WRITE_COST * len(children))
        store.parents().lock_now(child, children, "update")
        store.delete_now(target.access, children)
        return None if following is None else (following, children)

    def _children(self, keys: list[Key], context: ExecutionContext) -> list[Row]:
        """Return the rows that have one of the keys now."""
        constraint, (site, order) = self.constraint, self._search
        child, columns = constraint.child, constraint.key.columns
        store = constraint.children_store(context.store, keys)
        store.catch_up_now(child)
        view = store.current()
        batches: Iterable[Sequence[Row]]
        if order is None:
            batches = view.scan_now(site, None, None, context.allowance)
        else:
            wanted = [tuple([converted(child, columns[n], key[n]) for n in order]) for key in keys]
            batches = view.find_now(site, wanted, context.allowance).values()
        rows = [row for batch in batches for row in batch]
        is_exact = order is not None and not self._finds_more
        return rows if is_exact or not rows else list(filter(constraint.finder(keys), rows))


class ShortKeys:
    """All foreign keys in which one table takes part."""

    def __init__(self, work: ForeignKeyWork) -> None:
        self._outgoing = [ParentCheck(each) for each in work.outgoing]
        self.incoming = [ChildAction(each, work) for each in work.incoming]
        referenced = {each.key.referenced_columns for each in work.incoming}
        self._referenced = [picker(list(columns)) for columns in referenced]

    def inserted(self, rows: Sequence[Row], context: ExecutionContext) -> None:
        """Check the keys of new rows."""
        for check in self._outgoing:
            check.run(rows, context)

    def updated(
        self,
        olds: Sequence[Row],
        news: Sequence[Row],
        context: ExecutionContext,
        inserted: Sequence[Row] = (),
    ) -> None:
        """Check the keys that have changed, and those of rows that an upsert has inserted."""
        for key_of in self._referenced:
            if not all(map(are_identical, map(key_of, olds), map(key_of, news))):
                raise GivesUp
        for check in self._outgoing:
            key_of = check.key_of
            pairs = zip(olds, news, strict=True)
            rows = [*inserted, *[new for old, new in pairs if key_of(old) != key_of(new)]]
            if rows:
                check.run(rows, context)

    def deleted(self, rows: Sequence[Row], context: ExecutionContext) -> None:
        """Act for deleted rows level by level, since the order decides what a check still finds."""
        levels: deque[tuple[ShortKeys, Sequence[Row]]] = deque([(self, rows)])
        while levels:
            keys, gone = levels.popleft()
            for action in keys.incoming:
                if (following := action.run(gone, context)) is not None:
                    levels.append(following)
