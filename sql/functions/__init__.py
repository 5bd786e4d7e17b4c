"""Functions, operators, casts and aggregates: their signatures and what they compute.

Signatures come from the tables in ``generated``, which are made from PostgreSQL's catalog, and
``builtin.REGISTRY`` joins them with the Python implementations. A signature without an
implementation does not exist for the binder. An implementation takes and returns datums
(``sql.types.base``); a strict one never sees NULL.

The implementations are in folders by subject:

* By type: ``numbers``, ``texts``, ``times``, ``json``, ``jsonpath``, ``sql_json``, ``xml``,
  ``geometry``, ``text_search``, ``containers`` (arrays, rows, ranges and domains) and ``scalars``
  (comparisons, and the smaller types).
* By technique: ``aggregation``, ``hashes`` and ``regex``.
* About catalog objects: ``naming`` (names and ``reg`` types), ``definitions`` (the SQL that would
  create an object) and ``information`` (sizes, comments, privileges and statistics).
* ``services`` calls the session or the node, and ``columns`` computes system columns. ``support``
  has the functions that PostgreSQL's types and operator classes are made of.

To add a function:

1. ``tools/gen_function_table.py`` knows every signature of PostgreSQL 15: see whether
   ``sql/functions/generated/signature_table.py`` has it.
2. Implement it in the module of its topic under ``sql/functions/``, as a function of datums with a
   decorator such as ``@implements("lower(text)")``. The table supplies its OID, result type,
   strictness and volatility. A new module must be imported in ``sql/functions/builtin.py``.
3. If it needs session, clock or randomness, it takes them from
   ``sql.functions.context.ExecutionContext``; never import them.
4. Add statements to the corpus, as CONTRIBUTING.md shows. Calls with plain values may also go into
   ``tests/unit/sql/functions/cases.txt``. ``tools/record_function_cases.py`` records their answers
   from a PostgreSQL 15 that you have started.
"""

# It computes from values alone, and shares nothing with other sessions.
__suspension_class__ = "values"
