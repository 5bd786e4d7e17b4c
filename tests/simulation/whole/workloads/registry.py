"""The workloads that seeds choose from."""

from tests.histories import run as histories
from tests.histories.patient.workload import Patient
from tests.simulation.whole.workloads.backups import Backups
from tests.simulation.whole.workloads.fresh_reads import FreshReads
from tests.simulation.whole.workloads.large_commits import LargeCommits
from tests.simulation.whole.workloads.migrations import Migrations
from tests.simulation.whole.workloads.notifications import Notifications
from tests.simulation.whole.workloads.replicated import Replicated
from tests.simulation.whole.workloads.rewrites import PartitionedRewrites, Rewrites
from tests.simulation.whole.workloads.sessions import Sessions
from tests.simulation.whole.workloads.slots import Slots
from tests.simulation.whole.workloads.stale_reads import StaleReads
from tests.simulation.whole.workloads.subscriptions import Subscriptions
from tests.simulation.whole.workloads.tenants import Tenants
from tests.simulation.whole.workloads.workers import Workers

WORKLOADS = dict(histories.WORKLOADS)
WORKLOADS |= {
    each.name: each
    for each in (
        Backups,
        LargeCommits,
        Migrations,
        Notifications,
        PartitionedRewrites,
        Replicated,
        Rewrites,
        Sessions,
        Slots,
        StaleReads,
        Subscriptions,
        Workers,
    )
}
MIXED_WORKLOADS = tuple(WORKLOADS)
WORKLOADS |= {each.name: each for each in (FreshReads, Patient, Tenants)}
