"""The process in which a node has its backups taken (``nodedb.server.cron.backups``).

It is a client like ``nodedb backup``, and comes in by the socket in the node's store.
"""

from __future__ import annotations

import os
import socket
import threading
from typing import TYPE_CHECKING

import msgspec

from nodedb.backup.scheduled.message import BackupOrders
from nodedb.backup.scheduled.work import ScheduledWork
from nodedb.backup.status import WORKER_APPLICATION
from nodedb.cli.address import SqlTarget
from nodedb.cli.backup.command import with_patience
from nodedb.cli.sql_client import SqlClient
from nodedb.runtime.clock import SystemClock
from nodedb.runtime.workers.child import LENGTH, become_child

if TYPE_CHECKING:
    from typing import NoReturn


def main() -> NoReturn:
    """Answer the node until it is gone."""
    channel = socket.socket(fileno=become_child())
    threading.excepthook = lambda _: os._exit(1)  # The node sees that, and starts another.
    reader, work = channel.makefile("rb"), None
    while head := reader.read(LENGTH.size):
        orders = msgspec.msgpack.decode(reader.read(LENGTH.unpack(head)[0]), type=BackupOrders)
        if work is None:
            work = ScheduledWork(orders, _connect, SystemClock())
            work.start()
        answer = msgspec.msgpack.encode(work.answer(orders))
        channel.sendall(LENGTH.pack(len(answer)) + answer)
    os._exit(0)


def _connect(orders: BackupOrders) -> SqlClient:
    options = {"store": orders.store, "application_name": WORKER_APPLICATION}
    target = SqlTarget(((orders.store, 0),), orders.user, None, orders.database, options)
    return with_patience(SqlClient(target))
