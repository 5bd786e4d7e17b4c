"""Creates a source's tables and, once the rows are loaded, their indexes, constraints and views.

A primary key is there from the start: rows are stored in its order, so adding it would write them
again.
"""

from __future__ import annotations

import dataclasses
import itertools
from typing import TYPE_CHECKING, Final, Protocol

from nodedb.cli.importer.definitions import path_sql
from nodedb.cli.importer.findings import Grade, excerpt
from nodedb.cli.importer.loose_references import LooseReference
from nodedb.cli.importer.quoting import NAME_BYTES_MAX, clipped_name, quoted_names
from nodedb.cli.importer.spellings import SPELLING_OF
from nodedb.cli.importer.staging import ImportStep
from nodedb.cli.importer.words import NotUnderstood
from sql.ast.deparse_names import quote_literal, quoted_name

if TYPE_CHECKING:
    from nodedb.cli.importer.definitions import (
        SourceColumn,
        SourceIndex,
        SourceKeyPart,
        SourceReference,
        SourceTable,
        SourceView,
    )
    from nodedb.cli.importer.findings import SourcePlace
    from nodedb.cli.importer.staging import StagingDatabase

TYPE_HINT: Final = ". --type TABLE.COLUMN=TYPE gives a column another type"
INTEGER_TYPES: Final = ("smallint", "integer", "bigint")
_NEXT_COLUMN: Final = "\n\t "
_TRIAL: Final = quoted_name("nodedb import trial")


class SqlTranslator(Protocol):
    """Turns a source's SQL into ours. Raises NotUnderstood."""

    def expression(self, text: str, table: SourceTable, wanted: str = "") -> str:
        """Translate an expression over a table's columns; ``wanted`` is a type."""

    def query(self, text: str) -> str:
        """Translate a view's query."""

    def source_name(self, column: str) -> str:
        """Return the name that a column has in the source."""

    def caveats(self) -> list[str]:
        """Return how the last translation answers differently from its source."""

    def learn(self, relation: str, types: dict[str, str], key: list[str]) -> None:
        """Take note of the types of a table's columns, and of its primary key."""

    def learn_view(self, view: str, types: dict[str, str]) -> None:
        """Take note of the types of the view whose query was translated last."""


