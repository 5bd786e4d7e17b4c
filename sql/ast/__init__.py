"""Typed syntax trees: one frozen class per construct, no source text in any.

Every class derives from ``node.Node``. ``query`` has expressions, queries and DML, ``ddl`` and
``utility`` most other statements. ``walk`` visits a tree, and ``deparse`` prints it as text that
parses to the same tree.

Views, defaults and checks are stored as trees, so the names of classes and the order of their
fields are a stored format (``tests/golden/names``).
"""
