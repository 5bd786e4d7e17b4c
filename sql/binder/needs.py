"""What a statement needs besides its plan: relations, privileges and routines.

The binder only collects these. They go into the ``BoundStatement``, so that the session can lock
the relations and check the privileges each time it runs a cached plan.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.catalog.base import FIRST_USER_ID
from sql.catalog.descriptor import SYSTEM_COLUMN_NUMBERS
from sql.catalog.descriptors.policies import POLICY_ROW

if TYPE_CHECKING:
    from sql.binder.scopes.scope import Item
    from sql.functions.registry import Function


class StatementNeeds:
    """The needs found so far. A dictionary whose values are None is a set that keeps its order.

    A privilege is named by its letter in an ACL, such as "r" for SELECT.
    """

    __slots__ = (
        "has_system_values",
        "insert_columns",
        "privileges",
        "readers",
        "relations",
        "returns_xmin_number",
        "routines",
        "view_columns",
        "view_owner",
        "view_privileges",
        "volatile",
    )

    def __init__(self) -> None:
        self.relations: dict[int, None] = {}
        """The ids of the tables and views that the statement uses, also through views."""
        self.view_owner = 0
        """The role whose privileges apply to the view or rule being bound; 0 for the user's."""
        self.privileges: dict[tuple[int, str], None] = {}
        """The (relation id, letters) of the privileges that the user needs."""
        self.view_privileges: dict[tuple[int, int, str], None] = {}
        """The (role id, relation id, letters) of those that owners of views and rules need."""
        self.view_columns: dict[tuple[int, str], set[int]] = {}
        """Columns that need a privilege although the plan does not show them, such as those of a
        view that is written. Their positions are kept by (relation id, letter)."""
        self.insert_columns: dict[int, tuple[int, ...]] = {}
        """The positions of the columns that INSERT gives values to, by table id."""
        self.readers: dict[int, int] = {}
        """The ``view_owner`` under which each table is scanned, by the scan's first column id."""
        self.routines: dict[int, bool | None] = {}
        """The ids of the users' routines that need EXECUTE. The value is True if the statement
        does not call the routine itself, but an index or generated column of its target does."""
        self.volatile = False
        """Whether the statement calls a volatile function."""
        self.has_system_values = False
        """Whether it has values for ``sql.binder.system_values`` to follow."""
        self.returns_xmin_number = False

    def require(self, relation_id: int, letters: str) -> None:
        """Note that the statement needs a privilege: the user's, or inside a view its owner's."""
        if self.view_owner:
            self.view_privileges[self.view_owner, relation_id, letters] = None
        else:
            self.privileges[relation_id, letters] = None

    def note_system_column(self, item: Item, name: str) -> None:
        """Note that the statement reads a system column, which has privileges of its own."""
        self.has_system_values |= name != "tableoid"
        if item.relation_id >= FIRST_USER_ID and item.alias != POLICY_ROW:
            read = self.view_columns.setdefault((item.relation_id, "r"), set())
            read.add(SYSTEM_COLUMN_NUMBERS[name])

    def note_call(self, function: Function) -> None:
        """Note that the statement calls a function."""
        if function.volatility == "volatile":
            self.volatile = True
        if function.oid >= FIRST_USER_ID:
            self.routines[function.oid] = None

    def absorb(self, inner: StatementNeeds) -> None:
        """Add the needs of a function's body, which was bound separately and is now inlined."""
        self.relations |= inner.relations
        self.privileges |= inner.privileges
        self.view_privileges |= inner.view_privileges
        for key, positions in inner.view_columns.items():
            self.view_columns.setdefault(key, set()).update(positions)
        self.readers |= inner.readers
        self.routines |= inner.routines
        self.volatile |= inner.volatile
        self.has_system_values |= inner.has_system_values