class SchemaBuilder:
    """Collects a source's definitions, and gives the staging database each in its time."""

    def __init__(self, staging: StagingDatabase, translator: SqlTranslator) -> None:
        self.tables: dict[str, SourceTable] = {}
        """By their names as SQL."""
        self.views: dict[str, SourceView] = {}
        self.refused: set[str] = set()
        """Tables that are listed already; nothing more is said of their rows."""
        self.index_names: dict[tuple[str, str], str] = {}
        """By table and the source's name, as SQL."""
        self._staging = staging
        self._findings = staging.findings
        self._translator = translator
        self._names: set[str] = set()
        self._extensions: set[str] = set()
        self._early_keys: dict[tuple[str, str], str] = {}
        """The names of the indexes that stand in for unique keys, by their table and parts."""

    # Before the rows

    def create(self, table: SourceTable) -> None:
        """Make a table, with its primary key and defaults."""
        what = f"table {table.sql}"
        self._learn(table)
        self._names.add(clipped_name(table.name))
        for remark in table.remarks:
            self._findings.add(Grade.CHANGED, table.place, what, remark)
        for name in (table.name, *(column.name for column in table.columns)):
            if len(name.encode()) > NAME_BYTES_MAX:
                reason = f'"{name}" is cut to {NAME_BYTES_MAX} bytes'
                self._findings.add(Grade.CHANGED, table.place, what, reason)
        for column in table.columns:
            self._list_renaming(column.place, table.name, column.name)
            self._make_type(table, column)
        clauses = {column.name: self._clause(table, column) for column in table.columns}
        error = self._staging.attempt(self._creation(table, table.sql, clauses))
        if error is not None and self._try(table, {}) is None:
            self._drop_bad_clauses(table, clauses)
            error = self._staging.attempt(self._creation(table, table.sql, clauses))
        if error is None:
            self.tables[table.sql] = table
            return
        self.refused.add(table.sql)
        places = [table.place, *(column.place for column in table.columns), table.place]
        sql = self._creation(table, table.sql, clauses)
        line = sql.count(_NEXT_COLUMN, 0, int(error.fields.get("P", 0)))
        place = places[min(line, len(places) - 1)]
        self._findings.add(Grade.REFUSED, place, what, error.whole_message)

    def extend(self, addition: SourceTable) -> None:
        """Add the keys and constraints of a later statement. Raises NotUnderstood."""
        table = self.find(addition.path)
        if table is None:
            return
        if (key := addition.primary_key) is not None:
            self._staging.settle()
            sql = f"ALTER TABLE {table.sql} ADD {_primary_key(key)}"
            self._staging.define(ImportStep(sql, key.place, f"key of {table.sql}", Grade.REFUSED))
        table.indexes += addition.indexes
        table.references += addition.references
        table.checks += addition.checks
        self._learn(table)

    def find(self, path: list[str]) -> SourceTable | None:
        """Return a table; None if it was refused. Raises NotUnderstood if there never was one."""
        for name in (path_sql(path), path_sql(path[-1:]), path_sql(["public", path[-1]])):
            if name in self.tables or name in self.refused:
                return self.tables.get(name)
        raise NotUnderstood(
            f'the dump has not defined table "{path[-1]}": give the file with the schema too'
        )

    def need_extension(self, name: str) -> None:
        """Create an extension, once."""
        if name not in self._extensions:
            self._extensions.add(name)
            self._staging.query(f"CREATE EXTENSION IF NOT EXISTS {name}")

    def enforce_unique_keys(self, table: SourceTable) -> dict[str, str]:
        """Make unique keys hold while rows are loaded. Raises NotUnderstood.

        Returns the keys' parts by the names of their indexes, and the primary key's by no name.
        """
        keys = {"": ""}
        required = {column.name for column in table.columns if column.is_not_null}
        # MySQL looks first at the keys without NULLs.
        for index in sorted(
            table.indexes, key=lambda i: any(p.column not in required for p in i.parts)
        ):
            if index.kind == "PRIMARY":
                keys[""] = quoted_names([part.column for part in index.parts])
            elif index.kind == "UNIQUE":
                rising = (dataclasses.replace(part, is_descending=False) for part in index.parts)
                parts = ", ".join(self._key_part(table, index, part) for part in rising)
                keys[self._early_key(table, parts)] = parts
        return keys

    def _early_key(self, table: SourceTable, parts: str) -> str:
        """Its final name cannot be chosen before all tables have theirs."""
        if (table.sql, parts) not in self._early_keys:
            name = f"nodedb import key {len(self._early_keys) + 1}"
            self._staging.settle()
            sql = f"CREATE UNIQUE INDEX {quoted_name(name)} ON {table.sql} ({parts})"
            if error := self._staging.attempt(sql):
                raise NotUnderstood(error.whole_message)
            self._early_keys[table.sql, parts] = name
        return self._early_keys[table.sql, parts]

    def translate_over(self, widened: SourceTable, text: str, wanted: str) -> str:
        """Translate an expression as if a table had more columns. Raises NotUnderstood."""
        self._learn(widened)
        try:
            return self._translate(text, widened, wanted)
        finally:
            self._learn(self.tables[widened.sql])

    def _learn(self, table: SourceTable) -> None:
        types = {column.name: "enum" if column.labels else column.type for column in table.columns}
        types |= {SPELLING_OF + each.name: each.spelling for each in table.columns if each.spelling}
        if counters := [column.name for column in table.columns if column.is_counter]:
            types["rowid alias"] = counters[0]
        key = table.primary_key.parts if table.primary_key else []
        self._translator.learn(table.name, types, [part.column for part in key])

    def _list_renaming(self, place: SourcePlace, relation: str, column: str) -> None:
        if (theirs := self._translator.source_name(column)) != column:
            reason = f'it becomes "{column}", because "{column.rstrip("_")}" is a system column'
            self._findings.add(Grade.CHANGED, place, f"{relation}.{theirs}", reason)

    def _make_type(self, table: SourceTable, column: SourceColumn) -> None:
        if column.type == "citext":
            self.need_extension("citext")
        if column.labels:
            column.type = quoted_name(self._free_name(f"{table.name}_{column.name}_enum"))
            labels = ", ".join(map(quote_literal, column.labels))
            sql = f"CREATE TYPE {column.type} AS ENUM ({labels})"
            what = f"type of {table.name}.{column.name}"
            self._staging.define(ImportStep(sql, column.place, what, Grade.REFUSED))

    def _clause(self, table: SourceTable, column: SourceColumn) -> str:
        """Return how a column gets a value that it is not given."""
        if column.is_counter and column.type in INTEGER_TYPES:
            return "GENERATED BY DEFAULT AS IDENTITY"
        try:
            if column.generated:
                value = self._translate(column.generated, table, column.type)
                return f"GENERATED ALWAYS AS ({value}) STORED"
            if column.default and not column.default_sql:
                column.default_sql = self._translate(column.default, table, column.type)
        except NotUnderstood as error:
            self._without_clause(table, column, str(error))
        if column.is_counter:
            self._without_clause(table, column, f"a column of type {column.type} cannot count")
        return f"DEFAULT ({column.default_sql})" if column.default_sql else ""

    def _without_clause(self, table: SourceTable, column: SourceColumn, reason: str) -> None:
        name = f"{table.name}.{column.name}"
        if column.generated:
            column.generated, column.is_not_null = "", False
            self._findings.add(Grade.REFUSED, column.place, f"the formula of {name}", reason)
        else:
            column.default_sql, column.is_counter = "", False
            self._findings.add(Grade.LEFT_OUT, column.place, f"the default of {name}", reason)

    def _drop_bad_clauses(self, table: SourceTable, clauses: dict[str, str]) -> None:
        good: dict[str, str] = {}
        for column in table.columns:
            if clause := clauses[column.name]:
                if (reason := self._try(table, good | {column.name: clause})) is None:
                    good[column.name] = clause
                else:
                    clauses[column.name] = ""
                    self._without_clause(table, column, reason)

    def _try(self, table: SourceTable, clauses: dict[str, str]) -> str | None:
        sql = f"{self._creation(table, _TRIAL, clauses)}; DROP TABLE {_TRIAL}"
        error = self._staging.attempt(sql)
        return None if error is None else error.whole_message

    def _creation(self, table: SourceTable, name: str, clauses: dict[str, str]) -> str:
        lines = [
            f"{quoted_name(column.name)} {column.type} {clauses.get(column.name, '')}"
            + (" NOT NULL" if column.is_not_null else "")
            + (f" CHECK ({column.check_sql})" if column.check_sql else "")
            for column in table.columns
        ]
        if table.primary_key is not None:
            lines.append(_primary_key(table.primary_key))
        return f"CREATE TABLE {name} ({','.join(_NEXT_COLUMN + line for line in lines)})"

    def _translate(self, text: str, table: SourceTable, wanted: str = "") -> str:
        sql = self._translator.expression(text, table, wanted)
        self._list_caveats(table.place, f"{excerpt(text)} in table {table.sql}")
        return self._with_extensions(sql)

    def _list_caveats(self, place: SourcePlace, what: str) -> None:
        for caveat in self._translator.caveats():
            self._findings.add(Grade.CHANGED, place, what, f"unlike in the source, {caveat}")

    def _with_extensions(self, sql: str) -> str:
        if "AS citext)" in sql:
            self.need_extension("citext")
        return sql

    # After the rows

    def finish(self) -> None:
        """Make all that would have slowed the rows down, or depends on other tables."""
        self._staging.settle()
        for early in self._early_keys.values():
            self._staging.query(f"DROP INDEX {quoted_name(early)}")
        tables = list(self.tables.values())
        self._names.update(self.views)
        for table in tables:
            for reference in table.references:
                self._align_types(table, reference)
        listed = self._staging.query("SELECT relname FROM pg_class WHERE oid >= 16384")
        self._names.update(name or "" for (name,) in listed)
        self._staging.define_side_by_side("indexes", [self._own_steps(table) for table in tables])
        references = [(table, each) for table in tables for each in table.references]
        done: list[SourceReference] = []
        self._staging.progress.begin("foreign keys", len(references), "", done.__len__)
        for table, reference in references:
            self._add_reference(table, reference)
            done.append(reference)
            self._staging.show_progress()
        for table in tables:
            for step in (*self._counters(table), *self._on_update(table), *_comments(table)):
                self._staging.define(step)
        self._create_views()

    def _own_steps(self, table: SourceTable) -> list[ImportStep]:
        steps = []
        for index in table.indexes:
            if index.kind == "PRIMARY":
                continue
            grade = Grade.REFUSED if index.kind == "UNIQUE" else Grade.LEFT_OUT
            what = f"{'unique key' if index.kind == 'UNIQUE' else 'index'} {index.name}".strip()
            what += f" of {table.sql}"
            try:
                first, *then = self._index(table, index, what)
                steps.append(ImportStep(first, index.place, what, grade, tuple(then)))
            except NotUnderstood as error:
                self._findings.add(grade, index.place, what, str(error))
        for check in table.checks:
            what = f"check {check.name or check.condition} of {table.sql}"
            try:
                condition = self._translate(check.condition, table, "boolean")
            except NotUnderstood as error:
                self._findings.add(Grade.REFUSED, check.place, what, str(error))
            else:
                sql = f"ALTER TABLE {table.sql} ADD {_constraint(check.name)}CHECK ({condition})"
                steps.append(ImportStep(sql, check.place, what, Grade.REFUSED))
        return steps

    def _index(self, table: SourceTable, index: SourceIndex, what: str) -> list[str]:
        """Return its statements: only a CREATE INDEX by itself may outgrow a transaction."""
        if index.kind in ("SPATIAL", "VECTOR"):
            raise NotUnderstood(f"there is no counterpart of a {index.kind} index")
        columns = [part.column for part in index.parts]
        ending = "key" if index.kind == "UNIQUE" else "idx"
        wanted = index.name or "_".join([table.name, *filter(None, columns), ending])
        # MySQL's and CockroachDB's names are unique in their table only.
        if wanted in self._names or wanted in columns:
            wanted = f"{table.name}_{wanted}"
        name = self._free_name(wanted)
        full_name = self.index_names[table.sql, index.name] = path_sql([*table.path[:-1], name])
        parts = ", ".join(self._key_part(table, index, part) for part in index.parts)
        more = f" INCLUDE ({quoted_names(index.included)})" if index.included else ""
        start = f"INDEX {quoted_name(name)} ON {table.sql}"
        if index.kind == "FULLTEXT":
            if any(each.type == "bytea" and each.name in columns for each in table.columns):
                raise NotUnderstood("a bytea column has no words to search")
            text = " || ' ' || ".join(f"coalesce({quoted_name(c)}::text, '')" for c in columns)
            sql = f"CREATE {start} USING gin (to_tsvector('simple', {text}))"
            reason = f"in place of MATCH, search by to_tsvector('simple', {text}) @@ ..."
            self._findings.add(Grade.CHANGED, index.place, what, reason)
        elif index.kind == "INVERTED":
            if "gin_trgm_ops" in parts:
                self.need_extension("pg_trgm")
            sql = f"CREATE {start} USING gin ({parts})"
        else:
            sql = f"CREATE {'UNIQUE ' * (index.kind == 'UNIQUE')}{start} ({parts}){more}"
        if index.where:
            sql += f" WHERE {self._translate(index.where, table, 'boolean')}"
        statements = [sql]
        if index.kind == "UNIQUE" and parts == quoted_names(columns) and not index.where:
            statements.append(f"ALTER TABLE {table.sql} ADD UNIQUE USING INDEX {quoted_name(name)}")
        if index.comment:
            statements.append(f"COMMENT ON INDEX {full_name} IS {quote_literal(index.comment)}")
        return statements

    def _key_part(self, table: SourceTable, index: SourceIndex, part: SourceKeyPart) -> str:
        column = table.column(part.column)
        sql = quoted_name(part.column)
        if part.expression:
            sql = f"({self._translate(part.expression, table)})"
        if column is not None and part.prefix_length and index.kind == "UNIQUE":
            # Keys may be of any length here, so a prefix matters only for what is unique.
            sql = f"(substr({sql}, 1, {part.prefix_length}))"
            sql = f"(lower{sql})" if column.type == "citext" else sql
        if part.collation == "nocase" and (column is None or column.type != "citext"):
            sql = f"(lower({sql}))"
        elif part.collation == "binary" and column is not None and column.type == "citext":
            sql = f"({sql}::text)"
        if part.operator_class:
            sql += f" {quoted_name(part.operator_class)}"
        return sql + " DESC" * (part.is_descending and index.kind != "INVERTED")

    def _align_types(self, table: SourceTable, reference: SourceReference) -> None:
        """Give a referring column its parent's type, where the two cannot be compared."""
        parent = self.tables.get(path_sql(reference.parent))
        if parent is None or table.sql != path_sql(table.path[-1:]):
            return
        key = parent.primary_key.parts if parent.primary_key else []
        names = reference.parent_columns or [part.column for part in key]
        for own, theirs in zip(reference.columns, names, strict=False):
            column, other = table.column(own), parent.column(theirs)
            if column is None or other is None or _family(column.type) == _family(other.type):
                continue
            name = quoted_name(own)
            change = f"ALTER COLUMN {name} TYPE {other.type} USING {name}::text::{other.type}"
            if self._staging.attempt(f"ALTER TABLE {table.sql} {change}") is None:
                column.type = other.type
                self._learn(table)

    def _add_reference(self, table: SourceTable, reference: SourceReference) -> None:
        theirs = f"({quoted_names(reference.parent_columns)})" if reference.parent_columns else ""
        own = quoted_names(reference.columns)
        sql = (
            f"ALTER TABLE {table.sql} ADD {_constraint(reference.name)}FOREIGN KEY ({own}) "
            f"REFERENCES {path_sql(reference.parent)} {theirs} {reference.actions}"
        )
        if (error := self._staging.attempt(sql)) is None:
            return
        what, reason = f"foreign key ({own}) of {table.sql}", error.whole_message
        if error.sqlstate == "42830" and (parent := self.tables.get(path_sql(reference.parent))):
            loose = LooseReference(table, parent, reference)
            if loose.is_valid:
                self._add_loose_reference(loose, what)
                return
        if error.sqlstate == "23503" and self._staging.attempt(f"{sql} NOT VALID") is None:
            reason += ". With --keep-going it is NOT VALID: it holds for new rows only"
        self._findings.add(Grade.REFUSED, reference.place, what, reason)

    def _add_loose_reference(self, loose: LooseReference, what: str) -> None:
        """Keep a foreign key to columns that no key makes unique."""
        child, parent, key = loose
        theirs = quoted_names(key.parent_columns)
        cause = f"({theirs}) is no key of {parent.sql}"
        # Only a counter is sure to stay unique in the rows that an application will add.
        if any(each.is_counter and each.name in key.parent_columns for each in parent.columns):
            name = self._free_name("_".join([parent.name, *key.parent_columns, "key"]))
            unique = f"CREATE UNIQUE INDEX {quoted_name(name)} ON {parent.sql} ({theirs})"
            if self._staging.attempt(unique) is None:
                self._findings.add(Grade.CHANGED, key.place, what, f"{cause}, so it becomes one")
                self._add_reference(child, key)
                return
        for (values,) in self._staging.query(loose.orphan_query()):
            reason = (
                f"{values} is not in {parent.sql}. With --keep-going it holds for new rows only"
            )
            self._findings.add(Grade.REFUSED, key.place, what, reason)
        stem = key.name or "_".join([child.name, *key.columns, "fkey"])
        check = loose.child_trigger(self._free_name(f"{stem}_check"))
        action = loose.parent_trigger(self._free_name(f"{stem}_action"))
        if self._staging.define(ImportStep(f"{check}; {action}", key.place, what, Grade.REFUSED)):
            self._findings.add(Grade.CHANGED, key.place, what, f"{cause}, so triggers enforce it")

    def _counters(self, table: SourceTable) -> list[ImportStep]:
        """Numbers that the source has given away stay used, also if their rows are gone."""
        steps = []
        for column in table.columns:
            if column.is_counter:
                names = f"{quote_literal(table.sql)}, {quote_literal(clipped_name(column.name))}"
                last = f"greatest(max({quoted_name(column.name)}), {table.next_number - 1})"
                sql = (
                    f"SELECT setval(pg_get_serial_sequence({names}), greatest(last, 1), last > 0) "
                    f"FROM (SELECT {last} AS last FROM {table.sql}) AS used"
                )
                what = f"the sequence of {table.name}.{column.name}"
                steps.append(ImportStep(sql, column.place, what, Grade.REFUSED))
        return steps

    def _on_update(self, table: SourceTable) -> list[ImportStep]:
        """Return a trigger that sets columns when their row changes and the UPDATE does not."""
        what, lines = f"ON UPDATE of {table.sql}", []
        for column in table.columns:
            if column.on_update:
                try:
                    value = self._translate(column.on_update, table, column.type)
                except NotUnderstood as error:
                    self._findings.add(Grade.LEFT_OUT, column.place, what, str(error))
                    continue
                name = quoted_name(column.name)
                lines.append(
                    f"IF NEW.{name} IS NOT DISTINCT FROM OLD.{name} "
                    f"THEN NEW.{name} := {value}; END IF;"
                )
        if not lines:
            return []
        # As texts: a change of case is a change, and not every type has an equality.
        given = [quoted_name(column.name) for column in table.columns if not column.generated]
        new, old = (", ".join(f"{row}.{name}" for name in given) for row in ("NEW", "OLD"))
        body = (
            f"BEGIN IF ROW({new})::text <> ROW({old})::text THEN {' '.join(lines)} END IF; "
            "RETURN NEW; END"
        )
        function = path_sql([*table.path[:-1], self._free_name(f"{table.name}_on_update")])
        sql = (
            f"CREATE FUNCTION {function}() RETURNS trigger LANGUAGE plpgsql "
            f"AS {quote_literal(body)}; CREATE TRIGGER on_update BEFORE UPDATE ON {table.sql} "
            f"FOR EACH ROW EXECUTE FUNCTION {function}()"
        )
        return [ImportStep(sql, table.place, what, Grade.LEFT_OUT)]

    def _create_views(self) -> None:
        """Make views in rounds, for one may read another that the source defines later."""
        waiting = list(self.views.values())
        while waiting:
            failed = [(view, reason) for view in waiting if (reason := self._create_view(view))]
            missed = {f'relation "{view.name}" does not exist' for view in waiting}
            has_advanced, waiting = len(failed) < len(waiting), []
            for view, reason in failed:
                if has_advanced and reason in missed:
                    waiting.append(view)
                else:
                    self._findings.add(Grade.LEFT_OUT, view.place, f'view "{view.name}"', reason)

    def _create_view(self, view: SourceView) -> str:
        try:
            query = self._with_extensions(self._translator.query(view.query))
        except NotUnderstood as fault:
            return str(fault)
        name = quoted_name(view.name)
        columns = f"({quoted_names(view.columns)})" if view.columns else ""
        sql = f"CREATE VIEW {name} {columns} {view.options} AS {query} {view.ending}"
        if view.comment:
            sql += f"; COMMENT ON VIEW {name} IS {quote_literal(view.comment)}"
        if error := self._staging.attempt(sql):
            return error.fields.get("M", "")
        self._list_caveats(view.place, f'view "{view.name}"')
        types = self._staging.query(
            "SELECT attname, CASE typtype WHEN 'e' THEN 'enum' ELSE format_type(atttypid, "
            "atttypmod) END FROM pg_attribute JOIN pg_type t ON t.oid = atttypid "
            f"WHERE attrelid = {quote_literal(name)}::regclass AND attnum > 0 ORDER BY attnum"
        )
        for column, _ in types:
            self._list_renaming(view.place, view.name, column or "")
        self._translator.learn_view(view.name, {column or "": kind or "" for column, kind in types})
        return ""

    def _free_name(self, wanted: str) -> str:
        numbered = (f"{clipped_name(wanted, 58)}{number}" for number in itertools.count(1))
        names = itertools.chain([clipped_name(wanted)], numbered)
        name = next(name for name in names if name not in self._names)
        self._names.add(name)
        return name


def _family(type_name: str) -> str:
    base = type_name.partition("(")[0]
    return "integer" if base in INTEGER_TYPES else "text" if base == "varchar" else base


def _constraint(name: str) -> str:
    return f"CONSTRAINT {quoted_name(name)} " if name else ""


def _primary_key(key: SourceIndex) -> str:
    return f"PRIMARY KEY ({quoted_names([part.column for part in key.parts])})"


def _comments(table: SourceTable) -> list[ImportStep]:
    about: list[tuple[str, str, SourcePlace]] = [(f"TABLE {table.sql}", table.comment, table.place)]
    about += [
        (f"COLUMN {table.sql}.{quoted_name(column.name)}", column.comment, column.place)
        for column in table.columns
    ]
    return [
        ImportStep(
            f"COMMENT ON {name} IS {quote_literal(text)}",
            place,
            f"comment on {name}",
            Grade.LEFT_OUT,
        )
        for name, text, place in about
        if text
    ]
