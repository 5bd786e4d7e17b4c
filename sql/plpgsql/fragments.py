"""The grammar of the SQL in a body. An expression is what may follow the word SELECT."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from sql.ast.query import Expression, Select
from sql.errors import SqlSyntaxError
from sql.parser.expressions import NO_OPERATORS
from sql.parser.null_tests import with_null_tests
from sql.parser.statements import Parser, parse_statements

if TYPE_CHECKING:
    from sql.ast.utility import Statement
    from sql.parser.rules import Rules
    from sql.plpgsql.syntax import Fragment


class ParsedFragment(NamedTuple):
    """A fragment as a statement, and the left side of an assignment."""

    statement: Statement
    target: Expression | None = None


def parse_fragment(fragment: Fragment, rules: Rules) -> ParsedFragment:
    """Parse a fragment; positions count in its own text."""
    if fragment.kind == "SQL statement":
        return ParsedFragment(parse_statements(fragment.text, rules)[0].statement)
    parser = _SelectListParser(fragment.text, rules)
    target = parser.parse_left_side() if fragment.kind == "PL/pgSQL assignment" else None
    query = parser.parse_rest_as_select()
    return ParsedFragment(with_null_tests(query) if rules.null_equals else query, target)


class _SelectListParser(Parser):
    __slots__ = ()

    def parse_left_side(self) -> Expression:
        target = self.parse_expression(NO_OPERATORS)
        self.expect_any((":=", "="))
        return target

    def parse_rest_as_select(self) -> Select:
        at, offset = self.pos, self.starts[self.pos]
        self.kinds.insert(at, "select")
        self.values.insert(at, "select")
        self.starts.insert(at, offset)
        self.ends.insert(at, offset)
        query = self._tail(self._select())
        if self.intos:
            raise self.unexpected(self.kinds.index("into"))
        if self.as_ofs:
            raise SqlSyntaxError(
                "AS OF SYSTEM TIME must be provided on a top-level statement", span=self.as_ofs[0]
            )
        self.expect("EOF")
        assert isinstance(query, Select)
        return query
