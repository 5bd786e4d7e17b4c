"""Membership: how a node bootstraps or joins a cluster, and where replicas are placed.

* ``core.StartCore`` decides whether a starting node restarts, bootstraps a cluster or joins one;
  ``driver.MembershipDriver`` carries that out. ``greeting`` and ``seeds`` find the cluster.
* ``admission`` is the metadata leader's side of a join, and ``tokens`` has the join tokens.
* ``catalog`` is what a node stores of its membership.
* ``lineage`` and ``marks`` find out that a store has gone back in time.
* ``health`` and ``gossiped_status`` keep members informed of each other.
* ``placement`` and ``spreading`` choose the replicas and leaders of groups.

A node bootstraps a cluster only if no seed has named an existing one, and a store that is bound to
a cluster id never joins another.
"""
