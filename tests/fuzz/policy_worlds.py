"""Random tables, roles and policies, and statements that meet them.

Every row has a ``secret`` of its own, which the functions ``leak`` and ``peek`` tell in a notice.
"""

from dataclasses import dataclass
from random import Random
from typing import Any, Final

ROLES: Final = ("fz_owner", "fz_ann", "fz_bob", "fz_cy", "fz_auditor", "fz_staff")
MAKE_ROLES: Final = (
    "create role fz_staff",
    "create role fz_owner",
    "create role fz_ann",
    "create role fz_bob in role fz_staff",
    "create role fz_cy noinherit in role fz_staff",
    "create role fz_auditor bypassrls",
)
TABLES: Final = ("t0", "t1", "t2")
_IDS: Final = 14
_USERS: Final = ("fz_ann", "fz_ann", "fz_bob", "fz_bob", "fz_cy", "fz_owner", "fz_auditor")
_COLUMNS: Final = "id int not null, tenant int, who text, level int check (level < 9), secret text"
_TELLING: Final = "language plpgsql as 'begin raise notice ''saw %'', $1; return true; end'"
_FUNCTIONS: Final = (
    f"create function leak(text) returns bool cost 0.00001 {_TELLING}",
    f"create function peek(text) returns bool immutable strict cost 0.00001 {_TELLING}",
    "create function tells(text, text) returns bool immutable cost 0.00001 " + _TELLING,
    "create operator === (leftarg = text, rightarg = text, function = tells)",
    (
        "create function my_tenant() returns int stable language sql "
        "as 'select current_setting(''app.tenant'')::int'"
    ),
    (
        "create function our_tenant() returns int stable language plpgsql security definer "
        "as 'begin return current_setting(''app.tenant''); end'"
    ),
)


@dataclass(frozen=True, slots=True)
class Query:
    """A statement, with what it reads; ``is_single``: no order of rows decides on its error."""

    text: str
    sources: tuple[str, ...]
    writes: bool = False
    is_single: bool = False
    parameters: tuple[int, ...] = ()


