"""A transaction's isolation level, whether it may write, and whether it is deferrable.

They are variables local to it, so savepoints and rollbacks treat them as they treat every other
variable; but they may only be changed while nothing depends on them.

Source: PostgreSQL docs, "SET TRANSACTION".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.errors import ActiveSqlTransaction, FeatureNotSupported

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from sql.ast import utility as u


def apply_modes(session: SessionContext, modes: u.TransactionModes) -> None:
    """Give the running transaction what BEGIN or SET TRANSACTION says of it."""
    if modes.isolation is not None:
        _set_characteristic(session, "transaction_isolation", modes.isolation)
    if modes.read_only is not None:
        _set_characteristic(session, "transaction_read_only", "on" if modes.read_only else "off")
    if modes.deferrable is not None:
        _set_characteristic(session, "transaction_deferrable", "on" if modes.deferrable else "off")


def _set_characteristic(session: SessionContext, name: str, value: str | None) -> None:
    """Change one characteristic of the running transaction while that may be (25001).

    None takes the default.
    """
    settings, block = session.settings, session.block
    old = settings.get(name)
    new = settings.get(f"default_{name}") if value is None else settings.checked(name, value)
    is_settled = block.has_snapshot and block.state != "idle"
    if name == "transaction_isolation":
        if new != old and is_settled:
            raise ActiveSqlTransaction(
                "SET TRANSACTION ISOLATION LEVEL must be called before any query"
            )
        if new != old and block.in_subtransaction:
            raise ActiveSqlTransaction(
                "SET TRANSACTION ISOLATION LEVEL must not be called in a subtransaction"
            )
    elif name == "transaction_read_only":
        if new == "off" and old == "on" and block.in_subtransaction:
            raise ActiveSqlTransaction(
                "cannot set transaction read-write mode inside a read-only transaction"
            )
        if new == "off" and old == "on" and is_settled:
            raise ActiveSqlTransaction("transaction read-write mode must be set before any query")
        if new == "off" and settings.is_standby:
            raise FeatureNotSupported("cannot set transaction read-write mode during recovery")
    elif block.in_subtransaction:
        raise ActiveSqlTransaction(
            "SET TRANSACTION [NOT] DEFERRABLE cannot be called within a subtransaction"
        )
    elif is_settled:
        raise ActiveSqlTransaction(
            "SET TRANSACTION [NOT] DEFERRABLE must be called before any query"
        )
    settings.set(name, new, local=True, internal=True)
    block.follow_isolation()


def change_characteristic(session: SessionContext, name: str, value: str | None) -> None:
    """SET transaction_isolation = value, or RESET it with None.

    For the running transaction alone.
    """
    if value is None and name == "transaction_isolation" and not session.is_in_block:
        session.notice(
            "WARNING", "25P01", "RESET TRANSACTION can only be used in transaction blocks"
        )
    _set_characteristic(session, name, value)
