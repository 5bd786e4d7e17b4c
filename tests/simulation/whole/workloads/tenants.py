"""Tenants in shared tables, which are sharded and brought home again while clients work.

Tasks, and the rows of a replicated table, hold lists. Each step on them is serializable by itself,
as in ``tests.histories.home_lists``, so the whole history must be strictly serializable. A task
changes its tenant together with an append, so its list says which tenant a reader must find.
Labels are there for races on unique and foreign keys, within tenants and across them.
In two seeds of three the tenant is nullable, and tasks, labels and comments also have NULL there.
"""

import time
from random import Random

from tests.histories.clients import Attempt, Client, ping_sometimes
from tests.histories.workload import Workload
from tests.serializability.checker import check
from tests.serializability.history import NEVER, Append, Read, Transaction
from tests.simulation.whole.workloads.tenant_schema import (
    NULLABLE,
    PROGRAMS,
    SETTLED,
    SHARDED,
    SHARED,
    TABLES,
    TENANTS,
    VIOLATIONS,
    WANDERING,
    WITH_NULLS,
    first_tenant,
)

STRAY_SHARE = 0.3
"""Of a client's steps: for any tenant, as in a pool."""
NULL_SHARE = 0.4
"""Of the writes that choose a nullable tenant."""
LABELS = range(1, 5)
_TASKS = (*SETTLED, *WANDERING)
_SELECT = "SELECT id, tenant_id, v FROM"
_OF_TENANT = f"{_SELECT} tasks WHERE tenant_id = $1"
_OF_KINDS = "SELECT id, NULL::bigint, v FROM kinds"
_TENANT_READS = (
    _OF_TENANT,
    f"{_OF_TENANT} AND tag > 0 ORDER BY tag",
    "SELECT t.id, n.id, v FROM tenants n JOIN tasks t ON t.tenant_id = n.id WHERE n.id = $1",
    f"{_SELECT} stable_tasks($1)",
    f"{_SELECT} volatile_tasks($1)",
)
_OF_NULL = f"{_SELECT} tasks WHERE tenant_id IS NULL"
_WHOLE_READS = (
    f"{_SELECT} tasks",
    " UNION ALL ".join((*(f"{_SELECT} tasks WHERE tenant_id = {n}" for n in TENANTS), _OF_NULL)),
    f"SELECT t.* FROM tenants n, stable_tasks(n.id) t UNION ALL {_OF_NULL}",
    f"{_SELECT} tasks WHERE tenant_id > 0 UNION ALL {_OF_NULL} AND tag > 0",
    "SELECT t.id, n.id, v FROM tasks t LEFT JOIN tenants n ON n.id = t.tenant_id",
)
_COMMENTS = """SELECT body FROM comments WHERE tenant_id IS NULL
    UNION ALL SELECT body FROM comments WHERE tenant_id > 0"""
_COMMENT = "INSERT INTO comments (task_id, body, tenant_id) VALUES ($1, $2, $3)"
_RACES = (
    "INSERT INTO labels VALUES ({label}, {tenant}, {name}, NULL, NULL)",
    "INSERT INTO labels VALUES ({label}, {tenant}, {name}, {other}, NULL)",
    "INSERT INTO labels VALUES ({label}, {tenant}, {name}, NULL, {name})"
    " ON CONFLICT (id) DO UPDATE SET tenant_id = excluded.tenant_id, kind_id = excluded.kind_id",
    "UPDATE labels SET parent_id = {other} WHERE tenant_id {is_tenant}",
    "UPDATE labels SET tenant_id = {tenant} WHERE id = {label}",
    "DELETE FROM labels WHERE id = {label}",
    "DELETE FROM labels WHERE tenant_id {is_tenant}",
    "INSERT INTO kinds VALUES ({name})",
    "DELETE FROM kinds WHERE id = {name}",
)


