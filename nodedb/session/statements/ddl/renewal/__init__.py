"""Renews what an earlier release has computed by other rules, while clients write (ADR 0134).

``TableRenewal`` takes the steps for one table. ``refill`` makes an outdated index's entries,
``regeneration`` computes generated columns again, and ``survey`` checks stored rows against their
constraints and partitions. None changes a value that a user has written: what only a user can
decide becomes a ``RenewalFinding``, and the object stays outdated meanwhile.
"""
