"""What a session tells a statement's store about its snapshot, before the statement runs.

In a cluster a snapshot may be recent only for some tables or tenants, or be read at a follower.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.txn.groups.confinement import UNCONFINED, Confinement

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.txn.snapshots.granted import GrantedSnapshot
    from sql.catalog.descriptor import Table


class ReadScope:
    """The scope of a statement with one data group, whose snapshot holds for all rows.

    It ignores what it is told. ``nodedb.txn.rows.cursors.routed_keys.RoutedKeys`` routes by it.
    """

    __slots__ = ()

    is_partial = False
    """The timestamp is recent only for the tables of the statement's plan (PROTOCOL rule 100)."""
    within: Confinement = UNCONFINED
    """The tenants to which scans are confined. Views that are made from this one have none."""
    granted: GrantedSnapshot | None = None
    """A follower's replica that shows its group at this timestamp."""

    def note_snapshot(self, tables: Sequence[Table] | None, *, is_partial: bool) -> None:
        """Note the tables of the statement's plan, if known, and whether it ``is_partial``."""

    def note_led_here(self, *, is_partial: bool) -> None:
        """Do the same for a plan that gives up unless this process leads all its tables."""

    def read_by(self, granted: GrantedSnapshot) -> None:
        """Read a follower's replica, whose leader has granted this view's timestamp."""

    def confine(self, confinement: Confinement) -> None:
        """Confine a new view. From then on no other statement may read through it."""

    @property
    def is_tenant_elsewhere(self) -> bool:
        """Tell whether the statement's tenant is unknown, or is led by another process."""
        return False

    @property
    def is_at_follower(self) -> bool:
        """Tell whether the statement reads a follower's replica."""
        return self.granted is not None
