"""The views of schedules and collections need no superuser, and their rows fit their columns."""

from functools import partial
from pathlib import Path

from nodedb.catalog.virtual.cluster_views import INTERNAL_VIEWS
from tests.e2e.cluster_process import wait_for
from tests.e2e.node_process import running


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
