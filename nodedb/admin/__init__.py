"""Acting on the cluster: its settings, its nodes, load and rebalancing, other sessions."""
