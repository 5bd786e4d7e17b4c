"""The write-ahead log, which all Raft groups of a process share."""
