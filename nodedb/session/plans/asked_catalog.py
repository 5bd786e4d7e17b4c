"""Records what binder and planner look up, to tell whether another catalog gives the same answers.

A statement means the same in such a catalog, and its plan is as good. So a plan outlives DDL on
other objects, and serves a transaction whose own DDL is not committed yet.

A plan of stored tables also looks things up while it runs, in the catalog that it was made with:
it compiles a partition or a foreign key's action when a row first needs that. These lookups concern
the tables that it locks and the types, routines and schemas that those need, which are all recorded
too. Such a plan also ends with any change of what applies without being named, such as casts and
publications (``CatalogSnapshot.common_definitions``). The text of a function in SQL may name
anything, so a plan that needs one ends with any change but one of relations.

Only the questions that are listed here can be asked again. After any other, or after one that
raised an error, the plan is good for its own catalog alone.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, NamedTuple

from sql.catalog.base import Descriptor
from sql.catalog.catalog import VirtualTable
from sql.catalog.descriptor import Table
from sql.catalog.descriptors.routines import Routine
from sql.errors import SqlError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from sql.access.session_catalog import SessionCatalog
    from sql.catalog.snapshot import CatalogSnapshot

_GROWTH_MAX: Final = 2.0
"""By which the number of relations may differ from that with which a query was planned."""
_FACTS: Final = frozenset(
    (
        *("applies_policies", "awaits_temporary_schema", "database_id", "database_name"),
        *("explicit_path", "is_replica", "is_superuser", "postgres", "session_id", "user_id"),
        *("for_bodies", "reads_weakly", "restricted_kinds"),
    )
)
_ABOUT_DEFINITIONS: Final = frozenset(
    (
        *("cast", "default_locale", "find_enum", "find_type", "operator", "operators_named"),
        *("role_by_id", "routine", "routines_named", "user_casts", "user_type"),
        "routines_reached",
    )
)
"""No change of a relation alters the answers to these, along one search path."""
_ABOUT_RIGHTS: Final = frozenset(("has_column_privilege", "has_privilege", "privileges_of"))
"""These take descriptors, so they are asked last, when those are known to be the catalog's."""
_QUESTIONS: Final = frozenset(
    (
        *_ABOUT_DEFINITIONS,
        *_ABOUT_RIGHTS,
        *("creation_schema_id", "defining", "find", "find_relation", "get", "has_any"),
        *("index", "index_by_id", "owner_of_part", "relation_by_id", "relation_in", "roles_of"),
        *("schema_id", "schema_name", "search_path_ids", "table", "users"),
        *("all_called", "has_members", "routine_reach"),
        *("system_table", "unlisted_table"),
    )
)


class _Answer(NamedTuple):
    """A call of a method of the session's catalog, or of its snapshot, and what that returned."""

    is_of_snapshot: bool
    method: str
    arguments: tuple[Any, ...]
    value: Any


class _Notes:
    """What has been asked so far."""

    def __init__(self) -> None:
        self.facts: dict[str, Any] = {}
        self.answers: dict[object, _Answer] = {}
        self.has_counted = False
        self.is_complete = True


class _Asked:
    """Stands for a catalog or a snapshot, and takes notes until ``stop_noting``."""

    def __init__(self, subject: object, notes: _Notes, *, is_snapshot: bool) -> None:
        self._subject = subject
        self._notes: _Notes | None = notes
        self._is_snapshot = is_snapshot

    def __getattr__(self, name: str) -> Any:
        """Return a fact or a method of the subject, which never changes."""
        found, notes = getattr(self._subject, name), self._notes
        if notes is None:
            pass
        elif name in _QUESTIONS:
            found = _noting(notes, name, found, is_of_snapshot=self._is_snapshot)
        elif name in {"relation_count", "schema_count"}:
            notes.has_counted = True
        elif name in _FACTS:
            notes.facts[name] = found
        else:
            notes.is_complete = False
        setattr(self, name, found)
        return found

    def stop_noting(self) -> None:
        """Answer as the subject does from now on: a plan may keep this object."""
        self.__dict__ = {"_subject": self._subject, "_notes": None}


def _noting(
    notes: _Notes, name: str, method: Callable[..., Any], *, is_of_snapshot: bool
) -> Callable[..., Any]:
    is_hashed = name not in _ABOUT_RIGHTS  # Hashing a descriptor takes long.

    def ask(*arguments: Any, **options: Any) -> Any:
        was_complete, notes.is_complete = notes.is_complete, False
        value = method(*arguments, **options)
        notes.is_complete = was_complete and not options
        key = (name, arguments) if is_hashed else len(notes.answers)
        if key not in notes.answers:
            notes.answers[key] = _Answer(is_of_snapshot, name, arguments, value)
        return value

    return ask


