"""Functions, operators, casts and aggregates: their signatures and what they compute.

To add a function:

1. ``tools/gen_function_table.py`` knows every signature of PostgreSQL 15: see whether
   ``sql/functions/signature_table.py`` has it.
2. Implement it in the module of its family under ``sql/functions/``, as a plain function of data,
   strict unless registered otherwise.
3. If it needs session, clock or randomness, it takes them from
   ``sql.functions.context.ExecutionContext``; never import them.
4. Cases in ``tests/unit/sql/functions/cases.txt``, answers recorded from PostgreSQL by
   ``tools/record_function_cases.py``.
"""
