"""A database's claim on processor time, as its settings state it."""

from typing import Final

WEIGHT: Final = "nodedb.weight"
QUEUE_TIMEOUT: Final = "nodedb.queue_timeout"
SHARE_SETTINGS: Final = (WEIGHT, QUEUE_TIMEOUT)
