"""Closed timestamps, and the reads that other replicas than the leader serve under them."""

from cluster.follower_read.closing import GroupCloser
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

__all__ = [
    "Ask",
    "BadFollowerReadMessage",
    "BoundedStaleness",
    "Choice",
    "Closed",
    "ClosedTimestamps",
    "Eventual",
    "GroupCloser",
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
