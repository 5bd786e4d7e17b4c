"""The rows of system tables, relation by relation.

Most rows are about one relation and follow from its descriptor and a few others. So they are kept
with these while the rest of the catalog changes, and a query about one relation does not make the
rows about all of them. The same goes for a type or a routine: each is the *subject* of its rows.
"""

from __future__ import annotations

from itertools import chain
from operator import is_
from typing import TYPE_CHECKING, Final, NamedTuple

from sql.access.acl import column_acls
from sql.catalog.descriptor import Sequence, Table, View
from sql.catalog.inheritance.partitioned_indexes import partition_tree_of
from sql.ddl.distribution.tenant_columns import has_tenant_rule

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.catalog.base import Descriptor
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.system_catalogs.catalog_view import CatalogView
    from sql.types.base import Row

KEPT: Final = frozenset(
    (
        "pg_attrdef",
        "pg_attribute",
        "pg_class",
        "pg_constraint",
        "pg_depend",
        "pg_description",
        "pg_index",
        "pg_proc",
        "pg_rewrite",
        "pg_sequence",
        "pg_statistic_ext",
        "pg_type",
    )
)
"""Tables whose rows about a subject follow from it, the objects it refers to, and the roles."""
_RANKS: Final[dict[type, int]] = {Table: 0, View: 1, Sequence: 2}
_DATABASES_MAX: Final = 8
_SUBJECTS_MIN: Final = 16


class _Entry(NamedTuple):
    """Rows about a subject, or about none, with all that they follow from."""

    subject: Descriptor | None
    target_ids: tuple[int, ...]
    targets: tuple[object, ...]
    """The descriptors of ``target_ids``."""
    others: tuple[object, ...]
    rows: list[Row]


class _Listing:
    """All rows of a table in one snapshot. It follows changes of relations one by one."""

    __slots__ = ("_readers", "_rows", "entries", "snapshot")

    def __init__(self, snapshot: CatalogSnapshot) -> None:
        self.snapshot = snapshot
        self.entries: dict[int, _Entry] = {}
        self._rows: dict[int, list[Row]] = {}
        """By the ``place_of`` of their subjects."""
        self._readers: dict[int, set[int]] = {}
        """The subjects that have an id among their targets."""

    def concerned(self, snapshot: CatalogSnapshot) -> set[int]:
        """Return the subjects whose rows may be others in another snapshot."""
        changed = snapshot.changed_ids(self.snapshot)
        return changed.union(*filter(None, map(self._readers.get, changed)))

    def enter(self, number: int, entry: _Entry | None) -> None:
        """Replace the rows about a subject, or with None remove them."""
        if (old := self.entries.pop(number, None)) is not None:
            self._rows.pop(place_of(old.subject), None)
            for target in old.target_ids:
                self._readers[target].discard(number)
                if not self._readers[target]:
                    del self._readers[target]
        if entry is not None:
            self.entries[number] = entry
            if entry.rows:
                self._rows[place_of(entry.subject)] = entry.rows
            for target in entry.target_ids:
                self._readers.setdefault(target, set()).add(number)

    def rows(self) -> list[Row]:
        """Return all rows, in the order of their subjects."""
        return list(chain.from_iterable(map(self._rows.__getitem__, sorted(self._rows))))


