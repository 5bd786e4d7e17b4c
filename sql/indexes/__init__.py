"""Operator classes of the built-in types, and finding those of an index (ADR 0066).

GIN, GiST, SP-GiST and BRIN indexes are all inverted indexes here. An ``OperatorClass`` turns a
value into *tokens*, which the index stores, and a condition into a query over tokens. That query
must find every matching row. It may find more, and the executor rechecks the rows unless the class
calls the query exact.

To add a class:

1. An ``OperatorClass`` (``sql/catalog/operator_classes.py``) in ``CLASSES`` of a module of
   ``sql/indexes/``, or in an extension's ``MODULE.operator_classes``. A new module must be listed
   in ``sql/indexes/classes.py``. The class's tokens are a format on disk.
2. A test by ``tests.lib.index_check.check_class``, which compares searches with scans amid changes.
"""

# It computes from values alone, and shares nothing with other sessions.
__suspension_class__ = "values"
