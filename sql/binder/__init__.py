"""Binding: names and types resolved against a catalog, giving logical plans (``bound``)."""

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
