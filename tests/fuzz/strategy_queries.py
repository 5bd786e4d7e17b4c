"""Queries without effects for ``tests.fuzz.strategies``: what ``join_worlds`` has, and more.

It adds correlated and recursive WITH, scalar sub-queries, system columns, and expressions that
would fail for the rows that a guard or a correlation excludes. These may stand anywhere.

Each production draws from a stream of its own, and its first alternative is the simplest. So one
decision can be undone while the others stay, and the smaller statement is still of the grammar.
"""

from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import wraps
from random import Random
from typing import Any, Final

from tests.fuzz.join_worlds import JoinWorld, Scope, Source

SMALL: Final = ("s0", "s1", "s2")
LARGE: Final = ("l0", "l1", "parted")
_LARGE_LEAVES_MAX: Final = 3
"""A statement reads so many large tables at most, since a plain plan multiplies their sizes."""
_FAILING: Final = (
    "(100 / ({value} - {poison}))",
    "(case when {value} = {poison} then 'x' else {value}::text end)::int",
    "checked({value}, {poison})",
    "(select 1 union all select 2 where {value} = {poison})",
)


def production(method: Callable[..., Any]) -> Callable[..., Any]:
    """Give each call of a method its own stream of decisions."""

    @wraps(method)
    def draw(self: "Queries", *arguments: Any, **options: Any) -> Any:
        with self.branch(method.__name__):
            return method(self, *arguments, **options)

    return draw


