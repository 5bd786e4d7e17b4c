"""The process in which a node has its backups taken (``nodedb.server.cron.backups``).

It is a client like ``nodedb backup``, and comes in by the socket in the node's store.
"""

from __future__ import annotations

import os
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
from nodedb.runtime.workers.child import become_child, requests_from, send_answer

if TYPE_CHECKING:
    from typing import NoReturn


def main() -> NoReturn:
    """Answer the node until it is gone."""
    descriptor = become_child()
    threading.excepthook = lambda _: os._exit(1)  # The node sees that, and starts another.
    work = None
    for request in requests_from(descriptor):
        orders = msgspec.msgpack.decode(request, type=BackupOrders)
        if work is None:
            work = ScheduledWork(orders, _connect, SystemClock())
            work.start()
        send_answer(descriptor, msgspec.msgpack.encode(work.answer(orders)))
    os._exit(0)


def _connect(orders: BackupOrders) -> SqlClient:
    options = {"store": orders.store, "application_name": WORKER_APPLICATION}
    target = SqlTarget(((orders.store, 0),), orders.user, None, orders.database, options)
    return with_patience(SqlClient(target))
