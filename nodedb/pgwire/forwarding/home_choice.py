"""Chooses the upstream for a session's next batch (ADR 0107).

The choice is only about cost: any process can coordinate any transaction, so in doubt the gateway
runs the batch. A batch leaves if it is plain (``home_batches``), another process leads its home or
its tenant, and the session has nothing tied to this process (``nodedb.session.state.may_leave``).

Four kinds of work stay although they could leave:

* A batch that only reads, if this process has a follower for it (``nodedb.replica_reads``).
* A session that mostly uses hashed tables gains nothing at a home's leader. Its statements that
  name a tenant leave all the same, and do not count.
* A read of one row by its key is one request anyway, which costs that leader less than a statement.
* The same holds for a block whose statements all go by key. A block has to be placed at its first
  statement, so the gateway predicts it from the blocks that this statement has begun before.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from nodedb.pgwire.forwarding.destinations import NO_VSHARD, decoded, tenant_vshard
from nodedb.session import state
from nodedb.session.execution.replica_reads import suits_replica
from sql.catalog.derived import derived
from sql.catalog.descriptor import Table
from sql.catalog.groups import HASHED_TABLES

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from nodedb.pgwire.forwarding.home_batches import BatchSurvey
    from nodedb.pgwire.gate import Gated
    from nodedb.session.context.context import SessionContext
    from nodedb.session.context.home_leaders import HomeLeaders
    from nodedb.session.plans.plan_cache import PreparedPlan
    from sql.catalog.snapshot import CatalogSnapshot

LEAN_MAX: Final = 8
"""After this many statements on one kind of table, a session's earlier habits are forgotten."""
KEYED_BLOCKS_MIN: Final = 8
"""A statement's blocks stay once this many in a row have gone by key."""
UNWATCHED_BLOCKS: Final = 64
"""After a block that did not, this many of that statement's blocks leave without being watched."""


