"""Combines several publications into the rows and columns of a table that a subscriber sees.

Source: PostgreSQL docs, "Row Filters" (Combining Multiple Row Filters), "Column Lists".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.session.statements.replication.plugin import schema_of
from sql.access.session_catalog import SessionCatalog
from sql.binder.bound import OutputColumn
from sql.binder.statement import bind_expression, over_stored_row
from sql.catalog.base import SUPERUSER_ID
from sql.catalog.descriptors.publications import ACTIONS
from sql.catalog.inheritance.hierarchy import ancestor_ids
from sql.catalog.replication.publishing import coverage, row_filter
from sql.errors import FeatureNotSupported
from sql.executor.writes.routing import conversion
from sql.functions.entry_context import EntryContext
from sql.planner.compiler.codegen import row_function

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from sql.catalog.descriptor import Column, Table
    from sql.catalog.descriptors.publications import Publication
    from sql.catalog.replication.publishing import Coverage
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.types.base import Row


class TableSelection:
    """Of a table that is in some publication: its changes go out as those of ``shown``."""

    def __init__(self, catalog: CatalogSnapshot, table: Table, found: list[Coverage]) -> None:
        self.table = table
        self.actions = {action for each in found for action in each.publication.actions}
        # The publication that sends it as the highest ancestor decides on rows and columns.
        line = [table.id, *ancestor_ids(catalog, table)]
        self.shown = shown = max((each.shown for each in found), key=lambda t: line.index(t.id))
        deciding = [each for each in found if each.shown.id == shown.id]
        self.columns = _columns(catalog, shown, deciding)
        self.as_shown: Callable[[Row], Row] = tuple if shown is table else conversion(table, shown)
        tests = [(each.publication.actions, _test(catalog, each)) for each in deciding]
        self._tests: dict[str, list[Callable[[Row], bool]]] = {}
        for action in ACTIONS:
            asking = [test for actions, test in tests if action in actions]
            if asking and all(asking):
                self._tests[action] = list(filter(None, asking))

    def passes(self, action: str, row: Row) -> bool:
        """Tell whether a row, laid out as ``shown``, meets the filter of any publication."""
        tests = self._tests.get(action)
        return tests is None or any(test(row) for test in tests)


def select(
    catalog: CatalogSnapshot, publications: Iterable[Publication], table: Table
) -> TableSelection | None:
    """Return what goes out of a table, None if nothing does."""
    found = list(filter(None, (coverage(catalog, each, table) for each in publications)))
    return TableSelection(catalog, table, found) if found else None


def _columns(catalog: CatalogSnapshot, table: Table, found: list[Coverage]) -> list[Column]:
    lists = {each.positions for each in found}
    if len(lists) > 1:
        name = f"{schema_of(catalog, table)}.{table.name}"
        has_list = any(each.listed and each.listed.columns for each in found)
        what = "column lists" if has_list else "values of publish_generated_columns"
        raise FeatureNotSupported(
            f'cannot use different {what} for table "{name}" in different publications'
        )
    return [table.columns[position] for position in lists.pop()]


def _test(snapshot: CatalogSnapshot, covered: Coverage) -> Callable[[Row], bool] | None:
    """Compile a row filter, if there is one."""
    table, database_id = covered.shown, covered.publication.database_id
    condition = row_filter(covered.listed, table)
    if condition is None:
        return None
    own = table.visible_columns
    catalog = SessionCatalog(snapshot, database_id=database_id, user_id=SUPERUSER_ID)
    bound = bind_expression(
        condition,
        [OutputColumn(c.position, c.name, c.type, c.typmod) for c in own],
        catalog,
        purpose="publication",
        is_stored=True,
        collations=[c.collation for c in own],
    )
    bound = over_stored_row(bound, table, catalog)
    places = {c.position: f"row[{c.position:d}]" for c in own}
    compute, context = row_function([bound], places, None, single=True).call, EntryContext(table)
    return lambda row: compute(row, context) is True
