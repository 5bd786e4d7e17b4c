"""Declares each part of a session's state that outlasts a transaction (ADR 0135).

Forwarding (``nodedb.session.state``) and DISCARD go through ``PARTS``. A part is *copied* between
gateway and upstream, or it *ties* the session to the process that has it, or both. Each also says
what DISCARD ALL does to it, which is how a pool readies a connection for its next client.

To add state, keep it in an attachment (``nodedb.session.context.attachments``), and add its part
here and its steps to ``tests/fuzz/session_steps.py``. ``tests/tidy/test_declared_state.py`` fails
for an attribute of a session or an attachment that is not accounted for.
"""

from __future__ import annotations

from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from nodedb.session.context import roles
from nodedb.session.context.attachments import Attachment
from nodedb.session.execution.preparing import discard_plans

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.session.context.context import SessionContext

HOLDS_LOCKS: Final = "it holds session-level advisory locks"
LISTENS: Final = "it listens, and may have missed notifications"


class WholeCopy(NamedTuple):
    """A part that is sent whole, in a field of ``SessionState``, when its version has changed."""

    field: str
    version: str
    """The session's attribute that has the version."""
    export: Callable[[SessionContext], Any]
    take: Callable[[SessionContext, Any], None]


class ProcessTie(NamedTuple):
    """A part that lives in one process. While a gateway has it, the session is not forwarded."""

    holds: Callable[[SessionContext], object]
    reason: str
    """Why the session cannot go on without that process, as half a sentence."""
    returns: bool = False
    """The gateway takes it over from an upstream. Otherwise the session stays at the upstream."""
    after_commit: Callable[[SessionContext], object] | None = None
    """Whether a commit's record would lack some of it. By default that is so if it ``holds``."""


class StatePart(NamedTuple):
    """One kind of state."""

    name: str
    attributes: tuple[str, ...]
    """Where it is kept, as ``Class.attribute``."""
    copy: WholeCopy | tuple[str, ...] | None
    """Names stand for the fields of ``SessionState`` in which ``StateSync`` sends its changes."""
    tie: ProcessTie | None
    discard: Callable[[SessionContext], None] | None
    """None if it outlasts DISCARD ALL, as in PostgreSQL, or is not kept in the session."""
    keyword: str = ""
    """What DISCARD calls this part alone."""


class PythonEntries(Attachment):
    """Whether PL/Python's GD or SD may have entries."""

    may_exist = False


