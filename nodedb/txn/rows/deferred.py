"""Deferrable unique constraints: keys that several rows may share until they are checked.

The index entries of such a constraint include their rows' clustering keys, so a transaction may
write a second row with a key before it moves or deletes the first. The writer of an entry locks the
part that must be unique until its transaction ends. No other transaction can therefore change that
key's entries between the check and the commit.

A key that already had a row when another was written waits in ``Transaction.unchecked`` for the end
of the statement. If the constraint is deferred, the key then waits in ``Transaction.deferred`` for
SET CONSTRAINTS IMMEDIATE or COMMIT.

Source: PostgreSQL docs, "CREATE TABLE" (DEFERRABLE), "SET CONSTRAINTS".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.storage.key_codec import prefix_end
from nodedb.txn.rows.scan import BufferedScan
from nodedb.txn.transaction import COMMAND_MAX, UniqueCheck

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.kv.group import DataGroup
    from nodedb.txn.transaction import Transaction


def count_holders(group: DataGroup, transaction: Transaction, key: bytes, enough: int) -> int:
    """Count the rows that share a unique key now, up to ``enough``.

    Both committed rows and this transaction's own count.
    """
    scan = BufferedScan(
        group,
        transaction,
        [(key, prefix_end(key))],
        timestamp=group.last_timestamp,
        before_command=COMMAND_MAX,
        reverse=False,
        limit=enough,
    )
    count = 0
    while count < enough and (items := scan.next_items()):
        count += len(items)
    return min(count, enough)


def defer_keys(transaction: Transaction) -> None:
    """At the end of a statement, set aside the keys of constraints that are deferred."""
    defers, unchecked = transaction.defers, transaction.unchecked
    for key in [key for key, check in unchecked.items() if defers(check.constraint)]:
        transaction.deferred[key] = unchecked.pop(key)


def keys_to_check(
    transaction: Transaction, chosen: Callable[[UniqueCheck], bool] | None = None
) -> list[bytes]:
    """Return the keys that await a check, for all constraints or for the chosen ones."""
    return [
        key
        for waiting in (transaction.deferred, transaction.unchecked)
        for key, check in waiting.items()
        if chosen is None or chosen(check)
    ]


def waiting_check(transaction: Transaction, key: bytes) -> UniqueCheck | None:
    """Return the pending check of a key."""
    return transaction.unchecked.get(key) or transaction.deferred.get(key)
