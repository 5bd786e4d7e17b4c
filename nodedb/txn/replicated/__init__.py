"""Replicated tables: stored at home, and read from a *mirror* in the memory of each process.

A mirror has a table's keys as of one timestamp, and never changes. It is *current* for as long as
nothing can have been committed to the table since. A writer sees to that: before its commit it
takes the table's *gate*, a global lock whose cached lock revokes the mirror in every process.
Readers never wait for the gate. Without a current mirror they read the table as any other at home.

``mirror`` is the data, ``loading`` fetches it, and ``mirrors`` knows which are current. ``gates``
has what writers and commits do. Statements come here through ``nodedb.txn.rows.mirror_reads`` and
``nodedb.txn.rows.writes.parent_locks``. See docs/design/replicated_tables.md, and PROTOCOL rules
168-170.
"""
