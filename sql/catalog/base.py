"""What all descriptors have in common: where their names live, and what they depend on.

A kind of object derives from ``SchemaObject``, ``DatabaseObject`` or ``TypeDescriptor`` and joins
``sql.catalog.descriptor.AnyDescriptor``. Lookup by name, locks, DROP with CASCADE, owners and
backups then work by what it says here. Fields that hold OIDs are called ``id`` or end in ``_id``,
``_oid``, ``_ids`` or ``_oids``: a restore finds them by that, at any depth.
"""

from __future__ import annotations

from functools import cached_property
from typing import TYPE_CHECKING, ClassVar, Final, Literal, NamedTuple, TypeVar

import msgspec

from sql.ast.query import Expression
from sql.types.catalog import ROW_ARRAY_OFFSET, type_keepers

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

FIRST_USER_ID: Final = 16384
SUPERUSER_ID: Final = 10
WHOLE: Final = -1
"""In place of a column's position: the relation as such."""
_LASTING_KEY: Final = "_nodedb_lasting"
_Found = TypeVar("_Found")

PartKind = Literal[
    "object", "column", "default", "constraint", "index", "trigger", "rule", "statistics", "policy"
]


class Need(NamedTuple):
    """A descriptor, or a part of it, cannot be without another object.

    ``on`` is a descriptor's id or any type's OID, of arrays and rows too; what is built in may be
    named and does not count. ``part`` is a position for a column or default, the ``index_id`` of
    an index, else the part's OID. ``column`` is a position or ``WHOLE`` where a relation is
    meant, and not its row type; a reg constant, which may name anything or nothing, has ``WHOLE``
    too. What is ``automatic`` goes without CASCADE.
    """

    on: int
    kind: PartKind = "object"
    part: int = 0
    column: int | None = None
    automatic: bool = False


def without_built_ins(needs: Iterable[Need]) -> tuple[Need, ...]:
    """Return needs, each once and without built-in types and functions."""
    return tuple(
        need
        for need in dict.fromkeys(needs)
        if need.on % ROW_ARRAY_OFFSET >= FIRST_USER_ID or need.column is not None
    )


class AclItem(msgspec.Struct, frozen=True, array_like=True):
    """Privileges of one grantee from one grantor.

    Letters as in PostgreSQL's aclitem (``arwdDxt``...).

    ``grantee`` 0 is PUBLIC. ``grantable`` holds the letters that come with grant option.
    """

    grantee: int
    grantor: int
    privileges: str
    grantable: str = ""


class Check(msgspec.Struct, frozen=True, array_like=True, kw_only=True):
    """A CHECK constraint."""

    id: int
    name: str
    expression: Expression
    validated: bool = True
    no_inherit: bool = False
    comment: str = ""
    inherited: int = 0
    """From how many parents."""
    is_local: bool = True
    """Whether the table would have it without its parents."""
    enforced: bool = True
    """One that is not enforced is never ``validated`` either."""


class NotNull(msgspec.Struct, frozen=True, array_like=True):
    """A NOT NULL constraint (``sql.catalog.listed.not_nulls``)."""

    name: str
    validated: bool = True
    no_inherit: bool = False
    comment: str = ""
    is_local: bool = True
    """Whether the table would have it without its parents; it counts only while one has it too."""
    is_explicit: bool = False
    """A statement written for PostgreSQL 18 has named or changed it, so 15 lists it too."""


class Descriptor(msgspec.Struct, frozen=True, array_like=True, tag=True, dict=True, kw_only=True):
    """Abstract base: every object has an id, a name, an owner and a version."""

    NAMES: ClassVar[str] = ""
    """The space of names that the kind is in, which is also what messages call it."""

    id: int
    name: str
    owner: int = SUPERUSER_ID
    version: int = 1
    acl: tuple[AclItem, ...] | None = None
    comment: str = ""

    @property
    def parent_id(self) -> int:
        """The schema or database that it is in; 0 for what belongs to the cluster."""
        return 0

    @property
    def signature(self) -> tuple[int, ...]:
        """What tells it from others of its name: the OIDs of a routine's arguments."""
        return ()

    def needs(self) -> Iterable[Need]:
        """Return what it depends on, besides its owner and its parent."""
        return ()

    @cached_property
    def needed(self) -> tuple[Need, ...]:
        """Its ``needs``, each once and without built-in types and functions."""
        return without_built_ins(self.needs())

    def lasting(self, key: str, basis: object, compute: Callable[[], _Found]) -> _Found:
        """Return ``compute()``, or what another version has found from an equal ``basis``.

        The basis must hold all that the result depends on, such as the columns of a table.
        """
        findings = self.__dict__.setdefault(_LASTING_KEY, {})
        known: tuple[object, _Found] | None = findings.get(key)
        if known is None or known[0] != basis:
            known = findings[key] = basis, compute()
        return known[1]

    def succeed(self, earlier: Descriptor) -> None:
        """Share the ``lasting`` findings with an earlier version of the same object."""
        self.__dict__[_LASTING_KEY] = earlier.__dict__.setdefault(_LASTING_KEY, {})

    def introduce(self) -> None:
        """Make the types it defines known to the process, for others name them by OID alone.

        Call it only for a descriptor that becomes part of the node's own catalog: in a backup
        of another cluster the same OID is another type's.
        """

    def publish(self) -> None:
        """Have the process know its types as they are now, for it is committed."""

    def _keep(self, introduced: object) -> None:
        self.__dict__["introduced"] = introduced

    def keep_types(self) -> None:
        """Have the process know its types, and those that it needs, for as long as it lives."""
        kept = self.__dict__
        if "kept_types" not in kept and (self.needed or "introduced" not in kept):
            oids = {self.id, *[need.on for need in self.needed]}
            kept["kept_types"] = type_keepers(oids)


class DatabaseObject(Descriptor, frozen=True, kw_only=True):
    """Abstract base of what is in a database and in no schema."""

    database_id: int

    @property
    def parent_id(self) -> int:
        """Its database."""
        return self.database_id


class SchemaObject(Descriptor, frozen=True, kw_only=True):
    """Abstract base of what is in a schema, except types. ``InSchema`` stands for both."""

    schema_id: int

    @property
    def parent_id(self) -> int:
        """Its schema."""
        return self.schema_id


class TypeDescriptor(Descriptor, frozen=True, kw_only=True):
    """Abstract base of types: ``id`` is the type's OID, ``array_id`` that of its arrays."""

    NAMES: ClassVar[str] = "type"

    schema_id: int
    array_id: int

    @property
    def parent_id(self) -> int:
        """Its schema."""
        return self.schema_id

    @property
    def type_oids(self) -> tuple[int, ...]:
        """The OIDs of all types that come and go with it."""
        return self.id, self.array_id


InSchema = SchemaObject | TypeDescriptor
"""Every descriptor that has a ``schema_id``; it serves ``isinstance`` too."""
