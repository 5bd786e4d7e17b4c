"""Wrappers, servers, user mappings, foreign tables, and IMPORT FOREIGN SCHEMA.

Source: PostgreSQL docs, the statements of those names.
"""

from typing import Final

from sql.ast.ddl import CreateTable, RoleSpec
from sql.ast.drops import DropDetail, ObjectKind
from sql.ast.foreign import (
    AlterServer,
    AlterWrapper,
    ChangeUserMapping,
    CreateForeignTable,
    CreateServer,
    CreateWrapper,
    ImportForeignSchema,
    WrapperFunction,
)
from sql.ast.query import QualifiedName
from sql.ast.utility import Statement
from sql.parser.cursor import Productions
from sql.parser.ddl.definitions import DefinitionParser


class ForeignDataParser(DefinitionParser):
    """Foreign data."""

    __slots__ = ()

    def parse_create_wrapper(self, start: int) -> CreateWrapper:
        """CREATE FOREIGN DATA WRAPPER."""
        name, functions = self.parse_name(), self._wrapper_functions()
        return CreateWrapper(name, functions, self.parse_foreign_options(), self.span(start))

    def parse_alter_wrapper(self, start: int) -> Statement:
        """ALTER FOREIGN DATA WRAPPER."""
        name = self.parse_single_name()
        if changed := self._name_or_owner(start, "foreign data wrapper", name):
            return changed
        functions = self._wrapper_functions()
        options = self.parse_foreign_options(with_verbs=True)
        if not functions and not options:
            raise self.unexpected()
        return AlterWrapper(name.name, functions, options, self.span(start))

    def _wrapper_functions(self) -> tuple[WrapperFunction, ...]:
        functions: list[WrapperFunction] = []
        while self.kinds[self.pos] in ("no", "handler", "validator"):
            at, has_none = self.pos, self.accept("no")
            is_handler = self.expect_any(("handler", "validator")) == "handler"
            name = None if has_none else self.parse_dotted_name()
            functions.append(
                WrapperFunction("handler" if is_handler else "validator", name, self.span(at))
            )
        return tuple(functions)

    def _name_or_owner(self, start: int, kind: ObjectKind, name: QualifiedName) -> Statement | None:
        if self.kinds[self.pos] not in ("rename", "owner"):
            return None
        return self.parse_common_change(start, kind, name, DropDetail())

    def parse_create_server(self, start: int) -> CreateServer:
        """CREATE SERVER."""
        if_not_exists, name = self.accept_if_not_exists(), self.parse_name()
        server_type = self.parse_string() if self.accept("type") else None
        version = self._server_version() if self.accept("version") else None
        self.expect_all("foreign", "data", "wrapper")
        wrapper, options = self.parse_name(), self.parse_foreign_options()
        return CreateServer(
            name, wrapper, server_type, version, options, if_not_exists, self.span(start)
        )

    def parse_alter_server(self, start: int) -> Statement:
        """ALTER SERVER."""
        name = self.parse_single_name()
        if changed := self._name_or_owner(start, "server", name):
            return changed
        sets_version = self.accept("version")
        version = self._server_version() if sets_version else None
        options = self.parse_foreign_options(with_verbs=True)
        if not sets_version and not options:
            raise self.unexpected()
        return AlterServer(name.name, sets_version, version, options, self.span(start))

    def _server_version(self) -> str | None:
        return None if self.accept("null") else self.parse_string()

    def parse_user_mapping(self, start: int) -> ChangeUserMapping:
        """CREATE, ALTER and DROP USER MAPPING."""
        verb = self.kinds[start]
        is_lenient = (verb == "create" and self.accept_if_not_exists()) or (
            verb == "drop" and self.accept_if_exists()
        )
        self.expect("for")
        role = RoleSpec("current_user") if self.accept("user") else self.parse_role_spec()
        self.expect("server")
        server = self.parse_name()
        options = () if verb == "drop" else self.parse_foreign_options(with_verbs=verb == "alter")
        if verb == "alter" and not options:
            raise self.unexpected()
        return ChangeUserMapping(verb, role, server, options, is_lenient, self.span(start))

    def parse_create_foreign_table(self, start: int) -> CreateForeignTable:
        """CREATE FOREIGN TABLE."""
        if_not_exists, name = self.accept_if_not_exists(), self.parse_qualified_name()
        parent = self.parse_qualified_name() if self.accept_all("partition", "of") else None
        if parent is None and self.kinds[self.pos] != "(":
            raise self.unexpected()
        elements, partition_of, inherits = self.parse_table_body(parent, is_typed=False)
        table = CreateTable(
            name,
            elements,
            if_not_exists,
            inherits=inherits,
            partition_of=partition_of,
            span=self.span(start),
        )
        self.expect("server")
        server = self.parse_name()
        return CreateForeignTable(table, server, self.parse_foreign_options(), self.span(start))

    def parse_alter_foreign_table(self, start: int) -> Statement:
        """ALTER FOREIGN TABLE."""
        return self.parse_alter_relation(start, "foreign table")

    def parse_import_schema(self, start: int) -> ImportForeignSchema:
        """IMPORT FOREIGN SCHEMA."""
        self.expect_all("foreign", "schema")
        remote = self.parse_name()
        limit_to = self._listed_tables() if self.accept_words("limit", "to") else None
        excepted = self._listed_tables() if limit_to is None and self.accept("except") else ()
        self.expect_all("from", "server")
        server = self.parse_name()
        self.expect("into")
        local = self.parse_name()
        options = tuple((each.name, each.value) for each in self.parse_foreign_options())
        return ImportForeignSchema(
            remote, server, local, limit_to, excepted, options, self.span(start)
        )

    def _listed_tables(self) -> tuple[str, ...]:
        self.expect("(")
        tables = self.parse_list(self.parse_relation)
        self.expect(")")
        return tuple(table.name.name for table in tables)


PRODUCTIONS: Final[Productions] = {
    "create foreign data wrapper": ForeignDataParser.parse_create_wrapper,
    "alter foreign data wrapper": ForeignDataParser.parse_alter_wrapper,
    "create server": ForeignDataParser.parse_create_server,
    "alter server": ForeignDataParser.parse_alter_server,
    "create user mapping": ForeignDataParser.parse_user_mapping,
    "alter user mapping": ForeignDataParser.parse_user_mapping,
    "drop user mapping": ForeignDataParser.parse_user_mapping,
    "create foreign table": ForeignDataParser.parse_create_foreign_table,
    "alter foreign table": ForeignDataParser.parse_alter_foreign_table,
    "import": ForeignDataParser.parse_import_schema,
}
