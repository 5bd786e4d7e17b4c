"""The workloads that seeds choose from."""

from tests.histories import run as histories
from tests.simulation.whole.workloads.backups import Backups
from tests.simulation.whole.workloads.slots import Slots
from tests.simulation.whole.workloads.subscriptions import Subscriptions

WORKLOADS = dict(histories.WORKLOADS)
WORKLOADS |= {each.name: each for each in (Backups, Slots, Subscriptions)}
