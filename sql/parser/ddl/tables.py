"""CREATE TABLE, CREATE TABLE AS, CREATE INDEX, and the columns and constraints ALTER TABLE shares.

Source: PostgreSQL docs, "CREATE TABLE", "CREATE TABLE AS", "CREATE INDEX".
"""

from typing import Final, Literal

from msgspec.structs import replace

from sql.ast.ddl import (
    CheckConstraint,
    ColumnConstraint,
    ColumnDefinition,
    CreateIndex,
    CreateTable,
    CreateTableAs,
    DdlStatement,
    DefaultConstraint,
    ForeignKeyConstraint,
    GeneratedConstraint,
    IdentityConstraint,
    LikeClause,
    NotNullConstraint,
    NullConstraint,
    ReferentialAction,
    TableConstraint,
    TableElement,
    UniqueConstraint,
    UnsupportedDdl,
)
from sql.ast.indexes import ExclusionConstraint, IndexElement, OptionValue, StorageOption
from sql.ast.partitions import PartitionOf
from sql.ast.query import OperatorName, QualifiedName, Select, TypeName
from sql.ast.sequences import SequenceOptions
from sql.ast.table_settings import OptionChange
from sql.ast.utility import CreateFromPrepared
from sql.errors import FeatureNotSupported
from sql.parser.cursor import COL_ID
from sql.parser.ddl.constraint_marks import at_column_mark, with_column_mark, with_marks
from sql.parser.ddl.partitions import parse_bound, parse_partition_by
from sql.parser.expressions import OPERATOR_TOKENS
from sql.parser.session import SessionParser
from sql.span import NO_SPAN, Span

_CONSTRAINT_KINDS: Final = {
    "check": "CHECK",
    "unique": "UNIQUE",
    "primary": "PRIMARY KEY",
    "exclude": "EXCLUDE",
    "foreign": "FOREIGN KEY",
    "not": "NOT NULL",
}
_CONSTRAINT_STARTS: Final = frozenset(("constraint", *_CONSTRAINT_KINDS))
_LIKE_WHAT: Final = (
    "comments",
    "compression",
    "constraints",
    "defaults",
    "identity",
    "generated",
    "indexes",
    "statistics",
    "storage",
    "all",
)


