"""Numbers of what nodes say to each other. A number is never given a second meaning."""

from typing import Final

# Messages: one way.
RAFT: Final = 1
NODE_BEAT: Final = 2
CLOSED_TIMESTAMPS: Final = 3
BOOK: Final = 4

# Calls.
GREET: Final = 1
JOIN: Final = 2
PING: Final = 3
TOPOLOGY_PUSH: Final = 4
METADATA_PROPOSE: Final = 5
CANCEL: Final = 6
STATUS: Final = 7
TIMESTAMPS: Final = 8
DATA_GROUP: Final = 9
READ_POINT: Final = 10
STATEMENT_ENTRY: Final = 11
LIFE: Final = 12
SYSTEM_ROWS: Final = 13
UPKEEP: Final = 14
CATALOG: Final = 15
WAITS: Final = 16
TIMESTAMP_BATCH: Final = 17
SEQUENCE: Final = 18
NOTIFY: Final = 19
GROUP_LEADERS: Final = 20
GROUP_LOAD: Final = 21
WRITTEN_ROWS: Final = 22
SCHEDULER_REST: Final = 23
NOTIFY_DELIVER: Final = 24
REPLICA_READ: Final = 27

# Streams.
EXECUTE: Final = 1
SNAPSHOT: Final = 2

METHOD_NAMES: Final = {
    GREET: "greet",
    JOIN: "join",
    PING: "ping",
    TOPOLOGY_PUSH: "topology push",
    METADATA_PROPOSE: "metadata propose",
    CANCEL: "cancel",
    STATUS: "status",
    TIMESTAMPS: "timestamps",
    DATA_GROUP: "data group",
    READ_POINT: "read point",
    STATEMENT_ENTRY: "statement entry",
    LIFE: "life",
    SYSTEM_ROWS: "system rows",
    SCHEDULER_REST: "scheduler rest",
    WRITTEN_ROWS: "written rows",
    UPKEEP: "upkeep",
    CATALOG: "catalog",
    WAITS: "waits",
    TIMESTAMP_BATCH: "timestamp batch",
    SEQUENCE: "sequence",
    NOTIFY: "notify",
    GROUP_LEADERS: "group leaders",
    GROUP_LOAD: "group load",
    NOTIFY_DELIVER: "notify deliver",
    REPLICA_READ: "replica read",
}
STREAM_NAMES: Final = {EXECUTE: "execute", SNAPSHOT: "snapshot"}
