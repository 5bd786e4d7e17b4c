"""Text to typed statements: our own parser of PostgreSQL 15's grammar (ADR 0009).

``statements.parse_statements`` is the entry point. ``lexer`` makes tokens, and
``statements.Parser`` descends recursively; it is a chain of subclasses on ``cursor.TokenCursor``,
one for each part of the grammar. The result (``sql.ast``) depends only on the text and the lexical
rules: no name is looked up, and the binder finds all errors of meaning.

The grammar of DDL and of administrative statements is in ``ddl``, in modules by subject. Queries,
DML, expressions and session statements are parsed by the modules beside it.
"""

from sql.parser.statements import (
    ParsedStatement,
    parse_expression,
    parse_statements,
    parse_type_name,
)

__all__ = ["ParsedStatement", "parse_expression", "parse_statements", "parse_type_name"]
