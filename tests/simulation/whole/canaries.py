"""Mistakes that ``--canaries`` plants in every node. The ordinary workloads have to catch each."""

CANARIES = {}