class UpstreamChoice:
    """One session's habits, and the choices that follow from them."""

    def __init__(self, connection: Gated, session: SessionContext, homes: HomeLeaders) -> None:
        self.vshard = NO_VSHARD
        """The vshard by which the last upstream was chosen. A request has its slot there."""
        self._home = 0
        """The home that the session has used last."""
        self._has_tenant = False
        self._connection = connection
        self._wire, self._cycle = connection.wire, connection.cycle
        self._session = session
        self._homes = homes
        self._lean = 0
        """Below 0, the session has lately used more hashed tables than homes, and so stays."""
        self._opener: PreparedPlan | None = None
        """The first statement of the block that is watched for statements that do not go by key."""
        self._opened_at = 0
        """When the last block began that was placed by its first statement."""

    @property
    def counts_block(self) -> bool:
        """Tell whether the statements of a block that has its place have to be counted."""
        session = self._session
        block = session.block
        if self._watched_opener() is not None:
            return True
        if block.forwarded_state == "idle":
            return self._lean < 0 and block.state == "open" and block.overlay is None
        if self._has_tenant:
            return False
        return derived(session.catalog().snapshot, "has hashed tables", _has_hashed_tables)

    def may_leave(self) -> bool:
        """Tell whether the session may run its next batch in another process."""
        session = self._session
        return (
            self._wire.encoding is None
            and self._connection.run_command is None
            and self._wire.repeated is None
            and state.may_leave(session)
            and session.leadership.may_serve
        )

    def count(self, lean: int, *, is_by_key: bool) -> None:
        """Note that statements have used ``lean`` more homes than hashed tables, and how."""
        lean += self._lean  # Each statement counts, and ``min`` and ``max`` cost far more.
        self._lean = LEAN_MAX if lean > LEAN_MAX else -LEAN_MAX if lean < -LEAN_MAX else lean
        if not is_by_key and (opener := self._watched_opener()) is not None:
            opener.keyed_blocks, self._opener = -UNWATCHED_BLOCKS, None

    def prefers_upstream(
        self, plan: PreparedPlan, values: Sequence[Any], formats: Sequence[int] | None
    ) -> bool:
        """Tell whether a statement should leave, although it has a fast path here."""
        route, session, homes = plan.route, self._session, self._homes
        if route is None:
            return self.may_leave() or self.counts_block  # Then its survey finds the route.
        if session.settings.reads_at_replicas and self._reads_here(plan, values, formats):
            return False
        if route.tenant is not None:
            if not self._stays_by_key(plan) and self.may_leave():
                parameters = decoded(session, plan, route.parameters, values, formats)
                vshard = tenant_vshard(session, route, parameters)
                if vshard != NO_VSHARD and homes.upstream_of(vshard):
                    return True
        elif route.asks_index:
            # A lone read tries the session's last tenant here, and can still leave if it misses.
            may_try = plan.is_read_only and session.block.state == "idle"
            if not may_try and self.may_leave():
                return True
        elif (
            route.home
            and self._lean >= 0
            and not self._stays_by_key(plan)
            and homes.upstream_of(route.home)
            and self.may_leave()
        ):
            return True
        self.count(route.lean, is_by_key=plan.is_by_key)
        return False

    def upstream_of(self, survey: BatchSurvey) -> int:
        """Return the node id of a batch's upstream, or 0 if the batch stays. The caller counts."""
        self._has_tenant = survey.has_tenant
        self.vshard = survey.vshard if survey.has_tenant else self._home_of(survey)
        if self.vshard == NO_VSHARD or not survey.may_move:
            return 0
        session = self._session
        if (
            session.settings.reads_at_replicas
            and survey.is_plain
            and all(suits_replica(session, plan) for plan in survey.plans)
            and self._has_follower(self.vshard, survey.plans, is_in_block=survey.is_in_block)
        ):
            return 0
        if self._stays_by_key(survey.sole_plan) and self._has_fast_path():
            return 0
        return self._homes.upstream_of(self.vshard)

    def _reads_here(
        self, plan: PreparedPlan, values: Sequence[Any], formats: Sequence[int] | None
    ) -> bool:
        """Tell whether a statement with a route is for a follower in this process."""
        route, session = plan.route, self._session
        if route is None or not suits_replica(session, plan):
            return False
        vshard = route.home or NO_VSHARD
        if route.tenant is not None:
            parameters = decoded(session, plan, route.parameters, values, formats)
            vshard = tenant_vshard(session, route, parameters)
        is_in_block = session.block.state == "open"
        return vshard != NO_VSHARD and self._has_follower(vshard, (plan,), is_in_block=is_in_block)

    def _has_follower(
        self, vshard: int, plans: Iterable[PreparedPlan], *, is_in_block: bool
    ) -> bool:
        """Tell whether a follower or a reader here should run some queries of a vshard.

        Above READ COMMITTED that takes the oracle and a grant, which pays only for a block.
        """
        session = self._session
        if session.settings.is_snapshot and not is_in_block:
            return False
        snapshots = session.node.transactions.coordination.snapshots.replica_snapshots()
        if snapshots is None or not snapshots.follows_vshard(vshard):
            return False
        return not snapshots.readers.lacked or not any(
            snapshots.readers.lacks(plan.snapshot_tables(session.catalog) or ()) for plan in plans
        )

    def _home_of(self, survey: BatchSurvey) -> int:
        """Return the home that a batch without a tenant should follow, or ``NO_VSHARD``."""
        if survey.vshard != NO_VSHARD:
            self._home = survey.vshard
        elif not survey.is_unknown or survey.lean:
            return NO_VSHARD
        elif not self._home:  # An unknown routine is taken to use the session's last home.
            self._home = self._homes.home_of(self._session.database_id)
        return self._home if self._home and self._lean >= 0 else NO_VSHARD

    def _stays_by_key(self, plan: PreparedPlan | None) -> bool:
        """Tell whether a batch, and the rest of its block, probably takes a request for each row.

        ``plan`` is None unless the batch is one statement. A block's first call starts its watch.
        """
        block = self._session.block
        is_by_key = plan is not None and plan.is_by_key
        if block.state != "open":
            self._opener = None
            return plan is not None and is_by_key and plan.is_point_read
        if block.started_at != self._opened_at:
            self._opened_at, self._opener = block.started_at, None
            if plan is not None and is_by_key:
                plan.keyed_blocks += 1
                self._opener = plan if plan.keyed_blocks > 0 else None
        opener = self._opener
        return is_by_key and opener is not None and opener.keyed_blocks > KEYED_BLOCKS_MIN

    def _watched_opener(self) -> PreparedPlan | None:
        """Return the first statement of the present block, if that block is watched."""
        block = self._session.block
        is_same = block.forwarded_state != "idle" or block.started_at == self._opened_at
        return self._opener if is_same else None

    def _has_fast_path(self) -> bool:
        """Tell whether a statement that goes by key can take its fast path here."""
        session = self._session
        return (
            not (session.settings.is_watched or session.settings.is_snapshot)
            and session.node.tracer is None
            and not self._cycle.has_fallen_back
        )


def _has_hashed_tables(snapshot: CatalogSnapshot) -> bool:
    return any(snapshot.members(HASHED_TABLES, Table))
