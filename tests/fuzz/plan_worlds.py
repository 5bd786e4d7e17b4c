"""Random schemas, and the queries that applications ask of them (``tests.fuzz.plans``).

All tables have the same columns, each of some type of its family, and some of the usual indexes.
The times lie around a change of the clocks in the world's time zone.
"""

import random
import re
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from itertools import pairwise
from typing import Final

ROWS: Final = 3000
ROLE: Final = "plan_reader"
TABLES: Final = ("a", "b", "guarded", "parted")
_GROUPS: Final = 300
_FAMILIES: Final = {
    "id": ("int4", "int8"),
    "ref": ("int2", "int4", "int8"),
    "grp": ("int2", "int4", "int8"),
    "at": ("date", "timestamp", "timestamptz"),
    "score": ("float4", "float8"),
    "code": ("text", "varchar", "name", "char(8)"),
}
_INDEXES: Final = ("ref", "at", "at, id", "at desc", "grp, at", "grp, id", "score", "code")
_CHANGES: Final = (
    ("UTC", "2021-03-14"),
    ("Asia/Kolkata", "2021-03-14"),
    ("America/New_York", "2021-03-14 02:00"),
    ("America/New_York", "2021-11-07 02:00"),
    ("America/Sao_Paulo", "2018-11-04"),
    ("Pacific/Apia", "2011-12-30"),
)
"""Zones, and when they skip or repeat an hour, a midnight or a whole day."""
_EDGES: Final = {
    "int2": ("32767", "-32768"),
    "int4": ("2147483647", "-2147483648"),
    "int8": ("9223372036854775807", "-9223372036854775808", "4294967297"),
    "date": ("infinity", "-infinity", "5874897-12-31", "294277-01-01", "4714-11-24 BC"),
    "timestamp": ("infinity", "-infinity", "294276-12-31 23:59:59", "4714-11-24 00:00 BC"),
    "timestamptz": ("infinity", "-infinity", "294276-12-31 23:59:59Z", "4714-11-24 00:00Z BC"),
    "float4": ("NaN", "Infinity", "-0"),
    "float8": ("NaN", "-Infinity", "1e300"),
}
_EXECUTIONS: Final = 2
_Drawn = Callable[[], str | None]


@dataclass(frozen=True)
class PlanQuery:
    """One execution. ``kind`` names the shape, and the forms of the conditions."""

    kind: str
    text: str
    values: tuple[str | None, ...]
    is_prepared: bool
    is_ordered: bool

    @property
    def with_literals(self) -> str:
        """The text with the values in it."""

        def literal(found: re.Match[str]) -> str:
            value = self.values[int(found[1]) - 1]
            return "null" if value is None else f"'{value}'"

        return re.sub(r"\$(\d+)", literal, self.text)


@dataclass
class _Draft:
    """What a query is made of while it is written."""

    parameters: list[_Drawn] = field(default_factory=list)
    forms: list[str] = field(default_factory=list)
    place: int = 0
    """The row near which the values of one execution lie."""


