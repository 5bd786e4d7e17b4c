"""Which batches may be sent to the coordinator again, and which need not be sent to it at all."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

import msgspec

from cluster.follower_read.level import Strong
from nodedb.pgwire.messages import message as m
from nodedb.session.execution.as_of import text_of
from nodedb.session.peers.message import RequestName
from nodedb.session.plans.execution_site import (
    ExecutionSite,
    is_recordable,
    needs_leader_beside_rows,
)
from sql.ast.query import Select, SetOperation, Values
from sql.ast.utility import ExecutePrepared, PrepareStatement
from sql.catalog.descriptor import FIRST_USER_ID
from sql.catalog.descriptors.foreign import UserMapping

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from nodedb.pgwire.forwarding.batch import ClientBatch
    from nodedb.session.context.context import SessionContext
    from sql.planner.physical import PointPlan

_CLOSES: Final = (m.CloseStatement, m.ClosePortal)
_QUERIES: Final = (Select, SetOperation, Values)


@dataclass(slots=True)
class Attempts:
    """What a gateway remembers of a batch from one attempt to the next."""

    is_login: bool = False
    """The batch is an empty query that stands for the login triggers."""
    is_request: bool = False
    """It commits by itself, once, and its commit records that: it may be sent again."""
    request: RequestName | None = None
    """Its name, once it has been sent."""

    @property
    def is_repeated(self) -> bool:
        """Tell whether it was sent before, so that an earlier run may have committed."""
        return self.request is not None and self.request.is_repeated

    def may_repeat(self, batch: ClientBatch) -> bool:
        """Tell whether it may be sent again although it may have been executed."""
        is_harmless = batch.site < ExecutionSite.EFFECTS or self.request is not None
        return is_harmless and batch.is_kept and not batch.has_relayed

    def repeat(self) -> None:
        """Note that it is sent again."""
        if self.request is not None:
            self.request = msgspec.structs.replace(self.request, is_repeated=True)


def is_request(
    session: SessionContext, batch: ClientBatch, messages: Sequence[m.FrontendMessage]
) -> bool:
    """Tell whether a whole batch is a transaction of its own whose commit can record it.

    A foreign server commits first, so without a record it may have committed all the same. A text
    that may call pg_notify is no request either, because notifications must not be sent twice.
    """
    return (
        session.block.state == "idle"
        and batch.site is ExecutionSite.EFFECTS
        and bool(batch.sited and batch.statements)
        and all(is_recordable(statement) for statement in batch.statements or ())
        and not session.node.metadata.catalog.has_any(UserMapping)
        and not any(isinstance(message, _CLOSES) for message in messages)
        and not any("notify" in text.lower() for text in _texts(session, messages))
    )


def _texts(session: SessionContext, messages: Sequence[m.FrontendMessage]) -> Iterator[str]:
    parsed = set()
    for message in messages:
        if isinstance(message, m.Query | m.Parse):
            yield message.text
        if isinstance(message, m.Parse):
            parsed.add(message.statement)
        elif isinstance(message, m.Bind) and message.statement not in parsed:
            prepared = session.prepared.get(message.statement)
            yield "" if prepared is None else prepared.text


def may_be_gateway(batch: ClientBatch) -> bool:
    """Tell whether a request is one statement that writes one row, and nothing in other groups."""
    plan = batch.sited[0].plan if len(batch.sited) == 1 else None
    return (
        plan is not None
        and plan.is_writing
        and plan.plan.point is not None
        and not plan.checked_relations
        and _writes_alone(plan.plan.point)
        and not needs_leader_beside_rows(plan.bound)
    )


def _writes_alone(point: PointPlan) -> bool:
    """Tell whether a statement on one row writes no key but that row's, and those that go with it.

    Entries of unique indexes lie where their own keys say. A row without a primary key gets its key
    from the coordinator.
    """
    table = point.table
    if point.needs_foreign_keys or table.temporary_session:
        return False
    if table.triggers:
        return False
    if point.kind == "update":
        return not (point.key_columns or point.changes_key)
    return bool(table.primary_name) and not any(index.unique for index in table.indexes)


def reads_users_relations(batch: ClientBatch) -> bool:
    """Tell whether a batch reads a relation that users have made. PREPARE only names them."""
    running = batch.sited
    # An EXECUTE was placed by what its name meant before the batch.
    if not any(isinstance(each.statement, ExecutePrepared) for each in running):
        running = [each for each in running if not isinstance(each.statement, PrepareStatement)]
    return any(number >= FIRST_USER_ID for each in running for number in each.relations)


def is_plain_query(session: SessionContext, batch: ClientBatch) -> bool:
    """Tell whether a batch is one strong query outside a block."""
    statements = batch.statements
    return (
        batch.site is ExecutionSite.ROWS
        and statements is not None
        and len(statements) == 1
        and session.block.state == "idle"
        and type(session.settings.read_level) is Strong
        and isinstance(statements[0], _QUERIES)
        and not text_of(session, statements[0])
    )