class World:
    """One schema; the same seed and number make the same one."""

    def __init__(self, seed: int, number: int) -> None:
        self.random = Random(f"{seed}/{number}")
        self._policies: list[tuple[str, str]] = []
        self._policy_count = 0
        self._keys: dict[str, str] = {}
        self._views: dict[str, str] = {}
        self._asked: list[Query] = []
        shard = "alter table {} set (distribute_by = 'tenant NULL')"
        self.sharding = [shard.format(table) for table in TABLES if number % 2]
        """What only the node runs, after the definitions."""

    def definitions(self) -> list[str]:
        """Return what a superuser runs to make it."""
        found = [
            "drop schema if exists w cascade",
            "create schema w",
            "grant all on schema w to public",
            "set search_path = w",
            "set app.tenant = 1",
            *_FUNCTIONS,
        ]
        for table in TABLES:
            found += self._table(table)
        for table in TABLES:
            found += [self._policy(table) for _ in range(self._pick(0, 1, 2, 2, 3, 4, 5))]
            found += self._around(table)
        return found

    def session(self) -> list[str]:
        """Return what sets the role and its variables, at times after a change of definitions."""
        found = ["reset role"]
        if self._chance(0.25):
            found.append(self._change())
        return [
            *found,
            f"set role {self._pick(*_USERS)}",
            f"set app.tenant = {self._number(3)}",
            f"set row_security = {'off' if self._chance(0.04) else 'on'}",
        ]

    def query(self) -> Query:
        """Return a statement; often one that was asked before, whose plan may be kept."""
        if self._asked and self._chance(0.3):
            return self.random.choice(self._asked)
        make = self._pick(self._read, self._read, self._join, self._write, self._write, self._point)
        self._asked.append(make())
        return self._asked[-1]

    def _pick(self, *choices: Any) -> Any:
        return self.random.choice(choices)

    def _chance(self, share: float) -> bool:
        return self.random.random() < share

    def _number(self, limit: int) -> int:
        return self.random.randrange(limit)

    # Definitions

    def _tenant(self, table: str) -> str:
        is_null = "tenant" not in self._keys[table] and self._chance(0.2)
        return "null" if is_null else str(self._number(3))

    def _table(self, name: str) -> list[str]:
        key = self._keys[name] = self._pick("id", "id", "tenant, id", "")
        columns = _COLUMNS + (f", primary key ({key})" if key else "")
        kind = self._pick("plain", "plain", "plain", "partitioned", "inherited")
        found = [f"create table {name} ({columns})"]
        if kind == "partitioned":
            found = [
                f"{found[0]} partition by range (id)",
                f"create table {name}_low partition of {name} for values from (minvalue) to (6)",
                f"create table {name}_high partition of {name} default",
            ]
        rows = [
            f"({n}, {self._tenant(name)}, {self._who()}, {self._level()}, '{name}:{n}')"
            for n in range(_IDS - 2)
        ]
        if kind == "inherited":
            found.append(f"create table {name}_heir (more int) inherits ({name})")
            found.append(f"insert into {name}_heir values {', '.join(rows[8:])}")
            found.append(f"alter table {name}_heir enable row level security")
            rows = rows[:8]
        found.append(f"insert into {name} values {', '.join(rows)}")
        for keys in ("tenant", "who, level", "secret"):
            found += [f"create index on {name} ({keys})"] * self._chance(0.35)
        found += [f"analyze {name}"] * self._chance(0.5)
        found.append(f"alter table {name} owner to fz_owner")
        found += [f"alter table {name} enable row level security"] * self._chance(0.9)
        found += [f"alter table {name} force row level security"] * self._chance(0.4)
        if self._chance(0.8):
            return [*found, f"grant all on {name} to public"]
        some = "id, tenant, secret" + self._pick("", ", level", ", who")
        return [
            *found,
            f"grant select ({some}), update (level, secret), insert, delete on {name} to public",
            f"grant all on {name} to fz_staff",
        ]

    def _around(self, table: str) -> list[str]:
        """Return a view and functions that read a table."""
        option = self._pick("security_invoker", "security_barrier", "security_barrier = false")
        where = " where level is distinct from 1" * (option == "security_barrier")
        view = self._views[table] = f"v{table}"
        rights = self._pick("", "security definer")
        return [
            f"create view {view} with ({option}) as select * from {table}{where}",
            f"alter view {view} owner to {self._pick(*_USERS)}",
            f"grant all on {view} to public",
            (
                f"create function f{table}() returns setof {table} stable {rights} language sql "
                f"as 'select * from w.{table}'"
            ),
            f"alter function f{table} owner to {self._pick(*_USERS)}",
        ]

    def _who(self) -> str:
        return str(self._pick("'fz_ann'", "'fz_bob'", "'fz_cy'", "'fz_owner'", "null"))

    def _level(self) -> str:
        return str(self._pick(0, 1, 2, 3, 4, "null"))

    def _policy(self, table: str) -> str:
        self._policy_count += 1
        name = f"p{self._number(10)}_{self._policy_count}"
        self._policies.append((name, table))
        command = self._pick("all", "all", "all", "select", "select", "insert", "update", "delete")
        kind = "restrictive" if self._chance(0.25) else "permissive"
        roles = "public" if self._chance(0.7) else ", ".join(self.random.sample(ROLES, 2))
        text = f"create policy {name} on {table} as {kind} for {command} to {roles}"
        if command != "insert" and self._chance(0.95):
            text += f" using ({self._rule(table)})"
        if command == "insert" or (command in ("all", "update") and self._chance(0.4)):
            text += f" with check ({self._rule(table)})"
        return text

    def _rule(self, table: str, depth: int = 0) -> str:
        if depth < 2 and self._chance(0.25):
            word = self._pick("and", "or", "or")
            return f"({self._rule(table, depth + 1)} {word} {self._rule(table, depth + 1)})"
        later = TABLES[TABLES.index(table) + 1 :]
        if (later and self._chance(0.3)) or self._chance(0.01):
            other = self._pick(*later) if later and self._chance(0.95) else self._pick(*TABLES)
            return str(
                self._pick(
                    f"id in (select o.id + 1 from {other} o)",
                    f"exists (select from {other} o where o.id = {table}.id)",
                    f"not exists (select from {other} o where o.id = {table}.level)",
                    f"level <= (select max(o.tenant) + 1 from {other} o)",
                )
            )
        return str(
            self._pick(
                "tenant = current_setting('app.tenant')::int",
                "tenant = my_tenant()",
                "tenant = our_tenant()",
                "tenant = our_tenant() or tenant is null",
                "tenant <> (select my_tenant())",
                "who = current_user",
                "who is distinct from current_user",
                f"level < {self._number(5) + 1}",
                f"id % {self._number(3) + 2} <> 0",
                "pg_has_role('fz_staff', 'usage')",
                "secret not like '%1'",
                "true",
            )
        )

    def _change(self) -> str:
        table = self._pick(*TABLES)
        if self._policies and self._chance(0.3):
            name, table = self._policies.pop(self._number(len(self._policies)))
            return f"drop policy {name} on {table}"
        if self._policies and self._chance(0.2):
            name, table = self._pick(*self._policies)
            return f"alter policy {name} on {table} to {self._pick('public', *ROLES)}"
        if self._chance(0.4):
            return self._policy(table)
        switch = self._pick("enable", "enable", "disable", "force", "no force")
        return str(
            self._pick(
                f"alter table {table} {switch} row level security",
                "grant fz_staff to fz_ann",
                "revoke fz_staff from fz_ann",
                f"alter role fz_cy {self._pick('inherit', 'noinherit')}",
                f"alter role fz_bob {self._pick('bypassrls', 'nobypassrls', 'nobypassrls')}",
            )
        )

    # Statements

    def _source(self) -> str:
        table = self._pick(*TABLES)
        return str(self._pick(table, table, table, table, self._views[table], f"f{table}()"))

    def _test(self, row: str, depth: int = 0) -> str:
        if depth < 2 and self._chance(0.4):
            word = self._pick("and", "and", "or")
            return f"({self._test(row, depth + 1)} {word} {self._test(row, depth + 1)})"
        return str(
            self._pick(
                f"leak({row}.secret)",
                f"peek({row}.secret)",
                f"{row}.secret === 'x'",
                f"exists (select where peek({row}.secret))",
                f"100 / ({row}.id - {self._number(_IDS)}) <> 0",
                f"{row}.id = {self._number(_IDS)}",
                f"{row}.id > {self._number(_IDS)}",
                f"{row}.id in (1, 2, {self._number(_IDS)})",
                f"{row}.tenant = {self._number(3)}",
                f"{row}.level is not null",
                f"{row}.who = {self._who()}",
                f"{row}.secret like 't%'",
            )
        )

    def _read(self) -> Query:
        source, test = self._source(), self._test("a")
        rows = f"from {source} a where {test}"
        text = self._pick(
            f"select * {rows}",
            f"select a.id, a.secret {rows}",
            f"select a from {source} a",
            f"select count(*), min(a.id), max(a.secret) {rows}",
            f"select count(*) from {source}",
            f"select max(id) from {source}",
            f"select a.tenant, count(*) from {source} a group by 1 having peek(max(a.secret))",
            f"select a.secret, a.id {rows} order by a.id desc, 1 limit 3",
            f"select a.secret from {source} a order by peek(a.secret), a.secret limit 2",
            f"select a.secret {rows} for {self._pick('update', 'share')}",
            f"select * from (select a.*, rank() over (order by id) from {source} a) a where {test}",
            f"with a as (select * from {source}) select a.id from a where {test}",
            f"select * from (table {TABLES[0]} union all select * from {source}) a where {test}",
            f"copy (select a.secret {rows}) to stdout",
        )
        return Query(text, (source, TABLES[0]) if "union" in text else (source,))

    def _join(self) -> Query:
        one, other = self._source(), self._source()
        link = self._pick("a.id = b.id", "a.level = b.id", "a.tenant = b.tenant and a.id = b.id")
        both = f"{link} and {self._test('b')}"
        where = self._test(self._pick("a", "b"))
        text = self._pick(
            f"select a.secret, b.secret from {one} a join {other} b on {both} where {where}",
            f"select a.secret, b.secret from {one} a left join {other} b on {both} where {where}",
            f"select a.secret, b.secret from {one} a full join {other} b on {link} where {where}",
            f"select a.id from {one} a join {other} b on {link} and b.secret === a.secret",
            f"select a.secret from {one} a where exists (select from {other} b where {both})",
            f"select a.secret from {one} a where not exists (select from {other} b where {both})",
            f"select a.id from {one} a where a.id in (select b.id from {other} b where {where})",
            f"select a.id, (select max(b.secret) from {other} b where {both}) from {one} a",
            f"select b.* from {one} a, lateral (select b.secret from {other} b where {both}) b",
        )
        return Query(text, (one, other))

    def _row(self, table: str) -> str:
        number = self._number(_IDS + 4)
        level = self._pick(self._level(), self._level(), self._level(), self._level(), 9)
        return f"{number}, {self._tenant(table)}, {self._who()}, {level}, '{table}:new{number}'"

    def _returning(self) -> str:
        return str(self._pick("", "", " returning *", " returning a.id", " returning 1"))

    def _assignment(self) -> str:
        return str(
            self._pick(
                f"level = {self._level()}",
                "level = a.level + 1",
                f"tenant = {self._pick(0, 1, 2, 'null')}",
                f"who = {self._who()}",
            )
        )

    def _point(self) -> Query:
        """Return a statement on one row, which is not rolled back: the fast path runs it."""
        table = self._pick(*TABLES)
        where = "where a.id = %s" + self._pick("", " and a.tenant = 1", " and peek(a.secret)")
        text = self._pick(
            f"select a.secret from {table} a {where}",
            f"select * from {table} a {where}",
            f"update {table} a set {self._assignment()} {where}{self._returning()}",
            f"delete from {table} a {where}{self._returning()}",
            f"insert into {table} as a values (%s, 1, current_user, 1, 'own'){self._returning()}",
        )
        return Query(text, (table,), parameters=(self._number(_IDS),))

    def _write(self) -> Query:
        table, other = self._pick(*TABLES), self._source()
        target = self._views[table] if self._chance(0.2) else table
        where, returning = self._pick(f" where {self._test('a')}", ""), self._returning()
        change = self._pick(self._assignment(), self._assignment(), "id = a.id + 20")
        insert = f"insert into {target} as a values ({self._row(table)})"
        singles = [insert + returning, f"{insert} on conflict do nothing{returning}"]
        if self._keys[table]:
            only = self._pick("", "", " where a.level < 3")
            upsert = f"on conflict ({self._keys[table]}) do update set {self._assignment()}{only}"
            # Through a view the node refuses a row that the view hides.
            singles += [f"insert into {table} as a values ({self._row(table)}) {upsert}"] * 3
        # Which of several rows of the other table RETURNING has is left open.
        joined = f"{other} b where a.id = b.id and {self._test('a')}{returning.replace('*', 'a.*')}"
        matched = self._pick(f"update set {self._assignment()}", "delete", "do nothing")
        text = self._pick(
            *singles,
            f"update {target} a set {change}{where}{returning}",
            f"update {target} a set {change}{where}{returning}",
            f"update {target} a set level = 2 from {joined}",
            f"delete from {target} a{where}{returning}",
            f"delete from {target} a using {joined}",
            f"insert into {target} as a select id + 30, tenant, who, level, secret from {other}",
            f"with d as (delete from {target} a{where} returning a.id) select count(*) from d",
            (
                f"merge into {table} a using (values (2), ({self._number(12) + 3})) b (id) "
                f"on a.id = b.id and {self._test('a')} "
                f"when matched {self._pick('', 'and a.level < 3')} then {matched} "
                "when not matched then insert values (b.id, 1, current_user, 0, 'merged')"
            ),
        )
        return Query(text, (table, target, other), writes=True, is_single=text in singles)
