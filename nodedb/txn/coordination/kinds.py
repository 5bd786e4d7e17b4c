"""Puts the parts of each kind of coordination together."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from nodedb.txn.coordination.commits import Committer, DistributedCommitter, StandaloneCommitter
from nodedb.txn.coordination.coordinators import (
    Coordinators,
    DistributedCoordinators,
    StandaloneCoordinators,
)
from nodedb.txn.coordination.ddl_exclusion import (
    DdlExclusion,
    DistributedDdlExclusion,
    StandaloneDdlExclusion,
)
from nodedb.txn.coordination.journals import DistributedJournals, Journals, StandaloneJournals
from nodedb.txn.coordination.locks import DistributedLocks, Locks, StandaloneLocks
from nodedb.txn.coordination.rows import DistributedRows, Rows, StandaloneRows
from nodedb.txn.coordination.snapshots import DistributedSnapshots, Snapshots, StandaloneSnapshots
from nodedb.txn.sharding.router import Router

if TYPE_CHECKING:
    from nodedb.txn.liveness.process import Liveness
    from nodedb.txn.running import RunningTransactions
    from nodedb.txn.snapshots.stale_reads import ClosedSource


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Coordination:
    """How this process coordinates transactions. Prefer a part's method to ``is_distributed``."""

    is_distributed: bool
    router: Router | None
    """The way to the data groups, for code that only runs in a cluster."""
    snapshots: Snapshots
    rows: Rows
    locks: Locks
    commits: Committer
    ddl_exclusion: DdlExclusion
    journals: Journals
    coordinators: Coordinators


def standalone_coordination(manager: RunningTransactions) -> Coordination:
    """Return the coordination of a node that has all rows in one group, and no peer."""
    snapshots = StandaloneSnapshots(manager)
    return Coordination(
        is_distributed=False,
        router=None,
        snapshots=snapshots,
        rows=StandaloneRows(manager),
        locks=StandaloneLocks(manager),
        commits=StandaloneCommitter(manager),
        ddl_exclusion=StandaloneDdlExclusion(manager),
        journals=StandaloneJournals(manager, snapshots),
        coordinators=StandaloneCoordinators(),
    )


def distributed_coordination(
    router: Router, liveness: Liveness, closed: ClosedSource
) -> Coordination:
    """Return the coordination of a member. ``closed`` knows how far its replicas have come."""
    return Coordination(
        is_distributed=True,
        router=router,
        snapshots=DistributedSnapshots(router, closed),
        rows=DistributedRows(router),
        locks=DistributedLocks(router),
        commits=DistributedCommitter(router),
        ddl_exclusion=DistributedDdlExclusion(router),
        journals=DistributedJournals(router),
        coordinators=DistributedCoordinators(router.running, liveness),
    )