PARTS: Final = (
    StatePart(
        name="roles",
        attributes=("SessionContext.session_user_id", "SessionContext.user_id"),
        copy=("roles",),
        tie=None,
        discard=lambda s: roles.set_session_authorization(s, None),
    ),
    StatePart(
        name="variables",
        attributes=("SessionContext.settings", "SessionContext.gateway"),
        copy=("settings", "defaults", "gateway"),
        tie=None,
        discard=lambda s: s.settings.reset_all(),
    ),
    StatePart(
        name="prepared statements",
        attributes=("SessionContext.prepared",),
        copy=("prepared", "dropped", "sources"),
        tie=None,
        discard=lambda s: s.deallocate_all(),
    ),
    StatePart(
        name="read literals",
        attributes=("PreparedStatement.literal_settings", "PreparedStatement.enum_literals"),
        copy=("prepared",),
        tie=None,
        discard=discard_plans,
        keyword="plans",
    ),
    StatePart(
        name="sequence values",
        attributes=(
            "SessionContext.sequence_values",
            "SequenceValues._values",
            "SequenceValues._last",
            "SequenceValues._cached",
            "SequenceValues.version",
        ),
        copy=WholeCopy(
            "sequences",
            "sequence_values.version",
            lambda s: s.sequence_values.export(),
            lambda s, values: s.sequence_values.restore(values),
        ),
        tie=None,
        discard=lambda s: s.sequence_values.forget(),
        keyword="sequences",
    ),
    StatePart(
        name="names of cursors",
        attributes=("Portals.named_count",),
        copy=WholeCopy(
            "named_cursors",
            "portals.named_count",
            attrgetter("portals.named_count"),
            lambda s, count: setattr(s.portals, "named_count", count),
        ),
        tie=None,
        discard=None,
    ),
    StatePart(
        name="advisory locks",
        attributes=(
            "SessionContext.advisory_locks",
            "AdvisoryLocks._counts",
            "AdvisoryLocks._owner",
        ),
        copy=None,
        tie=ProcessTie(attrgetter("advisory_locks.are_held"), HOLDS_LOCKS, returns=True),
        discard=lambda s: s.services.advisory_unlock_all(),
    ),
    StatePart(
        name="held cursors",
        attributes=("SessionContext.portals",),
        copy=None,
        tie=ProcessTie(
            lambda s: s.portals and any(each.was_committed for each in s.portals.values()),
            "it has open cursors declared WITH HOLD",
            after_commit=lambda s: (
                s.portals
                and any(each.is_held and not each.is_pinned for each in s.portals.values())
            ),
        ),
        discard=lambda s: s.portals.close_all(),
    ),
    StatePart(
        name="temporary objects",  # They are in the catalog, which every process has.
        attributes=("SessionContext.has_on_commit_tables",),
        copy=None,
        tie=ProcessTie(
            lambda s: s.catalog().temp_schema_id,
            "it uses temporary tables",
            returns=True,
            after_commit=attrgetter("has_on_commit_tables"),
        ),
        discard=None,  # DISCARD drops them with DDL.
    ),
    StatePart(
        name="channels",
        attributes=("SessionContext.channels", "Channels.version", "Channels.waiting"),
        copy=WholeCopy(
            "channels",
            "channels.version",
            lambda s: tuple(s.channels),
            lambda s, channels: s.channels.restore(channels),
        ),
        tie=ProcessTie(
            attrgetter("channels"),
            LISTENS,
            returns=True,
            after_commit=lambda s: s.node.notifications.is_about_to_listen(s),
        ),
        discard=lambda s: s.node.notifications.unlisten(s, ""),
    ),
    StatePart(
        name="seed",
        attributes=("SessionContext.random", "SessionRandom.is_seeded", "SessionRandom._words"),
        copy=WholeCopy(
            "random",
            "random.position",
            attrgetter("random.position"),
            lambda s, series: s.random.restore(series),
        ),
        tie=ProcessTie(
            attrgetter("random.is_seeded"),
            "it has set a seed",
            returns=True,
            after_commit=lambda _: False,
        ),
        discard=None,
    ),
    StatePart(
        name="temporary slots",
        attributes=("Services.slots",),
        copy=None,
        tie=ProcessTie(
            lambda s: s.node.slots.are_held_by(s.process_id),
            "it has a temporary replication slot",
        ),
        discard=None,
    ),
    StatePart(
        name="replication origin",
        attributes=(
            "Services.origins",
            "SessionOrigins.selected",
            "SessionOrigins._selected_id",
            "TransactionBlock.origin",
        ),
        copy=None,
        tie=ProcessTie(attrgetter("block.origin"), "it has set up a replication origin"),
        discard=None,
    ),
    StatePart(
        name="Python dictionaries",
        attributes=("PythonEntries.may_exist",),
        copy=None,
        tie=ProcessTie(
            lambda s: s.attached and (kept := s.attached.find(PythonEntries)) and kept.may_exist,
            "it has entries in PL/Python's GD or SD",
        ),
        discard=None,
    ),
)
WHOLE_COPIES: Final = tuple(part.copy for part in PARTS if isinstance(part.copy, WholeCopy))
TIES: Final = tuple(part.tie for part in PARTS if part.tie is not None)


def discard(session: SessionContext, keyword: str) -> None:
    """Discard the parts that a keyword of DISCARD names."""
    for part in PARTS:
        if part.discard is not None and keyword in ("all", part.keyword):
            part.discard(session)
