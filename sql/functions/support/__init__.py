"""Support functions: those that PostgreSQL's types, operator classes and languages are made of.

nodedb's own types and indexes do not call ``int4out`` or ``btint48cmp``, but pg_proc lists them,
and applications call them. Each module here has a ``support_code``, which derives a function from
its signature, or returns None. All such code takes the context first and the keyword ``types``.
A function with an argument of type ``internal`` has no code, because no statement can call it.
"""
