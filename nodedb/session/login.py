"""Fires a database's login triggers, in a transaction of their own.

Source: PostgreSQL docs, "Overview of Event Trigger Behavior".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.session.execution import serving
from nodedb.session.statements.ddl.events import fire, triggers_of
from nodedb.session.statements.transaction_control.committing import commit
from sql.catalog.descriptors.routines import EventTrigger
from sql.functions.ddl_event import DdlEvent

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from nodedb.session.request import Request


def has_login_triggers(session: SessionContext) -> bool:
    """Tell whether any would fire for a new client."""
    catalog = session.node.metadata.catalog
    return catalog.has_any(EventTrigger) and bool(triggers_of(session, "login", "LOGIN"))


async def fire_login_triggers(session: SessionContext, request: Request) -> None:
    """Run them for a new client. After an error the caller closes the session."""
    request.begin("")
    await serving.wait_until_served(session)
    fire(session, DdlEvent("login"), "LOGIN")
    await commit(session)
    request.end()
