"""Numbers of what nodes say to each other. A number is never given a second meaning."""

from typing import Final

# Messages: one way.
RAFT: Final = 1
NODE_BEAT: Final = 2
CLOSED_TIMESTAMPS: Final = 3
GLOBAL_LOCKS: Final = 4
FITNESS: Final = 36
MARKED_RAFT: Final = 33
WRITE_LIMIT: Final = 171

# Calls. The numbers 8 to 11, 17, 21, 25 and 26 are retired.
GREET: Final = 1
JOIN: Final = 2
PING: Final = 3
TOPOLOGY_PUSH: Final = 4
METADATA_PROPOSE: Final = 5
CANCEL: Final = 6
STATUS: Final = 7
LIVENESS: Final = 12
MAINTENANCE: Final = 13
CATALOG: Final = 14
WAITS: Final = 15
SEQUENCE: Final = 16
GROUP_LEADERS: Final = 18
WRITTEN_ROWS: Final = 19
SCHEDULER_REST: Final = 20
REPLICA_READ: Final = 22
CHANGED_KEYS: Final = 23
CHANGED_KEYS_HERE: Final = 24
VALUE_COPIES: Final = 27
DISK_ROOM: Final = 173
CHECK: Final = 30
FIND_DETOUR: Final = 37
MARKS: Final = 34
STANDINGS: Final = 35
NOTIFY_LOG: Final = 39
NOTIFY_BACKLOG: Final = 40
NOTIFY_ANSWERED: Final = 172
QUESTION: Final = 111
HELD_LOCKS: Final = 41
KEPT_LEASES: Final = 42

# Streams. The number 1 is retired.
SNAPSHOT: Final = 2
RELAY: Final = 38
EXECUTE_AT_HOME: Final = 110
QUERY_PART: Final = 144

METHOD_NAMES: Final = {
    GREET: "greet",
    JOIN: "join",
    PING: "ping",
    TOPOLOGY_PUSH: "topology push",
    METADATA_PROPOSE: "metadata propose",
    CANCEL: "cancel",
    STATUS: "status",
    LIVENESS: "liveness",
    SCHEDULER_REST: "scheduler rest",
    WRITTEN_ROWS: "written rows",
    MAINTENANCE: "maintenance",
    CATALOG: "catalog",
    WAITS: "waits",
    SEQUENCE: "sequence",
    GROUP_LEADERS: "group leaders",
    REPLICA_READ: "replica read",
    CHANGED_KEYS: "changed keys",
    CHANGED_KEYS_HERE: "changed keys here",
    DISK_ROOM: "disk room",
    CHECK: "check",
    FIND_DETOUR: "find detour",
    MARKS: "marks",
    STANDINGS: "standings",
    VALUE_COPIES: "value copies",
    NOTIFY_LOG: "notify log",
    NOTIFY_BACKLOG: "notify backlog",
    NOTIFY_ANSWERED: "notify answered",
    QUESTION: "question",
    HELD_LOCKS: "held locks",
    KEPT_LEASES: "kept leases",
}
STREAM_NAMES: Final = {
    SNAPSHOT: "snapshot",
    RELAY: "relay",
    EXECUTE_AT_HOME: "execute at home",
    QUERY_PART: "query part",
}
