"""The forms of SQL/XML, as calls with the ``syntax`` "xml". Names and words are literals in them.

=============  ==========================================================================
xmlelement     name, count of attributes, a name and a value for each, the content
xmlforest      a name and a value for each
xmlparse       "document" or "content", the text, "preserve" or "strip"
xmlpi          name, and the text if there is one
xmlroot        the value, version or NULL, "yes", "no", "no value" or ""
xmlserialize   "document" or "content" (then " indent", if said), the value, a NULL of the type
xmltable       count of namespaces, a name and a URI for each, the path, the document, and
               for each column its name, flags, a NULL of its type, its path and its default
=============  ==========================================================================

Flags: o FOR ORDINALITY, n NOT NULL, p has a path, d has a default.
Source: PostgreSQL docs, "XML Functions".
"""

from typing import Final

from sql.ast.query import (
    ColumnRef,
    Expression,
    FunctionCall,
    IntegerLiteral,
    NullLiteral,
    StringLiteral,
    TypeCast,
    TypeName,
)
from sql.errors import SqlSyntaxError
from sql.parser.expressions import ExpressionParser
from sql.parser.functions import SYSTEM
from sql.types.scalars.xml import xml_name

_KINDS: Final = ("document", "content")
_OPERAND_POWER: Final = 1 << 10
"""Above that of every operator: c_expr."""


class XmlParser(ExpressionParser):
    """Each production begins behind its opening parenthesis, and leaves the closing one."""

    __slots__ = ()

    def parse_xml(self, start: int) -> Expression:
        """Parse the form whose word is at ``start``."""
        word = self.kinds[start]
        args = getattr(self, f"_{word}")()
        self.expect(")")
        syntax = word if word == "xmlexists" else "xml"
        return FunctionCall((SYSTEM, word), tuple(args), syntax=syntax, span=self.span(start))

    def _xml_name(self) -> Expression:
        self.expect("name")
        return StringLiteral(xml_name(self.parse_label()))

    def _named_values(self, what: str) -> list[Expression]:
        args: list[Expression] = []
        while not args or self.accept(","):
            start, value = self.pos, self.parse_expression()
            if self.accept("as"):
                name = StringLiteral(xml_name(self.parse_label()))
            elif isinstance(value, ColumnRef):
                name = StringLiteral(xml_name(value.parts[-1], is_full=True))
            else:
                raise self.error_at(f"unnamed XML {what} value must be a column reference", start)
            if what == "attribute" and name in args[::2]:
                message = f'XML attribute name "{name.value}" appears more than once'
                raise self.error_at(message, start)
            args += (name, value)
        return args

    def _xmlconcat(self) -> list[Expression]:
        return list(self.parse_expression_list())

    def _xmlelement(self) -> list[Expression]:
        name, attributes = self._xml_name(), []
        if self.accept_all(",", "xmlattributes", "("):
            attributes = self._named_values("attribute")
            self.expect(")")
        content = self.parse_expression_list() if self.accept(",") else ()
        return [name, IntegerLiteral(len(attributes) // 2), *attributes, *content]

    def _xmlforest(self) -> list[Expression]:
        return self._named_values("element")

    def _xmlexists(self) -> list[Expression]:
        path = self.parse_restricted_expression(_OPERAND_POWER)
        self.expect("passing")
        self._passing_mechanism()
        document = self.parse_restricted_expression(_OPERAND_POWER)
        self._passing_mechanism()
        return [path, document]

    def _passing_mechanism(self) -> None:
        if not self.accept_all("by", "ref"):
            self.accept_all("by", "value")

    def _xmlparse(self) -> list[Expression]:
        kind, text = self.expect_any(_KINDS), self.parse_expression()
        if whitespace := self.accept_any(("preserve", "strip")):
            self.expect("whitespace")
        return [StringLiteral(kind), text, StringLiteral(whitespace or "strip")]

    def _xmlpi(self) -> list[Expression]:
        name = self._xml_name()
        return [name, self.parse_expression()] if self.accept(",") else [name]

    def _xmlroot(self) -> list[Expression]:
        value = self.parse_expression()
        self.expect_all(",", "version")
        version = NullLiteral() if self.accept_all("no", "value") else self.parse_expression()
        standalone = ""
        if self.accept(","):
            self.expect("standalone")
            standalone = self.expect_any(("yes", "no"))
            if standalone == "no" and self.accept("value"):
                standalone = "no value"
        return [value, version, StringLiteral(standalone)]

    def _xmlserialize(self) -> list[Expression]:
        kind, value = self.expect_any(_KINDS), self.parse_expression()
        self.expect("as")
        target = TypeCast(NullLiteral(), self.parse_type_name())
        if not self.accept_words("no", "indent") and self.accept("indent"):
            kind += " indent"
        return [StringLiteral(kind), value, target]

    def _xmltable(self) -> list[Expression]:
        namespaces: list[Expression] = []
        if self.accept_all("xmlnamespaces", "("):
            while not namespaces or self.accept(","):
                namespaces += self._namespace(namespaces[::2])
            self.expect_all(")", ",")
        args = [IntegerLiteral(len(namespaces) // 2), *namespaces, *self._xmlexists()]
        self.expect("columns")
        names: list[str] = []
        has_ordinality = False
        while not names or self.accept(","):
            start, name = self.pos, self.parse_name()
            column: list[Expression]
            if self.accept_all("for", "ordinality"):
                if has_ordinality:
                    raise self.error_at("only one FOR ORDINALITY column is allowed", start)
                has_ordinality = True
                integer = TypeCast(NullLiteral(), TypeName("int4", SYSTEM))
                column = [StringLiteral("o"), integer, NullLiteral(), NullLiteral()]
            else:
                column = self._table_column(name)
            if name in names:
                raise self.error_at(f'column name "{name}" is not unique', start)
            names.append(name)
            args += (StringLiteral(name), *column)
        return args

    def _namespace(self, earlier: list[Expression]) -> list[Expression]:
        start = self.pos
        if self.accept("default"):
            raise self.not_supported_text("DEFAULT namespace is not supported", start)
        uri = self.parse_restricted_expression()
        self.expect("as")
        name = StringLiteral(self.parse_label())
        if name in earlier:
            raise self.error_at(f'namespace name "{name.value}" is not unique', start)
        return [name, uri]

    def _table_column(self, name: str) -> list[Expression]:
        type_name = self.parse_type_name()
        given: dict[str, Expression] = {}
        nullability = ""
        while self.kinds[self.pos] not in (",", ")"):
            start = self.pos
            if self.accept("null") or self.accept_all("not", "null"):
                if nullability:
                    raise self._conflicting(name, start)
                nullability = self.kinds[start]
                continue
            option = self.word_at(start)
            if self.kinds[start] not in ("default", "path", "IDENT"):
                raise self.unexpected()
            self.pos += 1
            value = self.parse_restricted_expression()
            if option not in ("default", "path"):
                raise self.error_at(f'unrecognized column option "{option}"', start)
            if option in given:
                what = "DEFAULT value is" if option == "default" else "PATH value per column is"
                raise self.error_at(f"only one {what} allowed", start)
            given[option] = value
        flags = "n" * (nullability == "not") + "p" * ("path" in given) + "d" * ("default" in given)
        values = (given.get(option, NullLiteral()) for option in ("path", "default"))
        return [StringLiteral(flags), TypeCast(NullLiteral(), type_name), *values]

    def _conflicting(self, name: str, start: int) -> SqlSyntaxError:
        message = f'conflicting or redundant NULL / NOT NULL declarations for column "{name}"'
        return self.error_at(message, start)