class PlanWorld:
    """A schema with its rows, and as many queries as are asked for."""

    def __init__(self, seed: int, number: int) -> None:
        self._rng = rng = random.Random(f"plans {seed} {number}")
        self.zone, change = rng.choice(_CHANGES)
        self._change = datetime.fromisoformat(change)
        self._minutes = rng.choice((30, 30, 360))
        self._types = {
            table: {column: rng.choice(family) for column, family in _FAMILIES.items()}
            for table in TABLES
        }
        self._draft = _Draft()

    # The schema.

    def definitions(self) -> list[str]:
        """Return the statements that make the schema anew, and fill it."""
        found = [
            "reset role",
            "set timezone = 'UTC'",
            "drop schema if exists plans cascade",
            f"drop role if exists {ROLE}",
            f"create role {ROLE}",
            "create schema plans",
            "set search_path = plans",
        ]
        for table in TABLES:
            found += self._table(table)
        columns = ", ".join(_FAMILIES)
        return [
            *found,
            "alter table guarded enable row level security",
            "create policy some_rows on guarded using (note <> 3)",
            f"create view plain as select {columns}, note from a where note <> 3",
            "create view barrier with (security_barrier) as select * from b where note <> 3",
            "create view twice as select * from a where note < 5"
            " union all select * from a where note >= 5",
            "create view totals as select grp, count(*) as n, max(id) as top from b group by grp",
            "create view ranked as select *, rank() over (partition by grp order by id) as n from a",
            f"grant usage on schema plans to {ROLE}",
            f"grant all on all tables in schema plans to {ROLE}",
            *(f"analyze {table}" for table in TABLES),
            f"set timezone = '{self.zone}'",
            f"set role {ROLE}",
        ]

    def _table(self, table: str) -> list[str]:
        rng, types, found, columns = self._rng, self._types[table], [], []
        for column, name in types.items():
            is_domain = rng.random() < 0.15
            if is_domain:
                found.append(f"create domain {table}_{column} as {name}")
            columns.append(f"{column} {f'{table}_{column}' if is_domain else name}")
        head = f"create table {table} ({', '.join(columns)}, note int4"
        if table == "parted":
            found.append(f"{head}) partition by range (at)")
            ends = ["minvalue", *(f"'{self._time(n)}'" for n in range(250, ROWS, 250)), "maxvalue"]
            found += (
                f"create table parted_{n} partition of parted for values from ({low}) to ({high})"
                for n, (low, high) in enumerate(pairwise(ends))
            )
            found.append("create table parted_rest partition of parted default")
        else:
            found.append(f"{head}, primary key (id))")
        at = f"timestamp '{self._time(0)}' + n * interval '{self._minutes} minutes'"
        found.append(
            f"insert into {table} select n, nullif(n * 7 % {ROWS}, 14), n % {_GROUPS}, {at},"
            f" n / 10.0, 'c' || n + 10000, n % 11 from generate_series(1, {ROWS}) n"
        )
        odd = (*_EDGES[types["at"]], None)
        rows = (f"({-n}, 0, {f'{each!r}' if each else 'null'}, 0)" for n, each in enumerate(odd))
        found.append(f"insert into {table} (id, grp, at, note) values {', '.join(rows)}")
        keys = rng.sample(_INDEXES, 1 if table == "parted" else 5)
        return found + [f"create index on {table} ({each})" for each in keys]

    def _time(self, row: int) -> datetime:
        return self._change + timedelta(minutes=self._minutes * (row - ROWS // 2))

    # Values.

    def _value(self, column: str, name: str, row: int) -> str:
        rng = self._rng
        if name in _EDGES and rng.random() < 0.05:
            return rng.choice(_EDGES[name])
        if column == "at":
            moment = self._time(row) + timedelta(minutes=rng.choice((0, 0, 0, 7)))
            if name == "date":
                return str(moment.date())
            moment = moment.replace(hour=0, minute=0) if rng.random() < 0.2 else moment
            return f"{moment}{rng.choice(('', 'Z')) if name == 'timestamptz' else ''}"
        return {"grp": str(row % _GROUPS), "score": str(row / 10), "code": f"c{row + 10000}"}.get(
            column, str(row)
        )

    def _parameter(
        self, column: str, *, offset: int = 0, name: str = "", is_optional: bool = False
    ) -> str:
        """Return a parameter of some type of a column's family."""
        draft, rng = self._draft, self._rng
        name = name or rng.choice(_FAMILIES[column])

        def draw() -> str | None:
            is_null = rng.random() < (0.4 if is_optional else 0.01)
            return None if is_null else self._value(column, name, draft.place + offset)

        draft.parameters.append(draw)
        return f"${len(draft.parameters)}::{name}"

    # Conditions.

    def _condition(self, alias: str, columns: tuple[str, ...] = tuple(_FAMILIES)) -> str:
        """Return a condition that leaves few rows, as a rule."""
        forms = (self._equal, self._range, self._list, self._row, self._optional, self._either)
        form = self._rng.choice(forms)
        column = self._rng.choice((*columns, *(each for each in columns if each == "at")))
        self._draft.forms.append(f"{form.__name__[1:]}({column})")
        return form(alias, column)

    def _equal(self, alias: str, column: str) -> str:
        sides = [f"{alias}.{column}", self._parameter(column)]
        self._rng.shuffle(sides)
        return " = ".join(sides)

    def _range(self, alias: str, column: str) -> str:
        low, high = self._parameter(column), self._parameter(column, offset=self._rng.randrange(9))
        above, below = self._rng.choice((">", ">=")), self._rng.choice(("<", "<="))
        own = f"{alias}.{column}"
        return self._rng.choice(
            (f"{own} between {low} and {high}", f"{own} {above} {low} and {own} {below} {high}")
        )

    def _list(self, alias: str, column: str) -> str:
        name = self._rng.choice(_FAMILIES[column])
        count = self._rng.choice((2, 3, 12))
        values = ", ".join(self._parameter(column, offset=n, name=name) for n in range(count))
        return f"{alias}.{column} " + self._rng.choice(
            (f"in ({values})", f"= any(array[{values}])")
        )

    def _row(self, alias: str, column: str) -> str:
        own = f"({alias}.{column}, {alias}.id)"
        low = f"({self._parameter(column)}, {self._parameter('id')})"
        high = f"({self._parameter(column, offset=5)}, {self._parameter('id', offset=5)})"
        return f"{own} {self._rng.choice(('>', '>='))} {low} and {own} < {high}"

    def _optional(self, alias: str, column: str) -> str:
        parts = []
        for each in (column, *self._rng.sample(list(_FAMILIES), self._rng.randrange(3))):
            own, value = f"{alias}.{each}", self._parameter(each, is_optional=True)
            forms = (
                f"({value} is null or {own} = {value})",
                f"({own} = {value} or {value} is null)",
                f"{own} = coalesce({value}, {own})",
                f"case when {value} is null then true else {own} = {value} end",
                f"case {value} is not null when true then {own} = {value} else true end",
                f"({value} is not null and {own} = {value} or {value} is null and {alias}.id = 7)",
            )
            parts.append(self._rng.choice(forms))
        return " and ".join(parts)

    def _either(self, alias: str, column: str) -> str:
        other = self._rng.choice(list(_FAMILIES))
        value = self._parameter(other, offset=3, is_optional=True)
        return f"({self._equal(alias, column)} or {alias}.{other} = {value})"

    # Shapes.

    def _source(self) -> str:
        source = self._rng.choice((*TABLES, "a", "b", "plain", "barrier", "twice"))
        self._draft.forms.append(source)
        return source

    def _link(self) -> str:
        """Return an equality between the rows ``x`` and ``y``."""
        one, other = self._rng.choice(
            (
                ("ref", "id"),
                ("id", "ref"),
                ("id", "id"),
                ("at", "at"),
                ("code",) * 2,
                ("score",) * 2,
            )
        )
        self._draft.forms.append(f"{one}={other}")
        return self._rng.choice((f"x.{one} = y.{other}", f"y.{other} = x.{one}"))

    def _scan(self) -> str:
        output = self._rng.choice(("x.id, x.note", "x.id", "count(*), max(x.note)"))
        return f"select {output} from {self._source()} x where {self._condition('x')}"

    def _join(self) -> str:
        kind = self._rng.choice(("join", "join", "left join"))
        tables = f"{self._source()} x {kind} {self._source()} y on {self._link()}"
        return f"select x.id, y.id, y.note from {tables} where {self._condition('x')}"

    def _chain(self) -> str:
        tables = f"{self._source()} x join {self._source()} y on {self._link()}"
        tables += f" join {self._source()} z on z.id = y.ref"
        return f"select x.id, y.id, z.note from {tables} where {self._condition('x')}"

    def _in_subquery(self) -> str:
        other, own = sorted(self._link().split(" = "))
        inner = f"select {other} from {self._source()} x where {self._condition('x')}"
        return f"select y.id, y.note from {self._source()} y where {own} in ({inner})"

    def _in_table(self) -> str:
        own, other = sorted(self._link().split(" = "))
        test = f"{own} in (select {other} from {self._source()} y)"
        return f"select x.id from {self._source()} x where {self._condition('x')} and {test}"

    def _exists(self) -> str:
        inner = f"select from {self._source()} y where {self._link()}"
        test = f"{self._rng.choice(('', 'not '))}exists ({inner})"
        return f"select x.id from {self._source()} x where {self._condition('x')} and {test}"

    def _exists_selective(self) -> str:
        inner = f"select from {self._source()} x where {self._link()} and {self._condition('x')}"
        return f"select y.id from {self._source()} y where exists ({inner})"

    def _scalar(self) -> str:
        inner = f"select max(y.note) from {self._source()} y where {self._link()}"
        return f"select x.id, ({inner}) from {self._source()} x where {self._range('x', 'id')}"

    def _update_from(self) -> str:
        column = self._rng.choice(("id", "id", "ref", "at", "code"))
        name = self._rng.choice(_FAMILIES[column])
        rows = ", ".join(f"({self._parameter(column, offset=n, name=name)})" for n in range(3))
        table = self._rng.choice(TABLES)
        self._draft.forms += (table, column)
        start = self._rng.choice(
            (f"update {table} x set note = 1 from", f"delete from {table} x using")
        )
        return f"{start} (values {rows}) v where x.{column} = v.column1 returning x.id"

    def _grouped(self) -> str:
        view = self._rng.choice(("totals", "ranked"))
        self._draft.forms.append(view)
        test = self._rng.choice((self._equal, self._range, self._list))("x", "grp")
        if self._rng.random() < 0.5:
            return f"select x.grp, x.n from {view} x where {test}"
        tables = f"{self._source()} x join {view} y on y.grp = x.grp"
        return f"select x.id, y.n from {tables} where {test}"

    def _window(self) -> str:
        call = "sum(x.note) over (partition by x.grp order by x.id)"
        return f"select x.id, {call} from {self._source()} x where {self._condition('x')}"

    def _page(self) -> str:
        column = self._rng.choice(("at", "grp", "id", "score"))
        self._draft.forms.append(column)
        comparison, way = self._rng.choice(((">", ""), ("<", " desc")))
        after = (
            f"(x.{column}, x.id) {comparison} ({self._parameter(column)}, {self._parameter('id')})"
        )
        order = f"x.{column}{way}, x.id{way}"
        return (
            f"select x.id, x.note from {self._source()} x where {after} order by {order} limit 20"
        )

    def _first(self) -> str:
        output, tables = "x.id", f"{self._source()} x"
        if self._rng.random() < 0.3:
            output = "x.id, row_number() over (order by x.id)"
        elif self._rng.random() < 0.5:
            output, tables = "x.id, y.note", f"{tables} join b y on y.id = x.ref"
        self._draft.forms.append(output)
        return f"select {output} from {tables} order by x.id limit 10"

    def _band(self) -> str:
        link = self._rng.choice(
            ("y.id between x.ref and x.ref + 2", "y.id = any(array[x.ref, x.grp])")
        )
        tables = f"{self._source()} x join {self._source()} y on {link}"
        return f"select x.id, y.id from {tables} where {self._range('x', 'id')}"

    def queries(self) -> list[PlanQuery]:
        """Return some executions of one more query."""
        rng, self._draft = self._rng, _Draft()
        shapes = (
            *(self._scan,) * 6,
            *(self._join, self._join, self._chain, self._in_subquery, self._exists),
            self._in_table,
            *(self._exists_selective, self._scalar, self._update_from, self._grouped),
            *(self._window, self._page, self._first, self._band),
        )
        shape = rng.choice(shapes)
        text, is_prepared, found = shape(), rng.random() < 0.6, []
        kind = " ".join((shape.__name__[1:], *self._draft.forms))
        for _ in range(_EXECUTIONS if self._draft.parameters else 1):
            is_near = rng.random() < 0.5
            self._draft.place = (
                ROWS // 2 + rng.randrange(-30, 30) if is_near else rng.randrange(ROWS)
            )
            values = tuple(draw() for draw in self._draft.parameters)
            found.append(PlanQuery(kind, text, values, is_prepared, " limit " in text))
        return found
