"""Validates the backup settings of ALTER CLUSTER before they are stored."""

from __future__ import annotations

from pathlib import Path

from nodedb.backup.errors import BackupFailed
from nodedb.backup.location import parse_location
from sql.catalog.options.cron_times import checked_expression
from sql.errors import InvalidParameterValue


def check_backup_text(name: str, text: str) -> None:
    """Raise InvalidParameterValue (22023), which does not repeat a location, for a bad value."""
    if name == "backup_schedule" and text:
        checked_expression(text)
    elif name == "backup_location" and text:
        try:
            place = parse_location(text)
        except BackupFailed as error:
            raise InvalidParameterValue(str(error)) from None
        if isinstance(place, Path) and not place.is_absolute():
            raise InvalidParameterValue(
                "backup_location must be an absolute path, or s3://BUCKET/PREFIX",
                hint="In a cluster all nodes must have the same folder under that path.",
            )
