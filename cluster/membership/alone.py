"""The errors for ``--join`` on a store that has the rows of a standalone node."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cluster.membership.advice import KEEP_THE_STORE

if TYPE_CHECKING:
    from collections.abc import Iterable

    from cluster.membership.catalog import Identity
    from cluster.membership.message import Greeting


def own_rows_sentence(alone: Identity, address: str, greetings: Iterable[Greeting]) -> str:
    """Say why the store is not taken into service, and what can be done; nothing was changed.

    ``address`` is this node's own, ``greetings`` are those of the seeds.
    """
    members = [greeting for greeting in greetings if greeting.store == "member"]
    named = ", ".join(sorted(f"{each.address} of {each.cluster_id}" for each in members))
    if any(each.cluster_id == alone.cluster_id for each in members):
        return (
            f"this store is that of a standalone node, and cluster {alone.cluster_id} has grown "
            f"without it, from it or from a copy ({named}): join with another, empty --store. "
            f"{KEEP_THE_STORE}"
        )
    if members:
        return (
            "this store has the rows of a standalone node, and cannot join a cluster that "
            f"is there already ({named}): join with another, empty --store, and copy the rows by "
            f"pg_dump. {KEEP_THE_STORE}"
        )
    return (
        "this store has the rows of a standalone node, so it can only be a cluster's first "
        f"member: put its own address ({address}) into --join, or join with another, empty "
        f"--store. {KEEP_THE_STORE}"
    )
