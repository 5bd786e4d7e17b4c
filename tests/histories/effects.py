"""What really came of a run's faults, and which paths its statements took, as the cluster shows it.

A run without findings proves little if no home has moved in it, or no statement was forwarded. A
run with homes therefore goes on until it has seen all of ``wanted``, and fails if it never does.
"""

from __future__ import annotations

import contextlib
from collections import Counter
from typing import TYPE_CHECKING, Final

import psycopg

from cluster.ids import VSHARD_COUNT
from tests.histories.partial_faults import PARTIAL_KINDS
from tests.lib.cluster_process import query
from tests.lib.forwarding import FORWARDED, LOST

if TYPE_CHECKING:
    from collections.abc import Iterable

    from tests.lib.cluster_process import ClusterProcess

HOMES_MOVED: Final = "homes moved"
HASHED_MOVED: Final = "hashed vshards moved"
BROUGHT_HOME: Final = "tables brought home"
HASHED: Final = "tables hashed"
ONLINE: Final = "of those online"
BATCHES_LOST: Final = "forwarded batches lost"
OF_KINDS: Final = {
    "kill": ("kill", BATCHES_LOST),
    "pause": ("pause",),
    "partition": ("partition",),
    "transfer": ("transfer",),
    "move": (HASHED_MOVED,),
    "rehome": (HOMES_MOVED,),
    "redistribute": (BROUGHT_HOME, HASHED, ONLINE),
    **{kind: (kind,) for kind in PARTIAL_KINDS},
}
METRICS: Final = {
    "batches forwarded": FORWARDED,
    BATCHES_LOST: LOST,
    "local snapshots": "nodedb_local_snapshots_total",
    "values of home sequences": "nodedb_home_sequence_values_total",
}


class Effects:
    """Counts by name. The counts are lower bounds, because a killed node forgets its metrics."""

    def __init__(self, cluster: ClusterProcess, kinds: Iterable[str]) -> None:
        self.counts: Counter[str] = Counter()
        self.wanted = [name for kind in kinds for name in OF_KINDS.get(kind, ())]
        self.wanted += [name for name in METRICS if name != BATCHES_LOST]
        self._cluster = cluster
        self._groups: dict[int, int] = {}
        self._samples: dict[tuple[int, str], float] = {}
        """By the process id and the name."""

    def __str__(self) -> str:
        names = dict.fromkeys((*self.wanted, *self.counts))
        return ", ".join(f"{name}: {self.counts[name]}" for name in names)

    @property
    def missing(self) -> list[str]:
        """What has not happened yet."""
        return [name for name in self.wanted if not self.counts[name]]

    def can_skip(self, kind: str) -> bool:
        """Tell whether a kind of fault has had its effects, while another kind has not."""
        missing = set(self.missing)
        lacking = {each for each, names in OF_KINDS.items() if missing.intersection(names)}
        return bool(lacking) and kind not in lacking

    def look(self) -> None:
        """Count what has changed since the last look. All nodes have to be running."""
        for node in self._cluster.nodes:
            for name, metric in METRICS.items():
                value, key = node.metric(metric), (node.process_id, name)
                self.counts[name] += max(int(value - self._samples.get(key, 0)), 0)
                self._samples[key] = value
        with contextlib.suppress(psycopg.OperationalError):
            text = "SELECT vshard_id, group_id FROM [SHOW RANGES]"
            for vshard, group_id in query(self._cluster.nodes[0], text):
                if self._groups.setdefault(vshard, group_id) != group_id:
                    self.counts[HASHED_MOVED if vshard < VSHARD_COUNT else HOMES_MOVED] += 1
                    self._groups[vshard] = group_id
