"""The path of a write from its proposal through the Raft log into the state machine."""
