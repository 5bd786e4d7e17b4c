"""pg_cron's ``cron.job``: a view here, which catalogs and pg_dump take for pg_cron's table."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.catalog.descriptor import View
from sql.catalog.packaging.extensions import Extension

if TYPE_CHECKING:
    from sql.catalog.snapshot import CatalogSnapshot


def job_view(snapshot: CatalogSnapshot, extension: Extension | None) -> View | None:
    """Return it, if the extension is pg_cron."""
    if extension is None or extension.name != "pg_cron":
        return None
    members = map(snapshot.get, extension.member_ids)
    return next((each for each in members if isinstance(each, View) and each.name == "job"), None)


def is_listed_as_table(snapshot: CatalogSnapshot, view: View) -> bool:
    """Tell whether a view is ``cron.job``."""
    if view.name != "job":
        return False
    found = job_view(snapshot, snapshot.find(Extension, snapshot.database_of(view), "pg_cron"))
    return found is not None and found.id == view.id
