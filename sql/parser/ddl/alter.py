"""ALTER TABLE, INDEX, VIEW and SEQUENCE, and the sequence options.

Source: PostgreSQL docs, "ALTER TABLE", "CREATE SEQUENCE".
"""

from typing import TYPE_CHECKING, ClassVar, Final, Literal

from sql.ast.ddl import (
    AddColumn,
    AddConstraint,
    AlterColumnAddIdentity,
    AlterColumnDefault,
    AlterColumnDropExpression,
    AlterColumnDropIdentity,
    AlterColumnNotNull,
    AlterColumnSetExpression,
    AlterColumnSetIdentity,
    AlterColumnType,
    AlterConstraint,
    AlterOwner,
    AlterSequence,
    AlterTable,
    AlterTableAction,
    DdlStatement,
    DropColumn,
    DropConstraint,
    OwnerTo,
    Rename,
    ResetOptions,
    RoleSpec,
    RowSecurity,
    SetOptions,
    SetSchema,
    ValidateConstraint,
)
from sql.ast.indexes import AttachIndex
from sql.ast.query import QualifiedName
from sql.ast.sequences import SequenceOptions
from sql.ast.table_settings import (
    AlterColumnOptions,
    ChangeForeignOptions,
    ReplicaIdentity,
    SetColumnStatistics,
    SetParent,
    TableSetting,
)
from sql.ast.triggers import Firing, SetFiring
from sql.ast.user_types import SetTableType
from sql.errors import FeatureNotSupported, InvalidParameterValue, SqlError
from sql.parser.ddl.constraint_marks import parse_marks
from sql.parser.ddl.partitions import parse_attachment
from sql.parser.ddl.tables import TableParser
from sql.span import Span

if TYPE_CHECKING:
    from sql.ast.drops import ObjectKind

RelationKind = Literal["table", "index", "view", "materialized view", "sequence", "foreign table"]
_ROLE_WORDS: Final = frozenset(("current_user", "session_user", "current_role"))


