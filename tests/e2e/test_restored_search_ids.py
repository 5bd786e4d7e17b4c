"""A restore gives text search configurations new OIDs wherever a value holds one."""

from __future__ import annotations

from typing import TYPE_CHECKING

from tests.e2e.test_backup import back_up, restore
from tests.lib.cluster_process import query

if TYPE_CHECKING:
    from pathlib import Path

    from tests.lib.servers import Serve

FILL = """CREATE TEXT SEARCH CONFIGURATION garden (COPY = english);
CREATE TYPE wording AS (gone int, how regconfig, others regconfig[]);
ALTER TYPE wording DROP ATTRIBUTE gone;
CREATE TABLE note (one wording, many wording[]);
INSERT INTO note VALUES ('(garden,"{simple,garden}")', ARRAY['(garden,)'::wording, NULL]);
ALTER TABLE note ADD later regconfig DEFAULT 'garden'"""
NOTES = "SELECT one::text, many::text, later::text FROM note"


def test_in_composite_values_and_defaults_of_added_columns(serve: Serve, tmp_path: Path) -> None:
    with serve(tmp_path / "source") as source:
        query(source, FILL)
        back_up(source, tmp_path / "backup")
    with serve(tmp_path / "target") as target:
        query(target, "CREATE TABLE taking_ids (n serial); DROP TABLE taking_ids")
        restore(target, tmp_path / "backup")
        assert query(target, NOTES) == [
            ('(garden,"{simple,garden}")', '{"(garden,)",NULL}', "garden")
        ]
