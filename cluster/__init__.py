"""Consensus and membership: pure cores, thin drivers; payloads are opaque bytes.

Each protocol is a *core*, a deterministic state machine that is handed messages and the time and
returns what to send. A *driver* gives it sockets and a clock. So the simulations run the real cores
under a seeded network. A package imports only those below it in this list:

* ``rebalance`` decides which vshards move between data groups.
* ``follower_read`` has closed timestamps; ``reachability`` probes unreachable peers.
* ``membership`` bootstraps or joins a cluster, and places replicas.
* ``metadata`` is the state machine of the metadata group, with the timestamp oracle.
* ``multiraft`` runs all Raft replicas of a node; ``swim`` detects failures.
* ``transport`` carries messages, calls and streams between nodes.
* ``raft`` is consensus for one group.
* ``features`` lists what waits for a cluster version.

Nothing here knows SQL, rows or storage; ``nodedb`` wires them together. ``make lint`` checks these
rules.
"""

# Nothing that it has called is suspended.
__suspension_class__ = "node"
