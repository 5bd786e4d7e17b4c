"""Lets the other processes of a node read an engine's commits from its data file (ADR 0177).

LMDB supports readers in other processes: it does not reuse the pages of a commit that one of them
has open. That protection lies in LMDB's lock file, and ends when the engine takes back a commit at
its start or replaces its file. So each reader also holds a lock of ours (``reader_locks``), and the
engine does neither before all those locks are free (PROTOCOL rule 201).

``shared_file`` is the side of the process that owns the engine, and ``foreign_file`` the reader's.
"""
