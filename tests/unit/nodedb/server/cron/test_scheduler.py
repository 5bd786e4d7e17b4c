"""Schedules on a standalone node, with a clock that the test moves."""

import pytest

from nodedb.server.cron.scheduler import Scheduler
from tests.unit.nodedb.session.session_world import Sessions

INSERT = "INSERT INTO t VALUES (current_user)"


class Scene:
    """Begins half a minute before a full one, with a table ``t``."""

    def __init__(self) -> None:
        self.sessions = Sessions()
        self.scheduler = Scheduler(self.sessions.manager)
        self.scheduler.resume()
        self.user = self.sessions.user()
        self.run, self.fails = self.user.run, self.user.fails
        self.run("CREATE TABLE t (who text)")
        self.user.pass_time((30 - self.user.context.now() / 1e6) % 60)

    def schedule(self, body: str = INSERT, options: str = "enabled") -> None:
        self.run(f"CREATE SCHEDULE s CRON '* * * * *' WITH ({options}) AS {body}")
        self.user.pass_time(0.01)

    def wait(self, minutes: float) -> None:
        for _ in range(int(minutes * 120)):
            self.user.pass_time(0.5)

    def history(self, column: str = "status") -> list[object]:
        rows = self.run(f"SELECT {column} FROM [SHOW SCHEDULE HISTORY] ORDER BY run_id")
        return [value for (value,) in rows]

    def count(self) -> int:
        return len(self.run("TABLE t"))


@pytest.fixture
def scene() -> Scene:
    return Scene()


def test_a_schedule_that_is_rolled_back_wakes_nobody(scene: Scene) -> None:
    scene.run("BEGIN")
    scene.schedule()
    assert len(scene.run("SHOW SCHEDULES")) == 1
    scene.wait(1)
    scene.run("ROLLBACK")
    assert scene.run("SHOW SCHEDULES") == []
    assert scene.scheduler._task._timer is None


def test_history_is_bounded_and_a_pause_is_not_caught_up(scene: Scene) -> None:
    scene.schedule(options="history = 2")
    scene.wait(3)
    scene.run("ALTER SCHEDULE s DISABLE")
    scene.wait(3)
    scene.run("ALTER SCHEDULE s ENABLE")
    scene.wait(1)
    assert (scene.count(), scene.history("run_id")) == (4, [3, 4])
    assert scene.scheduler.counts == {"succeeded": 4}


@pytest.mark.parametrize(("missed", "count"), [("catch_up", 2), ("once", 1), ("skip", 0)])
def test_missed_runs(scene: Scene, missed: str, count: int) -> None:
    scene.user.pass_time((150 - scene.user.context.now() / 1e6) % 300)
    scene.run(f"CREATE SCHEDULE s CRON '*/5 * * * *' WITH (missed = {missed}) AS {INSERT}")
    scene.wait(0.1)
    scene.scheduler.stop()
    scene.wait(10)
    scene.scheduler.resume()
    scene.wait(1)
    assert scene.count() == count
    assert ("skipped" in scene.history()) == (count < 2)


@pytest.mark.parametrize(
    ("overlap", "history"),
    [
        ("queue", ["succeeded", "running"]),
        ("skip", ["succeeded", "skipped", "running"]),
        ("allow", ["succeeded", "running", "running"]),
    ],
)
def test_overlapping_runs(scene: Scene, overlap: str, history: list[str]) -> None:
    scene.schedule("SELECT pg_sleep(100)", f"overlap = {overlap}")
    scene.wait(3)
    assert scene.history() == history


@pytest.mark.parametrize(
    ("rest", "message"),
    [
        ("SELECT 1 / 0", "division by zero"),
        ("SELECT pg_sleep(20)", "canceling run due to schedule timeout"),
        ("BEGIN", "the command has left a transaction block open"),
        ("COPY t FROM STDIN", "a schedule cannot COPY from or to a client"),
    ],
)
def test_a_run_that_fails_leaves_only_its_record(scene: Scene, rest: str, message: str) -> None:
    scene.schedule(f"$${INSERT}; {rest}$$", "timeout = '5s'")
    scene.wait(1)
    assert (scene.count(), scene.history("message")) == (0, [f"ERROR:  {message}"])
    assert len(scene.sessions.manager.sessions.local) == 1


