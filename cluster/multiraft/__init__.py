"""All Raft replicas of one node: one tick, one batch per peer and cycle, quiescent groups.

``core.MultiRaft`` holds a ``RaftCore`` for each group. In one *replication cycle* the driver feeds
it input, flushes the log once for all groups, and gets a ``CycleOutput`` with the messages for each
peer and the new commit indexes. Everything that the output promises is durable.

An idle group becomes quiescent and sends no heartbeats. One ``message.Beat`` per peer stands in for
all such groups, but renews no lease.
"""
