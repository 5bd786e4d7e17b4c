"""Names of routines and operators with their arguments, wherever a statement has them.

Source: PostgreSQL docs, "CREATE FUNCTION", "DROP FUNCTION", "DROP AGGREGATE", "DROP OPERATOR".
"""

from typing import Final

from msgspec.structs import replace

from sql.ast.ddl import AlterOwner, Rename, SetSchema
from sql.ast.drops import ColumnTypeName, DropDetail, ObjectKind, WrittenType
from sql.ast.query import QualifiedName, TypeName
from sql.ast.routines import ArgumentDefinition, ArgumentMode
from sql.ast.walk import strip_spans
from sql.errors import FeatureNotSupported
from sql.parser.cursor import COL_ID, TYPE_FUNCTION_NAME, qualified
from sql.parser.ddl.alter import AlterParser
from sql.parser.expressions import OPERATOR_TOKENS
from sql.parser.type_names import SPECIAL_TYPES

_MODES: Final[dict[str, ArgumentMode]] = {
    "in": "in",
    "out": "out",
    "inout": "inout",
    "variadic": "variadic",
}
TYPE_STARTS: Final = TYPE_FUNCTION_NAME | SPECIAL_TYPES | {"interval", "setof"}


class SignatureParser(AlterParser):
    """Arguments and signatures."""

    __slots__ = ()

    def parse_routine_name(self) -> QualifiedName:
        """func_name."""
        start = self.pos
        if self.kinds[start] in COL_ID:
            return self.parse_dotted_name()
        return QualifiedName(self.parse_non_reserved(), span=self.span(start))

    def parse_routine_signature(self) -> tuple[QualifiedName, DropDetail]:
        """function_with_argtypes; without the list of arguments there must be one such name."""
        name = self.parse_routine_name()
        if not self.accept("("):
            return name, DropDetail()
        arguments = () if self.kinds[self.pos] == ")" else self.parse_list(self.parse_argument)
        self.expect(")")
        inputs = tuple(a.type_name for a in arguments if a.mode != "out")
        return name, DropDetail(inputs, has_modes=any(a.mode for a in arguments))

    def parse_argument(self) -> ArgumentDefinition:
        """func_arg: ``[mode] [name] [mode] type``."""
        start = self.pos
        mode, name = self._argument_mode(), ""
        word, following = self.kinds[self.pos : self.pos + 2]
        if word in TYPE_FUNCTION_NAME and (following in TYPE_STARTS or following in _MODES):
            name = self.parse_non_reserved()
            mode = mode or self._argument_mode()
        is_set = self.kinds[self.pos] == "setof"
        return ArgumentDefinition(
            name, self.parse_written_type(), mode, is_set=is_set, span=self.span(start)
        )

    def _argument_mode(self) -> ArgumentMode | None:
        return "inout" if self.accept_all("in", "out") else _MODES.get(self.accept_any(_MODES))

    def parse_written_type(self) -> WrittenType:
        """func_type: a type's name, or a column's with %TYPE."""
        first = last = self.pos + (self.kinds[self.pos] == "setof")
        while self.kinds[last + 1 : last + 2] == ["."]:
            last += 2
        if last == first or self.kinds[last + 1 : last + 3] != ["%", "type"]:
            return self.parse_shown_type()
        self.pos = first
        parts = self.parse_any_name()
        self.pos += 2
        return ColumnTypeName(parts, self.span(first))

    def parse_shown_type(self) -> TypeName:
        """Typename; a type's own key words mean the catalog's, which notices say."""
        first = self.kinds[self.pos + (self.kinds[self.pos] == "setof")]
        node = self.parse_type_name()
        is_written = first in TYPE_FUNCTION_NAME and (first, node.name) != ("double", "float8")
        return node if is_written else replace(node, schema="pg_catalog")

    def parse_aggregate_signature(self) -> tuple[QualifiedName, DropDetail]:
        """aggregate_with_argtypes."""
        name = self.parse_routine_name()
        arguments, _ = self.parse_aggregate_arguments()
        return name, DropDetail(tuple(argument.type_name for argument in arguments))

    def parse_aggregate_arguments(self) -> tuple[tuple[ArgumentDefinition, ...], int | None]:
        """``(* | [arguments] [ORDER BY arguments])``, and how many stand before an ORDER BY."""
        self.expect("(")
        if self.accept_words("*", ")"):
            return (), None
        direct = () if self.kinds[self.pos] == "order" else self.parse_list(self._aggregated)
        if not self.accept_words("order", "by"):
            self.expect(")")
            return direct, None
        ordered = self.parse_list(self._aggregated)
        self.expect(")")
        if not direct or direct[-1].mode != "variadic":
            return direct + ordered, len(direct)
        expected = [("variadic", strip_spans(direct[-1].type_name))]
        if [(a.mode, strip_spans(a.type_name)) for a in ordered] != expected:
            raise FeatureNotSupported(
                "an ordered-set aggregate with a VARIADIC direct argument must have one VARIADIC"
                " aggregated argument of the same data type",
                span=ordered[0].type_name.span,
            )
        return direct, len(direct)

    def _aggregated(self) -> ArgumentDefinition:
        at = self.pos
        argument = self.parse_argument()
        if argument.mode in ("out", "inout"):
            raise self.not_supported_text("aggregates cannot have output arguments", at)
        return argument

    def parse_any_operator(self) -> QualifiedName:
        """any_operator: ``[schema.]operator``."""
        start = self.pos
        parts: list[str] = []
        while self.kinds[self.pos] in COL_ID:
            parts.append(self.parse_name())
            self.expect(".")
        self.expect_any(OPERATOR_TOKENS)
        return qualified([*parts, self.values[self.pos - 1]], self.span(start))

    def parse_operator_signature(self) -> tuple[QualifiedName, DropDetail]:
        """operator_with_argtypes: ``operator (type | NONE, type | NONE)``."""
        name = self.parse_any_operator()
        self.expect("(")
        left = None if self.accept("none") else self.parse_shown_type()
        if self.kinds[self.pos] == ")":
            error = self.error_at("missing argument", self.pos)
            error.hint = "Use NONE to denote the missing argument of a unary operator."
            raise error
        self.expect(",")
        right = None if left is not None and self.accept("none") else self.parse_shown_type()
        self.expect(")")
        return name, DropDetail((left, right))

    def parse_cast_types(self) -> tuple[TypeName, TypeName]:
        """``(source AS target)``."""
        self.expect("(")
        source = self.parse_shown_type()
        self.expect("as")
        target = self.parse_shown_type()
        self.expect(")")
        return source, target

    def parse_common_change(
        self, start: int, kind: ObjectKind, name: QualifiedName, detail: DropDetail
    ) -> Rename | AlterOwner | SetSchema:
        """RENAME TO, OWNER TO or SET SCHEMA, behind the name of an object."""
        if self.accept_words("rename", "to"):
            return Rename(kind, name, self.parse_name(), span=self.span(start), detail=detail)
        if self.accept_words("owner", "to"):
            return AlterOwner(kind, name, self.parse_role_spec(), self.span(start), detail=detail)
        self.expect_all("set", "schema")
        return SetSchema(kind, name, self.parse_name(), span=self.span(start), detail=detail)
