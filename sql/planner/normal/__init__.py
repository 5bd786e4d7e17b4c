"""The normalising pass, which gives the many spellings of a query one form before any choice.

``tree`` walks a statement once, and applies the rules of the other files. A rule never looks at
costs, and keeps the statement's answer, its errors and what it may show of hidden rows.

To add a rewrite rule (``sql.planner.rules`` is something else: it chooses operators):

1. Write a function of bound nodes in a file here. It returns the same object if nothing changes.
2. Call a rule for conditions from ``folding.Folder._fold``, where ``is_filter`` says that false and
   NULL are the same. Call one for logical nodes from ``tree._Normaliser.plan``, and have the node's
   class in ``tree._RULED``.
3. Test the answers, with NULLs, in ``tests/oracle/corpus/702_normal_forms.sql``, and the gain in
   ``tests/unit/sql/planner/test_few_rows_read.py``. Record the answers as CONTRIBUTING.md says.
4. Add a row to the table of rules in docs/design/planning.md.
"""
