"""Constants in stored trees follow their type: a label's new name, a field more or less.

They are stored as written, so they are taken apart as text, down to the type that has changed.
"""

from __future__ import annotations

from dataclasses import dataclass
from itertools import cycle
from typing import TYPE_CHECKING, Final, TypeVar, cast

from msgspec.structs import replace

from sql.ast.query import (
    ArrayConstructor,
    FieldSelect,
    NullLiteral,
    RowConstructor,
    StringLiteral,
    TypeCast,
)
from sql.catalog.base import Descriptor
from sql.catalog.descriptor import Table
from sql.catalog.descriptors.user_types import Attribute, Composite, Domain, Multirange, Range
from sql.catalog.lookup.row_types import fields_of, types_within
from sql.catalog.lookup.type_names import resolve_type
from sql.ddl.expressions.rebinding import Rebinder
from sql.ddl.expressions.type_use import holders_of, map_trees, type_defined_by, type_users
from sql.indexes.classes import key_type
from sql.span import Span
from sql.types.array import ArrayValue, array_in, array_out
from sql.types.ranges.range import with_bound_texts
from sql.types.record import record_out
from sql.types.record_literal import record_fields

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.ast.node import Node
    from sql.ast.query import Expression, Pins
    from sql.binder.state import Recorder
    from sql.catalog.descriptor import AnyDescriptor
    from sql.catalog.descriptors.partitions import PartitionEntry
    from sql.ddl.environment import DdlCatalog, DdlEnvironment
    from sql.types.base import SqlType

PartT = TypeVar("PartT")
_BEYOND_TEXTS: Final = 1 << 40


@dataclass(frozen=True, slots=True)
class TypeChange:
    """An enum's ``label`` (old, new), or a composite type's attributes ``before`` and ``after``."""

    label: tuple[str, str] = ("", "")
    before: tuple[Attribute, ...] = ()
    after: tuple[Attribute, ...] = ()

    def reshaped(self, parts: Sequence[PartT], null: PartT) -> list[PartT]:
        """Return the fields that a row had as those it has now."""
        places = [at for at, each in enumerate(self.before) if not each.dropped]
        if len(parts) != len(places):  # Written by the very statement that changes the type.
            return list(parts)
        old = dict(zip(places, parts, strict=True))
        return [old.get(at, null) for at, each in enumerate(self.after) if not each.dropped]


def follow_type(env: DdlEnvironment, changed: SqlType, change: TypeChange) -> None:
    """Rewrite the stored trees that have constants of a type, or select its fields."""
    snapshot = env.overlay.snapshot
    types = [changed, *map(type_defined_by, holders_of(snapshot, changed))]
    users = {user.id: user for each in types for user in type_users(snapshot, each)}
    follower = _Follower(env, changed, change)
    for user in users.values():
        new = follower.descriptor(user)
        if new != user:
            env.overlay.put(cast("AnyDescriptor", new))


def follow_label(env: DdlEnvironment, enum: SqlType, old: str, new: str) -> None:
    """Rename a label in all stored trees. The type itself must still have the old one."""
    users, change = _all_users(env, enum), TypeChange(label=(old, new))
    follower = _Follower(env, enum, change)
    for user in [_with_bare_literals(env, each, old, follower) for each in users.values()]:
        if user != users[user.id]:
            env.overlay.put(cast("AnyDescriptor", user))
    follow_type(env, enum, change)


def user_of_label(env: DdlEnvironment, enum: SqlType, label: str) -> Descriptor | None:
    """Return a definition that has a label of the type in one of its literals."""
    follower = _Follower(env, enum, TypeChange(label=(label, f"not {label}")))
    users = _all_users(env, enum).values()
    return next((u for u in users if _with_bare_literals(env, u, label, follower) != u), None)


def _all_users(env: DdlCatalog, enum: SqlType) -> dict[int, Descriptor]:
    snapshot = env.overlay.snapshot
    users: dict[int, Descriptor] = {}
    pending = type_users(snapshot, enum)
    while pending:
        if (user := pending.pop()).id not in users:
            users[user.id] = user
            pending += snapshot.users(user.id, Descriptor)
            if isinstance(user, Composite | Domain | Multirange | Range):
                pending += type_users(snapshot, type_defined_by(user))
    return users


