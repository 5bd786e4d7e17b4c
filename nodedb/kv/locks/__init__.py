"""The lock table of one process: modes, queues and local deadlocks."""