class Tenants(Workload):
    name = "tenants"
    levels = ("read committed",)
    tables = (*SHARDED, "kinds")
    redistributed = ()
    expected = frozenset(("23503", "23505"))
    clients_per_node_min = 2

    def __init__(self, level, seed) -> None:
        super().__init__(level, seed)
        self._transactions: list[Transaction] = []
        self._faults: list[str] = []
        self._value = 0
        self._new_tenants: dict[int, int | None] = {}
        """By the value that was appended with the change."""
        self._commented: set[int] = set()
        """The values that were to be appended by a comment."""
        self._has_nulls = seed % 3 > 0
        self._null_reads = 0
        self._at_home = Random(f"{seed} at home").sample(self.tables, seed % 2)
        self._is_resharding = False

    def definitions(self) -> list[str]:
        spread = [self._spreading(table) for table in self.tables if table not in self._at_home]
        return [*TABLES, *WITH_NULLS * self._has_nulls, *PROGRAMS, *spread]

    async def step(self, client: Client) -> None:
        weights = {
            self._read_alone: 25,
            self._append_alone: 22,
            self._block: 15,
            self._call: 7,
            self._read_by_policy: 4,
            self._race: 18,
            self._audit: 4,
            self._reshard: 5,
        }
        chance, own = client.chance, first_tenant(client.number)
        (act,) = chance.choices(list(weights), list(weights.values()))
        await act(client, chance.choice(TENANTS) if chance.random() < STRAY_SHARE else own)
        client.record.counts["null_tenant"] += self._null_reads
        self._null_reads = 0

    async def _read_alone(self, client: Client, tenant: int) -> None:
        keys, *reading = _reading(client.chance, tenant)
        attempt = await client.alone(*reading, writes=False)
        if attempt.answer is not None:
            self._note(client, attempt, self._reads(keys, attempt.answer, reading))

    async def _read_by_policy(self, client: Client, tenant: int) -> None:
        async def read_by_policy(connection) -> list[Read]:
            await connection.execute(f"SET LOCAL ROLE one_tenant; SET LOCAL app.tenant = {tenant}")
            rows = await connection.fetch(f"{_SELECT} tasks")
            if any(row["tenant_id"] != tenant for row in rows):
                self._fault(f"the policy shows {rows} to tenant {tenant}")
            return self._reads(_settled(tenant), rows, "the policy")

        attempt = await client.block(read_by_policy, writes=False)
        self._note(client, attempt, attempt.answer or [])

    async def _append_alone(self, client: Client, tenant: int) -> None:
        append, *appending = self._appending(client.chance, tenant)
        self._note(client, await client.alone(*appending), [append])

    async def _block(self, client: Client, tenant: int) -> None:
        chance, done = client.chance, []
        kinds = ("read committed", 0), ("repeatable read", 1), ("serializable", 0.5)
        level, read_share = chance.choice(kinds)

        async def list_block(connection) -> None:
            await ping_sometimes(connection, chance)
            for _ in range(chance.randint(2, 3)):
                if chance.random() < read_share:
                    keys, *reading = _reading(chance, tenant)
                    done.extend(self._reads(keys, await connection.fetch(*reading), reading))
                else:
                    append, *appending = self._appending(chance, tenant)
                    done.append(append)
                    await connection.execute(*appending)

        self._note(client, await client.block(list_block, writes=read_share < 1, level=level), done)

    async def _call(self, client: Client, tenant: int) -> None:
        chance = client.chance
        first, second = (self._append(chance.choice(keys)) for keys in (_settled(tenant), _TASKS))
        commits = chance.random() < 0.5
        arguments = tenant, first.key, f" {first.value}", second.key, f" {second.value}", commits
        attempt = await client.alone("CALL append_two($1, $2, $3, $4, $5, $6)", *arguments)
        if commits:
            self._note(client, attempt, [first], "unknown" if attempt.state else "ok")
        self._note(client, attempt, [second] if commits else [first, second])

    async def _race(self, client: Client, tenant: int) -> None:
        chance = client.chance
        label, other = chance.sample(LABELS, 2)
        values = {"label": label, "other": other, "name": chance.randint(1, 2)}
        own = self._or_null(chance, tenant)
        values |= {"tenant": own or "NULL", "is_tenant": f"= {own}" if own else "IS NULL"}
        text = chance.choice(_RACES).format(**values)
        if chance.random() < 0.5:
            await client.alone(text)
        else:
            await client.block(lambda connection: connection.execute(text))

    async def _audit(self, client: Client, _tenant: int) -> None:
        for row in (await client.alone(VIOLATIONS, writes=False)).answer or ():
            self._fault(f"{row[0]} {row[1]}")

    async def _reshard(self, client: Client, _tenant: int) -> None:
        """Spread the table that is at home, or bring one home."""
        if self._is_resharding:
            return
        self._is_resharding = True
        if self._at_home:
            statements = [self._spreading(self._at_home.pop())]
        else:
            self._at_home.append(table := client.chance.choice((*self.tables, "tasks")))
            changes = "RESET (distribute_by)", "SET (distribution = 'home')"
            statements = [f"ALTER TABLE {table} {change}" for change in changes]
        for text in statements:
            attempt = await client.alone(text)
            client.cluster.world.note(f"{attempt.began:.4f} {text}: {attempt.state or 'ok'}")
            self._note(client, attempt, [])
            if attempt.state:
                break
        else:
            client.record.counts["reshard"] += 1
        self._is_resharding = False

    def _spreading(self, table: str) -> str:
        if table not in SHARDED:
            return f"ALTER TABLE {table} SET (distribution = 'replicated')"
        mark = " NULL" * (self._has_nulls and table in NULLABLE)
        return f"ALTER TABLE {table} SET (distribute_by = '{SHARDED[table]}{mark}')"

    def _or_null(self, chance: Random, tenant: int) -> int | None:
        return None if self._has_nulls and chance.random() < NULL_SHARE else tenant

    def _append(self, key: int) -> Append:
        self._value += 1
        return Append(key, self._value)

    def _appending(self, chance: Random, tenant: int) -> tuple:
        """Return an append, the statement that makes it, and its arguments."""
        append = self._append(key := _some_key(chance, tenant))
        given = key, f" {append.value}"
        update = f"UPDATE {'kinds' if key in SHARED else 'tasks'} SET v = v || $2"
        if key in SHARED or chance.random() < 0.2:
            return append, f"{update} WHERE id = $1", *given
        if key in WANDERING and chance.random() < 0.6:
            new = self._new_tenants[append.value] = self._or_null(chance, tenant)
            return append, f"{update}, tenant_id = $3 WHERE id = $1", *given, new
        ways = ["SELECT append($3, $1, $2)", _COMMENT]
        if key in _settled(tenant):
            ways += [f"{update} WHERE {column} = $1 AND tenant_id = $3" for column in ("id", "tag")]
        if (way := chance.choice(ways)) != _COMMENT:
            return append, way, *given, tenant
        self._commented.add(append.value)
        return append, way, *given, self._or_null(chance, tenant)

    def _reads(self, required, rows, source) -> list[Read]:
        """Return what rows say of their lists, and check that the right rows have come."""
        keys, reads = [row[0] for row in rows], []
        if len(set(keys)) < len(keys) or not set(keys).issuperset(required):
            self._fault(f"{source} finds the rows {keys}")
        for key, tenant, text in rows:
            reads.append(Read(key, values := tuple(map(int, text.split()))))
            *_, last = (
                first_tenant(key),
                *(self._new_tenants[v] for v in values if v in self._new_tenants),
            )
            self._null_reads += key in _TASKS and tenant is None
            if key in _TASKS and tenant != last:
                self._fault(f"{source} finds task {key} at tenant {tenant}, not {last}")
        return reads

    def _fault(self, words: str) -> None:
        self._faults.append(f"{time.monotonic():.3f} {words}")

    def _note(self, client: Client, attempt: Attempt, done, outcome: str = "") -> None:
        if attempt.state in self.expected:
            self._fault(f"{attempt.state} outside the races: {done}")
        outcome = outcome or attempt.outcome
        times = attempt.began, NEVER if outcome == "unknown" else attempt.ended
        number = len(self._transactions) + 1
        self._transactions.append(Transaction(number, client.number, *times, outcome, (*done,)))

    async def finish(self, client: Client) -> None:
        began, text = time.perf_counter(), _with_kinds(_WHOLE_READS[0])
        reads = self._reads((*_TASKS, *SHARED), await client.until_done(text), text)
        self._note(client, Attempt("ok", "", began, time.perf_counter(), None), reads)
        appended = sorted(self._commented.intersection(v for each in reads for v in each.values))
        comments = sorted(int(body) for (body,) in await client.until_done(_COMMENTS))
        if comments != appended:
            self._fault(f"the comments are {comments}, and have appended {appended}")
        for row in await client.until_done(VIOLATIONS):
            self._fault(f"{row[0]} {row[1]}")

    def findings(self) -> list[str]:
        return self._faults + [str(each) for each in check(self._transactions, "serializable")]

    def history(self) -> list[Transaction]:
        return self._transactions


