"""Random small tables with NULLs and duplicates, and statements that join them in every way.

Whatever stands in FROM has the integer columns ``id``, ``a`` and ``b``, so all parts fit together.
No answer depends on the order of rows, and no expression can fail. Only rows that a policy or a
barrier hides have a negative ``b``, which the functions ``leak`` and ``peek`` tell in a notice.
"""

from random import Random
from typing import Any, Final, NamedTuple

ROLE: Final = "fz_joiner"
_SMALL: Final = ("s0", "s1", "s2")
_LARGE: Final = ("l0", "l1", "parted")
_GUARDED: Final = ("guarded", "barred")
_VIEWS: Final = ("v0", "v1", "v2")
_COLUMNS: Final = ("id", "a", "b")
_INDEXES: Final = ("a", "a", "b", "a, b", "b, id", "a desc", "(a + 1)", "coalesce(a, 0)")
_JOINS: Final = ("join", "join", "left join", "left join", "left join", "right join", "full join")
_SHOWN: Final = "is_shown(b)"
"""It costs more than ``leak`` and ``peek``, so only a barrier keeps it before them."""
_TELLING: Final = (
    "cost 0.00001 language plpgsql"
    " as 'begin if $1 < 0 then raise notice ''saw %'', $1; end if; return true; end'"
)
TWICE: Final = (
    "create function twice(int) returns int stable language plpgsql as 'begin return 2 * $1; end'"
)
_FUNCTIONS: Final = (
    (
        "create function mine() returns int stable language plpgsql"
        " as 'begin return current_setting(''app.mine'')::int; end'"
    ),
    TWICE,
    (
        "create function is_shown(int) returns bool stable cost 1000 language plpgsql"
        " as 'begin return coalesce($1, 0) >= 0; end'"
    ),
    f"create function leak(int) returns bool stable {_TELLING}",
    f"create function peek(int) returns bool volatile {_TELLING}",
)

Scope = tuple[str, ...]
"""The aliases whose columns an expression may name."""


class Query(NamedTuple):
    """A statement, and the value of its parameter if it has one."""

    text: str
    values: tuple[int | None, ...] = ()


class Source(NamedTuple):
    """A part of a FROM clause, and the aliases that it brings."""

    text: str
    aliases: Scope


