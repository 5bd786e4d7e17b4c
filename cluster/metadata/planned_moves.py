"""Records which of the wanted vshards the cluster has chosen itself, and so may leave in place.

A move that an operator has named, or that a locality needs, is never withdrawn. The difference is
stored, so that the next metadata leader knows it too: internal settings hold one bit for each
vshard, in hexadecimal. Every order writes the bits of its vshards, and a bit counts only while
its vshard is wanted.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from cluster.metadata.command import Batch, Setting

if TYPE_CHECKING:
    from cluster.metadata.command import WantVshards
    from cluster.metadata.data import ClusterData

PLANNED_PREFIX: Final = "planned_moves_"
_BITS: Final = 2048
"""The vshards in one setting, whose length is limited."""


def planned_vshards(cluster: ClusterData) -> set[int]:
    """Return the wanted vshards whose moves may be withdrawn."""
    masks = {part: _mask(cluster, part) for part in {v // _BITS for v in cluster.wanted}}
    return {v for v in cluster.wanted if masks[v // _BITS] >> v % _BITS & 1}


def move_order(cluster: ClusterData, *wishes: WantVshards, is_planned: bool) -> Batch:
    """Return the command that wants vshards, and records whether the cluster has chosen them."""
    named = {vshard for wish in wishes for vshard in wish.vshards}
    planned = planned_vshards(cluster) | named if is_planned else planned_vshards(cluster) - named
    records = []
    for part in sorted({vshard // _BITS for vshard in named}):
        mask = sum(1 << v % _BITS for v in planned if v // _BITS == part)
        records.append(Setting(0, f"{PLANNED_PREFIX}{part}", f"{mask:x}" if mask else None))
    return Batch((*wishes, *records))


def _mask(cluster: ClusterData, part: int) -> int:
    return int(cluster.settings.get((0, f"{PLANNED_PREFIX}{part}"), "0"), 16)
