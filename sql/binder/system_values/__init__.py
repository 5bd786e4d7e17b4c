"""Follows ``ctid`` and ``xmin`` through a statement, and allows the uses that are right (ADR 0186).

These values are not PostgreSQL's: a ``ctid`` grows with a row's key, and an ``xmin`` is mostly a
hash. So each use is either known to answer as in PostgreSQL, or is rewritten to do so, or fails
with 0A000.

* ``marks`` says what is known about a value, and ``flow`` carries that through a bound plan.
* ``expressions`` is the allow-list for expressions, and ``rewriting`` that for plans.
* ``sources`` has the calls that read the columns, and ``ordering`` and ``sorting`` order ctids.
* ``refusals`` has the errors, and ``key_lookups`` lets an index serve a condition on ``ctid``.

To allow a function, add its name to one of the sets in ``expressions``, and add a statement to
``tests/oracle/corpus/205_system_columns.sql``.
"""
