"""Descriptors of extensions' base types, domains, composite types, ranges and their multiranges.

A type has a higher id than those it is over, so they are introduced in the order of their ids.
"""

from collections.abc import Iterable, Iterator
from functools import cached_property
from operator import attrgetter
from typing import ClassVar, Final

import msgspec

from sql.ast.deparse_names import quote_identifier
from sql.ast.query import Expression
from sql.catalog.base import Check, Descriptor, Need, NotNull, TypeDescriptor
from sql.catalog.descriptors.collations import user_collation_id
from sql.catalog.packaging.modules import load_module
from sql.catalog.trees import tree_needs
from sql.types.base import NO_TYPMOD, SqlType
from sql.types.catalog import composite_type, known_type, name_type, remember_type
from sql.types.collated import collated_type
from sql.types.compare import sort_key
from sql.types.domains import DomainType
from sql.types.locales.names import Locale
from sql.types.methods import ExtensionType
from sql.types.ranges.range import UserRangeType
from sql.types.stored import stored_type


class _UserType(TypeDescriptor, frozen=True, kw_only=True):
    """Abstract base: messages have a type's new name once that is committed."""

    @property
    def type(self) -> SqlType:
        """The type that it defines."""
        return known_type(self.id)

    def publish(self) -> None:
        """Have messages name the type as everybody now does."""
        name_type(self.type, self.name, quote_identifier(self.name))


class BaseType(_UserType, frozen=True, kw_only=True):
    """A type whose methods are in an extension's module, under ``symbol``."""

    library: str
    symbol: str
    function_ids: tuple[int, ...] = ()
    """Input, output, receive, send and input of modifiers, for pg_type; 0 for none."""

    def introduce(self) -> None:
        """Make the type known to the process."""
        methods = load_module(self.library).types[self.symbol]
        made = ExtensionType(self.id, self.name, quote_identifier(self.name), methods)
        self._keep(remember_type(made, self.array_id, self.id))


class Domain(_UserType, frozen=True, kw_only=True):
    """A domain over ``base_oid``, which may be one too. Its checks have one column, ``value``."""

    VALUE: ClassVar[str] = "value"

    base_oid: int
    typmod: int = NO_TYPMOD
    collation: str = ""
    not_null: bool = False
    default: Expression | None = None
    checks: tuple[Check, ...] = ()
    not_null_constraint: NotNull | None = None
    """None if ``not_null`` says all (``sql.catalog.listed.not_nulls``)."""

    def needs(self) -> Iterator[Need]:
        """Yield its base type, and what its default and its checks name."""
        yield Need(self.base_oid)
        yield Need(user_collation_id(self.collation))
        yield from tree_needs(self.default)
        for check in self.checks:
            yield from tree_needs(check.expression, kind="constraint", part=check.id)

    def introduce(self) -> None:
        """Make the type known to the process."""
        shown, parent = quote_identifier(self.name), known_type(self.base_oid)
        made = DomainType(self.id, self.name, shown, parent, self.typmod, self.collation)
        self._keep(remember_type(made, self.array_id, self.id))


class Attribute(msgspec.Struct, frozen=True, array_like=True):
    """A field of a composite type. One that is dropped keeps its place, as stored values do."""

    name: str
    type_oid: int
    typmod: int = NO_TYPMOD
    collation: str = ""
    dropped: bool = False
    comment: str = ""


TYPE_OF_FIELD: Final = attrgetter("type_oid", "typmod", "collation")
"""Of an attribute or a column."""


class Composite(_UserType, frozen=True, kw_only=True):
    """A composite type. ``array_id`` is ``id + ROW_ARRAY_OFFSET``, as that of a row type."""

    attributes: tuple[Attribute, ...] = ()

    @cached_property
    def position_of(self) -> dict[str, int]:
        """The places of the attributes that are not dropped, by name."""
        return {each.name: at for at, each in enumerate(self.attributes) if not each.dropped}

    def needs(self) -> Iterator[Need]:
        """Yield the type of each attribute."""
        for position in self.position_of.values():
            yield Need(self.attributes[position].type_oid, "column", position)
            yield Need(user_collation_id(self.attributes[position].collation), "column", position)

    def introduce(self) -> None:
        """Make the type known to the process."""
        self._keep(composite_type(self.id, self.name, quote_identifier(self.name)))

    def with_attribute(self, position: int, attribute: Attribute) -> "Composite":
        """Return the type with another attribute in a place, or behind the last."""
        attributes = (*self.attributes[:position], attribute, *self.attributes[position + 1 :])
        return msgspec.structs.replace(self, attributes=attributes)

    def without_attribute(self, position: int) -> "Composite":
        """Return the type with an attribute dropped."""
        name = f"........pg.dropped.{position + 1}........"
        return self.with_attribute(position, Attribute(name, 0, dropped=True))


class RowLayout(msgspec.Struct, frozen=True, array_like=True):
    """How a column stores the rows of one type: a copy, so that its table alone tells the codec."""

    type_oid: int
    attributes: tuple[Attribute, ...]


def stored_by(sql_type: SqlType, layouts: tuple[RowLayout, ...]) -> SqlType:
    """Return what the row codec takes a column of this type and these layouts for."""
    places = {
        layout.type_oid: [
            None if each.dropped else (each.name, known_type(each.type_oid))
            for each in layout.attributes
        ]
        for layout in layouts
    }
    return stored_type(sql_type, places)


class Range(_UserType, frozen=True, kw_only=True):
    """A range type. ``constructor_ids`` are of the functions with two and three arguments."""

    subtype_oid: int
    multirange_id: int
    constructor_ids: tuple[int, ...]
    collation: str = ""
    operator_class: str = ""
    difference_oid: int = 0
    order: str = ""
    is_deterministic: bool = True
    """These two of its bounds' locale."""

    def needs(self) -> Iterator[Need]:
        """Yield its subtype and the function that subtracts two of these."""
        yield Need(self.subtype_oid)
        yield Need(user_collation_id(self.collation))
        if self.difference_oid:
            yield Need(self.difference_oid)

    def introduce(self) -> None:
        """Make the type known to the process."""
        shown, subtype = quote_identifier(self.name), known_type(self.subtype_oid)
        ordered = collated_type(subtype, Locale(self.order, is_deterministic=self.is_deterministic))
        made = UserRangeType(self.id, self.name, shown, subtype, sort_key(ordered))
        self._keep(remember_type(made, self.array_id, self.id))


class Multirange(_UserType, frozen=True, kw_only=True):
    """The multirange type of a range. Its constructors take no range, one, and any number."""

    range_id: int
    constructor_ids: tuple[int, ...]

    def needs(self) -> Iterator[Need]:
        """Yield its range type, with which it goes."""
        yield Need(self.range_id, automatic=True)

    def introduce(self) -> None:
        """Make the type known to the process."""
        shown, member = quote_identifier(self.name), known_type(self.range_id)
        made = SqlType(self.id, self.name, -1, "R", display_name=shown, kind="m", member=member)
        member.multirange = remember_type(made, self.array_id, self.id)
        self._keep(member.multirange)


def make_known(committed: Iterable[Descriptor]) -> None:
    """Have the process know the types of committed descriptors, each after those it is over."""
    for descriptor in sorted(committed, key=attrgetter("id")):
        descriptor.introduce()
        descriptor.publish()
