"""FOR VALUES: a bound is computed, and must leave room for those that are there.

Source: PostgreSQL docs, "CREATE TABLE".
"""

from __future__ import annotations

from bisect import bisect_right
from typing import TYPE_CHECKING, Final

from sql.ast.query import ColumnRef
from sql.binder.tree import location
from sql.catalog.descriptor import Column
from sql.catalog.descriptors.partitions import PartitionEntry, RangeEnd
from sql.ddl.expressions.binding import bind_over
from sql.errors import DatatypeMismatch, InvalidObjectDefinition, InvalidTableDefinition
from sql.functions.definitions.partition_texts import INFINITE_WORDS, BoundTexts, key_name
from sql.functions.partition_bounds import bound_text, bound_value, bounds_of

if TYPE_CHECKING:
    from sql.ast.partitions import BoundSpec
    from sql.ast.query import Expression
    from sql.catalog.descriptor import Table
    from sql.ddl.environment import DdlEnvironment
    from sql.functions.partition_bounds import Bounds, PartitionKey, Point
    from sql.span import Span

_INFINITE: Final[dict[tuple[str, ...], int]] = {("minvalue",): -1, ("maxvalue",): 1}


class NewBound:
    """The bound that a statement gives a partition of ``parent``."""

    def __init__(self, env: DdlEnvironment, parent: Table, spec: BoundSpec) -> None:
        self._env = env
        self._parent = parent
        self._spec = spec
        self._bounds: Bounds = bounds_of(env.catalog, parent)
        self._spans: dict[int, Span] = {}
        """Where each expression of the statement begins, by its identity."""
        self._listed: dict[str | None, Expression] = {}
        """A list's constants, and what was written for them."""

    async def entry(self, table_id: int) -> PartitionEntry:
        """Compute the bound; InvalidTableDefinition (42P16) for one of the wrong form."""
        spec, strategy, keys = self._spec, self._bounds.strategy, self._bounds.keys
        if spec.strategy == "default":
            if strategy == "hash":
                raise InvalidTableDefinition(
                    "a hash-partitioned table may not have a default partition"
                )
            return PartitionEntry(table_id=table_id, is_default=True)
        if spec.strategy != strategy:
            raise InvalidTableDefinition(
                f"invalid bound specification for a {strategy} partition", span=spec.span
            )
        if strategy == "list":
            for each in spec.values:
                self._listed.setdefault(await self._constant(each, keys[0]), each)
            return PartitionEntry(table_id=table_id, values=tuple(self._listed))
        if strategy == "range":
            for word, given in (("FROM", spec.lower), ("TO", spec.upper)):
                if len(given) != len(keys):
                    raise InvalidTableDefinition(
                        f"{word} must specify exactly one value per partitioning column"
                    )
            lower, upper = await self._ends(spec.lower), await self._ends(spec.upper)
            return PartitionEntry(table_id=table_id, lower=lower, upper=upper)
        if spec.modulus <= 0:
            raise InvalidTableDefinition(
                "modulus for hash partition must be an integer value greater than zero"
            )
        if spec.remainder >= spec.modulus:
            raise InvalidTableDefinition("remainder for hash partition must be less than modulus")
        return PartitionEntry(table_id=table_id, modulus=spec.modulus, remainder=spec.remainder)

    async def _constant(self, expression: Expression, key: PartitionKey) -> str | None:
        env = self._env
        name = key_name(env.catalog, key)
        target = Column(name=name, type_oid=key.type.oid, position=0, number=0, typmod=key.typmod)
        bound = bind_over(
            env,
            expression,
            (),
            relation="",
            purpose="partition bound",
            is_computed=True,
            target=target,
        )
        self._spans[id(expression)] = location(bound)
        return bound_text(env.catalog, await env.rows.evaluate_bound(bound, self._parent), key.type)

    def _span(self, expression: Expression) -> Span:
        return self._spans.get(id(expression)) or expression.span

    async def _ends(self, expressions: tuple[Expression, ...]) -> tuple[RangeEnd, ...]:
        ends: list[RangeEnd] = []
        for expression, key in zip(expressions, self._bounds.keys, strict=True):
            word = _INFINITE.get(expression.parts) if isinstance(expression, ColumnRef) else None
            end = word or await self._constant(expression, key)
            if end is None:
                raise InvalidObjectDefinition("cannot specify NULL in range bound")
            ends.append(end)
        for before, end, expression in zip(ends, ends[1:], expressions[1:], strict=False):
            if isinstance(before, int) and before != end:
                shown = INFINITE_WORDS[before]
                raise DatatypeMismatch(
                    f"every bound following {shown} must also be {shown}",
                    span=self._span(expression),
                )
        return tuple(ends)

    def require_room(self, entry: PartitionEntry, name: str) -> None:
        """Raise InvalidObjectDefinition (42P17) if the bound is empty or meets another's."""
        bounds = self._bounds
        if entry.is_default:
            if bounds.default_id:
                raise InvalidObjectDefinition(
                    f'partition "{name}" conflicts with existing default partition '
                    f'"{self._name(bounds.default_id)}"',
                    span=self._spec.span,
                )
            return
        if bounds.strategy == "list":
            other, span = self._met_in_list()
        elif bounds.strategy == "range":
            other, span = self._met_in_range(entry, name)
        else:
            other, span = self._met_in_hash(entry), self._spec.span
        if other:
            raise InvalidObjectDefinition(
                f'partition "{name}" would overlap partition "{self._name(other)}"', span=span
            )

    def _name(self, table_id: int) -> str:
        table = self._env.overlay.snapshot.table(table_id)
        assert table is not None, table_id
        return table.name

    def _met_in_list(self) -> tuple[int, Span | None]:
        bounds = self._bounds
        for constant, written in self._listed.items():
            other = bounds.find([bound_value(self._env.catalog, constant, bounds.keys[0].type)])
            if other != bounds.default_id:
                return other, self._span(written)
        return 0, None

    def _met_in_range(self, entry: PartitionEntry, name: str) -> tuple[int, Span | None]:
        catalog, bounds, spec = self._env.catalog, self._bounds, self._spec
        [(lower, upper, _)] = bounds.ranges_of(catalog, [entry])
        if lower >= upper:
            low, high = map(BoundTexts(catalog, bounds).ends, (entry.lower, entry.upper))
            raise InvalidObjectDefinition(
                f'empty range bound specified for partition "{name}"',
                detail=f"Specified lower bound {low} is greater than or equal to "
                f"upper bound {high}.",
                span=self._span(spec.lower[_deciding(lower, upper, -1)]),
            )
        at = bisect_right(bounds.lowers, lower)
        if at and lower < (before := bounds.ranges[at - 1]).upper:
            return before.table_id, self._span(spec.lower[_deciding(lower, before.lower, 0)])
        if at < len(bounds.ranges) and (after := bounds.ranges[at]).lower < upper:
            return after.table_id, self._span(spec.upper[_deciding(upper, after.lower, -1)])
        return 0, None

    def _met_in_hash(self, entry: PartitionEntry) -> int:
        entries = [self._bounds.entries[each] for each in self._bounds.ids]
        new = entry.modulus, entry.remainder
        at = bisect_right(entries, new, key=lambda each: (each.modulus, each.remainder))
        for each in entries[max(at - 1, 0) : at + 1]:
            if max(each.modulus, entry.modulus) % min(each.modulus, entry.modulus):
                verb = "divisible by" if each.modulus < entry.modulus else "a factor of"
                raise InvalidObjectDefinition(
                    "every hash partition modulus must be a factor of the next larger modulus",
                    detail=f"The new modulus {entry.modulus} is not {verb} {each.modulus}, "
                    f'the modulus of existing partition "{self._name(each.table_id)}".',
                )
        met = [
            (each.remainder, each.table_id)
            for each in entries
            if not (each.remainder - entry.remainder) % min(each.modulus, entry.modulus)
        ]
        return min(met)[1] if met else 0


def _deciding(one: Point, other: Point, if_equal: int) -> int:
    """Return the key that an error points to: the first in which two places differ."""
    pairs = enumerate(zip(one, other, strict=True))
    return next((at for at, (a, b) in pairs if a != b or (a[0] and if_equal)), if_equal)
