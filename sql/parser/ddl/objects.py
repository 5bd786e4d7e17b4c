"""CREATE, ALTER and COMMENT by kind of object; schemas, databases, sequences and views.

What PostgreSQL has and nodedb has not becomes ``UnsupportedDdl`` with the leading key words.
Source: PostgreSQL docs, "SQL Commands".
"""

from typing import ClassVar, Final, Literal

from sql.ast.collations import RefreshCollation
from sql.ast.ddl import (
    AlterDatabase,
    AlterOwner,
    AlterSettings,
    Cluster,
    Comment,
    CreateDatabase,
    CreateSchema,
    CreateSequence,
    CreateStatistics,
    CreateView,
    DdlStatement,
    RefreshView,
    Reindex,
    Rename,
    RoleSpec,
    SchemaElement,
    SetSchema,
    SetStatisticsTarget,
    Truncate,
)
from sql.ast.drops import TEXT_SEARCH_KINDS, DropDetail, ObjectKind
from sql.ast.indexes import OptionValue, StorageOption
from sql.ast.query import QualifiedName
from sql.ast.utility import AlterSystem, Statement
from sql.errors import FeatureNotSupported, SqlSyntaxError
from sql.parser.cursor import NON_RESERVED, qualified
from sql.parser.ddl.drops import DropParser

_UNSUPPORTED_OBJECTS: Final = (
    ("conversion",),
    ("default", "conversion"),
    ("group",),
    ("operator", "class"),
    ("operator", "family"),
    ("tablespace",),
    ("text", "search", "configuration"),
    ("text", "search", "dictionary"),
    ("text", "search", "parser"),
    ("text", "search", "template"),
    ("transform",),
    ("type",),
    ("trusted",),
    ("procedural", "language"),
    ("language",),
    ("assertion",),
)
_COMMENT_FORMS: Final[dict[str, tuple[ObjectKind, str]]] = {
    "function": ("function", "routines"),
    "procedure": ("procedure", "routines"),
    "routine": ("routine", "routines"),
    "aggregate": ("aggregate", "aggregates"),
    "operator": ("operator", "operators"),
    "cast": ("cast", "cast"),
    "trigger": ("trigger", "on relation"),
    "rule": ("rule", "on relation"),
    "policy": ("policy", "on relation"),
    "type": ("type", "types"),
    "domain": ("domain", "types"),
}
_COMMENT_KINDS: Final[dict[str, ObjectKind]] = {
    "table": "table",
    "index": "index",
    "view": "view",
    "sequence": "sequence",
    "schema": "schema",
    "database": "database",
    "role": "role",
    "extension": "extension",
    "tablespace": "tablespace",
    "language": "language",
    "statistics": "statistics",
    "collation": "collation",
    "publication": "publication",
    "subscription": "subscription",
    "server": "server",
}


