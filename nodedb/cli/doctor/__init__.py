"""``nodedb doctor``: gathers facts about a node or cluster, and says what is wrong (ADR 0092).

``by_sql``, ``by_http`` and ``on_machine`` gather, and change nothing. ``checks`` are pure functions
of the facts. To add one: a function there, and a test in ``tests/doctor`` that causes its fault.
"""
