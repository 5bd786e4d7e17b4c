"""The requests and answers of ``nodedb.kv.request`` that are about locks."""

from __future__ import annotations

from typing import Union

import msgspec


class Lock(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=3):
    """Lock keys, in order, each in a mode of ``nodedb.kv.locks``; the answer is ``Locked``.

    Waits up to ``wait_ms`` for all of them. What was taken before one that is not to be had stays.
    """

    transaction_id: int
    lock_lease: int
    keys: tuple[tuple[bytes, int], ...]
    wait_ms: int
    is_gateway: bool = False
    """The coordinator does not run the transaction (``nodedb.txn.gateway_transactions``)."""
    number: int = 0
    """Counts the transaction's requests for locks (rule 75)."""


class Release(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=4):
    """A transaction that has not prepared here is over: its locks are free.

    With a ``lock_lease`` it is refused if they were lost before: nothing was written, but what was
    read under them may have changed (rule 27).
    """

    transaction_id: int
    lock_lease: int = 0


class Unlock(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=14):
    """Keys that a transaction has locked and not written are free again.

    Those of ``weakened`` stay locked, but in no other than these modes (bits). What was asked for
    by a request with a number above ``last_number`` stays as it is: that has overtaken this one.
    """

    transaction_id: int
    lock_lease: int
    keys: tuple[bytes, ...]
    weakened: tuple[tuple[bytes, int], ...] = ()
    last_number: int = 0


class Touch(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=5):
    """These transactions are alive, though they ask for nothing.

    Somebody at the node ``node_id`` may still read at the timestamp ``oldest``, 0 for nobody in
    particular.
    """

    transaction_ids: tuple[int, ...]
    oldest: int = 0
    node_id: int = 0


class Locked(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=3):
    """The newest (commit timestamp, payload) of each key, final while the lock is held."""

    lock_lease: int
    versions: list[tuple[int, bytes | None]]


LockingRequest = Union[Lock, Release, Unlock, Touch]
LockingAnswer = Locked
