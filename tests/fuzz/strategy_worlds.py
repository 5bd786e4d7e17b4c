"""Schemas and statements for ``tests.fuzz.strategies``, with calls, locks and errors.

SQL leaves open how often a plan computes a condition of a join, or a column that nobody reads. So
effects stand only in *live* places, which every plan computes equally often:

* The statement is live. So is the column ``b`` of a live query, once for each of its rows.
* A query in FROM or WITH is live if a live query reads ``b`` in all its rows, and filters none
  that a planner could filter earlier. A LATERAL one follows a single input, and names it.
* A sub-query in a live expression is live. It names the first input of the query around it, whose
  columns no planner can replace by constants, or else it names nothing and runs once.
* Under ORDER BY and LIMIT, a volatile call and its arguments are computed after the sort.
* A LIMIT over an ordered input and a LATERAL query stops both. Nothing fails there.
"""

from dataclasses import dataclass
from typing import Final

from tests.fuzz.join_worlds import TWICE, JoinWorld, Scope, Source
from tests.fuzz.strategy_queries import LARGE, SMALL, Queries, production

_KEYED: Final = ("s0", "l0", "parted")
_OBJECTS: Final = (
    "create table calls (site int, value int)",
    "create sequence drawn",
    TWICE,
    (
        "create function note(int, int) returns int volatile language plpgsql"
        " as 'begin insert into calls values ($1, $2); return $2; end'"
    ),
    (
        "create function note_sql(int, int) returns int volatile language sql"
        " as 'insert into calls values ($1, $2) returning value'"
    ),
    # A planner may put the bodies of these two in the place of their calls.
    "create function relay(int, int) returns int volatile language sql as 'select note($1, $2)'",
    "create function doubled(int) returns int immutable language sql as 'select $1 + $1'",
    (
        "create function checked(int, int) returns int immutable language plpgsql"
        " as 'begin if $1 = $2 then raise ''poison''; end if; return $1; end'"
    ),
)


class StrategyWorld(JoinWorld):
    """One schema; the same seed and number make the same one."""

    def definitions(self) -> list[str]:
        """Return what makes it."""
        found = ["drop schema if exists strategies cascade", "create schema strategies"]
        found += ["set search_path = strategies", *_OBJECTS]
        for name in SMALL:
            found += self._table(name, self._pick(1, 4, 6, 9, 12, 12), is_keyed=name in _KEYED)
        for name in LARGE:
            found += self._table(name, self._pick(30, 60, 110), is_keyed=name in _KEYED)
        return found


@dataclass(frozen=True)
class Statement:
    """A statement, and what has to be looked at after it."""

    text: str
    decisions: tuple[str, ...]
    """Those that can be undone for a smaller statement."""
    has_guards: bool
    """It fails only if a plan computes an expression before its guard."""
    locked: tuple[str, ...]
    written: str
    meets_locks: bool
    """Another session holds some rows of the tables that the statement locks."""
    executions: int

    def __str__(self) -> str:
        notes = ["-- twice"] * (self.executions > 1)
        notes += ["-- rows with id % 4 = 1 are held"] * (self.meets_locks and bool(self.locked))
        return " ".join((f"{self.text};", *notes))


@dataclass(frozen=True)
class _Input:
    """FROM and WHERE of a live query."""

    text: str
    scope: Scope
    carried: str = ""
    """The live column of a query in FROM, which has to be read."""
    lock: str = ""


def statement_of(seed: int, name: str, undone: frozenset[str] = frozenset()) -> Statement:
    """Return the statement of a seed and a name."""
    return _Statements(seed, name, undone).statement()


