"""Statements that are suspended while they are parsed and planned, and what changes meanwhile.

No timer runs here: a tick comes where a test has put it, amid a function of ``sql``.
"""

from __future__ import annotations

import gc
import sys
import weakref
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any

import pytest

from nodedb.pgwire.messages.message import Query
from nodedb.pgwire.single_calls import statements_of
from nodedb.runtime.fibers import FiberRunner
from nodedb.runtime.preemption import QUIET_TICKS, YOUNG_OBJECTS_MAX, Watch
from nodedb.session.execution.preparing import PAUSED_ATTEMPTS_MAX
from nodedb.session.statements.ddl import ddl, pauses
from nodedb.txn.encoding.table_codec import index_values
from sql.binder import statement
from sql.binder.literals import literal
from sql.ddl.expressions import binding
from sql.errors import QueryCanceled
from sql.functions.long_calls import TakesLong, falls_back, never_suspended
from sql.parser import cursor
from sql.planner import variants
from sql.plpgsql import language
from sql.types import array, collated
from tests.unit.nodedb.session.session_world import Sessions, User

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine

BINDING = statement, "finish_statement"


class World:
    """One session on a fiber, and another that acts whenever the first is suspended."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self._monkeypatch = monkeypatch
        self.sessions = Sessions()
        self.user, self.other = self.sessions.user(), self.sessions.user()
        self.other.run("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 10)")
        self.watch = Watch()
        self.tick_count = self.pause_count = 0
        self._is_armed = self._has_ticked = False
        session = self.user.session
        # As a connection asks for them.
        self.user.session = _Asked(session)  # type: ignore[assignment]

    def tick(self) -> None:
        """Let a time slice pass, and the signal come."""
        if self._is_armed:
            self.tick_count += 1
            self.sessions.node.timers.seconds += 1
            self._has_ticked = True
            self.watch.on_tick(0, sys._getframe())
            self._has_ticked = False

    def tick_in(self, module: object, name: str, tick: Callable[[], None] | None = None) -> None:
        function = getattr(module, name)

        def ticking(*arguments: Any, **named: Any) -> Any:
            (tick or self.tick)()
            return function(*arguments, **named)

        self._monkeypatch.setattr(module, name, ticking)

    def run(self, work: str | Coroutine[Any, Any, Any], *meanwhile: str) -> Any:
        """Return the answer or the SQLSTATE; at each pause the other runs its next statement."""
        user, answers, waiting = self.user, [], list(meanwhile)
        ends: list[Any] = []

        async def ask() -> None:
            answers.append(
                await user._guarded(user._query(work) if isinstance(work, str) else work)
            )

        runner = FiberRunner(ask(), ends.append)
        runner.on_pause = user.session.pause
        self._is_armed = True
        runner.step()
        ready = self.sessions.node.timers.ready
        while not ends:
            if self._has_ticked:
                self.pause_count += 1
                self._is_armed, held = False, list(ready)
                ready.clear()
                if waiting:
                    self.other.run(waiting.pop(0))
                ready.extend(held)
                self._is_armed, self._has_ticked = True, False
            assert ready or ends
            self.sessions.node.timers.turn()
        self._is_armed = False
        return answers[0] if ends[0] is None else ends[0].sqlstate

    @property
    def cancel(self) -> str:
        return f"SELECT pg_cancel_backend({self.user.context.process_id})"


class _Asked:
    def __init__(self, session: Any) -> None:
        self._session = session

    def __getattr__(self, name: str) -> Any:
        return getattr(self._session, name)

    def simple_statements(self, text: str) -> list[Any]:
        return statements_of(self._session, Query(text))


@pytest.fixture
def world(monkeypatch: pytest.MonkeyPatch) -> World:
    return World(monkeypatch)


PLANNED = [
    "SELECT n FROM t",
    "SELECT n FROM t WHERE id = 1",
    "EXPLAIN SELECT n FROM t",
    "PREPARE p AS SELECT n FROM t",
    "DECLARE c CURSOR WITH HOLD FOR SELECT n FROM t",
    "CREATE TABLE made AS SELECT n FROM t",
    "DO $$ BEGIN EXECUTE 'SELECT n FROM t'; END $$",
]


@pytest.mark.parametrize("text", PLANNED)
def test_planning_can_be_cancelled(world: World, text: str) -> None:
    world.tick_in(*BINDING)
    assert world.run(text, world.cancel) == "57014"
    assert world.pause_count == 1
    assert world.user.run("SELECT n FROM t") == [(10,)]


def test_parsing_can_be_cancelled(world: World) -> None:
    world.tick_in(cursor, "tokenize")
    assert world.run("SELECT n FROM t", world.cancel) == "57014"
    assert world.run(world.user._prepare("SELECT id FROM t", ""), world.cancel) == "57014"


@pytest.mark.parametrize("text", ["DO 'BEGIN PERFORM 1; END'", "SELECT f()"])
def test_reading_a_program_can_be_cancelled(world: World, text: str) -> None:
    world.other.run("CREATE FUNCTION f() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN 1; END'")
    world.tick_in(language, "analyze")
    assert world.run(text, world.cancel) == "57014"
    assert world.run("SELECT f()") == [(1,)]


@pytest.mark.parametrize(("kind", "pauses"), [("TABLE", 0), ("TABLE", 1), ("MATERIALIZED VIEW", 0)])
def test_a_table_has_the_columns_of_the_rows_that_fill_it(
    world: World, kind: str, pauses: int
) -> None:
    world.tick_in(*BINDING)
    meanwhile = [*["SELECT 1"] * pauses, "ALTER TABLE t ALTER n TYPE text"]
    world.run(f"CREATE {kind} made AS SELECT * FROM t", *meanwhile)
    assert world.user.run("SELECT n, pg_typeof(n)::text FROM made") == [("10", "text")]


@pytest.mark.parametrize("kind", ["TABLE", "MATERIALIZED VIEW"])
def test_it_has_them_after_a_wait_for_its_source_too(kind: str) -> None:
    sessions = Sessions()
    user, other = sessions.user(), sessions.user()
    other.run("CREATE TABLE t (n int); INSERT INTO t VALUES (10)")
    other.run("BEGIN; ALTER TABLE t ALTER n TYPE text")
    making = user.start(f"CREATE {kind} made AS SELECT * FROM t")
    other.run("COMMIT")
    user.pass_time(1)
    making.result()
    assert user.run("SELECT n, pg_typeof(n)::text FROM made") == [("10", "text")]


def test_reading_parameters_can_be_cancelled(world: World) -> None:
    world.user.prepare("SELECT $1::int[]")
    world.tick_in(array, "ArrayValue")
    assert world.run(world.user._execute(["{1,2}"], "", "", 0), world.cancel) == "57014"


def test_a_plan_for_values_is_made_under_the_locks(world: World) -> None:
    world.other.run("INSERT INTO t SELECT g, g FROM generate_series(2, 200) g; ANALYZE t")
    world.user.prepare("SELECT count(*) FROM t WHERE n < $1")
    world.tick_in(variants, "plan_statement")
    locked = (
        "DO $$ BEGIN LOCK t NOWAIT; RAISE 'free'; EXCEPTION WHEN lock_not_available THEN END $$"
    )
    assert world.run(world.user._execute(["5"], "", "", 0), locked) == [(3,)]
    assert world.pause_count == 1


def test_an_index_made_meanwhile_gets_the_row(world: World) -> None:
    world.tick_in(*BINDING)
    for text, change, sqlstate in (
        ("INSERT INTO t VALUES (2, 10)", "ALTER TABLE t ADD UNIQUE (n)", "23505"),
        ("INSERT INTO t SELECT id + id, -n FROM t", "ALTER TABLE t ADD CHECK (n > 0)", "23514"),
        ("SELECT n FROM t", "ALTER TABLE t DROP n", "42703"),
        ("SELECT id FROM t WHERE id = 1", "DROP TABLE t", "42P01"),
    ):
        assert world.run(text, change) == sqlstate


def test_a_table_that_changes_each_time_is_planned_in_the_end(world: World) -> None:
    """Nothing looks at the catalog between EXPLAIN's plan and its locks."""
    world.tick_in(*BINDING)
    changes = [f"ALTER TABLE t ADD c{number} int" for number in range(10)]
    lines = world.run("EXPLAIN (VERBOSE) SELECT * FROM t", *changes)
    assert world.pause_count == PAUSED_ATTEMPTS_MAX
    assert world.tick_count == PAUSED_ATTEMPTS_MAX + 1
    assert f"c{PAUSED_ATTEMPTS_MAX - 1}" in str(lines)


