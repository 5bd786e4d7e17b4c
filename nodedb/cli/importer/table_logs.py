"""Recognizes table formats in which a log says which of a folder's files hold the table.

Such a folder keeps the files of deleted and updated rows, so reading all of them would be wrong.
"""

from __future__ import annotations

import json
import re
import urllib.parse
from typing import TYPE_CHECKING, Any, Final, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Iterable
    from pathlib import Path

_SIGNS: Final = {
    "_delta_log": "Delta Lake",
    "metadata/*.metadata.json*": "Apache Iceberg",
    ".hoodie": "Apache Hudi",
    "snapshot/snapshot-[0-9]*": "Apache Paimon",
    "ducklake-????????-*.parquet": "DuckLake",
    "delta_[0-9]*_[0-9]*/bucket_[0-9]*": "Hive ACID",
    "delta_[0-9]*_[0-9]*/[0-9]*_0": "Hive ACID",
    "_versions/*.manifest": "Lance",
    "_spark_metadata": "Spark Structured Streaming",
    "_committed_[0-9]*": "Databricks",
}
LOG_NAMES: Final = re.compile(r"_delta_log|_spark_metadata|_(committed|started)_(vacuum)?\d+")
_INNER_FOLDER: Final = re.compile(r".+=.*|data|metadata|bucket-\d+|_delta_log|_change_data")


class TableLog(NamedTuple):
    """The log of a table format."""

    format: str
    sign: str
    """A file or folder that shows the format, from the table's folder."""

    def __str__(self) -> str:
        """Say why the files are not the table."""
        return (
            f"import does not follow the log of {self.format} ({self.sign}), and the files may "
            "hold deleted or uncommitted rows"
        )

    def refusal(self) -> str:
        """Say also what to do."""
        return f"{self}: export the table as plain Parquet with a program that reads the log"


def log_in(folder: Path) -> TableLog | None:
    """Return a folder's log, unless it is known to list exactly the files that are there."""
    for pattern, name in _SIGNS.items():
        sign = min(folder.glob(pattern), default=None)
        is_data = sign and name == "Apache Paimon" and sign.suffix
        if sign and not is_data and not _lists_all_files(folder, name):
            return TableLog(name, str(sign.relative_to(folder)))
    return None


def log_around(folder: Path) -> TableLog | None:
    """Return the log of a folder, or of the table of which it is a partition."""
    while (log := log_in(folder)) is None and _INNER_FOLDER.fullmatch(folder.name):
        folder = folder.parent
    return log


def _lists_all_files(folder: Path, name: str) -> bool:
    try:
        if name == "Delta Lake":
            listed = _appended_by_delta(sorted(folder.glob("_delta_log/*.json")))
        elif name == "Spark Structured Streaming":
            entries = _records(folder.glob("_spark_metadata/[0-9]*"), skipped_lines=1)
            listed = {each["path"].rpartition("/")[2] for each in entries}
        elif name == "Databricks":
            commits = _records(folder.glob("_committed_[0-9]*"))
            listed = {file for commit in commits for file in commit["added"]}
            listed -= {file for commit in commits for file in commit["removed"]}
        else:
            return False
    except (AttributeError, KeyError, TypeError, ValueError):
        return False
    return bool(listed) and listed == {path.name for path in folder.glob("[!._]*")}


def _appended_by_delta(commits: list[Path]) -> set[str]:
    """Return the files of a table whose whole history is known and only adds rows; else none."""
    actions = _records(commits)
    schemas = [each["metaData"] for each in actions if "metaData" in each]
    added = [each["add"] for each in actions if "add" in each]
    is_plain = (
        [int(commit.stem) for commit in commits] == list(range(len(commits)))
        and not any("remove" in each for each in actions)
        and not any(each.get("deletionVector") or each.get("partitionValues") for each in added)
        and len({each["schemaString"] for each in schemas}) == 1
        and "delta.columnMapping" not in schemas[0]["schemaString"]
    )
    return {urllib.parse.unquote(each["path"]) for each in added} if is_plain else set()


def _records(paths: Iterable[Path], skipped_lines: int = 0) -> list[Any]:
    files = (path.read_bytes().splitlines() for path in paths if path.is_file())
    return [json.loads(line) for lines in files for line in lines[skipped_lines:] if line]
