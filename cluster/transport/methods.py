"""Numbers of what nodes say to each other. A number is never given a second meaning."""

from typing import Final

# Messages: one way.
RAFT: Final = 1
NODE_BEAT: Final = 2
CLOSED_TIMESTAMPS: Final = 3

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
}
STREAM_NAMES: Final = {EXECUTE: "execute", SNAPSHOT: "snapshot"}