def _settled(tenant: int) -> list[int]:
    return [key for key in SETTLED if first_tenant(key) == tenant]


def _some_key(chance: Random, tenant: int) -> int:
    (keys,) = chance.choices((_settled(tenant), SETTLED, WANDERING, SHARED), (10, 2, 6, 2))
    return chance.choice(keys)


def _with_kinds(query: str) -> str:
    return f"{query} UNION ALL {_OF_KINDS} WHERE id >= {SHARED[0]}"


def _reading(chance: Random, tenant: int) -> tuple:
    """Return the lists that a query must find, the query, and its arguments."""
    choice, key, own = chance.random(), _some_key(chance, tenant), _settled(tenant)
    if choice < 0.3:
        return own, chance.choice(_TENANT_READS), tenant
    if choice < 0.45:
        return (*own, *SHARED), _with_kinds(_OF_TENANT), tenant
    if choice < 0.6:
        return _TASKS, chance.choice(_WHOLE_READS)
    if key in SHARED:
        return [key], f"{_OF_KINDS} WHERE id = $1", key
    column = chance.choice(("id", "id", "tag"))
    if key in own and choice < 0.9:
        return [key], f"{_OF_TENANT} AND {column} = $2", tenant, key
    return [key], f"{_SELECT} tasks WHERE {column} = $1", key