class _Statements(Queries):
    def __init__(self, seed: int, name: str, undone: frozenset[str]) -> None:
        super().__init__(seed, name, undone)
        self._has_calls = self._chance(0.45)
        self._has_locks = self._chance(0.25)
        self._has_errors = self._chance(0.3) and not self.has_guards
        self._meets_locks = self._chance(0.3)
        self._locked: set[str] = set()
        self._written = ""
        self._sites = 0

    def statement(self) -> Statement:
        depth = self._pick(1, 1, 2, 2, 2)
        if self._chance(0.25):
            self._meets_locks = False
            text = self._pick(self._update, self._merge, self._upsert, self._other_write)(depth)
        else:
            text = self._live(depth, ())
        executions = 1 + (self._chance(0.05) and not self._written)
        locked = tuple(sorted(self._locked))
        return Statement(
            *(text, tuple(self.decisions), self.has_guards),
            *(locked, self._written, self._meets_locks, executions),
        )

    # Live expressions

    def _call(self, argument: str) -> str:
        self._sites += 1
        return self._pick(
            *[f"note({self._sites}, {argument})"] * 3,
            f"note_sql({self._sites}, {argument})",
            f"relay({self._sites}, {argument})",
            *[f"(nextval('drawn')::int * 0 + {argument})"] * 2,
        )

    @production
    def _effect(self, depth: int, scope: Scope, size: int = 2) -> str:
        """Return an expression for a live place."""
        if self._chance(0.4) and self._has_calls and size:
            return self._call(self._effect(depth, scope, size - 1))
        if self._chance(0.2) and size:
            one = self._effect(depth, scope, size - 1)
            match self._pick("case", "coalesce", "doubled", "sum"):
                case "case":
                    return f"case when {self._condition(0, scope)} then {one} else 0 end"
                case "coalesce":
                    return f"coalesce(nullif({self._column(scope)} % 3, 1), {one})"
                case "doubled":
                    return f"doubled({one})"
                case _:
                    return f"({one} + {self._effect(depth, scope, size - 1)})"
        if self._chance(0.7) and depth > 0:
            has_effects = self._has_calls or self._has_locks or self._has_errors
            if self._chance(0.7 if has_effects else 0.2):
                return self._live_scalar(depth - 1, scope)
            return self._scalar(depth, scope)
        if self._chance(0.7) and self._has_errors:
            return self._fails(self._column(scope[:1]))
        return self._value(scope)

    @production
    def _live_scalar(self, depth: int, scope: Scope) -> str:
        outer = () if self._chance(0.1) else scope[:1]
        match self._pick("row", "row", "row", "rows", "array", "exists"):
            case "rows":
                query = self._live(depth, outer)
                return f"(select {self._aggregate('b')} from ({query}) {self._alias()})"
            case "array":
                return f"cardinality(array({self._plain(depth, outer, ('b',))}))"
            case "exists" if self._has_locks and outer:
                return f"(exists (select {self._by_key(outer).text}))::int"
            case _:
                return f"({self._one_row(depth, outer, ('b',))})"

    # Inputs of live queries

    def _lock(self, alias: str) -> str:
        self._locked.add(self._tables[alias])
        strength = self._pick("update", "update", "no key update", "share", "key share")
        skips = self._chance(0.3) or self._meets_locks
        return f" for {strength} of {alias}{' skip locked' * skips}"

    def _simple_test(self, alias: str) -> str:
        """Return a condition that every plan tests where it reads the rows."""
        column = self._column((alias,))
        return self._pick(
            f"{column} < {self._pick(40, 20, 5)}", f"{column} % 3 <> 1", f"{column} > 2"
        )

    def _by_key(self, outer: Scope) -> _Input:
        """Return an input that locks at most one row."""
        table, scope = self._stored(self._written)
        where = f"{scope[0]}.id = {self._column(outer)}"
        return _Input(f"from {table} where {where}{self._lock(scope[0])}", scope)

    @production
    def _input(self, depth: int, outer: Scope, *, may_lock: bool = True) -> _Input:
        if self._chance(0.35) and depth > 0:
            return self._pick(self._lateral, self._lateral, self._nested)(depth - 1, outer)
        locks = self._chance(0.6) and self._has_locks and may_lock
        first = self._stored(self._written if locks else "")
        text, scope = first
        if self._chance(0.6 if self._has_system_columns else 0.2):
            other = self._from(max(depth - 1, 0), self._pick(1, 1, 1, 2), ())
            kind = self._pick("join", "left join", *["right join", "full join"] * (not locks))
            text += f" {kind} {other.text} on {self._link(0, scope, other.aliases)}"
            scope += other.aliases
        tests = [self._link(depth - 1, outer, first.aliases)] if outer else []
        if self._chance(0.15 if outer else 0.5):
            tests.append(self._simple_test(scope[0]))
        if self._chance(0.2):
            tests.append(self._condition(depth, scope))
        where = f" where {' and '.join(tests)}" * bool(tests)
        return _Input(f"from {text}{where}", scope, lock=self._lock(scope[0]) if locks else "")

    def _nested(self, depth: int, outer: Scope) -> _Input:
        alias = self._alias()
        return _Input(f"from ({self._live(depth, outer)}) {alias}", (alias,), f"{alias}.b")

    def _lateral(self, depth: int, outer: Scope) -> _Input:
        (table, left), alias = self._stored(), self._alias()
        query = self._live(depth, left)
        where = self._equality(outer, left) if outer else self._simple_test(left[0])
        is_outer = self._chance(0.4)
        if is_outer and (self._has_errors or self._has_locks):
            query = f"select * from ({query}) {alias} offset 0"  # Else b is computed at the scan.
        join = f"{'left ' * is_outer}join lateral ({query}) {alias} on true"
        return _Input(f"from {table} {join} where {where}", (*left, alias), f"{alias}.b")

    # Live queries

    def _b(self, depth: int, source: _Input) -> str:
        if not source.carried:
            return self._effect(depth, source.scope)
        if self._chance(0.4):
            return f"({source.carried} + {self._effect(max(depth - 1, 0), source.scope)})"
        return source.carried

    def _list(self, source: _Input, b: str, names: Scope) -> str:
        first = source.scope[:1]
        values = {"id": self._column(first), "a": self._column(first), "b": b}
        if self._chance(0.7) and len(source.scope) > 1:
            values["a"] = f"coalesce({self._value(source.scope[1:])}, -{values['a']})"
        return ", ".join(f"{values[name]} {name}" for name in names)

    @production
    def _live(self, depth: int, outer: Scope) -> str:
        """Return a live query with the three columns."""
        shapes = [self._plain] * 6 + [self._first_rows] * 3 + [self._totals, self._grouped]
        if depth > 0:
            shapes += [self._live_with, self._live_with, self._union]
            shapes += [self._stopped] * (2 * (self._has_locks or self._has_calls))
        return self._pick(*shapes)(depth, outer, ("id", "a", "b"))

    def _one_row(self, depth: int, outer: Scope, names: Scope) -> str:
        if self._chance(0.3):
            return self._first_rows(depth, outer, names, 1)
        if self._chance(0.4) and self._has_locks and outer:
            source = self._by_key(outer)
            return f"select {self._list(source, self._b(depth, source), names)} {source.text}"
        return self._totals(depth, outer, names)

    def _plain(self, depth: int, outer: Scope, names: Scope) -> str:
        source = self._input(depth, outer)
        columns = self._list(source, self._b(depth, source), names)
        return f"select {columns} {source.text}{source.lock}"

    def _totals(self, depth: int, outer: Scope, names: Scope) -> str:
        source = self._input(depth, outer, may_lock=False)
        values = {"id": f"max({self._column(source.scope)})", "a": "count(*)::int"}
        values["b"] = self._aggregate(self._b(depth, source))
        return f"select {', '.join(f'{values[name]} {name}' for name in names)} {source.text}"

    def _grouped(self, depth: int, outer: Scope, _: Scope) -> str:
        source = self._input(depth, outer, may_lock=False)
        key, b = self._column(source.scope), self._b(depth, source)
        return self._pick(
            f"select {key} id, count(*)::int a, {self._aggregate(b)} b {source.text} group by 1",
            f"select distinct {key} id, {self._column(source.scope)} a, {b} b {source.text}",
            f"select {key} id, {key} a, max({b}) over (partition by {key}) b {source.text}",
        )

    def _first_rows(self, depth: int, outer: Scope, names: Scope, count: int = 0) -> str:
        """Return a query with ORDER BY and LIMIT, in whose order only equal rows tie."""
        source = self._input(depth, outer)
        keys = [f"{source.carried} + 0"] * bool(source.carried)  # No input has this order.
        keys.append(self._column(source.scope) + self._pick("", " desc"))
        for alias in source.scope:
            keys += [
                f"{alias}.{name}" for name in ("id", "a", "b")[: 1 if alias in self._tables else 3]
            ]
        b = self._value(source.scope)
        if self._chance(0.8) and self._has_calls:
            b = self._call(self._effect(depth, source.scope, 1))
        limit = f"limit {count or self._pick(1, 3, 10)}{' offset 1' * self._chance(0.15)}"
        ending = f"order by {', '.join(keys)} {limit}{source.lock}"
        return f"select {self._list(source, b, names)} {source.text} {ending}"

    def _stopped(self, depth: int, outer: Scope, names: Scope) -> str:
        """Return a LIMIT that stops a LATERAL query before the rows on its left end."""
        had_errors, self._has_errors = self._has_errors, False
        left, right = self._alias(), self._alias()
        table, own = self._stored()
        where = f" where {self._equality(outer, own)}" if outer else ""
        order = f"{self._column(own)}, {own[0]}.id"
        rows = f"select * from {table}{where} order by {order} limit {self._pick(10, 30)}"
        if self._chance(0.3):
            query = self._first_rows(depth - 1, (left,), names)
        else:
            query = self._one_row(depth - 1, (left,), names)
        self._has_errors = had_errors
        join = f"{self._pick('', '', 'left ')}join lateral ({query}) {right} on true"
        columns = f"{left}.id, {right}.a, {right}.b"
        return f"select {columns} from ({rows}) {left} {join} limit {self._pick(2, 1, 5)}"

    def _union(self, depth: int, outer: Scope, _: Scope) -> str:
        one, other = self._live(depth - 1, outer), self._live(depth - 1, outer)
        return f"({one}) union {self._pick('all', 'all', 'distinct')} ({other})"

    def _live_with(self, depth: int, outer: Scope, names: Scope) -> str:
        """Return a query that reads all rows of a live WITH query, which others may read too."""
        query = self._live(depth - 1, outer)
        if self._chance(0.3):
            name, head = self._recursion(query, lambda last: self._one_row(0, last, names))
        else:
            name = f"w{self._alias()}"
            head = f"with {name} as materialized ({query})"
        alias = self._alias()
        with self._with((name, head)):
            where = f" where {self._simple_test(alias)}" * self._chance(0.3)
            source = _Input(f"from {name} {alias}{where}", (alias,))
            columns = self._list(source, f"({alias}.b + {self._b(depth - 1, source)})", names)
        return f"{head} select {columns} {source.text}"

    # Writes

    def _target_of(self, *tables: str) -> str:
        self._written = self._pick(*tables)
        self._large_leaves += self._written in LARGE
        self._locked.add(self._written)
        return f"{self._written} as t0"

    @production
    def _assignments(self, depth: int, scope: Scope) -> str:
        match self._pick("one", "two", "query", "query", "query", "query"):
            case "one":
                return f"a = {self._effect(depth, scope)}"
            case "two":
                return f"(a, b) = ({self._effect(depth, scope)}, {self._effect(0, scope)})"
            case _:
                outer = () if self._chance(0.15) else (self._pick(*scope),)
                columns = self._pick("a, b", "b, a")
                return f"({columns}) = ({self._one_row(depth - 1, outer, ('a', 'b'))})"

    def _new_rows(self) -> Source:
        """Return rows with distinct keys, of which the target has some."""
        table, (own,) = self._stored()
        key, alias = f"{own}.id * {self._pick(1, 2, 7)}", self._alias()
        rows = f"select {key} id, {own}.a, {own}.b from {table} where {own}.id < 25"
        return Source(f"({rows}) {alias}", (alias,))

    def _where(self, depth: int) -> str:
        where = self._simple_test("t0")
        return where + (f" and {self._condition(depth, ('t0',))}" if self._chance(0.3) else "")

    def _returning(self) -> str:
        return f" returning t0.id, {self._effect(1, ('t0',))} b" if self._chance(0.3) else ""

    def _update(self, depth: int) -> str:
        target = self._target_of(*SMALL, *LARGE)
        scope, source, where = ("t0",), "", self._where(depth - 1)
        if self._chance(0.25):
            rows = self._new_rows()
            scope, source = scope + rows.aliases, f" from {rows.text}"
            where += f" and t0.id = {scope[1]}.id"
        assignments = self._assignments(depth, scope)
        return f"update {target} set {assignments}{source} where {where}{self._returning()}"

    def _merge(self, depth: int) -> str:
        target, (rows, new) = self._target_of(*SMALL, *LARGE), self._new_rows()
        scope = ("t0", *new)
        text = f"merge into {target} using {rows} on t0.id = {new[0]}.id"
        if self._chance(0.3):
            # With two row assignments from sub-queries, PostgreSQL stores zeros for the first.
            action = self._pick("delete", "do nothing", f"update set a = {self._effect(1, scope)}")
            text += f" when matched and {self._condition(0, scope)} then {action}"
        text += f" when matched then update set {self._assignments(depth, scope)}"
        if self._chance(0.5):
            values = f"{new[0]}.id, {self._effect(depth - 1, new)}, 0"
            text += f" when not matched then insert values ({values})"
        return text

    def _upsert(self, depth: int) -> str:
        target, (rows, new) = self._target_of(*_KEYED), self._new_rows()
        scope = ("t0", "excluded")
        where = f" where {self._condition(0, scope)}" * self._chance(0.3)
        return (
            f"insert into {target} select id, a, {self._effect(0, new)} from {rows} on conflict"
            f" (id) do update set {self._assignments(depth, scope)}{where}{self._returning()}"
        )

    def _other_write(self, depth: int) -> str:
        match self._pick("delete", "insert", "with"):
            case "delete":
                target = self._target_of(*SMALL, *LARGE)
                return f"delete from {target} where {self._where(depth)}{self._returning()}"
            case "insert":
                target, query = self._target_of(*SMALL, *LARGE), self._live(depth, ())
                key = "1000 + row_number() over (order by id, a, b)"
                return f"insert into {target} select {key}, a, b from ({query}) {self._alias()}"
            case _:
                write = self._pick(self._update, self._upsert)(depth).partition(" returning ")[0]
                return f"with done as ({write} returning t0.*) select * from done limit 0"