class AskedCatalog(_Asked):
    """A session's catalog that records lookups and their results."""

    def __init__(self, catalog: SessionCatalog) -> None:
        self._catalog, self._noted = catalog, _Notes()
        super().__init__(catalog, self._noted, is_snapshot=False)
        self.snapshot = _Asked(catalog.snapshot, self._noted, is_snapshot=True)

    def finish(self, needed_ids: Iterable[int]) -> Answers | None:
        """End the recording; return the answers, or None if they are not all known.

        ``needed_ids`` are the objects that the plan relies on while it runs.
        """
        catalog, notes = self._catalog, self._noted
        needed = list(map(self.snapshot.get, needed_ids))
        notes.facts["explicit_path"] = catalog.explicit_path
        self.snapshot.stop_noting()
        self.stop_noting()
        if not notes.is_complete:
            return None
        return Answers(notes, catalog, is_tied=any(needed))


class Answers:
    """What a catalog has answered. If it ``is_tied``, its plan may ask more while it runs."""

    __slots__ = (
        "_about_definitions",
        "_common_definitions",
        "_definitions",
        "_facts",
        "_needed",
        "_others",
        "_relation_count",
    )

    def __init__(self, notes: _Notes, catalog: SessionCatalog, *, is_tied: bool) -> None:
        answers = sorted(notes.answers.values(), key=lambda each: each.method in _ABOUT_RIGHTS)
        self._facts = tuple(notes.facts.items())
        self._about_definitions = [each for each in answers if each.method in _ABOUT_DEFINITIONS]
        self._others = [each for each in answers if each.method not in _ABOUT_DEFINITIONS]
        self._relation_count = catalog.snapshot.relation_count if notes.has_counted else None
        self._definitions = catalog.snapshot.definitions
        self._common_definitions = catalog.snapshot.common_definitions if is_tied else None
        self._needed = _needed_definitions(answers, catalog) if is_tied else ()

    def are_those_of(self, catalog: SessionCatalog) -> bool:
        """Tell whether another catalog answers the same, and has about as many relations."""
        snapshot = catalog.snapshot
        if self._relation_count is not None:
            few, many = sorted((self._relation_count, snapshot.relation_count))
            if many > _GROWTH_MAX * few:
                return False
        if any(getattr(catalog, name) != fact for name, fact in self._facts):
            return False
        if snapshot.definitions is not self._definitions:
            if not (self._has_needed(snapshot) and _hold(self._about_definitions, catalog)):
                return False
            self._definitions = snapshot.definitions
        return _hold(self._others, catalog)

    def _has_needed(self, snapshot: CatalogSnapshot) -> bool:
        return self._common_definitions in (None, snapshot.common_definitions) and all(
            snapshot.get(each.id) is each and not _has_sql_text(each) for each in self._needed
        )


def _needed_definitions(answers: list[_Answer], catalog: SessionCatalog) -> tuple[Descriptor, ...]:
    """Return all but relations that the answers' objects and the casts need, at any remove."""
    snapshot = catalog.snapshot
    found: dict[int, Descriptor] = {}
    pending = [
        *(each.value for each in answers),
        *catalog.user_casts(),
        snapshot.get(catalog.database_id),
    ]
    while pending:
        each = pending.pop()
        if isinstance(each, Descriptor) and each.id not in found:
            found[each.id] = each
            pending += [snapshot.defining(need.on) for need in each.needed]
            pending.append(snapshot.get(each.parent_id))
    return tuple([each for each in found.values() if each.NAMES != Table.NAMES])


def _has_sql_text(each: Descriptor) -> bool:
    return isinstance(each, Routine) and each.language == "sql" and each.standard_body is None


def _hold(answers: list[_Answer], catalog: SessionCatalog) -> bool:
    snapshot = catalog.snapshot
    try:
        for is_of_snapshot, method, arguments, value in answers:
            now = getattr(snapshot if is_of_snapshot else catalog, method)(*arguments)
            if now is not value and not _is_same(now, value):
                return False
    except SqlError:
        return False
    return True


def _is_same(one: object, other: object) -> bool:
    """Compare two answers. Descriptors count by identity: equal ones may hold 1.0 and 1.00."""
    if isinstance(one, Descriptor | VirtualTable):
        return one is other
    if isinstance(one, tuple | list) and isinstance(other, tuple | list):
        return len(one) == len(other) and all(map(_is_same, one, other))
    return one == other
