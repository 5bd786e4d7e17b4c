"""What is made of functions: aggregates, operators, casts and event triggers.

Source: PostgreSQL docs, "CREATE AGGREGATE", "CREATE OPERATOR", "CREATE CAST",
"CREATE EVENT TRIGGER", and their ALTER statements.
"""

from typing import Final

from msgspec.structs import replace

from sql.ast.ddl import CreateExtension
from sql.ast.drops import DropDetail, ObjectKind
from sql.ast.query import TypeName
from sql.ast.routines import (
    AlterEventTrigger,
    AlterOperator,
    ClassItem,
    CreateAccessMethod,
    CreateAggregate,
    CreateCast,
    CreateEventTrigger,
    CreateHashClass,
    CreateOperator,
    DefinitionItem,
)
from sql.ast.triggers import Firing
from sql.ast.utility import Statement
from sql.parser.cursor import Productions
from sql.parser.ddl.roles import RoleParser
from sql.parser.ddl.signatures import TYPE_STARTS
from sql.parser.expressions import OPERATOR_TOKENS

_NUMBERS: Final = ("ICONST", "FCONST")
_ENABLED: Final[dict[str, Firing]] = {"": "O", "replica": "R", "always": "A"}


class DefinitionParser(RoleParser):
    """Aggregates, operators, casts and event triggers."""

    __slots__ = ()

    def parse_create_aggregate(self, start: int) -> CreateAggregate:
        """CREATE AGGREGATE, with a list of arguments or with BASETYPE."""
        name = self.parse_routine_name()
        has_basetype = self.kinds[self.pos + 2 : self.pos + 3] == ["="]
        arguments, direct = (None, None) if has_basetype else self.parse_aggregate_arguments()
        items = self._definition_items()
        return CreateAggregate(
            name, arguments, direct, items, self.is_replacing(start), self.span(start)
        )

    def parse_alter_aggregate(self, start: int) -> Statement:
        """ALTER AGGREGATE."""
        return self.parse_common_change(start, "aggregate", *self.parse_aggregate_signature())

    def _definition_items(self) -> tuple[DefinitionItem, ...]:
        self.expect("(")
        items = self.parse_list(self._definition_item)
        self.expect(")")
        return items

    def _definition_item(self) -> DefinitionItem:
        start = self.pos
        return replace(self._name_and_value(), span=self.span(start))

    def _name_and_value(self) -> DefinitionItem:
        name = self.parse_label()
        if not self.accept("="):
            return DefinitionItem(name)
        word, following = self.kinds[self.pos : self.pos + 2]
        if word in _NUMBERS or (word in ("+", "-") and following in _NUMBERS):
            self.parse_number()
            return DefinitionItem(name, "-" * (word == "-") + self.values[self.pos - 1])
        if word in OPERATOR_TOKENS:
            return DefinitionItem(name, self.parse_any_operator())
        if self.accept_all("operator", "("):
            operator = self.parse_any_operator()
            self.expect(")")
            return DefinitionItem(name, operator)
        if name.endswith("func") and following == "(":
            function = TypeName(self.parse_label())
            self.pos += 1
            self.parse_expression_list()  # Types of arguments may be written, and mean nothing.
            self.expect(")")
            return DefinitionItem(name, function)
        if word in TYPE_STARTS:
            return DefinitionItem(name, self.parse_written_type(), is_set=word == "setof")
        return DefinitionItem(name, self.parse_string() if word == "SCONST" else self.parse_label())

    def parse_create_operator(self, start: int) -> CreateOperator:
        """CREATE OPERATOR."""
        return CreateOperator(self.parse_any_operator(), self._definition_items(), self.span(start))

    def parse_alter_operator(self, start: int) -> Statement:
        """ALTER OPERATOR."""
        name, detail = self.parse_operator_signature()
        if self.kinds[self.pos] == "rename":
            raise self.unexpected()
        if self.kinds[self.pos + 1] == "(" and self.accept("set"):
            return AlterOperator(name, detail, self._definition_items(), self.span(start))
        return self.parse_common_change(start, "operator", name, detail)

    def skip_operator_family(self, start: int) -> Statement:
        """CREATE and ALTER of operator families, which nodedb has not."""
        if self.at_end():
            raise self.unexpected()
        return self.skip_statement(" ".join(self.kinds[start : self.pos]).upper(), start)

    def parse_create_operator_class(self, start: int) -> Statement:
        """CREATE OPERATOR CLASS; one of hash alone, in no family and not its type's default."""
        name = self.parse_dotted_name()
        is_default = self.accept("default")
        self.expect_all("for", "type")
        type_name = self.parse_shown_type()
        self.expect("using")
        method = self.parse_name()
        if method != "hash":
            return self.skip_statement(f"CREATE OPERATOR CLASS ... USING {method}", start)
        if is_default or self.accept("family"):
            clause = "DEFAULT" if is_default else "FAMILY"
            return self.skip_statement(f"CREATE OPERATOR CLASS ... {clause}", start)
        self.expect("as")
        return CreateHashClass(name, type_name, self.parse_list(self._class_item), self.span(start))

    def _class_item(self) -> ClassItem:
        is_operator = self.expect_any(("operator", "function")) == "operator"
        number, at = self.parse_integer(), self.pos
        if is_operator:
            name, detail = self.parse_any_operator(), DropDetail()
            if self.kinds[self.pos] == "(":
                self.pos = at
                name, detail = self.parse_operator_signature()
            return ClassItem(is_operator, number, name, detail)
        if self.accept("("):  # The types that it serves can only be the class's own.
            self.parse_list(self.parse_shown_type)
            self.expect(")")
        return ClassItem(is_operator, number, *self.parse_routine_signature())

    def parse_alter_operator_class(self, start: int) -> Statement:
        """ALTER OPERATOR CLASS."""
        name = self.parse_dotted_name()
        self.expect("using")
        detail = DropDetail(method=self.parse_name())
        return self.parse_common_change(start, "operator class", name, detail)

    def parse_create_access_method(self, start: int) -> CreateAccessMethod:
        """CREATE ACCESS METHOD."""
        name = self.parse_name()
        self.expect("type")
        serves = self.expect_any(("table", "index"))
        self.expect("handler")
        return CreateAccessMethod(name, serves, self.parse_dotted_name(), self.span(start))

    def parse_create_cast(self, start: int) -> CreateCast:
        """CREATE CAST."""
        source, target = self.parse_cast_types()
        function = None
        if self.accept_words("without", "function"):
            method = "b"
        elif self.accept_all("with", "inout"):
            method = "i"
        else:
            self.expect_all("with", "function")
            method, function = "f", self.parse_routine_signature()
        context = self.expect_any(("implicit", "assignment"))[0] if self.accept("as") else "e"
        return CreateCast(source, target, method, context, function, self.span(start))

    def parse_create_event_trigger(self, start: int) -> CreateEventTrigger:
        """CREATE EVENT TRIGGER."""
        name = self.parse_name()
        self.expect("on")
        event = self.parse_label()
        filters: list[tuple[str, tuple[str, ...]]] = []
        while self.accept("and" if filters else "when"):
            variable = self.parse_name()
            self.expect_all("in", "(")
            filters.append((variable, self.parse_list(self.parse_string)))
            self.expect(")")
        self.expect("execute")
        self.expect_any(("function", "procedure"))
        function = self.parse_routine_name()
        self.expect_all("(", ")")
        return CreateEventTrigger(name, event, tuple(filters), function, self.span(start))

    def parse_alter_event_trigger(self, start: int) -> Statement:
        """ALTER EVENT TRIGGER."""
        name = self.parse_single_name()
        if self.kinds[self.pos] in ("rename", "owner"):
            return self.parse_common_change(start, "event trigger", name, DropDetail())
        firing: Firing = "D"
        if self.expect_any(("enable", "disable")) == "enable":
            firing = _ENABLED[self.accept_any(_ENABLED)]
        return AlterEventTrigger(name.name, firing, self.span(start))

    def parse_create_language(self, start: int) -> Statement:
        """CREATE LANGUAGE; without a handler it means CREATE EXTENSION."""
        name = self.parse_name()
        if self.accept("handler"):
            return self.skip_statement("CREATE LANGUAGE", start)
        return CreateExtension(name, self.is_replacing(start), self.span(start))

    def parse_alter_language(self, start: int) -> Statement:
        """ALTER LANGUAGE: only its owner can change."""
        name = self.parse_single_name()
        if self.kinds[self.pos] != "owner":
            self.expect("rename")
            return self.skip_statement("ALTER LANGUAGE RENAME", start)
        return self.parse_common_change(start, "language", name, DropDetail())

    def parse_rename_on_relation(self, start: int) -> Statement:
        """ALTER TRIGGER and ALTER RULE."""
        kind: ObjectKind = "rule" if self.kinds[self.pos - 1] == "rule" else "trigger"
        name = self.parse_single_name()
        self.expect("on")
        detail = DropDetail(relation=self.parse_qualified_name())
        if kind == "trigger" and self.kinds[self.pos] in ("depends", "no"):
            return self.skip_statement("ALTER TRIGGER DEPENDS ON EXTENSION", start)
        if self.kinds[self.pos] != "rename":
            raise self.unexpected()
        return self.parse_common_change(start, kind, name, detail)