class AlterParser(TableParser):
    """ALTER of relations."""

    __slots__ = ()

    # --- roles' names, which OWNER TO needs ---

    def parse_role_spec(self) -> RoleSpec:
        """RoleSpec: a name, PUBLIC, CURRENT_USER and its like; "none" is reserved."""
        at = self.pos
        kind = self.kinds[at]
        if kind in _ROLE_WORDS:
            self.pos += 1
            return RoleSpec(kind, span=self.token_span(at))  # type: ignore[arg-type]
        name = self.parse_non_reserved()
        span = self.token_span(at)
        if name == "public":
            return RoleSpec("public", span=span)
        if name == "none":
            raise self.reserved_role(name, at)
        return RoleSpec("name", name, span)

    def reserved_role(self, name: str, at: int) -> SqlError:
        """Return the 42939 for a role name PostgreSQL keeps for itself."""
        raise NotImplementedError

    # --- ALTER TABLE; ``pos`` is behind the kind's last word ---

    def parse_alter_relation(self, start: int, kind: RelationKind) -> DdlStatement:
        """ALTER TABLE, INDEX, VIEW, MATERIALIZED VIEW and SEQUENCE."""
        if kind in ("table", "index") and self.kinds[self.pos] == "all":
            return self.skip_statement(f"ALTER {kind.upper()} ALL IN TABLESPACE", start)
        if_exists = self.accept_if_exists()
        table = self.parse_relation()
        name, word = table.name, self.kinds[self.pos]
        if word == "rename":
            return self._rename(start, kind, name, if_exists=if_exists, only=table.only)
        if word == "set" and self.kinds[self.pos + 1] == "schema":
            self.pos += 2
            return SetSchema(kind, name, self.parse_name(), if_exists, self.span(start))
        if word == "depends" or (word == "no" and self.kinds[self.pos + 1] == "depends"):
            return self.skip_statement(f"ALTER {kind.upper()} DEPENDS ON EXTENSION", start)
        if word == "attach" and kind == "index":
            self.pos += 1
            self.expect("partition")
            return AttachIndex(name, self.parse_qualified_name(), if_exists, self.span(start))
        if kind == "sequence" and not (
            word in ("owner",)
            or (word == "set" and self.kinds[self.pos + 1] in ("logged", "unlogged"))
        ):
            options = self.parse_sequence_options()
            if options == SequenceOptions():
                raise self.unexpected()
            return AlterSequence(name, options, if_exists, self.span(start))
        if self.accept("of") or self.accept_all("not", "of"):
            type_name = self.parse_type_name() if word == "of" else None
            return SetTableType(name, type_name, if_exists, self.span(start))
        if word in ("attach", "detach") and kind == "table":
            return parse_attachment(self, name, start, if_exists=if_exists)
        actions = self.parse_list(self._action)
        if (
            kind in ("view", "materialized view", "sequence")
            and len(actions) == 1
            and isinstance(actions[0], OwnerTo)
        ):
            return AlterOwner(kind, name, actions[0].role, self.span(start), if_exists)
        return AlterTable(name, actions, if_exists, table.only, kind, self.span(start))

    def _rename(
        self,
        start: int,
        kind: RelationKind,
        name: QualifiedName,
        *,
        if_exists: bool,
        only: bool,
    ) -> Rename:
        self.pos += 1
        if self.accept("to"):
            new_name = self.parse_name()
            return Rename(kind, name, new_name, "", if_exists, kind, self.span(start))
        sub_kind: ObjectKind = "column"
        if kind == "table" and self.accept("constraint"):
            sub_kind = "constraint"
        elif kind in ("table", "view", "materialized view", "foreign table"):
            self.accept("column")
        else:
            raise self.unexpected()
        sub_name = self.parse_name()
        self.expect("to")
        new_name = self.parse_name()
        return Rename(
            sub_kind, name, new_name, sub_name, if_exists, kind, self.span(start), only=only
        )

    def _action(self) -> AlterTableAction:
        if changes := self.parse_foreign_options(with_verbs=True):
            return ChangeForeignOptions(changes)
        method = _ACTIONS.get(self.kinds[self.pos])
        if method is None:
            raise self.unexpected()
        self.pos += 1
        return method(self)

    def _add(self) -> AlterTableAction:
        if self.at_table_constraint():
            return AddConstraint(self.parse_table_constraint())
        self.accept("column")
        if_not_exists = self.accept_if_not_exists()
        return AddColumn(self.parse_column_definition(), if_not_exists)

    def _drop(self) -> AlterTableAction:
        if self.accept("constraint"):
            if_exists = self.accept_if_exists()
            return DropConstraint(self.parse_name(), if_exists, self.parse_behavior())
        self.accept("column")
        if_exists = self.accept_if_exists()
        return DropColumn(self.parse_name(), if_exists, self.parse_behavior())

    def _alter(self) -> AlterTableAction:
        if self.accept("constraint"):
            return self._alter_constraint()
        self.accept("column")
        if self.kinds[self.pos] == "ICONST":
            return self._numbered_column()
        span = self.token_span(self.pos)
        name = self.parse_name()
        if changes := self.parse_foreign_options(with_verbs=True):
            return ChangeForeignOptions(changes, name)
        word = self.expect_any(("set", "drop", "type", "add", "reset", "restart"))
        if word == "set":
            return self._alter_column_set(name, span)
        if word == "drop":
            return self._alter_column_drop(name)
        if word == "type":
            return self._alter_column_type(name, span)
        if word == "add":
            self.expect("generated")
            always = self.parse_generated_when()
            self.expect_all("as", "identity")
            options = SequenceOptions()
            if self.kinds[self.pos] == "(":
                options = self.parse_sequence_options(parenthesised=True)
            return AlterColumnAddIdentity(name, always, options)
        if word == "restart":
            self.pos -= 1
            return self._alter_identity(name)
        return AlterColumnOptions(name, "reset", options=self.parse_storage_options())

    def parse_statistics_target(self) -> int:
        """Parse what follows SET STATISTICS; DEFAULT is -1."""
        return -1 if self.accept("default") else self.parse_signed_integer()

    def _numbered_column(self) -> SetColumnStatistics:
        at = self.pos
        number = self.parse_integer()
        self.expect_all("set", "statistics")
        target = self.parse_statistics_target()
        if not 0 < number <= 32767:
            raise InvalidParameterValue(
                "column number must be in range from 1 to 32767", span=self.token_span(at)
            )
        return SetColumnStatistics(number, target)

    def _alter_constraint(self) -> AlterConstraint:
        name = self.parse_name()
        if self.accept("inherit"):
            return AlterConstraint(
                name, deferrable=False, initially_deferred=False, has_timing=False, inherit=True
            )
        marks = parse_marks(self)
        fields = marks.fields
        if "not_valid" in fields:
            raise FeatureNotSupported("FOREIGN KEY constraints cannot be marked NOT VALID").in_18(
                message="constraints cannot be altered to be NOT VALID", span=marks.span
            )
        return AlterConstraint(
            name,
            fields.get("deferrable", False),
            fields.get("initially_deferred", False),
            has_timing="deferrable" in fields or "initially_deferred" in fields,
            enforced=fields.get("enforced"),
            inherit=False if "no_inherit" in fields else None,
        )

    def _alter_column_set(self, name: str, span: Span) -> AlterTableAction:
        kind = self.kinds[self.pos]
        if kind == "default":
            self.pos += 1
            return AlterColumnDefault(name, self.parse_expression())
        if kind == "not":
            self.pos += 1
            self.expect("null")
            return AlterColumnNotNull(name, not_null=True)
        if kind == "expression":
            self.expect_all("expression", "as", "(")
            expression = self.parse_expression()
            self.expect(")")
            return AlterColumnSetExpression(name, expression)
        if kind == "data":
            self.pos += 1
            self.expect("type")
            return self._alter_column_type(name, span)
        if kind == "statistics":
            self.pos += 1
            return SetColumnStatistics(name, self.parse_statistics_target())
        if kind in ("storage", "compression"):
            self.pos += 1
            option: Literal["storage", "compression"] = (
                "storage" if kind == "storage" else "compression"
            )
            return AlterColumnOptions(name, option, self.parse_label())
        if kind == "(":
            return AlterColumnOptions(name, "set", options=self.parse_storage_options())
        self.pos -= 1
        return self._alter_identity(name)

    def _alter_identity(self, name: str) -> AlterColumnSetIdentity:
        """alter_identity_column_option_list: SET GENERATED ..., SET option, RESTART."""
        always: bool | None = None
        options: dict[str, object] = {}
        first = True
        while self.kinds[self.pos] in ("set", "restart") or first:
            first = False
            if self.kinds[self.pos] == "restart":
                self.sequence_option(options)
                continue
            self.expect("set")
            if self.accept("generated"):
                always = self.parse_generated_when()
            elif self.kinds[self.pos] in (
                "restart",
                "owned",
                "sequence",
            ) or not self.sequence_option(options):
                raise self.unexpected()
        return AlterColumnSetIdentity(name, always, SequenceOptions(**options))  # type: ignore[arg-type]

    def _alter_column_drop(self, name: str) -> AlterTableAction:
        word = self.expect_any(("default", "not", "identity", "expression"))
        if word == "default":
            return AlterColumnDefault(name, None)
        if word == "not":
            self.expect("null")
            return AlterColumnNotNull(name, not_null=False)
        if_exists = self.accept_words("if", "exists")
        if word == "identity":
            return AlterColumnDropIdentity(name, if_exists)
        return AlterColumnDropExpression(name, if_exists)

    def _alter_column_type(self, name: str, span: Span) -> AlterColumnType:
        type_name = self.parse_type_name()
        collation = self.parse_any_name() if self.accept("collate") else ()
        using = self.parse_expression() if self.accept("using") else None
        return AlterColumnType(name, type_name, using, collation, span)

    def _validate(self) -> AlterTableAction:
        self.expect("constraint")
        return ValidateConstraint(self.parse_name())

    def _set(self) -> AlterTableAction:
        word = self.kinds[self.pos]
        if word == "(":
            return SetOptions(self.parse_storage_options())
        self.pos += 1
        if word in ("logged", "unlogged"):
            return TableSetting(f"SET {word.upper()}")
        if word == "without":
            what = self.expect_any(("oids", "cluster"))
            return TableSetting(f"SET WITHOUT {what.upper()}")
        if word == "tablespace":
            return TableSetting("SET TABLESPACE", self.parse_name())
        if word == "access":
            self.expect("method")
            name = "" if self.accept("default") else self.parse_name()
            return TableSetting("SET ACCESS METHOD", name)
        raise self.unexpected(self.pos - 1)

    def _reset(self) -> AlterTableAction:
        return ResetOptions(tuple(option.name for option in self.parse_storage_options()))

    def _owner(self) -> AlterTableAction:
        self.expect("to")
        return OwnerTo(self.parse_role_spec())

    def _replica(self) -> AlterTableAction:
        self.expect("identity")
        word = self.expect_any(("nothing", "full", "default", "using"))
        if word == "using":
            self.expect("index")
            return ReplicaIdentity("index", self.parse_name())
        return ReplicaIdentity(word)

    def _enable(self) -> AlterTableAction:
        verb = self.kinds[self.pos - 1]
        if self.accept_words("row", "level", "security"):
            return RowSecurity(verb)
        firing: Firing = "D"
        if verb == "enable":
            firing = "A" if self.accept("always") else "R" if self.accept("replica") else "O"
        if self.expect_any(("trigger", "rule")) == "rule":
            return SetFiring("rule", firing, self.parse_name())
        if firing in "OD" and (word := self.accept_any(("all", "user"))):
            return SetFiring("trigger", firing, group="all" if word == "all" else "user")
        return SetFiring("trigger", firing, self.parse_name())

    def _force(self) -> AlterTableAction:
        self.expect_all("row", "level", "security")
        return RowSecurity("force")

    def _no(self) -> AlterTableAction:
        if self.accept("force"):
            self.expect_all("row", "level", "security")
            return RowSecurity("no force")
        self.expect("inherit")
        return SetParent(self.parse_qualified_name(), is_added=False)

    def _inherit(self) -> AlterTableAction:
        return SetParent(self.parse_qualified_name(), is_added=True)

    def _cluster(self) -> AlterTableAction:
        self.expect("on")
        return TableSetting("CLUSTER ON", self.parse_name())

    # --- sequence options ---

    def parse_sequence_options(self, *, parenthesised: bool = False) -> SequenceOptions:
        """SeqOptList, possibly empty; a repeated option is 42601."""
        options: dict[str, object] = {}
        if parenthesised:
            self.expect("(")
            if self.kinds[self.pos] == ")":
                raise self.unexpected()
        while self.sequence_option(options, is_new_identity=parenthesised):
            pass
        if parenthesised:
            self.expect(")")
        return SequenceOptions(**options)  # type: ignore[arg-type]

    def sequence_option(self, options: dict[str, object], *, is_new_identity: bool = False) -> bool:
        """Parse one SeqOptElem into ``options`` by SequenceOptions' names; false if none."""
        at = self.pos
        kind = self.kinds[at]
        self.pos += 1
        found: list[tuple[str, object]]
        if kind == "as":
            found = [("data_type", self.parse_type_name())]
        elif kind == "increment":
            self.accept("by")
            found = [("increment", self._whole())]
        elif kind in ("minvalue", "maxvalue"):
            found = [("min_value" if kind == "minvalue" else "max_value", self._whole())]
        elif kind == "no":
            word = self.expect_any(("minvalue", "maxvalue", "cycle"))
            names = {"minvalue": "no_min_value", "maxvalue": "no_max_value"}
            found = [(names[word], True)] if word in names else [("cycle", False)]
        elif kind == "cycle":
            found = [("cycle", True)]
        elif kind in ("logged", "unlogged") and is_new_identity:
            found = [("unlogged", kind == "unlogged")]
        elif kind == "cache":
            found = [("cache", self._whole())]
        elif kind == "start":
            self.accept("with")
            found = [("start", self._whole())]
        elif kind == "restart":
            has_with = self.accept("with")
            number = has_with or self.kinds[self.pos] in ("ICONST", "FCONST", "+", "-")
            found = [("restart", (self._whole() if number else None,))]
        elif kind == "owned":
            self.expect("by")
            found = [("owned_by", ("none",) if self.accept("none") else self.parse_any_name())]
        elif kind == "sequence":
            self.expect("name")
            found = [("sequence_name", self.parse_qualified_name())]
        else:
            self.pos = at
            return False
        for name, value in found:
            twin = _TWINS.get(name, name)
            if name in options or twin in options:
                raise self.error_at("conflicting or redundant options", at)
            options[name] = value
        return True

    def _whole(self) -> int:
        return int(self.parse_number())

    ACTIONS: ClassVar = {
        "add": _add,
        "drop": _drop,
        "alter": _alter,
        "validate": _validate,
        "set": _set,
        "reset": _reset,
        "owner": _owner,
        "replica": _replica,
        "enable": _enable,
        "disable": _enable,
        "force": _force,
        "no": _no,
        "cluster": _cluster,
        "inherit": _inherit,
    }


_ACTIONS: Final = AlterParser.ACTIONS
_TWINS: Final = {
    "min_value": "no_min_value",
    "no_min_value": "min_value",
    "max_value": "no_max_value",
    "no_max_value": "max_value",
}
