"""Functions, operators, casts and aggregates: their signatures and what they compute.

Signatures come from tables that are generated from PostgreSQL 15, and ``builtin.REGISTRY`` joins
them with the Python implementations. A signature without an implementation does not exist for the
binder. An implementation takes and returns datums (``sql.types.base``); a strict one never sees
NULL.

To add a function:

1. ``tools/gen_function_table.py`` knows every signature of PostgreSQL 15: see whether
   ``sql/functions/signature_table.py`` has it.
2. Implement it in the module of its topic under ``sql/functions/``, as a function of datums with a
   decorator such as ``@implements("lower(text)")``. The table supplies its OID, result type,
   strictness and volatility. A new module must be imported in ``sql/functions/builtin.py``.
3. If it needs session, clock or randomness, it takes them from
   ``sql.functions.context.ExecutionContext``; never import them.
4. Cases in ``tests/unit/sql/functions/cases.txt``, answers recorded from PostgreSQL by
   ``tools/record_function_cases.py``.
"""

# It computes from values alone, and shares nothing with other sessions.
__suspension_class__ = "values"