PRODUCTIONS: Final[Productions] = {
    "create access method": DefinitionParser.parse_create_access_method,
    "create aggregate": DefinitionParser.parse_create_aggregate,
    "create or replace aggregate": DefinitionParser.parse_create_aggregate,
    "alter aggregate": DefinitionParser.parse_alter_aggregate,
    "create operator": DefinitionParser.parse_create_operator,
    "alter operator": DefinitionParser.parse_alter_operator,
    "create cast": DefinitionParser.parse_create_cast,
    "create event trigger": DefinitionParser.parse_create_event_trigger,
    "alter event trigger": DefinitionParser.parse_alter_event_trigger,
    **{
        f"create {replacing}{trusted}{procedural}language": DefinitionParser.parse_create_language
        for replacing in ("", "or replace ")
        for trusted in ("", "trusted ")
        for procedural in ("", "procedural ")
    },
    "alter language": DefinitionParser.parse_alter_language,
    "alter procedural language": DefinitionParser.parse_alter_language,
    "create operator class": DefinitionParser.parse_create_operator_class,
    "create operator family": DefinitionParser.skip_operator_family,
    "alter operator class": DefinitionParser.parse_alter_operator_class,
    "alter operator family": DefinitionParser.skip_operator_family,
    "alter trigger": DefinitionParser.parse_rename_on_relation,
    "alter rule": DefinitionParser.parse_rename_on_relation,
}
