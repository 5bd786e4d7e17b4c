"""CREATE and ALTER of types and domains; base and shell types are refused as unsupported.

Source: PostgreSQL docs, "CREATE TYPE", "ALTER TYPE", "CREATE DOMAIN", "ALTER DOMAIN".
"""

from typing import Final, Literal

from msgspec.structs import replace

from sql.ast.ddl import (
    AddEnumValue,
    AlterOwner,
    CheckConstraint,
    CreateEnum,
    DdlStatement,
    NotNullConstraint,
    Rename,
    RenameEnumValue,
    SetSchema,
    TableConstraint,
)
from sql.ast.query import QualifiedName, TypeName
from sql.ast.user_types import (
    AlterComposite,
    AlterDomain,
    AttributeChange,
    CreateComposite,
    CreateDomain,
    CreateRange,
    RangeOption,
)
from sql.errors import SqlSyntaxError
from sql.parser.cursor import Productions, qualified
from sql.parser.ddl.cluster import ClusterParser
from sql.parser.ddl.constraint_marks import allowed_marks, parse_marks

_KEY_KINDS: Final = {
    "unique": "unique",
    "primary": "primary key",
    "foreign": "foreign key",
    "exclude": "exclusion",
}


class EnumParser(ClusterParser):
    """Types; ``pos`` is behind the word TYPE or DOMAIN."""

    __slots__ = ()

    def _type_name(self) -> QualifiedName:
        start = self.pos
        return qualified(list(self.parse_any_name()), self.span(start))

    def parse_create_type(self, start: int) -> DdlStatement:
        """CREATE TYPE."""
        name = self._type_name()
        if not self.accept("as"):
            return self.skip_statement("CREATE TYPE", start)
        if self.accept("("):
            attributes = () if self.kinds[self.pos] == ")" else self.parse_list(self._new_attribute)
            self.expect(")")
            return CreateComposite(name, attributes, self.span(start))
        if self.accept("range"):
            self.expect("(")
            options = self.parse_list(self._range_option)
            self.expect(")")
            return CreateRange(name, options, self.span(start))
        self.expect_all("enum", "(")
        labels: tuple[str, ...] = ()
        if self.kinds[self.pos] != ")":
            labels = self.parse_list(self.parse_string)
        self.expect(")")
        return CreateEnum(name, labels, self.span(start))

    def parse_alter_type(self, start: int) -> DdlStatement:
        """ALTER TYPE."""
        name = self._type_name()
        if self.accept_all("add", "value"):
            return self._add_value(start, name)
        if self.accept_all("rename", "value"):
            old = self.parse_string()
            self.expect("to")
            return RenameEnumValue(name, old, self.parse_string(), self.span(start))
        if self.accept_all("rename", "attribute"):
            old = self.parse_name()
            self.expect("to")
            new = self.parse_name()
            change = AttributeChange("rename", old, new_name=new, cascade=self._cascades())
            return AlterComposite(name, (change,), self.span(start))
        if common := self._alter_any_type(start, "type", name):
            return common
        if self.accept_all("set", "("):
            return self.skip_statement("ALTER TYPE", start)
        return AlterComposite(name, self.parse_list(self._attribute_change), self.span(start))

    def _alter_any_type(
        self, start: int, kind: Literal["type", "domain"], name: QualifiedName
    ) -> DdlStatement | None:
        if self.accept("rename"):
            self.expect("to")
            return Rename(kind, name, self.parse_name(), relation_kind=kind, span=self.span(start))
        if self.accept_all("owner", "to"):
            return AlterOwner(kind, name, self.parse_role_spec(), self.span(start))
        if self.accept_all("set", "schema"):
            return SetSchema(kind, name, self.parse_name(), span=self.span(start))
        return None

    def _add_value(self, start: int, name: QualifiedName) -> AddEnumValue:
        if_not_exists = self.accept_if_not_exists()
        label = self.parse_string()
        side: Literal["", "before", "after"] = ""
        neighbor = ""
        if word := self.accept_any(("before", "after")):
            side = "before" if word == "before" else "after"
            neighbor = self.parse_string()
        return AddEnumValue(name, label, if_not_exists, side, neighbor, self.span(start))

    def _cascades(self) -> bool:
        return self.accept_any(("cascade", "restrict")) == "cascade"

    def _attribute_collation(self) -> tuple[str, ...]:
        return self.parse_any_name() if self.accept("collate") else ()

    def _new_attribute(self) -> AttributeChange:
        name = self.parse_name()
        return AttributeChange("add", name, self.parse_type_name(), self._attribute_collation())

    def _attribute_change(self) -> AttributeChange:
        action = self.expect_any(("add", "drop", "alter"))
        self.expect("attribute")
        if action == "add":
            change = self._new_attribute()
        elif action == "drop":
            if_exists = self.accept_if_exists()
            change = AttributeChange("drop", self.parse_name(), if_exists=if_exists)
        else:
            name = self.parse_name()
            self.accept_all("set", "data")
            self.expect("type")
            type_name = self.parse_type_name()
            change = AttributeChange("alter", name, type_name, self._attribute_collation())
        return replace(change, cascade=self._cascades())

    def _range_option(self) -> RangeOption:
        span = self.token_span(self.pos)
        name = self.parse_label()
        if not self.accept("="):
            return RangeOption(name, None, span)
        if self.kinds[self.pos] == "SCONST":
            return RangeOption(name, TypeName(self.parse_string()), span)
        return RangeOption(name, self.parse_type_name(), span)

    def parse_create_domain(self, start: int) -> CreateDomain:
        """CREATE DOMAIN."""
        name = self._type_name()
        self.accept("as")
        type_name = self.parse_type_name()
        rest = self.parse_column_qualifiers(start, name.name, type_name, is_domain=True)
        return CreateDomain(name, type_name, rest.collation, rest.constraints, self.span(start))

    def parse_alter_domain(self, start: int) -> DdlStatement:
        """ALTER DOMAIN."""
        name = self._type_name()
        if self.accept_all("rename", "constraint"):
            old = self.parse_name()
            self.expect("to")
            found = AlterDomain(name, "rename", constraint_name=old, new_name=self.parse_name())
        elif common := self._alter_any_type(start, "domain", name):
            return common
        else:
            found = self._domain_change(name)
        return replace(found, span=self.span(start))

    def _domain_constraint(self) -> TableConstraint:
        """DomainConstraint."""
        start = self.pos
        name = self.parse_name() if self.accept("constraint") else ""
        if self.accept_words("not", "null"):
            allowed_marks(parse_marks(self), "NOT NULL", ())
            return NotNullConstraint(name, self.span(start))
        if self.accept_words("check", "("):
            condition = self.parse_expression()
            self.expect(")")
            check = CheckConstraint(condition, name, span=self.span(start))
            fields = allowed_marks(parse_marks(self), "CHECK", ("not_valid", "no_inherit"))
            return replace(check, **fields)
        error, word = self.unexpected(), self.kinds[self.pos]
        if word not in _KEY_KINDS:
            raise error
        raise SqlSyntaxError(f"{_KEY_KINDS[word]} constraints not possible for domains").in_18(
            self.token_span(self.pos), message=error.message
        )

    def _domain_change(self, name: QualifiedName) -> AlterDomain:
        word = self.expect_any(("add", "validate", "set", "drop"))
        if word == "add":
            return AlterDomain(name, "add", constraint=self._domain_constraint())
        if word == "validate":
            self.expect("constraint")
            return AlterDomain(name, "validate", constraint_name=self.parse_name())
        if word == "drop" and self.accept("constraint"):
            if_exists = self.accept_if_exists()
            constraint = self.parse_name()
            self._cascades()  # Nothing depends on a check.
            return AlterDomain(name, "drop", constraint_name=constraint, if_exists=if_exists)
        if self.accept("default"):
            return AlterDomain(name, "default", self.parse_expression() if word == "set" else None)
        self.expect_all("not", "null")
        return AlterDomain(name, "set not null" if word == "set" else "drop not null")


PRODUCTIONS: Final[Productions] = {
    "create domain": EnumParser.parse_create_domain,
    "alter domain": EnumParser.parse_alter_domain,
}
