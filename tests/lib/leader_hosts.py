"""The host of a group's leader in a test that has no whole member."""

from nodedb.kv.leader.host import LeaderHost
from nodedb.kv.leader.read_jobs import ReadJobs
from nodedb.runtime.scheduling.scheduler import FairScheduler
from nodedb.storage.spill.space import IN_MEMORY
from sql.catalog.snapshot import CatalogSnapshot


def bare_host(replicator, timers, newest, allocate, ask, **services) -> LeaderHost:
    """Unless ``services`` say otherwise, no epoch ends, and there is no journal or catalog."""
    defaults = {
        "has_ended": lambda _epoch: False,
        "on_wait": lambda: None,
        "begin_journal": lambda: True,
        "read_jobs": ReadJobs(FairScheduler(timers, replicator.now), CatalogSnapshot),
        "spill": IN_MEMORY,
    }
    return LeaderHost(replicator, timers, newest, allocate, ask, **(defaults | services))