@pytest.mark.parametrize(("commit", "status"), [("", "succeeded"), ("COMMIT;", "failed")])
def test_an_interrupted_run_is_repeated_unless_it_has_committed(
    scene: Scene, commit: str, status: str
) -> None:
    scene.schedule(f"$${INSERT}; {commit} SELECT pg_sleep(10)$$")
    scene.wait(0.6)
    scene.scheduler.stop()
    scene.scheduler.resume()
    scene.wait(0.4)
    assert (scene.count(), scene.history()) == (1, [status])


@pytest.mark.parametrize(
    "ending",
    [
        "DROP SCHEDULE s",
        "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name ~ '^sch'",
    ],
)
def test_a_run_can_be_ended(scene: Scene, ending: str) -> None:
    scene.schedule(f"BEGIN {INSERT}; SELECT pg_sleep(10); END")
    scene.wait(0.6)
    scene.run(ending)
    scene.wait(0.4)
    assert (scene.count(), scene.scheduler.counts) == (0, {"failed": 1})


def test_a_command_may_be_what_no_block_allows(scene: Scene) -> None:
    scene.schedule("VACUUM t")
    scene.wait(1)
    scene.run(f"ALTER SCHEDULE s AS DO $$ BEGIN {INSERT}; COMMIT; {INSERT}; END $$")
    scene.wait(1)
    assert (scene.count(), scene.history("message")) == (2, ["VACUUM", "DO"])


def test_runs_act_as_the_owner(scene: Scene) -> None:
    scene.run("CREATE ROLE worker; CREATE USER other")
    scene.schedule(f"BEGIN RESET SESSION AUTHORIZATION; RESET ROLE; {INSERT}; END")
    scene.run("ALTER SCHEDULE s OWNER TO worker")
    assert scene.fails("DROP ROLE worker").startswith("2BP01")
    scene.wait(1)
    scene.run("GRANT INSERT ON t TO worker")
    scene.wait(1)
    assert (scene.history(), scene.run("TABLE t")) == (["failed", "succeeded"], [("worker",)])
    other = scene.sessions.user("other")
    assert other.run("SHOW SCHEDULES") == other.run("SHOW SCHEDULE HISTORY") == []
    for text in (
        "DROP SCHEDULE s",
        "SHOW SCHEDULE HISTORY s",
        "CREATE SCHEDULE x CRON '@daily' AS ''",
    ):
        assert other.fails(text).startswith("42501")
    scene.run("DROP OWNED BY worker")
    assert scene.run("SHOW SCHEDULES") == []


@pytest.mark.parametrize(
    ("text", "sqlstate"),
    [
        ("CREATE SCHEDULE s CRON '@daily' AS SELECT 1", "42710"),
        ("DROP SCHEDULE x", "42704"),
        ("SHOW SCHEDULE HISTORY x", "42704"),
        ("ALTER SCHEDULE s TIME ZONE 'Mars'", "22023"),
        ("ALTER SCHEDULE s SET (history = 0)", "22023"),
        ("ALTER SCHEDULE s SET (timeout = '-1s')", "22023"),
        ("ALTER SCHEDULE s SET (overlap = twice)", "22023"),
        ("ALTER SCHEDULE s SET (colour = red)", "22023"),
        ("ALTER SCHEDULE s SET (database = nowhere)", "3D000"),
        ("ALTER SCHEDULE s ENABLE DISABLE", "42601"),
        ("ALTER SCHEDULE s AS SELEC 1", "42601"),
        ("ALTER SCHEDULE s AS BEGIN SELEC 1; END", "42601"),
        ("ALTER SCHEDULE s AS BEGIN SELECT 1;", "42601"),
    ],
)
def test_refusals(scene: Scene, text: str, sqlstate: str) -> None:
    scene.schedule()
    assert scene.fails(text).startswith(sqlstate)
