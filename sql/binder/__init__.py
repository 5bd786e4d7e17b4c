"""Binding: names and types resolved against a catalog, giving logical plans (``bound``).

``bind_statement`` turns a syntax tree into a logical plan. It finds tables and columns, chooses
overloads, inserts casts, infers the types of parameters, and expands views, rules and row security
policies. In its result every expression has a type and every column an id, so later stages look up
no names. It reads no rows, and changes neither the tree nor the catalog.

One run has a ``state.BindState``. A function that binds nothing takes only the part that it uses:
``parameters.ParameterTypes``, ``needs.StatementNeeds`` or ``plan_columns.PlanColumns``.

* Statements: ``clauses`` binds FROM, WITH and locking, ``writes`` binds INSERT, UPDATE, DELETE and
  MERGE, and ``scopes`` says what a name means at each place.
* Expressions: ``expressions``, ``literals``, ``parts`` (subscripts and fields), ``sql_json`` and
  ``collations``. ``calling`` binds calls and operators, and ``overloads`` chooses their routines.
* Trees that the catalog keeps, such as views: ``stored`` binds them, and ``printing`` respells
  them.
* ``analysis`` answers questions about bound trees, and ``implication`` proves that one condition
  follows from others.
"""

from sql.binder.analysis.column_use import column_privileges
from sql.binder.statement import bind_expression, bind_statement
from sql.binder.stored.view import output_collations, qualify_view_query

__all__ = [
    "bind_expression",
    "bind_statement",
    "column_privileges",
    "output_collations",
    "qualify_view_query",
]
