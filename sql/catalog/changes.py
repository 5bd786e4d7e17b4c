"""Catalog changes: what a transaction's DDL does to the descriptors, before and after it commits.

A session with DDL in progress holds a ``CatalogOverlay`` over the newest catalog, which it follows
(``rebase``): what others commit is seen at once, as in PostgreSQL. Statements put and delete whole
descriptors; ``snapshot`` is the catalog as that session sees it. At commit ``changes()`` becomes
the payload of one metadata log entry and every node applies it with ``apply_change``, which cannot
fail. ``conflict`` tells, against the newest snapshot, whether the changes may still be applied;
sessions lock what they change (``nodedb.kv.metadata.claims``), so at COMMIT it finds nothing.

Guarantees: a descriptor's version grows by exactly one per transaction that changes it; an object
created and dropped in one transaction leaves nothing; ids taken after a mark are free again after
``rollback`` unless an ``IdAllocator`` is shared with other sessions, which never gives an id twice.

Payload: ``format version:1 byte | MessagePack of CatalogChange``.
"""

from __future__ import annotations

# Nothing that it has called is suspended.
__suspension_class__ = "node"

from typing import TYPE_CHECKING, Final, NamedTuple

import msgspec

from sql.catalog.descriptor import (
    FIRST_USER_ID,
    AnyDescriptor,
    Database,
    Schema,
    Sequence,
    Table,
    View,
)
from sql.catalog.descriptors.user_types import make_known
from sql.catalog.groups import needing
from sql.catalog.long_lists import encode_descriptor, has_long_lists, with_lists_of, without_lists
from sql.catalog.snapshot import leaves_definitions, name_place, take_over_findings
from sql.errors import (
    DuplicateDatabase,
    DuplicateObject,
    DuplicateSchema,
    DuplicateTable,
    SerializationFailure,
    SqlError,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable

    from sql.catalog.replacements import StorageReplacement, Truncation

    Descriptors = dict[int, AnyDescriptor | None]
    from sql.catalog.snapshot import CatalogSnapshot

FORMAT_VERSION: Final = 1
LONG_PUTS: Final = 8
"""Fewer changed descriptors are applied again sooner than two catalogs are compared."""


class CatalogChange(msgspec.Struct, frozen=True, array_like=True, kw_only=True):
    """The net effect of one transaction's DDL.

    ``deletes`` apply before ``puts``; what follows ``next_id`` is for audit.
    """

    puts: tuple[AnyDescriptor, ...] = ()
    deletes: tuple[int, ...] = ()
    next_id: int = 0
    user: str = ""
    statements: tuple[str, ...] = ()
    """Tags of the statements, in order (``CREATE TABLE``)."""
    process_id: int = 0
    client: str = ""
    """Address of the client; "" for the node itself."""
    committed_at: int = 0
    """Microseconds since 2000-01-01 UTC, as the session's node had it."""
    timestamp: int = 0
    """The oracle's, taken in the turn in which it is proposed: reads below it know the old state.

    0 where nobody took one: the first catalog, and what older releases have written.
    """

    def encode(self, timestamp: int = 0) -> bytes:
        """Return the payload of a metadata log entry, with a timestamp if one is given."""
        change = msgspec.structs.replace(self, timestamp=timestamp) if timestamp else self
        puts = [msgspec.Raw(encode_descriptor(put)) for put in change.puts]
        body = _ENCODER.encode(msgspec.structs.replace(change, puts=puts))
        payload = bytes((FORMAT_VERSION,)) + body
        if timestamp:
            _last_encoded[:] = [(payload, change)]
        return payload


_ENCODER: Final = msgspec.msgpack.Encoder()
_DECODER: Final = msgspec.msgpack.Decoder(CatalogChange)
_last_encoded: Final[list[tuple[bytes, CatalogChange]]] = []
"""The last change that this process has proposed, until it applies that."""


def decode_change(payload: bytes) -> CatalogChange:
    """Read a payload written by ``CatalogChange.encode``.

    ValueError for an unknown format version.
    """
    if not payload or payload[0] != FORMAT_VERSION:
        version = payload[0] if payload else None
        raise ValueError(f"catalog change of unknown format version {version}")
    if not _last_encoded or _last_encoded[0][0] != payload:
        return _DECODER.decode(memoryview(payload)[1:])
    _, own = _last_encoded.pop()
    if any(map(has_long_lists, own.puts)):
        short = msgspec.structs.replace(own, puts=tuple(map(without_lists, own.puts)))
        change = _DECODER.decode(_ENCODER.encode(short))
        puts = tuple(map(with_lists_of, change.puts, own.puts))
        change = msgspec.structs.replace(change, puts=puts)
    else:
        change = _DECODER.decode(memoryview(payload)[1:])
    for decoded, original in zip(change.puts, own.puts, strict=True):
        take_over_findings(decoded, original)
    return change


def apply_change(snapshot: CatalogSnapshot, change: CatalogChange, index: int) -> CatalogSnapshot:
    """Return the catalog after ``change``.

    ``index`` is the metadata log index and becomes the schema version.
    """
    make_known(change.puts)
    return snapshot.with_changes(
        change.puts,
        change.deletes,
        schema_version=index,
        next_id=max(snapshot.next_id, change.next_id),
    )


def in_new_databases(made: Collection[AnyDescriptor]) -> set[int]:
    """Return the ids of what CREATE DATABASE makes, among new descriptors.

    These need nothing but each other and roles, and nobody else can ask for them before COMMIT.
    """
    found = {each.id for each in made if isinstance(each, Database)}
    for _ in ("what is in a database", "what is in a schema") if found else ():
        found.update([each.id for each in made if each.parent_id in found])
    return found


class OutOfIds(Exception):
    """The process's range of ids is used up."""


class IdAllocator:
    """Gives out object ids to all sessions of a node.

    An id given out is never given again while the node runs. Where every process runs DDL, each
    draws from a range that the global lock manager has given it.
    """

    __slots__ = ("_committed", "_end", "_next")

    def __init__(self, snapshot: CatalogSnapshot) -> None:
        self._next = self._committed = snapshot.next_id
        self._end: int | None = None

    def __call__(self) -> int:
        """Return a fresh id. Raises OutOfIds."""
        result = self._next
        if result == self._end:
            raise OutOfIds
        self._next += 1
        return result

    def observe(self, snapshot: CatalogSnapshot) -> None:
        """Skip the ids that other nodes have used, as seen in a newly applied snapshot."""
        self._committed = snapshot.next_id
        if self._end is None:
            self._next = max(self._next, snapshot.next_id)

    def use_range(self, first: int, count: int) -> None:
        """Give out these ids from now on, and no others."""
        self._next, self._end = first, first + count

    def has_left(self, count: int) -> bool:
        """Tell whether there are so many, above all committed ones: later objects sort later."""
        return self._end is None or self._committed <= self._next <= self._end - count


class Author(NamedTuple):
    """Who commits a change, for the audit; the fields of ``CatalogChange``."""

    user: str = ""
    process_id: int = 0
    client: str = ""
    committed_at: int = 0


NOBODY: Final = Author()


class OverlayMark(NamedTuple):
    """An overlay's state at a savepoint."""

    steps: int
    """The length of the overlay's journal."""
    base: CatalogSnapshot
    snapshot: CatalogSnapshot
    next_id: int
    statements: int
    replacements: int

    def is_changed(self, descriptor_id: int) -> bool:
        """Tell whether the transaction had made, changed or dropped an object by then."""
        return self.snapshot.get(descriptor_id) is not self.base.get(descriptor_id)


class _Step(NamedTuple):
    """What an overlay had of an id before that was put or deleted."""

    id: int
    put: AnyDescriptor | None
    deleted_version: int | None
    write_count: int
    """How many writes the transaction had made by then."""
    truncation: Truncation | None = None
    """The statement that has ended with this step."""


class CatalogOverlay:
    """One transaction's uncommitted catalog changes over ``base``.

    It keeps a journal of its steps, so that a mark, a rollback and the checks after a statement
    cost as much as that statement has changed, and not as much as the whole transaction has.
    """

    __slots__ = (
        "_allocate",
        "_allocated",
        "_checked",
        "_deletes",
        "_is_stale",
        "_journal",
        "_newer",
        "_next_id",
        "_puts",
        "_snapshot",
        "base",
        "fetch_ids",
        "is_outdated",
        "open_extension_id",
        "replacements",
        "statements",
        "write_count",
    )

    def __init__(self, base: CatalogSnapshot, allocate: Callable[[], int] | None = None) -> None:
        self.base = base
        self.statements: list[str] = []
        self.replacements: list[StorageReplacement] = []
        self.is_outdated: Callable[[], bool] = lambda: False
        """Tells whether the commit relies on something besides the catalog that has changed."""
        self.write_count: Callable[[], int] = int
        """Returns how many writes the transaction has made so far."""
        self.open_extension_id = 0
        """The extension whose script is running (``sql.ddl.extensions.members``)."""
        self._allocate = allocate
        self._allocated: set[int] = set()
        self.fetch_ids: Callable[[], None] = lambda: None
        """Called when there is no id left, before that counts."""
        self._puts: dict[int, AnyDescriptor] = {}
        self._deletes: dict[int, int] = {}
        """Ids, with the versions that were deleted."""
        self._next_id = base.next_id
        self._snapshot: CatalogSnapshot | None = base
        self._newer: dict[int, AnyDescriptor | None] = {}
        """What was put, or deleted, since ``_snapshot`` was made."""
        self._is_stale = False
        self._journal: list[_Step] = []
        self._checked = 0
        """So many steps are known not to conflict with ``base``."""

    @property
    def snapshot(self) -> CatalogSnapshot:
        """The catalog as this transaction sees it; its schema_version is the base's."""
        if self._snapshot is None:
            self._snapshot = self._changed(self.base, self._puts.values(), self._deletes)
            self._newer = {}
        elif self._newer:
            puts = [put for put in self._newer.values() if put is not None]
            self._snapshot = self._changed(self._snapshot, puts, self._newer)
            self._newer = {}
        return self._snapshot

    def _changed(
        self, older: CatalogSnapshot, puts: Iterable[AnyDescriptor], deletes: Iterable[int]
    ) -> CatalogSnapshot:
        return older.with_changes(
            puts, deletes, schema_version=self.base.schema_version, next_id=self._next_id
        )

    @property
    def is_changed(self) -> bool:
        """Tell whether anything would be committed."""
        return bool(self._puts or self._deletes)

    def changed_ids(self) -> list[int]:
        """Return the ids of all that was put or deleted."""
        return [*self._puts, *self._deletes]

    def put(self, descriptor: AnyDescriptor) -> None:
        """Create or replace a descriptor.

        Its ``version`` is set here: 1, or one more than the base's. The version it comes with tells
        what it was made from: when others have replaced that meanwhile, ``conflict`` will say so.
        """
        old = self.base.get(descriptor.id)
        if descriptor.id not in self._puts and old is not None:
            self._is_stale |= descriptor.version != old.version
        version = 1 if old is None else old.version + 1
        if descriptor.version != version:
            descriptor = msgspec.structs.replace(descriptor, version=version)
        descriptor.introduce()
        if isinstance(earlier := self.get(descriptor.id), Table):
            descriptor.succeed(earlier)
        self._note_step(descriptor.id)
        self._puts[descriptor.id] = descriptor
        self._deletes.pop(descriptor.id, None)
        self._newer[descriptor.id] = descriptor

    def _note_step(self, descriptor_id: int) -> None:
        put, version = self._puts.get(descriptor_id), self._deletes.get(descriptor_id)
        self._journal.append(_Step(descriptor_id, put, version, self.write_count()))

    def note_truncation(self, truncation: Truncation) -> None:
        """Note that the steps up to now have carried out a TRUNCATE."""
        self._journal[-1] = self._journal[-1]._replace(truncation=truncation)

    def history(self) -> tuple[Descriptors, list[tuple[int, Descriptors | Truncation]]]:
        """Return the changed descriptors as they were, and each step with its count of writes.

        A descriptor that does not exist is None.
        """
        state = {step.id: self.get(step.id) for step in self._journal}
        events: list[tuple[int, Descriptors | Truncation]] = []
        for step in reversed(self._journal):
            if step.truncation is not None:
                events.append((step.write_count, step.truncation))
            events.append((step.write_count, {step.id: state[step.id]}))
            was_untouched = step.put is None and step.deleted_version is None
            state[step.id] = self.base.get(step.id) if was_untouched else step.put
        return state, events[::-1]

    def get(self, descriptor_id: int) -> AnyDescriptor | None:
        """Do as ``snapshot.get``, without making the snapshot."""
        found = self._puts.get(descriptor_id)
        if found is not None or descriptor_id in self._deletes:
            return found
        return self.base.get(descriptor_id)

    def delete(self, descriptor_id: int) -> None:
        """Delete a descriptor."""
        self._note_step(descriptor_id)
        self._puts.pop(descriptor_id, None)
        old = self.base.get(descriptor_id)
        if old is not None:
            self._deletes[descriptor_id] = old.version
        self._newer[descriptor_id] = None

    def allocate_id(self) -> int:
        """Return a fresh id for an object, a constraint, an index or a storage."""
        if self._allocate is None:
            result = self._next_id
        else:
            try:
                result = self._allocate()
            except OutOfIds:
                self.fetch_ids()
                result = self._allocate()
        self._next_id = max(self._next_id, result + 1)
        self._allocated.add(result)
        return result

    def has_created(self, descriptor_id: int) -> bool:
        """Tell whether an object is this transaction's own, so that no other can know of it yet.

        An object that another transaction has just dropped is missing from the base too, which is
        why the id must come from ``allocate_id``.
        """
        return (
            descriptor_id in self._allocated
            and descriptor_id in self._puts
            and self.base.get(descriptor_id) is None
        )

    def mark(self) -> OverlayMark:
        """Remember the current state for ``rollback``."""
        counts = len(self.statements), len(self.replacements)
        return OverlayMark(len(self._journal), self.base, self.snapshot, self._next_id, *counts)

    def rollback(self, mark: OverlayMark) -> None:
        """Return to the state at ``mark``, which stays usable. Later marks do not."""
        for descriptor_id, put, version, *_ in self._steps_since(mark.steps).values():
            self._puts.pop(descriptor_id, None)
            self._deletes.pop(descriptor_id, None)
            if put is not None:
                self._puts[descriptor_id] = put
            if version is not None:
                self._deletes[descriptor_id] = version
        del self._journal[mark.steps :]
        is_same_base = mark.base is self.base
        self._checked = min(self._checked, mark.steps) if is_same_base else 0
        self._snapshot, self._newer = mark.snapshot if is_same_base else None, {}
        self._next_id = mark.next_id
        del self.statements[mark.statements :]
        del self.replacements[mark.replacements :]
        self._is_stale = False

    def _steps_since(self, count: int) -> dict[int, _Step]:
        """Return the first step of each id after so many steps."""
        return {step.id: step for step in reversed(self._journal[count:])}

    def ids_since(self, mark: OverlayMark) -> list[int]:
        """Return the ids of all that was put or deleted since a mark, in their order."""
        return sorted(self._steps_since(mark.steps))

    def replaced_since(self, mark: OverlayMark) -> dict[int, AnyDescriptor]:
        """Return what had been put before a mark, and was put again or deleted after it."""
        steps = self._steps_since(mark.steps).values()
        return {step.id: step.put for step in steps if step.put is not None}

    def changed_since(
        self, mark: OverlayMark
    ) -> list[tuple[AnyDescriptor | None, AnyDescriptor | None]]:
        """Return (before, after) of what was put or deleted since a mark, in id order.

        ``before`` is the committed descriptor, None for a new one; ``after`` is None when deleted.
        """
        ids = [
            number
            for number, put, version, *_ in self._steps_since(mark.steps).values()
            if self._puts.get(number, put) is not put
            or (number in self._deletes and version is None)
        ]
        return [(self.base.get(i), self._puts.get(i)) for i in sorted(ids)]

    def changes(self, author: Author = NOBODY) -> CatalogChange | None:
        """Return what to commit, in id order (for determinism), or None when nothing changed."""
        if not self.is_changed:
            return None
        return CatalogChange(
            puts=tuple(self._puts[i] for i in sorted(self._puts)),
            deletes=tuple(sorted(self._deletes)),
            next_id=self._next_id,
            user=author.user,
            statements=tuple(self.statements),
            process_id=author.process_id,
            client=author.client,
            committed_at=author.committed_at,
        )

    def rebase(self, newer: CatalogSnapshot) -> None:
        """Take ``newer`` as the base; the changes stay.

        A long migration meets many commits of others, mostly of temporary tables and statistics.
        It adds those to its own snapshot, instead of applying and checking all its changes again.
        """
        if newer is self.base:
            return
        is_long = self._snapshot is not None and len(self._puts) >= LONG_PUTS
        ids = sorted(newer.changed_ids(self.base)) if is_long else []
        own = self.snapshot if is_long and all(self._is_apart(n, newer) for n in ids) else None
        self.base = newer
        self._next_id = max(self._next_id, newer.next_id)
        if own is None:
            self._snapshot, self._checked = None, 0
        else:
            self._snapshot = self._changed(own, filter(None, map(newer.get, ids)), ids)

    def _is_apart(self, number: int, newer: CatalogSnapshot) -> bool:
        """Tell whether another transaction's change of an object surely causes no ``conflict``."""
        own, old, new = self.snapshot, self.base.get(number), newer.get(number)
        if number in self._puts or number in self._deletes or not leaves_definitions(new or old):
            return False
        if new is None:
            concerned = [*own.all_members(needing(number)), *own.children(number)]
            return not any(each.id in self._puts for each in concerned)
        namesake = own.namesake(new)
        return namesake is None or namesake.id not in self._puts

    def conflict(self, newer: CatalogSnapshot) -> SqlError | None:
        """Return the error that forbids committing on top of ``newer``, None if there is none.

        DuplicateTable (42P07) and its like when a name was taken meanwhile; SerializationFailure
        (40001) when an object we changed, or one we rely on, was changed or dropped. Running the
        statement, or the transaction, again cures the latter.
        """
        if self.is_outdated():
            return SerializationFailure("could not serialize access due to concurrent update")
        return self._conflict(newer, self._puts.values(), self._deletes.items())

    def new_conflict(self) -> SqlError | None:
        """Do as ``conflict`` with the base, for what has changed since this last found none."""
        ids = sorted(self._steps_since(self._checked))
        puts = [self._puts[each] for each in ids if each in self._puts]
        deletes = [(each, self._deletes[each]) for each in ids if each in self._deletes]
        error = self._conflict(self.base, puts, deletes)
        if error is None:
            self._checked = len(self._journal)
        return error

    def _conflict(
        self,
        newer: CatalogSnapshot,
        puts: Collection[AnyDescriptor],
        deletes: Iterable[tuple[int, int]],
    ) -> SqlError | None:
        if self._is_stale or any(self._is_replaced(newer, put) for put in puts):
            return SerializationFailure("could not serialize access due to concurrent update")
        for descriptor_id, version in deletes:
            now = newer.get(descriptor_id)
            if now is None or now.version != version:
                return SerializationFailure("could not serialize access due to concurrent update")
        copied = in_new_databases([put for put in puts if newer.get(put.id) is None])
        for descriptor in puts:
            if descriptor.parent_id in copied and newer.get(descriptor.owner) is not None:
                continue
            error = self._taken(newer, descriptor) or self._orphaned(newer, descriptor)
            if error is not None:
                return error
        return None

    @staticmethod
    def _is_replaced(newer: CatalogSnapshot, put: AnyDescriptor) -> bool:
        """Tell whether ``newer`` has not the version that a changed descriptor was made from."""
        now = newer.get(put.id)
        return put.version != (1 if now is None else now.version + 1)

    def _taken(self, newer: CatalogSnapshot, descriptor: AnyDescriptor) -> SqlError | None:
        holder = newer.namesake(descriptor)
        if holder is None or holder.id == descriptor.id or holder.id in self._deletes:
            return None
        if holder.id in self._puts and name_place(self._puts[holder.id]) != name_place(descriptor):
            return None
        name = descriptor.name
        match descriptor:
            case Database():
                return DuplicateDatabase(f'database "{name}" already exists')
            case Schema():
                return DuplicateSchema(f'schema "{name}" already exists')
            case Table() | View() | Sequence():
                return DuplicateTable(f'relation "{name}" already exists')
            case _:
                return DuplicateObject(f'{descriptor.NAMES} "{name}" already exists')

    def _orphaned(self, newer: CatalogSnapshot, descriptor: AnyDescriptor) -> SqlError | None:
        needed = [descriptor.owner]
        if descriptor.parent_id:
            needed.append(descriptor.parent_id)
        old = newer.get(descriptor.id)
        for need in set(descriptor.needed).difference(() if old is None else old.needed):
            if need.column is None:
                found = self.snapshot.defining(need.on) or self.snapshot.owner_of_part(need.on)
                needed.append(need.on if found is None else found.id)
        if isinstance(descriptor, View):
            # Relations below are system tables, which are not stored.
            needed.extend(on for on, _ in descriptor.depends_on if on >= FIRST_USER_ID)
        if isinstance(descriptor, Table):
            needed.extend(key.referenced_table_id for key in descriptor.foreign_keys)
            if descriptor.stored_query is not None:
                read = descriptor.stored_query.depends_on
                needed.extend(on for on, _ in read if on >= FIRST_USER_ID)
        for descriptor_id in needed:
            if descriptor_id not in self._puts and (
                newer.get(descriptor_id) is None or descriptor_id in self._deletes
            ):
                return SerializationFailure("could not serialize access due to concurrent delete")
        return None
