"""Subscriptions, and the tables that they write to.

The catalog holds what the user has defined. How far a subscription has come changes with every
transaction that it applies, and is stored apart.

Source: PostgreSQL docs, "pg_subscription", "pg_subscription_rel".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, ClassVar

from sql.catalog.base import WHOLE, DatabaseObject, Descriptor, Need

if TYPE_CHECKING:
    from collections.abc import Iterator


class Subscription(DatabaseObject, frozen=True, kw_only=True):
    """A database receives the changes of another server's publications.

    The fields from ``slot_name`` on are named after the options of CREATE SUBSCRIPTION.
    """

    NAMES: ClassVar[str] = "subscription"

    conninfo: str
    """May hold a password: only superusers get to see it."""
    publications: tuple[str, ...]
    skip_lsn: int = 0
    """The finish LSN of a remote transaction that is not to be applied; 0 for none."""
    slot_name: str | None
    enabled: bool = True
    binary: bool = False
    streaming: str = "off"
    """One of "off", "on" and "parallel"."""
    synchronous_commit: str = "off"
    disable_on_error: bool = False
    password_required: bool = True
    run_as_owner: bool = False
    failover: bool = False
    origin: str = "any"
    """With "none" the publisher leaves out the changes that it has itself received."""

    @property
    def origin_name(self) -> str:
        """The replication origin that records its progress."""
        return f"pg_{self.id}"


class SubscribedTable(Descriptor, frozen=True, kw_only=True):
    """A subscription writes to a table. A table that leaves and comes back gets a new ``id``."""

    NAMES: ClassVar[str] = "subscription relation"

    database_id: int
    subscription_id: int
    table_id: int
    copy_data: bool
    """Whether the publisher's rows are copied first. If not, the table is ready from the start."""

    @property
    def parent_id(self) -> int:
        """Its database."""
        return self.database_id

    @property
    def signature(self) -> tuple[int, ...]:
        """Its subscription and its table."""
        return self.subscription_id, self.table_id

    def needs(self) -> Iterator[Need]:
        """Yield its subscription and its table."""
        yield Need(self.subscription_id, automatic=True)
        yield Need(self.table_id, column=WHOLE, automatic=True)