class TableParser(SessionParser):
    """Tables and indexes."""

    __slots__ = ()

    def skip_statement(self, what: str, start: int) -> UnsupportedDdl:
        """Skip to the semicolon; lexical errors on the way still count."""
        while not self.at_end():
            if self.kinds[self.pos] == "ERROR":
                raise self.unexpected()
            self.pos += 1
        return UnsupportedDdl(what, self.span(start))

    def parse_sequence_options(self, *, parenthesised: bool = False) -> SequenceOptions:
        """SeqOptList, possibly empty; a repeated option is 42601."""
        raise NotImplementedError

    # --- CREATE TABLE; ``pos`` is behind the word TABLE ---

    def parse_create_table(
        self, start: int, *, temporary: bool, unlogged: bool
    ) -> DdlStatement | CreateFromPrepared:
        """CREATE TABLE and CREATE TABLE AS."""
        if_not_exists = self.accept_if_not_exists()
        name = self.parse_qualified_name()
        kind = self.kinds[self.pos]
        parent = self.parse_qualified_name() if self.accept_all("partition", "of") else None
        named = self.parse_qualified_name() if parent is None and self.accept("of") else None
        of_type = None if named is None else TypeName(named.name, named.schema, span=named.span)
        is_query = kind != "(" or (
            self.kinds[self.pos + 1] in COL_ID and self.kinds[self.pos + 2] in (",", ")")
        )
        if is_query and not (named or parent):
            columns = self.parse_paren_names() if kind == "(" else ()
            return self._create_table_as(
                start,
                name,
                columns,
                if_not_exists=if_not_exists,
                temporary=temporary,
                unlogged=unlogged,
            )
        elements, partition_of, inherits = self.parse_table_body(parent, is_typed=bool(named))
        partition_by = parse_partition_by(self, self.parse_index_expression)
        method = self.parse_name() if self.accept("using") else ""
        options, on_commit, tablespace = self._table_suffixes()
        return CreateTable(
            name,
            elements,
            if_not_exists,
            temporary,
            unlogged,
            options,
            on_commit,
            inherits,
            partition_by,
            tablespace,
            self.span(start),
            of_type,
            partition_of,
            method,
        )

    def parse_table_body(
        self, parent: QualifiedName | None, *, is_typed: bool
    ) -> tuple[tuple[TableElement, ...], PartitionOf | None, tuple[QualifiedName, ...]]:
        """Parse a table's elements, and its bound as a partition or the tables it inherits from."""
        elements: tuple[TableElement, ...] = ()
        if self.accept("("):
            if is_typed or parent:
                elements = self.parse_list(self._typed_table_element)
            elif self.kinds[self.pos] != ")":
                elements = self.parse_list(self._table_element)
            self.expect(")")
        inherits: tuple[QualifiedName, ...] = ()
        partition_of = None if parent is None else PartitionOf(parent, parse_bound(self))
        if not (is_typed or parent) and self.accept("inherits"):
            self.expect("(")
            inherits = self.parse_list(self.parse_qualified_name)
            self.expect(")")
        return elements, partition_of, inherits

    def parse_foreign_options(self, *, with_verbs: bool = False) -> tuple[OptionChange, ...]:
        """``[OPTIONS (name 'value', ...)]``; ``with_verbs``: ADD, SET or DROP may come first."""
        if not self.accept("options"):
            return ()
        self.expect("(")
        changes = self.parse_list(lambda: self._option_change(with_verbs=with_verbs))
        self.expect(")")
        return changes

    def _option_change(self, *, with_verbs: bool) -> OptionChange:
        verb = "add"
        if with_verbs and self.kinds[self.pos] != "EOF" and self.kinds[self.pos + 1] != "SCONST":
            verb = self.accept_any(("add", "set", "drop")) or verb
        return OptionChange(verb, self.parse_label(), "" if verb == "drop" else self.parse_string())

    def _table_suffixes(
        self,
    ) -> tuple[tuple[StorageOption, ...], Literal["", "preserve rows", "delete rows", "drop"], str]:
        options: tuple[StorageOption, ...] = ()
        if self.kinds[self.pos] == "with" and self.kinds[self.pos + 1] != "ordinality":
            self.pos += 1
            options = self.parse_storage_options()
        elif self.accept("without"):
            self.expect("oids")
        on_commit: Literal["", "preserve rows", "delete rows", "drop"] = ""
        if self.accept("on"):
            self.expect("commit")
            if self.accept("drop"):
                on_commit = "drop"
            elif self.expect_any(("preserve", "delete")) == "preserve":
                self.expect("rows")
                on_commit = "preserve rows"
            else:
                self.expect("rows")
                on_commit = "delete rows"
        tablespace = self.parse_name() if self.accept("tablespace") else ""
        return options, on_commit, tablespace

    def _create_table_as(
        self,
        start: int,
        name: QualifiedName,
        columns: tuple[str, ...],
        *,
        if_not_exists: bool,
        temporary: bool,
        unlogged: bool,
    ) -> CreateTableAs | CreateFromPrepared:
        method = self.parse_name() if self.accept("using") else ""
        options, on_commit, tablespace = self._table_suffixes()
        self.expect("as")
        execute = self.parse_execute() if self.kinds[self.pos] == "execute" else None
        query = Select(targets=()) if execute is not None else self.parse_query()
        with_data = self.parse_with_data()
        table = CreateTableAs(
            name,
            query,
            columns,
            if_not_exists,
            temporary,
            with_data,
            options,
            on_commit=on_commit,
            unlogged=unlogged,
            method=method,
            tablespace=tablespace,
            span=self.span(start),
        )
        return table if execute is None else CreateFromPrepared(table, execute, table.span)

    def parse_create_materialized_view(self, start: int, *, unlogged: bool) -> CreateTableAs:
        """CREATE MATERIALIZED VIEW; ``pos`` is behind these words."""
        if_not_exists = self.accept_if_not_exists()
        name = self.parse_qualified_name()
        columns = self.parse_paren_names() if self.kinds[self.pos] == "(" else ()
        method = self.parse_name() if self.accept("using") else ""
        options = self.parse_storage_options() if self.accept("with") else ()
        tablespace = self.parse_name() if self.accept("tablespace") else ""
        self.expect("as")
        query = self.parse_query()
        with_data = self.parse_with_data()
        if unlogged:
            raise FeatureNotSupported("materialized views cannot be unlogged")
        return CreateTableAs(
            name,
            query,
            columns,
            if_not_exists,
            with_data=with_data,
            options=options,
            materialized_view=True,
            span=self.span(start),
            method=method,
            tablespace=tablespace,
        )

    def parse_with_data(self) -> bool:
        """``[WITH [NO] DATA]``."""
        if not self.accept("with"):
            return True
        is_no = self.accept("no")
        self.expect("data")
        return not is_no

    def parse_storage_options(self) -> tuple[StorageOption, ...]:
        """reloptions: ``(name [= value], ...)``; a name may have a namespace."""
        self.expect("(")
        options = self.parse_list(self._storage_option)
        self.expect(")")
        return options

    def _storage_option(self) -> StorageOption:
        at = self.pos
        name = self.parse_label()
        if self.accept("."):
            name += "." + self.parse_label()
        value = self.parse_definition_value() if self.accept("=") else None
        return StorageOption(name, value, self.token_span(at))

    def parse_definition_value(self) -> OptionValue:
        """def_arg: a number, a string, a word, NONE."""
        kind = self.kinds[self.pos]
        if kind in ("ICONST", "FCONST", "+", "-"):
            return self.parse_number()
        if kind == "SCONST":
            return self.parse_string()
        return self.parse_label()

    # --- columns ---

    def _table_element(self) -> TableElement:
        kind = self.kinds[self.pos]
        if kind == "like":
            return self._like_clause()
        if self.at_table_constraint():
            return self.parse_table_constraint()
        return self.parse_column_definition()

    def _typed_table_element(self) -> TableElement:
        if self.at_table_constraint():
            return self.parse_table_constraint()
        start = self.pos
        name = self.parse_name()
        self.accept_all("with", "options")
        return self.parse_column_qualifiers(start, name, TypeName(""))

    def _like_clause(self) -> LikeClause:
        start = self.pos
        self.pos += 1
        table = self.parse_qualified_name()
        options: list[tuple[bool, str]] = []
        while word := self.accept_any(("including", "excluding")):
            options.append((word == "including", self.expect_any(_LIKE_WHAT)))
        return LikeClause(table, tuple(options), self.span(start))

    def parse_column_definition(self) -> ColumnDefinition:
        """Parse columnDef."""
        start = self.pos
        name = self.parse_name()
        type_name = self.parse_type_name()
        storage = self.parse_label() if self.accept("storage") else ""
        method = self.parse_label() if self.accept("compression") else ""
        options = self.parse_foreign_options()
        column = self.parse_column_qualifiers(start, name, type_name)
        return replace(column, compression=method, foreign_options=options, storage=storage)

    def parse_column_qualifiers(
        self, start: int, name: str, type_name: TypeName, *, is_domain: bool = False
    ) -> ColumnDefinition:
        """Parse what follows the type of a column or domain."""
        collation: tuple[str, ...] = ()
        collation_span = NO_SPAN
        constraints: list[ColumnConstraint] = []
        while True:
            at = self.pos
            kind = self.kinds[at]
            if kind == "collate":
                self.pos += 1
                if collation:
                    raise self.error_at("multiple COLLATE clauses not allowed", at)
                collation = self.parse_any_name()
                collation_span = self.span(at)
                continue
            if at_column_mark(self):
                last = constraints.pop() if constraints else None
                constraints.append(with_column_mark(self, last, is_domain=is_domain))
                continue
            constraint = self._column_constraint()
            if constraint is None:
                break
            constraints.append(constraint)
        return ColumnDefinition(
            name,
            type_name,
            collation,
            tuple(constraints),
            Span(self.starts[start], self.ends[start]),
            collation_span,
        )

    def _column_constraint(self) -> ColumnConstraint | None:
        start = self.pos
        name = self.parse_name() if self.accept("constraint") else ""
        kind = self.kinds[self.pos]
        self.pos += 1
        if kind == "not":
            self.expect("null")
            no_inherit = self.accept_words("no", "inherit")
            return NotNullConstraint(name, self.span(start), no_inherit=no_inherit)
        if kind == "null":
            return NullConstraint(self.span(start))
        if kind == "default":
            expression = self.parse_restricted_expression()
            return DefaultConstraint(expression, self.span(start))
        if kind == "generated":
            return self._generated(start)
        if kind == "check":
            self.expect("(")
            condition = self.parse_expression()
            self.expect(")")
            no_inherit = self.accept_words("no", "inherit")
            return CheckConstraint(condition, name, no_inherit=no_inherit, span=self.span(start))
        if kind in ("unique", "primary"):
            return self._unique(name, start, kind, is_column=True)
        if kind == "references":
            return self._references((), name, start)
        if name:
            raise self.unexpected(self.pos - 1)
        self.pos = start
        return None

    def _generated(self, start: int) -> ColumnConstraint:
        at = self.pos
        always = self.parse_generated_when()
        self.expect("as")
        if self.accept("identity"):
            options = SequenceOptions()
            if self.kinds[self.pos] == "(":
                options = self.parse_sequence_options(parenthesised=True)
            return IdentityConstraint(always, options, self.span(start))
        self.expect("(")
        expression = self.parse_expression()
        self.expect(")")
        is_virtual = self.accept_any(("stored", "virtual")) != "stored"
        if not always:
            message = "for a generated column, GENERATED ALWAYS must be specified"
            raise self.error_at(message, at)
        return GeneratedConstraint(expression, self.span(start), is_virtual)

    def parse_generated_when(self) -> bool:
        """Parse ``ALWAYS | BY DEFAULT``; true for ALWAYS."""
        if self.accept("always"):
            return True
        self.expect_all("by", "default")
        return False

    def _unique(self, name: str, start: int, kind: str, *, is_column: bool) -> UniqueConstraint:
        """Parse UNIQUE or PRIMARY KEY, behind its first word."""
        is_primary = kind == "primary"
        nulls_not_distinct = without_overlaps = False
        if is_primary:
            self.expect("key")
        else:
            nulls_not_distinct = self._nulls_not_distinct()
        columns: tuple[str, ...] = ()
        include: tuple[str, ...] = ()
        if not is_column:
            if self.accept("using"):
                self.expect("index")
                return UniqueConstraint(
                    is_primary, (), name, using_index=self.parse_name(), span=self.span(start)
                )
            self.expect("(")
            columns = self.parse_name_list()
            without_overlaps = self.accept_words("without", "overlaps")
            self.expect(")")
            include = self.parse_paren_names() if self.accept("include") else ()
        options = self._index_parameters()
        return UniqueConstraint(
            is_primary,
            columns,
            name,
            include,
            nulls_not_distinct,
            options=options,
            span=self.span(start),
            without_overlaps=without_overlaps,
        )

    def _index_parameters(self) -> tuple[StorageOption, ...]:
        options = self.parse_storage_options() if self.accept("with") else ()
        if self.accept("using"):
            self.expect_all("index", "tablespace")
            self.parse_name()
        return options

    def _nulls_not_distinct(self) -> bool:
        if not self.accept("nulls"):
            return False
        negated = self.accept("not")
        self.expect("distinct")
        return negated

    def _references(self, columns: tuple[str, ...], name: str, start: int) -> ForeignKeyConstraint:
        """Parse a foreign key behind the word REFERENCES."""
        table = self.parse_qualified_name()
        referenced: tuple[str, ...] = ()
        references_period = False
        if self.kinds[self.pos] == "(":
            referenced, references_period = self._key_names(may_have_period=bool(columns))
        match: Literal["simple", "full", "partial"] = "simple"
        if self.accept("match"):
            word = self.expect_any(("simple", "full", "partial"))
            if word == "partial":
                message = "MATCH PARTIAL not yet implemented"
                raise FeatureNotSupported(message, position=self.starts[self.pos - 2] + 1)
            match = "full" if word == "full" else "simple"
        on_delete: ReferentialAction = "no action"
        on_update: ReferentialAction = "no action"
        delete_columns: tuple[str, ...] = ()
        seen = ""
        while self.kinds[self.pos] == "on" and len(seen) < 12:
            at = self.pos
            self.pos += 1
            event = self.expect_any(("delete", "update"))
            if event == seen:
                raise self.unexpected(at + 1)
            action, set_columns = self._referential_action()
            if event == "delete":
                on_delete, delete_columns = action, set_columns
            else:
                if set_columns:
                    message = (
                        f"a column list with {action.upper()} "
                        "is only supported for ON DELETE actions"
                    )
                    raise FeatureNotSupported(message, position=self.starts[at] + 1)
                on_update = action
            if seen:
                break
            seen = event
        return ForeignKeyConstraint(
            table,
            referenced,
            columns,
            name,
            match,
            on_delete,
            delete_columns,
            on_update,
            span=self.span(start),
            references_period=references_period,
        )

    def _key_names(self, *, may_have_period: bool = True) -> tuple[tuple[str, ...], bool]:
        """Parse ``(name, ... [, PERIOD name])``. A column may be called ``period`` too."""
        self.expect("(")
        names, has_period = [self.parse_name()], False
        while not has_period and self.accept(","):
            if may_have_period and self.kinds[self.pos + 1] in COL_ID:
                has_period = self.accept("period")
            names.append(self.parse_name())
        self.expect(")")
        return tuple(names), has_period

    def _referential_action(self) -> tuple[ReferentialAction, tuple[str, ...]]:
        word = self.expect_any(("no", "restrict", "cascade", "set"))
        if word == "no":
            self.expect("action")
            return "no action", ()
        if word == "restrict":
            return "restrict", ()
        if word == "cascade":
            return "cascade", ()
        is_null = self.expect_any(("null", "default")) == "null"
        columns = self.parse_paren_names() if self.kinds[self.pos] == "(" else ()
        return "set null" if is_null else "set default", columns

    # --- table constraints ---

    def at_table_constraint(self) -> bool:
        """Tell a constraint from a column, which may be called ``exclude``."""
        if self.kinds[self.pos] == "exclude":
            return self.kinds[self.pos + 1] in ("(", "using")
        return self.kinds[self.pos] in _CONSTRAINT_STARTS

    def parse_table_constraint(self) -> TableConstraint:
        """TableConstraint with its attributes."""
        start = self.pos
        name = self.parse_name() if self.accept("constraint") else ""
        kind = self.expect_any(tuple(_CONSTRAINT_KINDS))
        constraint: TableConstraint
        if kind == "check":
            self.expect("(")
            condition = self.parse_expression()
            self.expect(")")
            constraint = CheckConstraint(condition, name, span=self.span(start))
        elif kind == "not":
            self.expect("null")
            constraint = NotNullConstraint(name, column=self.parse_name(), span=self.span(start))
        elif kind == "exclude":
            constraint = self._exclusion_constraint(name, start)
        elif kind == "foreign":
            self.expect("key")
            columns, has_period = self._key_names()
            self.expect("references")
            constraint = replace(self._references(columns, name, start), has_period=has_period)
        else:
            constraint = self._unique(name, start, kind, is_column=False)
        return with_marks(self, constraint, _CONSTRAINT_KINDS[kind])

    def _exclusion_constraint(self, name: str, start: int) -> ExclusionConstraint:
        """Parse what is behind the word EXCLUDE."""
        method = self.parse_name() if self.accept("using") else "btree"
        self.expect("(")
        elements, operators = zip(*self.parse_list(self._exclusion_element), strict=True)
        self.expect(")")
        include = self.parse_paren_names() if self.accept("include") else ()
        options = self._index_parameters()
        where = None
        if self.accept("where"):
            self.expect("(")
            where = self.parse_expression()
            self.expect(")")
        return ExclusionConstraint(
            elements, operators, name, method, include, options, where, span=self.span(start)
        )

    def _exclusion_element(self) -> tuple[IndexElement, OperatorName]:
        element = self._index_element()
        self.expect("with")
        if self.kinds[self.pos] == "operator" and self.kinds[self.pos + 1] == "(":
            return element, self.parse_operator_call()
        schema = ""
        if self.kinds[self.pos] in COL_ID:
            schema = self.parse_name()
            self.expect(".")
        self.expect_any(OPERATOR_TOKENS)
        return element, OperatorName(self.values[self.pos - 1], schema)

    # --- CREATE INDEX; ``pos`` is behind the word INDEX ---

    def parse_create_index(self, start: int, *, unique: bool) -> DdlStatement:
        """CREATE [UNIQUE] INDEX."""
        concurrently = self.accept("concurrently")
        if_not_exists = self.accept_if_not_exists()
        name = ""
        if if_not_exists or self.kinds[self.pos] != "on":
            name = self.parse_name()
        self.expect("on")
        table = self.parse_relation()
        method = self.parse_name() if self.accept("using") else "btree"
        self.expect("(")
        elements = self.parse_list(self._index_element)
        self.expect(")")
        include: tuple[str, ...] = ()
        if self.accept("include"):
            include = self.parse_paren_names()
        nulls_not_distinct = self._nulls_not_distinct()
        options: tuple[StorageOption, ...] = ()
        if self.accept("with"):
            options = self.parse_storage_options()
        tablespace = self.parse_name() if self.accept("tablespace") else ""
        where = self.parse_expression() if self.accept("where") else None
        return CreateIndex(
            name,
            table.name,
            elements,
            unique,
            concurrently,
            if_not_exists,
            method,
            include,
            nulls_not_distinct,
            options,
            where,
            tablespace,
            self.span(start),
            table.only,
        )

    def _index_element(self) -> IndexElement:
        start = self.pos
        expression = self.parse_index_expression()
        collation = self.parse_any_name() if self.accept("collate") else ()
        operator_class = ""
        options: tuple[StorageOption, ...] = ()
        if self.kinds[self.pos] in COL_ID:
            operator_class = ".".join(self.parse_any_name())
            if self.kinds[self.pos] == "(":
                options = self.parse_storage_options()
        descending = self.accept_any(("asc", "desc")) == "desc"
        nulls_first = self.parse_nulls_order()
        return IndexElement(
            expression,
            descending,
            nulls_first,
            collation,
            operator_class,
            self.span(start),
            options,
        )
