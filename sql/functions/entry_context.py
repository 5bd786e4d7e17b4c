"""The context of what is computed for a table without a statement: index entries, hashes."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NoReturn

from sql.functions.context import MemoryBudget
from sql.functions.programs import IndexSession, refuse_in_index
from sql.types.io import DEFAULT_CONTEXT

if TYPE_CHECKING:
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Table

_ENTRY_BYTES_MAX: Final = 1 << 30
"""What a function in an index expression may make of one row."""


class EntryContext:
    """What immutable expressions take from the statement that runs them: no session's settings."""

    format: Final = DEFAULT_CONTEXT
    memory: Final = MemoryBudget(_ENTRY_BYTES_MAX)
    store: Final = None
    may_wait: Final = True
    allowance: Final = None

    def __init__(self, table: Table) -> None:
        self.session = IndexSession(table)
        self.relations = (table.id,)
        self.cache: dict[object, object] = {}

    @property
    def catalog(self) -> Catalog:
        """That of the session that runs the table's routines."""
        return self.session.programs.catalog

    def __getattr__(self, name: str) -> NoReturn:
        """Refuse everything else."""
        refuse_in_index(name)
