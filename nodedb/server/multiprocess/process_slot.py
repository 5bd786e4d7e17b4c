"""The process slot that the supervisor gives a process, and the settings that follow from it.

A process reads the node's settings by itself, so that SIGHUP works as without a supervisor.
"""

import dataclasses
import os
from typing import Final

import msgspec

from nodedb.runtime.config.node_config import Address, NodeConfig
from nodedb.runtime.system.processes import die_with_parent
from nodedb.server.multiprocess.layout import FIRST_PROCESS, secret_path, store_of

SLOT_VARIABLE: Final = "NODEDB_SEAT"


class ProcessSlot(msgspec.Struct, frozen=True, kw_only=True):
    """One process's place in its node. ``channel`` and ``shared_counts`` are file descriptors."""

    number: int
    count: int
    supervisor_pid: int
    channel: int
    shared_counts: int = msgspec.field(name="census")
    sql_port: int
    http_port: int
    rpc: Address
    advertised_rpc: Address
    first_rpc: Address
    neighbours: tuple[tuple[int, str], ...]
    memory_bytes: int
    is_enclosed: bool
    machine_id: int = 0
    join_token: str = ""

    def settings(self, node: NodeConfig) -> NodeConfig:
        """Return this process's settings, given those of the node."""
        own = dataclasses.replace(
            node,
            store=store_of(node.store, self.number),
            node_store=node.store,
            of_node=node,
            processes=self.count,
            sql_addr=node.sql_addr._replace(port=self.sql_port),
            http_addr=node.http_addr._replace(port=self.http_port),
            rpc_addr=self.rpc,
            advertise_rpc=self.advertised_rpc,
            neighbours=self.neighbours,
            memory_bytes=self.memory_bytes // self.count,
            client_buffer_bytes=node.client_buffer_bytes // self.count,
        )
        if self.is_enclosed:
            own = dataclasses.replace(
                own,
                is_enclosed=True,
                cluster_secret_file=secret_path(node.store),
                join=(str(self.first_rpc),),
                join_token_file=None,
                role="voter",
            )
        if self.number == FIRST_PROCESS:
            return own
        return dataclasses.replace(
            own,
            node_id=None,
            cluster_id=None,
            cluster_id_file=None,
            join=(str(self.first_rpc),),
            join_token_file=None,
            join_token=self.join_token,
            machine_id=self.machine_id,
        )


def take_slot() -> ProcessSlot | None:
    """Return this process's slot if a supervisor started it; it then dies with the supervisor."""
    text = os.environ.pop(SLOT_VARIABLE, None)
    if text is None:
        return None
    slot = msgspec.json.decode(text, type=ProcessSlot)
    die_with_parent()
    if os.getppid() != slot.supervisor_pid:
        raise SystemExit(1)
    return slot