class Queries(JoinWorld):
    """Draws the parts of one statement; the decisions that are ``undone`` take the simplest way."""

    def __init__(self, seed: int, name: str, undone: frozenset[str] = frozenset()) -> None:
        super().__init__(seed, 0)
        self._path = f"{seed}/{name}"
        self._random = Random(self._path)
        self._counts: Counter[str] = Counter()
        self._undone = undone
        self.decisions: list[str] = []
        self._with_names: tuple[str, ...] = ()
        self._tables: dict[str, str] = {}
        """The table of each alias that has system columns."""
        self._large_leaves = 0
        self._poison = self._number()
        self._failing = self._pick(*_FAILING[:2], *_FAILING)
        """A statement can fail in one way only, because the first of two errors is left open."""
        self._has_system_columns = self._chance(0.2)
        self.has_guards = self._chance(0.25)

    # Chance

    @contextmanager
    def branch(self, name: str) -> Iterator[None]:
        """Draw from another stream for the length of a block."""
        before = self._path, self._random, self._counts
        self._counts[name] += 1
        self._path += f"/{name}{self._counts[name]}"
        self._random, self._counts = Random(self._path), Counter()
        yield
        self._path, self._random, self._counts = before

    def _draw(self) -> float:
        self._counts[""] += 1
        decision, drawn = f"{self._path}:{self._counts['']}", self._random.random()
        if decision in self._undone:
            return 0.0
        self.decisions.append(decision)
        return drawn

    def _pick(self, *choices: Any) -> Any:
        return choices[int(self._draw() * len(choices))]

    def _chance(self, share: float) -> bool:
        return self._draw() > 1 - share

    # Expressions

    def _constant(self) -> str:
        number = str(self._number())
        return self._pick(*[number] * 8, f"twice({number})")

    def _telling(self, scope: Scope) -> str:
        return f"{self._column(scope)} % 3 <> 1"

    def _fails(self, value: str) -> str:
        """Return an expression that fails if the value is the statement's poison."""
        return self._failing.format(value=value, poison=self._poison)

    @production
    def _value(self, scope: Scope) -> str:
        column = self._column(scope)
        tables = [alias for alias in scope if alias in self._tables]
        if self._chance(0.4) and self._has_system_columns and tables:
            return self._of_system_column(tables)
        if self._chance(0.1) and self.has_guards:
            return f"case when {column} <> {self._poison} then {self._fails(column)} end"
        return super()._value(scope) if self._chance(0.7) else column

    def _of_system_column(self, aliases: list[str]) -> str:
        alias = self._pick(*aliases)
        table = self._tables[alias]
        # Two partitions may have the same ctid.
        twins = [each for each in aliases if self._tables[each] == table != "parted"]
        return self._pick(
            f"({alias}.tableoid is null)::int",
            f"ascii(reverse({alias}.tableoid::regclass::text)) % 8",
            f"({alias}.tableoid = {self._pick(*aliases)}.tableoid)::int",
            f"({alias}.tableoid = '{self._pick('p1', table)}'::regclass)::int",
            f"({alias}.{self._pick('ctid', 'xmin')} is null)::int",
            f"({alias}.ctid = {self._pick(alias, *twins)}.ctid)::int",
            f"({alias}.xmin = {self._pick(alias, *twins)}.xmin)::int",
            f"({alias} is null)::int",
        ).join("()")

    @production
    def _condition(self, depth: int, scope: Scope) -> str:
        if self._chance(0.3) and depth > 0:
            operator = self._pick("=", "=", "<=", ">")
            return f"{self._column(scope)} {operator} {self._scalar(depth - 1, scope)}"
        return super()._condition(depth, scope)

    @production
    def _link(self, depth: int, left: Scope, right: Scope) -> str:
        return super()._link(depth, left, right)

    def _guarded(self, depth: int, outer: Scope, own: Scope) -> tuple[str, str]:
        """Return a condition, and an expression that fails only for rows which that excludes."""
        column = self._column(own)
        guard = f"{column} <> {self._poison}"
        if outer and self._chance(0.6):
            guard = f"{column} = nullif({self._column(outer)}, {self._poison})"
        elif outer:
            guard += f" and {self._link(depth, outer, own)}"
        return guard, self._fails(column)

    def _aggregate(self, value: str) -> str:
        return f"({self._pick('sum', 'sum', 'max', 'min', 'count')}({value}) % 1000)::int"

    @production
    def _scalar(self, depth: int, outer: Scope) -> str:
        """Return a correlated sub-query of one value."""
        if self._chance(0.35) and depth > 0:
            with self._with(self._definition(depth - 1, outer)) as head:
                return f"({head} {self._one_value(depth, outer, is_linked=self._chance(0.3))})"
        return f"({self._one_value(depth, outer, is_linked=True)})"

    def _one_value(self, depth: int, outer: Scope, *, is_linked: bool) -> str:
        source = self._from(depth, self._pick(1, 1, 1, 2), outer if self._chance(0.1) else ())
        own = source.aliases
        value = self._value(own)
        if self._chance(0.7) and self.has_guards:
            where, value = self._guarded(depth, outer, own)
            where += f" and {value} <> 1" * (self._chance(0.3) and len(own) == 1)
        else:
            where = self._link(depth, outer, own) if is_linked else self._condition(depth, own)
        rest = f"from {source.text} where {where}"
        if self._chance(0.2):
            return f"select {value} {rest} order by 1{self._pick('', ' desc')} limit 1"
        return f"select {self._aggregate(value)} {rest}"

    # Queries

    @production
    def _from(self, depth: int, count: int, outer: Scope) -> Source:
        return super()._from(depth, count, outer)

    def _leaf(self, depth: int, outer: Scope) -> Source:
        if outer or (self._chance(0.2) and depth > 0):
            alias, query = self._alias(), self._select(max(depth - 1, 0), outer)
            return Source(f"{'lateral ' * bool(outer)}({query}) {alias}", (alias,))
        if self._chance(0.75) and self._with_names:
            alias = self._alias()
            return Source(f"{self._pick(*reversed(self._with_names))} {alias}", (alias,))
        return self._stored()

    def _stored(self, but: str = "") -> Source:
        """Return a table with an alias."""
        names = (*SMALL, *LARGE, *LARGE[:2]) if self._large_leaves < _LARGE_LEAVES_MAX else SMALL
        alias, table = self._alias(), self._pick(*(name for name in names if name != but))
        self._large_leaves += table in LARGE
        self._tables[alias] = table
        return Source(f"{table} {alias}", (alias,))

    @production
    def _select(self, depth: int, outer: Scope) -> str:
        if self._chance(0.2) and depth > 0:
            with self._with(self._definition(depth - 1, outer)) as head:
                body = super()._select(depth, outer if self._chance(0.4) else ())
            return f"{head} {body}"
        if self._chance(0.4) and self.has_guards:
            source = self._from(depth, self._pick(1, 1, 2), ())
            where, value = self._guarded(depth, outer, source.aliases)
            key, rest = self._column(source.aliases), f"from {source.text} where {where}"
            return self._pick(
                f"select {key} id, {value} a, {self._value(source.aliases)} b {rest}",
                f"select {key} id, count(*)::int a, {self._aggregate(value)} b {rest} group by 1",
                f"select max({key}) id, count(*)::int a, {self._aggregate(value)} b {rest}",
            )
        return super()._select(depth, outer)

    @contextmanager
    def _with(self, definition: tuple[str, str]) -> Iterator[str]:
        """Let a block read a WITH query, given by name and text; yields the clause."""
        before = self._with_names
        self._with_names += definition[:1]
        yield definition[1]
        self._with_names = before

    @production
    def _definition(self, depth: int, outer: Scope) -> tuple[str, str]:
        if self._chance(0.25):
            return self._recursion(self._select(0, outer), lambda scope: self._select(depth, scope))
        name, kind = f"w{self._alias()}", self._pick("", "materialized ", "not materialized ")
        return name, f"with {name} as {kind}({self._select(depth, outer)})"

    def _recursion(self, first: str, step: Callable[[Scope], str]) -> tuple[str, str]:
        """Return a recursive query of few rounds. Its step runs for each row of the last round."""
        name, start, last, new = f"r{self._alias()}", self._alias(), self._alias(), self._alias()
        round_name, head = name, ""
        if self._chance(0.4):  # Only through a WITH query can sub-queries read the last round.
            round_name = f"w{name}"
            head = f"with {round_name} as materialized (select * from {name}) "
            with self._with((round_name, head)):
                query = step((last,))
        else:
            query = step((last,))
        rounds = f"(select * from {round_name} where n < {self._pick(1, 2, 2)} offset 0) {last}"
        return name, (
            f"with recursive {name} as (select *, 0 n from ({first}) {start}"
            f" union {self._pick('all', 'distinct')}"
            f" ({head}select {new}.*, {last}.n + 1 from {rounds}, lateral ({query}) {new}))"
        )