class JoinWorld:
    """One schema; the same seed and number make the same one."""

    def __init__(self, seed: int, number: int) -> None:
        self._random = Random(f"{seed}/{number}")
        self._relations = [*_SMALL, *_LARGE, *_GUARDED]
        self._alias_count = 0
        self._asked: list[str] = []

    def definitions(self) -> list[str]:
        """Return what a superuser runs to make it, and to become the role that asks."""
        found = [
            "reset role",
            "drop schema if exists joins cascade",
            f"drop role if exists {ROLE}",
            f"create role {ROLE}",
            "create schema joins",
            "set search_path = joins",
            *_FUNCTIONS,
        ]
        for name in _SMALL:
            found += self._table(name, self._pick(0, 1, 4, 6, 9, 12, 12))
        for name in _LARGE:
            found += self._table(name, self._pick(200, 300, 500, 2000 if name == "l0" else 300))
        found += [
            *self._table("guarded", self._pick(12, 300)),
            "update guarded set b = -id where id % 3 = 0",
            f"create view barred with (security_barrier) as select * from guarded where {_SHOWN}",
            "alter table guarded enable row level security",
            f"create policy own on guarded using ({_SHOWN} and {self._policy()})",
        ]
        for name in _VIEWS:
            options = f"security_invoker, security_barrier = {self._chance(0.2)}"
            query = self._select(1, ()).replace("$1", "2")
            found.append(f"create view {name} with ({options}) as {query}")
        self._relations += _VIEWS
        return [
            *found,
            f"grant usage on schema joins to {ROLE}",
            f"grant all on all tables in schema joins to {ROLE}",
            f"set role {ROLE}",
        ]

    def setting(self) -> str:
        """Return what changes the value of ``mine()``."""
        return f"set app.mine = {self._number()}"

    def query(self) -> Query:
        """Return a statement; at times an earlier one with another value for its parameter."""
        if self._asked and self._chance(0.15):
            text = self._random.choice(self._asked[-5:])
        else:
            self._alias_count = 0
            text = self._pick(*[self._read] * 12, self._locking, self._update, self._delete)()
        if "$1" not in text:
            return Query(text)
        self._asked.append(text)
        return Query(text, (self._pick(None, 0, 1, 2, 5),))

    # Chance

    def _pick(self, *choices: Any) -> Any:
        return self._random.choice(choices)

    def _chance(self, share: float) -> bool:
        return self._random.random() < share

    def _number(self) -> int:
        return self._random.randrange(8)

    def _alias(self) -> str:
        self._alias_count += 1
        return f"t{self._alias_count}"

    # Tables

    def _table(self, name: str, rows: int, *, is_keyed: bool = False) -> list[str]:
        key = self._pick("primary key", "primary key", "primary key" if is_keyed else "not null")
        found = [f"create table {name} (id int {key}, a int, b {self._pick('int', 'int', 'int2')})"]
        if name == "parted":
            found[0] += " partition by range (id)"
            bounds = enumerate(("minvalue) to (4", "4) to (100", "100) to (maxvalue"))
            found += [
                f"create table p{n} partition of parted for values from ({b})" for n, b in bounds
            ]
        if rows:
            values = (f"({n}, {self._cell(rows)}, {self._cell(rows)})" for n in range(rows))
            found.append(f"insert into {name} values {', '.join(values)}")
        indexes = self._random.sample(_INDEXES, self._pick(0, 1, 2, 3))
        found += [f"create index on {name} ({each})" for each in indexes]
        return found + [f"analyze {name}"] * (rows > 100 or self._chance(0.7))

    def _cell(self, rows: int) -> str:
        if self._chance(min(0.2, 5 / rows)):
            return "null"
        return str(self._random.randrange(max(6, rows // 2)))

    def _policy(self) -> str:
        return self._pick(
            "true",
            "a >= mine()",
            "(a = mine() or id < twice(mine()))",
            "a in (select a from s0 where id <> mine())",
            "exists (select from l1 where l1.id = guarded.a and l1.b > mine())",
        )

    # Expressions

    def _column(self, scope: Scope) -> str:
        return f"{self._pick(*scope)}.{self._pick(*_COLUMNS)}"

    def _constant(self) -> str:
        number = str(self._number())
        return self._pick(*[number] * 8, "null::int", "mine()", f"twice({number})", "$1::int")

    def _value(self, scope: Scope) -> str:
        column = self._column(scope)
        if self._chance(0.7):
            return column
        return self._pick(
            f"({column} + 1)",
            f"coalesce({column}, 0)",
            f"coalesce({column}, {self._column(scope)})",
            f"coalesce({self._constant()}, {column})",
            f"case when {column} is null then {self._constant()} else {self._column(scope)} end",
            f"nullif({column}, {self._constant()})",
            f"({column} % 4)",
            f"({self._constant()} + 0)",
        )

    def _equality(self, left: Scope, right: Scope) -> str:
        """Return an equality that few pairs of rows satisfy."""
        one, other = self._column(left), self._column(right)
        return self._pick(
            *[f"{one} = {other}"] * 8,
            f"{other} = {one}",
            f"{one} = {other} + 1",
            f"coalesce({one}, 0) = {other}",
            f"{one} = coalesce({other}, 0)",
            f"{one}::int8 = {other}",
        )

    def _link(self, depth: int, left: Scope, right: Scope) -> str:
        """Return a condition between two sides, at times with more than their equality."""
        link = self._equality(left, right)
        if self._chance(0.3):
            link += f" and {self._condition(depth, self._pick(left, right, left + right))}"
        return link

    def _condition(self, depth: int, scope: Scope) -> str:
        if depth > 0 and self._chance(0.5):
            return self._subquery_test(depth - 1, scope)
        if self._chance(0.25):
            one, other = self._condition(depth, scope), self._condition(0, scope)
            return f"{'not ' * self._chance(0.4)}({one} {self._pick('and', 'or', 'or')} {other})"
        value, operator = self._value(scope), self._pick("=", "<", "<", "<=", ">", "<>")
        return self._pick(
            f"{value} {operator} {self._constant()}",
            f"not {value} {operator} {self._constant()}",
            f"{value} {operator} {self._value(scope)}",
            f"{value} is {self._pick('', 'not ')}null",
            f"{value} is {self._pick('', 'not ')}distinct from {self._value(scope)}",
            f"{value} {self._pick('in', 'not in')} (1, {self._constant()}, {self._constant()})",
            f"({self._constant()} is null or {value} = {self._constant()})",
            f"({value} {operator} {self._constant()}) is not true",
            self._telling(scope),
        )

    def _telling(self, scope: Scope) -> str:
        return f"{self._pick('leak', 'peek')}({self._pick(*scope)}.b)"

    def _subquery_test(self, depth: int, scope: Scope) -> str:
        source, value = self._from(depth, self._pick(1, 1, 1, 2), ()), self._value(scope)
        own, negation = self._value(source.aliases), "not " * self._chance(0.4)
        linked = f"from {source.text} where {self._link(depth, scope, source.aliases)}"
        alone = f"from {source.text} where {self._condition(depth, source.aliases)}"
        ending = self._pick("", "", "", " limit 1", " order by 1", " offset 1", " limit $1::int")
        return self._pick(
            *[f"{negation}exists (select {own} {linked}{ending})"] * 4,
            *[f"{value} {negation}in (select {own} {self._pick(linked, alone, alone)})"] * 3,
            f"({value}, {self._value(scope)}) {negation}in (select {own}, {own} {alone})",
            f"{negation}{value} {self._pick('<> all', '> all', '< any')} (select {own} {linked})",
            f"{value} >= (select {self._pick('min', 'max', 'count')}({own}) {linked})",
        )

    # Queries

    def _from(self, depth: int, count: int, outer: Scope) -> Source:
        """Return a tree of joins with so many leaves, which may name the ``outer`` aliases."""
        if count == 1:
            return self._leaf(depth, outer)
        kind, on_left = self._pick(*_JOINS), self._pick(count - 1, self._random.randrange(1, count))
        left = self._from(depth, on_left, outer)
        is_lateral = kind in {"join", "left join"} and depth > 0 and self._chance(0.3)
        right = self._from(depth, count - on_left, left.aliases if is_lateral else ())
        on = self._link(depth - 1, left.aliases, right.aliases)
        if is_lateral and right.text.startswith("lateral") and self._chance(0.7):
            on = "true"
        return Source(f"({left.text} {kind} {right.text} on {on})", left.aliases + right.aliases)

    def _leaf(self, depth: int, outer: Scope) -> Source:
        alias = self._alias()
        if outer:
            return Source(f"lateral ({self._select(depth - 1, outer)}) {alias}", (alias,))
        if depth > 0 and self._chance(0.3):
            return Source(f"({self._select(depth - 1, ())}) {alias}", (alias,))
        return Source(f"{self._pick(*_SMALL, *self._relations)} {alias}", (alias,))

    def _select(self, depth: int, outer: Scope) -> str:
        """Return a query with the three columns, which is linked to ``outer`` if there is any."""
        if self._chance(0.08):
            operation = self._pick("union", "union all", "union all", "except", "intersect")
            return f"({self._select(depth, outer)}) {operation} ({self._select(0, outer)})"
        if self._chance(0.06):
            one, other = (self._value(outer) if outer else self._constant() for _ in range(2))
            return f"select {self._constant()} id, {one} a, {other} b"
        source = self._from(depth, self._pick(1, 1, 2), ())
        scope, rest = source.aliases, f"from {source.text}"
        if outer:
            rest += f" where {self._link(depth, outer, scope)}"
        elif self._chance(0.5):
            rest += f" where {self._condition(depth, scope)}"
        key, a, b = self._column(scope), self._value(scope + outer), self._value(scope)
        columns = f"{key} id, {a} a, {b} b"
        return self._pick(
            *[f"select {columns} {rest}"] * 5,
            f"select {key} id, {self._constant()} a, {b} b {rest}",
            f"select distinct {columns} {rest}",
            f"select distinct on ({key}) {columns} {rest} order by 1, 2 desc, 3",
            f"select {columns} {rest} order by {self._order()} limit {self._pick(1, 3, 10)}",
            f"select {key} id, count(*)::int a, max({b}) b {rest} group by 1",
            f"select {key} id, count(*)::int a, min({b}) b {rest} group by rollup (1)",
            f"select min({key}) id, max({b}) a, 1 b {rest}",
            f"select {key} id, rank() over (partition by {key} order by {b})::int a, {b} b {rest}",
        )

    def _order(self) -> str:
        """Return an order by all three columns, so that only equal rows tie."""
        places = self._random.sample("123", 3)
        return ", ".join(each + self._pick("", "", " desc", " nulls first") for each in places)

    def _read(self) -> str:
        relations, head = self._relations, ""
        if self._chance(0.25):
            kind = self._pick("", "materialized ", "not materialized ")
            head = f"with w as {kind}({self._select(1, ())}) "
            self._relations = relations + ["w"] * 8
        source = self._from(self._pick(0, 1, 1, 2), self._pick(1, 2, 2, 3, 3, 4), ())
        scope = source.aliases
        tests = [self._condition(self._pick(0, 1, 1, 2), scope) for _ in range(self._pick(0, 1, 1))]
        if self._chance(0.6):
            tests.append(f"{self._column(scope)} {self._pick('=', '<')} {self._constant()}")
        if self._chance(0.15):
            tests.insert(0, self._telling(scope))
        self._relations = relations
        rest = f"from {source.text} where {' and '.join(tests) or 'true'}"
        values = [self._value(scope) for _ in range(3)]
        if self._chance(0.35):
            ending = f"order by {self._order()} limit {self._pick(1, 3, 20)}"
            return f"{head}select {', '.join(values)} {rest} {ending}"
        sums = ", ".join(f"count({each}), sum({each})" for each in values)
        return f"{head}select count(*), {sums} {rest}"

    def _target(self) -> tuple[str, Source, str]:
        """Return a table to be written or locked as ``t0``, what it joins, and by what."""
        source = self._from(1, self._pick(1, 1, 2), ())
        where = f"{self._link(1, ('t0',), source.aliases)} and t0.id < 30"
        return f"{self._pick(*_SMALL, *_LARGE, 'guarded')} t0", source, where

    def _locking(self) -> str:
        table, source, where = self._target()
        value = self._value(source.aliases)
        return f"select t0.id, {value} from {table}, {source.text} where {where} for update of t0"

    def _update(self) -> str:
        table, source, where = self._target()
        return f"update {table} set a = t0.a + 1 from {source.text} where {where} returning t0.*"

    def _delete(self) -> str:
        table, source, where = self._target()
        return f"delete from {table} using {source.text} where {where} returning t0.*"
