"""Finds statements that read a whole table where PostgreSQL 18 reads a few rows.

``__main__`` has the command. ``sides`` starts the servers, ``tables`` fills them, and ``clients``
count the rows that they read. ``statements`` reads the files in ``sql``, of which ``orms`` records
one, and ``hiding`` disguises the statements. ``comparison`` judges each and ``report`` all of them.
``nesting`` measures the time to plan.
"""
