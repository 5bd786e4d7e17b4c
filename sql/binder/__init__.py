"""Binding: names and types resolved against a catalog, giving logical plans (``bound``).

``bind_statement`` turns a syntax tree into a logical plan. It finds tables and columns, chooses
overloads, inserts casts, infers the types of parameters, and expands views, rules and row security
policies. In its result every expression has a type and every column an id, so later stages look up
no names. It reads no rows, and changes neither the tree nor the catalog.
"""

from sql.binder.column_use import column_privileges
from sql.binder.statement import bind_expression, bind_statement
from sql.binder.view import output_collations, qualify_view_query

__all__ = [
    "bind_expression",
    "bind_statement",
    "column_privileges",
    "output_collations",
    "qualify_view_query",
]