def _with_bare_literals(
    env: DdlEnvironment, user: Descriptor, label: str, follower: _Follower
) -> Descriptor:
    """Rewrite the literals that are stored without a cast, as in ``ORDER BY mood = 'sad'``.

    Only the binder knows their types. Each gets a span of its own, by which its constant is found.
    """
    marked: dict[Span, StringLiteral] = {}
    types: dict[Span, SqlType] = {}

    def mark(node: Node) -> Node:
        # Quotes and backslashes may hide the label in an array or a row.
        if isinstance(node, StringLiteral) and any(
            each in node.value for each in (label, '"', "\\")
        ):
            span = Span(_BEYOND_TEXTS, _BEYOND_TEXTS + len(marked))
            marked[span] = node
            return replace(node, span=span)
        return node

    def note(pins: Pins, recorder: Recorder) -> Pins:
        types.update((each.span, each.type) for each in recorder.literals)
        return pins

    def rewrite(node: Node) -> Node:
        if not isinstance(node, StringLiteral) or node.span not in marked:
            return node
        text = follower.text(node.value, types[node.span]) if node.span in types else node.value
        return replace(marked[node.span], value=text)

    with_marks = map_trees(user, mark)
    if not marked:
        return user
    Rebinder(env, note).descriptor(cast("AnyDescriptor", with_marks))
    return map_trees(with_marks, rewrite)


class _Follower:
    """One change, applied to trees."""

    def __init__(self, env: DdlEnvironment, changed: SqlType, change: TypeChange) -> None:
        self._catalog = env.catalog
        self._changed = changed
        self._change = change

    def descriptor(self, user: Descriptor) -> Descriptor:
        """Return a descriptor with its trees rewritten; a default has its type without a cast."""
        user = map_trees(user, self._node)
        if isinstance(user, Domain) and user.default is not None:
            return replace(user, default=self._value(user.default, user.type))
        if not isinstance(user, Table):
            return user
        columns = tuple(
            replace(
                column,
                default=column.default and self._value(column.default, column.type),
                generated=column.generated and self._value(column.generated, column.type),
            )
            for column in user.columns
        )
        if user.partitioning is None:
            return replace(user, columns=columns)
        types = [key_type(user, key) for key in user.partitioning.keys]
        entries = tuple(self._bound(each, types) for each in user.partitioning.partitions)
        pending = user.partitioning.detaching and self._bound(user.partitioning.detaching, types)
        partitioning = replace(user.partitioning, partitions=entries, detaching=pending)
        return replace(user, columns=columns, partitioning=partitioning)

    def _bound(self, entry: PartitionEntry, types: list[SqlType]) -> PartitionEntry:
        def followed(parts: Sequence[PartT], of: Sequence[SqlType]) -> tuple[PartT | str, ...]:
            pairs = zip(parts, cycle(of))
            return tuple(self.text(p, each) if isinstance(p, str) else p for p, each in pairs)

        fields = ("values", "lower", "upper")
        return replace(entry, **{name: followed(getattr(entry, name), types) for name in fields})

    def _node(self, node: Node) -> Node:
        if isinstance(node, FieldSelect) and node.type_id == self._changed.oid:
            return replace(node, field=self._change.after[node.place].name)
        if isinstance(node, TypeCast) and node.type_name.type_id:
            sql_type, _ = resolve_type(self._catalog, node.type_name)
            return replace(node, operand=self._value(node.operand, sql_type))
        return node

    def _value(self, node: Expression, sql_type: SqlType) -> Expression:
        base = sql_type.base
        if isinstance(node, StringLiteral):
            return replace(node, value=self.text(node.value, base))
        if isinstance(node, ArrayConstructor) and base.element is not None:
            elements = tuple(
                self._value(each, base if isinstance(each, ArrayConstructor) else base.element)
                for each in node.elements
            )
            return replace(node, elements=elements)
        if not isinstance(node, RowConstructor):
            return node
        if base is self._changed:
            return replace(node, items=tuple(self._change.reshaped(node.items, NullLiteral())))
        types = self._field_types(base)
        if len(types) != len(node.items):
            return node
        return replace(node, items=tuple(map(self._value, node.items, types)))

    def text(self, text: str, sql_type: SqlType) -> str:
        """Return the text of a value after the change."""
        base = sql_type.base
        if self._changed not in types_within(self._catalog, base):
            return text
        if base.kind == "e":
            old, new = self._change.label
            return new if text == old else text
        if (element := base.element) is not None:
            array: ArrayValue = array_in(text, lambda each: self.text(each, element), ",")
            return array_out(array, str, ",")
        if (subtype := (base.member or base).subtype) is not None:
            return with_bound_texts(text, lambda bound: self.text(bound, subtype))
        parts, types = record_fields(text), self._field_types(base)
        if base is self._changed:
            had_fields = any(not each.dropped for each in self._change.before)
            parts = self._change.reshaped(parts if had_fields else [], None)
        elif len(parts) == len(types):
            parts = [p and self.text(p, each) for p, each in zip(parts, types, strict=True)]
        return record_out(tuple(parts), [str] * len(parts))

    def _field_types(self, sql_type: SqlType) -> list[SqlType]:
        return [each for _, each, _ in fields_of(self._catalog, sql_type) or ()]
