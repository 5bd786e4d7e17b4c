"""The views of schedules and collections need no superuser, and their rows fit their columns."""

from functools import partial
from pathlib import Path

import psycopg
import pytest

from sql.system_catalogs.cluster_views import INTERNAL_VIEWS
from tests.lib.cluster_process import wait_for
from tests.lib.node_process import running


def test_a_role_sees_its_own(tmp_path: Path) -> None:
    with running(tmp_path / "store") as node:
        node.connect().execute(
            "CREATE ROLE clerk LOGIN; GRANT CREATE ON SCHEMA public TO clerk;"
            "GRANT CREATE ON DATABASE nodedb TO clerk"
        )
        clerk = node.connect(user="clerk")
        clerk.execute("CREATE COLLECTION mine")
        clerk.execute("CREATE SCHEDULE mine CRON '1 second' AS $$ SELECT 1 $$")

        def first_row(view: str) -> tuple[object, ...] | None:
            return clerk.execute(f"SELECT * FROM nodedb_internal.{view}").fetchone()

        for view in ("schedules", "schedule_history", "collections"):
            row = wait_for(partial(first_row, view), 20, f"row in {view}")
            assert (row[0], len(row)) == ("mine", len(INTERNAL_VIEWS[view]))
        for view in ("all_schedules", "all_schedule_runs"):
            with pytest.raises(psycopg.errors.InsufficientPrivilege):
                first_row(view)
        node.connect().execute("CREATE ROLE watcher LOGIN IN ROLE pg_monitor")
        watcher = node.connect(user="watcher", dbname="postgres")
        seen = "SELECT database, name, owner, command FROM nodedb_internal.all_schedules"
        assert watcher.execute(seen).fetchall() == [("nodedb", "mine", "clerk", None)]
        assert watcher.execute("TABLE nodedb_internal.all_schedule_runs").fetchall()[0][1] == "mine"