def test_other_changes_neither_starve_it_nor_are_overlooked_later(world: World) -> None:
    world.other.run("CREATE SCHEMA first")
    world.user.run("SET search_path = first, public")
    world.tick_in(*BINDING)
    hiding = "CREATE TABLE first.t AS SELECT 1 AS id, 20 AS n"
    world.run(world.user._prepare("SELECT n FROM t", "p"), hiding)
    assert world.tick_count == 1
    assert world.user.execute(name="p") == [(20,)]


def test_a_plan_of_an_old_catalog_is_not_shared(world: World) -> None:
    """So it can be suspended when it is made again, too."""
    world.tick_in(*BINDING)
    text = "SELECT n FROM t WHERE id = 1"
    assert world.run(text, "ALTER TABLE t ADD a int", "CREATE TABLE b ()") == [(10,)]
    assert world.pause_count == 2


def test_a_statement_that_sessions_share_is_planned_in_one_piece(world: World) -> None:
    user: User = world.user
    (parsed,) = user.session.simple_statements("SELECT n FROM t WHERE n = 10")
    world.other.run("ALTER TABLE t ADD a int")
    world.tick_in(*BINDING)
    assert world.run(user.session.execute_simple(parsed, is_last=True)).rows == [(10,)]
    assert (world.tick_count, world.pause_count) == (1, 0)


