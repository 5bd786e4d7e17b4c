"""``nodedb doctor`` gathers facts about a node or cluster, and reports what is wrong (ADR 0092).

``by_sql``, ``by_http`` and ``on_machine`` fill a ``GatheredFacts``, and change nothing. The
``checks`` are pure functions from these facts to ``DoctorFinding`` values, which ``diagnosis``
sorts and formats. To add a check, write a function in ``checks``, and a test in ``tests/doctor``
that causes its fault.
"""
