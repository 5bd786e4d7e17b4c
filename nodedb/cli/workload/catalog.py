"""The workloads by name."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.cli.workload.append import ListAppend
from nodedb.cli.workload.bank import Bank
from nodedb.cli.workload.kv import KeyValue
from nodedb.cli.workload.tpcc import Tpcc
from nodedb.cli.workload.ycsb import Ycsb

if TYPE_CHECKING:
    from nodedb.cli.workload.workload import Workload

_ALL: Final[tuple[type[Workload], ...]] = (Bank, KeyValue, ListAppend, Ycsb, Tpcc)
WORKLOADS: Final = {kind.name: kind for kind in _ALL}