def test_the_same_text_is_planned_by_two_at_once(world: World) -> None:
    world.tick_in(*BINDING)
    text = "SELECT n FROM t WHERE id = 1"
    assert world.run(text, text) == world.other.run(text) == [(10,)]
    assert world.pause_count == 1


def test_no_handler_in_the_binder_takes_a_cancellation_for_an_error(world: World) -> None:
    """A date is tried in several styles, and the errors of all but one are dropped."""
    world.tick_in(literal, "text_input")
    text = "SELECT date 'Jan 8 1999'"
    assert world.run(world.user._prepare(text, ""), world.cancel) == QueryCanceled.sqlstate
    assert world.tick_count == 1


def test_nothing_is_suspended_inside_the_garbage_collector(world: World) -> None:
    class Cycle:
        def __init__(self) -> None:
            self.itself = self

    def collect() -> None:
        reference = weakref.ref(Cycle(), lambda _: world.tick())
        gc.collect(0)
        assert reference() is None

    world.tick_in(*BINDING, collect)
    gc.callbacks.append(world.watch.on_collection)
    try:
        assert world.run("SELECT n FROM t") == [(10,)]
    finally:
        gc.callbacks.remove(world.watch.on_collection)
    assert (world.tick_count, world.pause_count) == (1, 0)


def test_young_objects_are_collected_early_and_all_only_when_it_is_quiet() -> None:
    watch, before = Watch(), gc.get_threshold()
    gc.set_threshold(50_000, 25, 100)
    thresholds = gc.get_threshold()
    gc.disable()
    try:
        made: list[list[int]] = [[] for _ in range(2 * YOUNG_OBJECTS_MAX)]
        watch.on_tick(0, sys._getframe())
        assert not any(each is made[0] for age in (0, 1) for each in gc.get_objects(age))
        assert gc.get_threshold() != thresholds
        for _ in range(2 * QUIET_TICKS):
            watch.on_tick(0, sys._getframe())
        assert gc.get_threshold() == thresholds
    finally:
        gc.set_threshold(*before)
        gc.enable()


