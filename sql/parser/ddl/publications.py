"""CREATE PUBLICATION and ALTER PUBLICATION.

Source: PostgreSQL docs, "CREATE PUBLICATION", "ALTER PUBLICATION".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Literal, cast

from sql.ast.drops import DropDetail
from sql.ast.publications import AlterPublication, CreatePublication, TableToPublish
from sql.parser.ddl.definitions import DefinitionParser

if TYPE_CHECKING:
    from sql.ast.utility import Statement
    from sql.parser.cursor import Productions


class PublicationParser(DefinitionParser):
    """Publications."""

    __slots__ = ()

    def parse_create_publication(self, start: int) -> CreatePublication:
        """CREATE PUBLICATION."""
        name = self.parse_name()
        all_tables = self.accept_all("for", "all", "tables")
        tables, schemas = self._members() if not all_tables and self.accept("for") else ((), ())
        options = self._definition_items() if self.accept("with") else ()
        return CreatePublication(name, all_tables, tables, schemas, options, self.span(start))

    def parse_alter_publication(self, start: int) -> Statement:
        """ALTER PUBLICATION."""
        name = self.parse_single_name()
        if self.kinds[self.pos] in ("rename", "owner"):
            return self.parse_common_change(start, "publication", name, DropDetail())
        action = cast("Literal['add', 'set', 'drop']", self.expect_any(("add", "set", "drop")))
        if action == "set" and self.kinds[self.pos] == "(":
            options = self._definition_items()
            return AlterPublication(name.name, action, options=options, span=self.span(start))
        return AlterPublication(name.name, action, *self._members(), span=self.span(start))

    def _members(self) -> tuple[tuple[TableToPublish, ...], tuple[str, ...]]:
        """Parse tables and schemas; a name by itself is of the kind of the one before it."""
        tables: list[TableToPublish] = []
        schemas: list[str] = []
        kind = ""
        while not kind or self.accept(","):
            at = self.pos
            if self.accept("table"):
                kind = "table"
                tables.append(self._table_to_publish())
            elif self.accept_all("tables", "in", "schema"):
                kind = "schema"
                schemas.append("" if self.accept("current_schema") else self.parse_name())
            else:
                found = None if self.accept("current_schema") else self._table_to_publish()
                if kind == "schema":
                    schemas.append("" if found is None else self._as_schema(found, at))
                elif not kind:
                    error = self.error_at("invalid publication object list", at)
                    error.detail = (
                        "One of TABLE or TABLES IN SCHEMA must be specified before a standalone"
                        " table or schema name."
                    )
                    raise error
                elif found is None:
                    raise self.error_at("invalid table name", at)
                else:
                    tables.append(found)
        return tuple(tables), tuple(schemas)

    def _table_to_publish(self) -> TableToPublish:
        relation = self.parse_relation()
        columns = self.parse_paren_names() if self.kinds[self.pos] == "(" else ()
        condition = None
        if self.accept("where"):
            self.expect("(")
            condition = self.parse_expression()
            self.expect(")")
        return TableToPublish(relation.name, relation.only, columns, condition)

    def _as_schema(self, found: TableToPublish, at: int) -> str:
        if found.condition is not None:
            raise self.error_at("WHERE clause not allowed for schema", at)
        if found.columns:
            raise self.error_at("column specification not allowed for schema", at)
        if found.only or found.name.schema:
            raise self.error_at("invalid schema name", at)
        return found.name.name


PRODUCTIONS: Final[Productions] = {
    "create publication": PublicationParser.parse_create_publication,
    "alter publication": PublicationParser.parse_alter_publication,
}
