"""Running schedules: each of their times once in the cluster, by the node that leads."""