def test_ticks_in_different_calls_do_not_add_up() -> None:
    watch, names = Watch(), {"here": sys._getframe}
    exec(compile("def value(tick): tick(0, here())", "<plan>", "exec"), names)

    @falls_back()
    def compute(ticks: int) -> None:
        for _ in range(ticks):
            names["value"](watch.on_tick)

    for _ in range(20):
        compute(1)
    with pytest.raises(TakesLong):
        compute(2)


def test_nothing_is_suspended_under_a_compiled_plan(world: World) -> None:
    """An index's expression may be elsewhere. A compiled write puts its sequence values back."""
    names = {"here": sys._getframe}
    exec(compile("def value(tick): tick(0, here())", "<plan>", "exec"), names)
    index = SimpleNamespace(columns=None, index_id=2)

    def make(_row: object) -> None:
        for _ in range(2):
            names["value"](world.watch.on_tick)

    async def write(entry: Callable[..., Any]) -> None:
        entry(index, {2: make}, ())

    compiled = never_suspended(lambda *arguments: index_values(*arguments))  # noqa: PLW0108
    assert world.run(write(index_values)) is None
    assert world.run(write(compiled)) == TakesLong.sqlstate


@pytest.mark.parametrize(
    ("meanwhile", "error", "attempts"),
    [
        ("SELECT 1", None, 1),
        ("CREATE TEMP TABLE own (id serial)", None, 1),
        ("ALTER TABLE t ALTER n TYPE text", None, 2),
        ("ALTER TABLE t DROP n", "42703", 1),
        ("DROP TABLE t", "42P01", 1),
        ("cancel", "57014", 1),
    ],
)
def test_long_ddl_begins_again_if_its_database_changes_during_a_pause(
    world: World, monkeypatch: pytest.MonkeyPatch, meanwhile: str, error: str | None, attempts: int
) -> None:
    monkeypatch.setattr(pauses, "UNBROKEN_SECONDS", 0)
    world.tick_in(binding, "require_type_usage")  # The query is bound, and nothing is locked yet.
    answer = world.run(
        "CREATE VIEW v AS SELECT n FROM t", meanwhile.replace("cancel", world.cancel)
    )
    assert world.pause_count == attempts
    if error is None:
        types = "SELECT DISTINCT atttypid FROM pg_attribute WHERE attname = 'n'"
        assert len(world.other.run(types)) == 1
        assert world.other.run("TABLE v") == world.other.run("SELECT n FROM t")
    else:
        assert answer == error


def test_pauses_do_not_use_up_the_attempts_of_ddl(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    world.other.run("CREATE ROLE r; ALTER DATABASE nodedb OWNER TO r")
    world.other.run("ALTER DATABASE nodedb SET nodedb.max_schedules = 5")
    world.user.run("SET SESSION AUTHORIZATION r")
    monkeypatch.setattr(pauses, "UNBROKEN_SECONDS", 0)
    monkeypatch.setattr(ddl, "ATTEMPTS_MAX", 3)
    world.tick_in(binding, "require_type_usage")
    world.run("CREATE VIEW v AS SELECT n FROM t", *(f"CREATE TABLE u{n} ()" for n in range(8)))
    assert world.pause_count == 9
    assert world.other.run("SELECT to_regclass('v') IS NOT NULL") == [(True,)]


@pytest.mark.parametrize("unique", ["UNIQUE", "UNIQUE DEFERRABLE"])
@pytest.mark.parametrize("row", ["150, 'other'", "1000, '150'"])
def test_a_key_that_is_taken_amid_collated_keys_is_seen(
    world: World, unique: str, row: str
) -> None:
    world.other.run(f'CREATE TABLE u (id int PRIMARY KEY, v text COLLATE "und-x-icu" {unique})')
    world.tick_in(collated, "sort_keys")
    insert = "INSERT INTO u SELECT i, i FROM generate_series(1, 200) i"
    assert world.run(insert, f"INSERT INTO u VALUES ({row})") == "23505"
    assert world.other.run("SELECT count(*) FROM u") == [(1,)]
