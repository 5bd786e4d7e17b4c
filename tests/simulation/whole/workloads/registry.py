"""The workloads that seeds choose from."""

from tests.histories import run as histories

WORKLOADS = dict(histories.WORKLOADS)
