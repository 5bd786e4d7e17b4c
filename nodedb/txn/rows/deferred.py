"""Deferrable unique constraints: keys that several rows may share until they are checked.

The index entries of such a constraint include their rows' clustering keys, so a transaction may
write a second row with a key before it moves or deletes the first. The writer of an entry locks the
part that must be unique until its transaction ends. No other transaction can therefore change that
key's entries between the check and the commit.

A key that already had a row when another was written waits in ``Transaction.unchecked`` for the end
of the statement. If the constraint is deferred, the key then waits in ``Transaction.deferred`` for
SET CONSTRAINTS IMMEDIATE or COMMIT. When very many keys wait, the further ones of an index spill,
and wait there as one entry under the index's prefix. A rollback may leave keys in such an entry,
which are then checked in vain.

Source: PostgreSQL docs, "CREATE TABLE" (DEFERRABLE), "SET CONSTRAINTS".
"""

from __future__ import annotations

import pickle
from typing import TYPE_CHECKING, Final

from nodedb.kv.keys import PREFIX
from nodedb.storage.key_codec import prefix_end
from nodedb.storage.spill.spilling_list import SpillingList
from nodedb.txn.rows.scan import BufferedScan
from nodedb.txn.transaction import COMMAND_MAX, UniqueCheck

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from nodedb.kv.group import DataGroup
    from nodedb.txn.transaction import Transaction

UNSPILLED_KEYS_MAX: Final = 8192
SLICE_KEYS: Final = 512
"""So many keys are checked before other sessions get their turn."""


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


def add_check(transaction: Transaction, key: bytes, check: UniqueCheck) -> None:
    """Have a key checked at the end of the statement, or later."""
    unchecked, prefix = transaction.unchecked, key[: PREFIX.size]
    if len(unchecked) + len(transaction.deferred) < UNSPILLED_KEYS_MAX:
        unchecked[key] = check
        return
    if prefix not in unchecked:
        unchecked[prefix] = check._replace(spilled=SpillingList(transaction.spill, SLICE_KEYS))
    spilled = unchecked[prefix].spilled
    assert spilled is not None
    spilled.append((key, pickle.dumps(check.values)))


def join_checks(waiting: dict[bytes, UniqueCheck], more: dict[bytes, UniqueCheck]) -> None:
    """Add to the keys that wait. Two spilled entries of one index become one."""
    for key, check in more.items():
        present = waiting[key].spilled if key in waiting else None
        if check.spilled is None or present is None:
            waiting[key] = check
            continue
        for start in range(0, len(check.spilled), SLICE_KEYS):
            present.extend(check.spilled[start : start + SLICE_KEYS])


def in_slices(transaction: Transaction, keys: list[bytes]) -> Iterator[list[bytes]]:
    """Yield waiting keys for the caller to check, a few at a time.

    The keys of a spilled entry come last, and wait by themselves once they have been yielded.
    """
    single = [key for key in keys if len(key) > PREFIX.size]
    for start in range(0, len(single), SLICE_KEYS):
        yield single[start : start + SLICE_KEYS]
    for prefix in (key for key in keys if len(key) == PREFIX.size):
        for waiting in (transaction.deferred, transaction.unchecked):
            if (check := waiting.get(prefix)) is not None and check.spilled is not None:
                for start in range(0, len(check.spilled), SLICE_KEYS):
                    some = dict(check.spilled[start : start + SLICE_KEYS])
                    for key, pickled in some.items():
                        values = pickle.loads(pickled)  # noqa: S301 - ``add_check`` has made it.
                        waiting[key] = check._replace(values=values, spilled=None)
                    yield list(some)
                del waiting[prefix]


def defer_keys(transaction: Transaction) -> None:
    """At the end of a statement, set aside the keys of constraints that are deferred."""
    defers, unchecked = transaction.defers, transaction.unchecked
    keys = [key for key, check in unchecked.items() if defers(check.constraint)]
    join_checks(transaction.deferred, {key: unchecked.pop(key) for key in keys})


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
