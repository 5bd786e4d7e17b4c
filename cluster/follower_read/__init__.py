"""Closed timestamps, and the stale reads that followers serve under them.

A group's leader *closes* a timestamp by promising that nothing more will commit at or below it
(``tracker.ClosedTimestampTracker``). A replica may read at that timestamp without asking the
leader, but only once it has applied the log up to the index that came with the promise
(``replica.ClosedTimestamps``). ``level`` has the staleness that a session may ask for, and ``gate``
decides whether the local replicas satisfy it.

Limits and differences: Stale reads and AS OF SYSTEM TIME

* Where a node's copy is older than the bound, or than what the session has seen, the leader
  answers; after eight such reads in a row one waits up to 0.1 s for the copy. ``EXPLAIN ANALYZE``
  says whose rows were read, and as of when.
* A node follows the leaders only while its sessions read so, and for 10 s after: the first such
  read may go to the leader. One that has copies of all of several groups also asks once a second
  while it gets rows, so it answers ``eventual`` without leaders if it has heard them since its
  start. An idle database is 0.2 to 0.5 s old.
* In a minority a stale read needs a replica of each group that it reads within reach, else it gets
  57P03. There, and with one data group, locks, LISTEN and NOTIFY fail in a block that reads from a
  copy (25006).
* AS OF SYSTEM TIME stands behind FROM, once in a statement, or in BEGIN, SET TRANSACTION and SET
  SESSION CHARACTERISTICS. It takes a timestamp, nanoseconds since 1970, a negative interval, or one
  of the two functions. Times count to the millisecond, by the clock of the metadata group's leader.
  A time in the future is 22023, a write 25006, and a time before the last 48 restarts or changes of
  that leader 72000.
* A table that was dropped since is not found.
* After a restart of a standalone node, or a change of leader with one data group, a time within an
  earlier large commit (32,768 writes or more) is 72000; the error names the next time that can be
  read.
* Before cluster version 10, with one data group, a time within the commit of a transaction that
  creates and fills a table may show it empty.
"""

from cluster.follower_read.gate import Choice, ReadRefusal, choose, choose_at
from cluster.follower_read.level import (
    BoundedStaleness,
    Eventual,
    InvalidLevel,
    ReadLevel,
    Strong,
    parse_level,
)
from cluster.follower_read.message import Ask, BadFollowerReadMessage, Closed, Pair
from cluster.follower_read.replica import ClosedTimestamps, OracleSamples
from cluster.follower_read.tracker import ClosedTimestampTracker

__all__ = [
    "Ask",
    "BadFollowerReadMessage",
    "BoundedStaleness",
    "Choice",
    "Closed",
    "ClosedTimestampTracker",
    "ClosedTimestamps",
    "Eventual",
    "InvalidLevel",
    "OracleSamples",
    "Pair",
    "ReadLevel",
    "ReadRefusal",
    "Strong",
    "choose",
    "choose_at",
    "parse_level",
]
