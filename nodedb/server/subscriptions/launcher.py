"""Keeps a worker for each subscription of the databases whose homes this process leads.

There the rows are local. Leadership is only a hint for that; the claim decides who may commit.
Without subscriptions there is no timer.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.runtime.health.alerts import ALERTS
from nodedb.runtime.supervised import SupervisedTask
from sql.catalog.descriptors.subscriptions import Subscription

if TYPE_CHECKING:
    from nodedb.server.subscriptions.worker import SubscriptionWorker
    from nodedb.session.manager import SessionManager

TICK_SECONDS: Final = 0.1
_ALERT: Final = "NodedbSubscriptionFails"
_COPY_ALERT: Final = "NodedbCopyMayLackRows"
_COPY_ACTION: Final = (
    "Give its role BYPASSRLS at the publisher, drop the subscription, empty its tables here, and "
    "create it again. If you have compared the rows and none is missing, add "
    "options=-crow_security=off to its connection string instead."
)


class SubscriptionLauncher:
    """Works between ``run`` and ``stop``."""

    def __init__(self, node: SessionManager) -> None:
        self.workers: dict[tuple[str, str], SubscriptionWorker] = {}
        """By the names of database and subscription."""
        self._node = node
        self._task = SupervisedTask(node.timers, "subscriptions", self._tick)

    def run(self) -> None:
        """Follow the catalog and the leaders from now on."""
        self._node.metadata.on_catalog_change.append(lambda _: self._arm())
        self._arm()

    def stop(self) -> None:
        """Leave the subscriptions to other processes."""
        self._task.stop()
        self._adjust()

    def _arm(self) -> None:
        if self.workers or self._node.metadata.catalog.has_any(Subscription):
            self._task.schedule(TICK_SECONDS)

    def _tick(self) -> None:
        self._arm()
        self._adjust()

    def _adjust(self) -> None:
        wanted = self._wanted()
        for names, worker in list(self.workers.items()):
            if wanted.get(names) != worker.subscription and worker.stop():
                del self.workers[names]
                self._show(names, None, [])
        taken = {worker.subscription.id for worker in self.workers.values()}
        for names, subscription in wanted.items():
            if names not in self.workers and subscription.id not in taken:
                self.workers[names] = self._new_worker(subscription)
        for names, worker in self.workers.items():
            if wanted.get(names) == worker.subscription:
                with self._task.isolated():
                    worker.keep_going()
                    self._show(names, worker.error, worker.doubtful_tables)

    def _wanted(self) -> dict[tuple[str, str], Subscription]:
        if self._task.is_stopped or self._node.is_draining:
            return {}
        catalog = self._node.metadata.catalog
        return {
            (database.name, each.name): each
            for each in catalog.all(Subscription)
            if (each.enabled or each.disable_on_error)
            and (database := catalog.get(each.database_id)) is not None
            and self._leads_home_of(database.id)
        }

    def _leads_home_of(self, database_id: int) -> bool:
        node = self._node
        group_id = node.cluster.group_of_vshard(node.metadata.cluster.home_of(database_id))
        return node.cluster.leader_of_group(group_id) == node.node_id

    def _new_worker(self, subscription: Subscription) -> SubscriptionWorker:
        # Most nodes never need it, nor the client library that it imports.
        from nodedb.server.subscriptions.worker import SubscriptionWorker  # noqa: PLC0415

        return SubscriptionWorker(self._node, subscription)

    def _show(self, names: tuple[str, str], error: str | None, doubtful: list[str]) -> None:
        subject = ".".join(names)
        if doubtful:
            summary = (
                f"subscription {subject} may lack the rows that row security hid when an earlier "
                f"release copied {', '.join(doubtful)}"
            )
            self._node.health.alerts.hold(_COPY_ALERT, subject, summary, _COPY_ACTION)
        else:
            self._node.health.alerts.end(_COPY_ALERT, subject)
        if error is None:
            self._node.health.alerts.end(_ALERT, subject)
        else:
            severity, action = ALERTS[_ALERT]
            summary = f"subscription {subject} is stopped by an error: {error}"
            self._node.health.alerts.hold(_ALERT, subject, summary, action, severity)
