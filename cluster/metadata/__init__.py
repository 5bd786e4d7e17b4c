"""The metadata group: typed commands that order everything that is not row data.

One Raft group replicates the members, the routing of vshards, cluster settings, epochs, replication
slots, trust, and the order of catalog changes. ``command`` defines its log entries,
``data.ClusterData`` the state, and ``state.ClusterState.apply`` gives each entry an ``outcome``.
``oracle`` hands out timestamps from a window that the log has reserved.

Applying is deterministic: it reads no clock, and a refused command changes nothing but the applied
index. For example, two joins under one node id may both reach the log; every replica applies the
first and refuses the second. The tags of commands and the order of fields are stored formats.
"""