class RowsByRelation:
    """A table's newest rows about each subject."""

    def __init__(self, name: str, produce: Callable[[CatalogView], list[Row]]) -> None:
        self._produce = produce
        self._is_about_schemas = name == "pg_description"
        self._known: dict[int, dict[int, _Entry]] = {}
        self._listings: dict[int, _Listing] = {}

    def all(self, view: CatalogView) -> list[Row]:
        """Return all rows, of which only those about changed subjects are made anew."""
        snapshot, known = view.snapshot, self._of(view)
        # It is taken out while it changes, so that an error leaves none that is half changed.
        listing = self._listings.pop(view.database_id, None)
        if listing is None or listing.snapshot.surroundings is not snapshot.surroundings:
            listing = _Listing(snapshot)
            for each in (None, *view.subjects):
                listing.enter(0 if each is None else each.id, self._entry(view, each, known))
            self._known[view.database_id] = listing.entries.copy()
        else:
            for number in listing.concerned(snapshot):
                subject = snapshot.get(number)
                if subject is not None and view.has(subject):
                    listing.enter(number, self._entry(view, subject, known))
                else:
                    listing.enter(number, None)
                    known.pop(number, None)
            listing.snapshot = snapshot
        self._listings[view.database_id] = listing
        return listing.rows()

    def about(self, view: CatalogView, subject: Descriptor | None) -> list[Row]:
        """Return the rows about a subject, or about what is in none."""
        known = self._of(view)
        is_new = subject is not None and subject.id not in known
        if is_new and len(known) > 2 * view.snapshot.relation_count + _SUBJECTS_MIN:
            # Most are of dropped subjects. The rows about none are the dearest to make.
            known = self._known[view.database_id] = {0: known[0]} if 0 in known else {}
        return self._entry(view, subject, known).rows

    def _entry(
        self, view: CatalogView, subject: Descriptor | None, known: dict[int, _Entry]
    ) -> _Entry:
        number = 0 if subject is None else subject.id
        entry = known.get(number)
        if entry is None or not self._holds(entry, view, subject):
            entry = known[number] = self._make(view, subject)
        return entry

    def _of(self, view: CatalogView) -> dict[int, _Entry]:
        if view.database_id not in self._known and len(self._known) >= _DATABASES_MAX:
            self._known.clear()
            self._listings.clear()
        return self._known.setdefault(view.database_id, {})

    def _holds(self, entry: _Entry, view: CatalogView, subject: Descriptor | None) -> bool:
        if entry.subject is not subject:
            return False
        if entry.targets and not all(
            map(is_, map(view.snapshot.get, entry.target_ids), entry.targets)
        ):
            return False
        if not entry.others and subject is not None:
            return True
        others = self._others(view, subject)
        return entry.others is others or (
            len(entry.others) == len(others) and all(map(is_, entry.others, others))
        )

    def _make(self, view: CatalogView, subject: Descriptor | None) -> _Entry:
        target_ids = () if subject is None else _targets(view, subject)
        targets = tuple(map(view.snapshot.get, target_ids))
        rows = self._produce(view.part(() if subject is None else (subject,)))
        return _Entry(subject, target_ids, targets, self._others(view, subject), rows)

    def _others(self, view: CatalogView, subject: Descriptor | None) -> tuple[object, ...]:
        """Return what rows follow from besides the subject and its targets."""
        if subject is None and self._is_about_schemas:
            return (view.snapshot.surroundings,)
        if subject is None:
            return view.roles
        roles = view.roles if subject.acl or column_acls(subject) else ()
        if isinstance(subject, Table) and subject.has_fixed_distribution:
            return *roles, has_tenant_rule(view.snapshot, view.database_id)
        return roles


def _targets(view: CatalogView, subject: Descriptor) -> tuple[int, ...]:
    """Return the objects whose descriptors tell something about a subject."""
    if isinstance(subject, Sequence):
        return () if subject.owned_by is None else (subject.owned_by[0],)
    if not isinstance(subject, Table | View):
        return tuple({need.on for need in subject.needed})
    stored = subject if isinstance(subject, View) else subject.stored_query
    found = [] if stored is None else [on for on, _ in stored.depends_on]
    if isinstance(subject, Table):
        found += [key.referenced_table_id for key in subject.foreign_keys]
        found += subject.referenced_by  # It has triggers only for the keys that are enforced.
        # An index is valid by its parts, and a part shows the constraint of the whole.
        # A NOT NULL constraint counts the parents that have it.
        found += subject.parent_ids
        found += [each.id for each in partition_tree_of(view.snapshot, subject)][1:]
    return tuple(dict.fromkeys(found))


def place_of(subject: Descriptor | None) -> int:
    """Return where a subject is among all: none, tables, views, sequences, the others."""
    return 0 if subject is None else _RANKS.get(type(subject), len(_RANKS)) << 32 | subject.id