class ObjectParser(DropParser):
    """DDL by kind of object."""

    __slots__ = ()

    # --- CREATE ---

    def parse_create(self) -> Statement:
        """CREATE of anything."""
        start = self.pos
        self.pos += 1
        or_replace = self.accept_words("or", "replace")
        temporary = unlogged = False
        if self.accept_any(("local", "global")):
            self.expect_any(("temporary", "temp"))
            temporary = True
        elif self.accept_any(("temporary", "temp")):
            temporary = True
        elif self.accept("unlogged"):
            unlogged = True
        kind = self.kinds[self.pos]
        if kind == "view" or (kind == "recursive" and self.kinds[self.pos + 1] == "view"):
            view = self._create_view(start, or_replace=or_replace, temporary=temporary)
            if unlogged:
                message = "views cannot be unlogged because they do not have storage"
                raise SqlSyntaxError(message)
            return view
        allowed = ("table", "sequence") if not unlogged else ("table", "sequence", "materialized")
        if (temporary or unlogged) and kind not in allowed:
            raise self.unexpected()
        if or_replace and kind in _NEVER_REPLACED:
            raise self.unexpected()
        if kind == "table":
            self.pos += 1
            return self.parse_create_table(start, temporary=temporary, unlogged=unlogged)
        if kind == "sequence":
            self.pos += 1
            if_not_exists = self.accept_if_not_exists()
            name = self.parse_qualified_name()
            options = self.parse_sequence_options()
            return CreateSequence(
                name, options, if_not_exists, temporary, self.span(start), unlogged
            )
        if kind == "materialized":
            self.pos += 1
            self.expect("view")
            return self.parse_create_materialized_view(start, unlogged=unlogged)
        method = _CREATES.get(kind)
        if method is not None:
            self.pos += 1
            return method(self, start)
        return self._unsupported_object("CREATE", start)

    def _unsupported_object(self, verb: str, start: int) -> DdlStatement:
        for words in _UNSUPPORTED_OBJECTS:
            if self.accept_all(*words):
                if self.at_end():
                    raise self.unexpected()
                return self.skip_statement(f"{verb} {' '.join(words).upper()}", start)
        raise self.unexpected()

    def parse_unsupported(self) -> Statement:
        """Skip a statement nodedb has not at all, such as SECURITY LABEL."""
        start = self.pos
        word = self.kinds[start]
        self.pos += 1
        if word == "security":
            self.expect("label")
            return self.skip_statement("SECURITY LABEL", start)
        if self.at_end():
            raise self.unexpected()
        return self.skip_statement(word.upper(), start)

    def _create_unique_index(self, start: int) -> DdlStatement:
        self.expect("index")
        return self.parse_create_index(start, unique=True)

    def _create_index(self, start: int) -> DdlStatement:
        return self.parse_create_index(start, unique=False)

    def _create_view(self, start: int, *, or_replace: bool, temporary: bool) -> CreateView:
        recursive = self.accept("recursive")
        self.expect("view")
        name = self.parse_qualified_name()
        columns: tuple[str, ...] = ()
        if recursive or self.kinds[self.pos] == "(":
            columns = self.parse_paren_names()
        options: tuple[StorageOption, ...] = ()
        if self.accept("with"):
            options = self.parse_storage_options()
        self.expect("as")
        query = self.parse_query()
        self.intos.clear()  # Refused when it is carried out, as PostgreSQL does.
        check: Literal["", "local", "cascaded"] = ""
        at = self.pos
        if self.accept("with"):
            check = "local" if self.accept_any(("local", "cascaded")) == "local" else "cascaded"
            self.expect_all("check", "option")
            if recursive:
                raise self.not_supported("WITH CHECK OPTION on recursive views", at)
        return CreateView(
            name, query, columns, or_replace, temporary, recursive, options, check, self.span(start)
        )

    def parse_refresh(self) -> RefreshView:
        """REFRESH MATERIALIZED VIEW."""
        start = self.pos
        self.pos += 1
        self.expect_all("materialized", "view")
        concurrently = self.accept("concurrently")
        name = self.parse_qualified_name()
        return RefreshView(name, concurrently, self.parse_with_data(), self.span(start))

    def _create_schema(self, start: int) -> CreateSchema:
        if_not_exists = self.accept_if_not_exists()
        name = "" if self.kinds[self.pos] == "authorization" else self.parse_name()
        role: RoleSpec | None = None
        if self.accept("authorization"):
            role = self.parse_role_spec()
            name = name or role.name
        elements: list[SchemaElement] = []
        at = self.pos
        while not self.at_end():
            if self.kinds[self.pos] not in ("create", "grant"):
                raise self.unexpected()
            element_at = self.pos
            element = self.parse_statement()
            if not isinstance(element, SchemaElement):
                raise self.unexpected(element_at + 1)
            elements.append(element)
        if if_not_exists and elements:
            raise self.not_supported_text(
                "CREATE SCHEMA IF NOT EXISTS cannot include schema elements", at
            )
        return CreateSchema(name, if_not_exists, role, tuple(elements), self.span(start))

    def _create_database(self, start: int) -> CreateDatabase:
        name = self.parse_name()
        self.accept("with")
        return CreateDatabase(name, self._database_options(), self.span(start))

    def _database_options(self) -> tuple[StorageOption, ...]:
        options: list[StorageOption] = []
        while not self.at_end():
            at = self.pos
            if self.accept_all("connection", "limit"):
                name = "connection_limit"
            elif self.kinds[at] in (
                "IDENT",
                "encoding",
                "location",
                "owner",
                "tablespace",
                "template",
            ):
                name = self.parse_name()
            else:
                raise self.unexpected()
            self.accept("=")
            value: OptionValue = None
            if not self.accept("default"):
                value = self._database_value()
            if any(option.name == name for option in options):
                raise self.error_at("conflicting or redundant options", at)
            options.append(StorageOption(name, value, self.token_span(at)))
        return tuple(options)

    def _database_value(self) -> OptionValue:
        if self.kinds[self.pos] in ("ICONST", "FCONST", "+", "-"):
            return self.parse_number()
        if self.accept_any(("true", "on")):
            return True
        if self.accept("false"):
            return False
        return self.parse_word_or_string()

    def _create_role(self, start: int) -> DdlStatement:
        kind = self.kinds[self.pos - 1]
        return self.parse_create_role(start, kind)  # type: ignore[arg-type]

    # --- ALTER ---

    def parse_alter(self) -> Statement:
        """ALTER of anything."""
        start = self.pos
        self.pos += 1
        kind = self.kinds[self.pos]
        if kind in ("table", "index", "view", "sequence"):
            self.pos += 1
            return self.parse_alter_relation(start, kind)  # type: ignore[arg-type]
        if self.accept_words("materialized", "view"):
            return self.parse_alter_relation(start, "materialized view")
        if kind in ("role", "user", "group"):
            self.pos += 1
            if kind == "group" and self.kinds[self.pos] == "ICONST":
                return self.parse_resize_group(start)
            return self.parse_alter_role(start, kind)  # type: ignore[arg-type]
        if kind == "schema":
            self.pos += 1
            return self._alter_schema(start)
        if kind == "database":
            self.pos += 1
            return self._alter_database(start)
        if kind == "type":
            self.pos += 1
            return self.parse_alter_type(start)
        if kind == "statistics":
            self.pos += 1
            return self._alter_statistics(start)
        if self.accept("system"):
            if self.kinds[self.pos] not in ("set", "reset"):
                raise self.unexpected()
            name, values = self.parse_set_reset()
            return AlterSystem(name, values, self.span(start))
        if self.accept_words("default", "privileges"):
            return self.parse_alter_default_privileges(start)
        if kind == "cluster" or (kind == "IDENT" and self.values[self.pos] == "node"):
            return self.parse_alter_cluster(start)
        return self._unsupported_object("ALTER", start)

    def _create_statistics(self, start: int) -> DdlStatement:
        if_not_exists = self.accept_if_not_exists()
        is_named = if_not_exists or self.kinds[self.pos] not in ("(", "on")
        name = self.parse_dotted_name() if is_named else QualifiedName("")
        kinds: tuple[str, ...] = ()
        if self.kinds[self.pos] == "(":
            kinds = self.parse_paren_names()
        self.expect("on")
        elements = self.parse_list(self.parse_index_expression)
        self.expect("from")
        tables = self.parse_list(self.parse_relation)
        if len(tables) > 1:
            raise FeatureNotSupported("only a single relation is allowed in CREATE STATISTICS")
        return CreateStatistics(
            name, elements, tables[0].name, kinds, if_not_exists, self.span(start)
        )

    def _alter_statistics(self, start: int) -> DdlStatement:
        if_exists = self.accept_if_exists()
        name = self.parse_dotted_name()
        if self.accept_all("set", "statistics"):
            target = self.parse_statistics_target()
            return SetStatisticsTarget(name, target, if_exists, self.span(start))
        if if_exists:
            raise self.unexpected()
        if self.accept("rename"):
            self.expect("to")
            return Rename("statistics", name, self.parse_name(), span=self.span(start))
        if self.accept_words("set", "schema"):
            return SetSchema("statistics", name, self.parse_name(), span=self.span(start))
        self.expect_all("owner", "to")
        return AlterOwner("statistics", name, self.parse_role_spec(), self.span(start))

    def _alter_schema(self, start: int) -> DdlStatement:
        name = self.parse_single_name()
        if self.accept("rename"):
            self.expect("to")
            new_name = self.parse_name()
            return Rename("schema", name, new_name, relation_kind="schema", span=self.span(start))
        self.expect_all("owner", "to")
        return AlterOwner("schema", name, self.parse_role_spec(), self.span(start))

    def _alter_database(self, start: int) -> DdlStatement:
        name = self.parse_single_name()
        kind, following = self.kinds[self.pos], self.kinds[self.pos + 1]
        if kind == "rename":
            self.pos += 1
            self.expect("to")
            new_name = self.parse_name()
            span = self.span(start)
            return Rename("database", name, new_name, relation_kind="database", span=span)
        if kind == "owner" and following == "to":
            self.pos += 2
            return AlterOwner("database", name, self.parse_role_spec(), self.span(start))
        if kind == "refresh":
            self.expect_all("refresh", "collation", "version")
            return RefreshCollation(name, is_database=True, span=self.span(start))
        if kind == "set" and following == "tablespace":
            self.pos += 2
            at = self.pos
            option = StorageOption("tablespace", self.parse_name(), self.token_span(at))
            return AlterDatabase(name.name, (option,), self.span(start))
        if kind in ("set", "reset"):
            setting, values = self.parse_set_reset()
            return AlterSettings(None, name.name, setting, values, span=self.span(start))
        self.accept("with")
        return AlterDatabase(name.name, self._database_options(), self.span(start))

    # --- TRUNCATE, REINDEX, COMMENT ---

    def parse_truncate(self) -> Statement:
        """TRUNCATE."""
        start = self.pos
        self.pos += 1
        self.accept("table")
        tables = self.parse_list(self.parse_relation)
        names = tuple(table.name for table in tables)
        only = tuple(number for number, table in enumerate(tables) if table.only)
        restart = False
        if word := self.accept_any(("restart", "continue")):
            self.expect("identity")
            restart = word == "restart"
        return Truncate(names, restart, self.parse_behavior(), self.span(start), only)

    def parse_reindex(self) -> Statement:
        """REINDEX."""
        start = self.pos
        self.pos += 1
        concurrently = False
        if self.kinds[self.pos] == "(":
            concurrently = any(
                option.name == "concurrently" and option.value not in ("false", "off", 0)
                for option in self.parse_options()
            )
        kind = self.expect_any(("index", "table", "schema", "database", "system"))
        concurrently = self.accept("concurrently") or concurrently
        if kind in ("index", "table"):
            name = self.parse_qualified_name()
        elif kind != "schema" and self.at_end():
            name = QualifiedName("")
        else:
            name = self.parse_single_name()
        return Reindex(kind, name, concurrently, self.span(start))

    def parse_cluster(self) -> Statement:
        """CLUSTER, also in its old form ``CLUSTER index ON table``."""
        start = self.pos
        self.pos += 1
        options = tuple(self.parse_options()) if self.kinds[self.pos] == "(" else ()
        if not options:
            self.accept("verbose")
        if self.at_end():
            return Cluster(options=options, span=self.span(start))
        if not options and self.kinds[self.pos + 1] == "on":
            index = self.parse_name()
            self.pos += 1
            return Cluster(self.parse_qualified_name(), index, span=self.span(start))
        table = self.parse_qualified_name()
        index = self.parse_name() if self.accept("using") else ""
        return Cluster(table, index, options, self.span(start))

    def parse_comment(self) -> Statement:
        """COMMENT ON."""
        start = self.pos
        self.pos += 1
        self.expect("on")
        word = self.kinds[self.pos]
        sub_name, detail = "", DropDetail()
        if self.accept_words("materialized", "view"):
            kind: ObjectKind = "materialized view"
            name = self.parse_dotted_name()
        elif word == "column":
            self.pos += 1
            kind = "column"
            at = self.pos
            parts = list(self.parse_any_name())
            sub_name = parts.pop()
            if not parts and self.kinds[self.pos] == "is":
                raise SqlSyntaxError("column name must be qualified")
            name = qualified(parts or [sub_name], self.span(at))
        elif word == "constraint":
            self.pos += 1
            kind = "constraint"
            sub_name = self.parse_name()
            self.expect("on")
            if self.kinds[self.pos + 1] not in ("is", ".") and self.accept("domain"):
                kind = "domain"
            name = self.parse_dotted_name()
        elif self.accept_words("access", "method"):
            kind, name = "access method", self.parse_single_name()
        elif self.accept_all("foreign", "table"):
            kind, name = "foreign table", self.parse_dotted_name()
        elif self.accept_words("foreign", "data", "wrapper"):
            kind, name = "foreign data wrapper", self.parse_single_name()
        elif self.accept_words("large", "object"):
            kind, name = "large object", self.parse_oid()
        elif self.accept_words("event", "trigger"):
            kind, name = "event trigger", self.parse_single_name()
        elif self.accept_words("text", "search"):
            kind = TEXT_SEARCH_KINDS[self.expect_any(TEXT_SEARCH_KINDS)]
            name = self.parse_dotted_name()
        elif self.accept_all("operator", "class"):
            kind = "operator class"
            name, detail = self.parse_object("using method")
        elif word in _COMMENT_FORMS and not (
            word == "operator" and self.kinds[self.pos + 1] == "family"
        ):
            self.pos += 1
            kind, form = _COMMENT_FORMS[word]
            name, detail = self.parse_object(form)
        elif word in _COMMENT_KINDS:
            self.pos += 1
            kind, name = _COMMENT_KINDS[word], self.parse_dotted_name()
        else:
            return self._unsupported_object("COMMENT ON", start)
        self.expect("is")
        text = None if self.accept("null") else self.parse_string()
        return Comment(kind, name, text, sub_name, self.span(start), detail)

    CREATES: ClassVar = {
        "unique": _create_unique_index,
        "index": _create_index,
        "statistics": _create_statistics,
        "schema": _create_schema,
        "database": _create_database,
        "role": _create_role,
        "user": _create_role,
        "group": _create_role,
        "type": DropParser.parse_create_type,
    }


_CREATES: Final = ObjectParser.CREATES
_NEVER_REPLACED: Final = NON_RESERVED - {
    "aggregate",
    "function",
    "procedure",
    "language",
    "procedural",
    "trusted",
    "rule",
    "trigger",
    "transform",
    "constraint",
} | {"table", "unique"}
