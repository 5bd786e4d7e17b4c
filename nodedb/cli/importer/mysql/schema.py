"""Takes MySQL's statements of definition, from a dump or from SHOW CREATE.

A table is created when its first rows arrive, or at the end. Until then ALTER TABLE only changes
its definition, and the stand-in of a view, which need not be valid, is dropped unseen.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from nodedb.cli.importer import table_reader
from nodedb.cli.importer.definitions import SourceIndex, SourceKeyPart, SourceTable
from nodedb.cli.importer.expressions import DialectTranslator
from nodedb.cli.importer.findings import NOTHING_TO_DROP, Grade, SourcePlace, excerpt
from nodedb.cli.importer.mysql import columns as mysql_columns
from nodedb.cli.importer.mysql.triggers import InsertTrigger, read_copy
from nodedb.cli.importer.schema import INTEGER_TYPES, SchemaBuilder
from nodedb.cli.importer.staging import ImportStep
from nodedb.cli.importer.words import NotUnderstood, SourceWords
from sql.ast.deparse_names import quote_literal, quoted_name

if TYPE_CHECKING:
    from nodedb.cli.importer.choices import ImportChoices
    from nodedb.cli.importer.definitions import SourceColumn
    from nodedb.cli.importer.staging import StagingDatabase

_WITHOUT_EFFECT: Final = (
    *("LOCK TABLES", "UNLOCK TABLES", "START TRANSACTION", "BEGIN", "COMMIT", "FLUSH"),
    *("CREATE DATABASE", "CREATE SCHEMA", "ALTER DATABASE", "DROP DATABASE", "ANALYZE"),
    *("CHANGE MASTER", "CHANGE REPLICATION", "STOP SLAVE", "START SLAVE", "STOP REPLICA"),
    *("START REPLICA", "DROP PROCEDURE", "DROP FUNCTION", "DROP EVENT"),
    *("DROP SEQUENCE", "DROP PACKAGE", "DROP SCHEMA", "ALTER SCHEMA", "LOCK TABLE"),
    *("UNLOCK TABLE", "SHOW", "DESCRIBE", "DESC", "EXPLAIN", "OPTIMIZE", "CHECK TABLE", "CHECKSUM"),
)
_OF_ACCOUNTS: Final = ("GRANT", "REVOKE", "CREATE USER", "ALTER USER", "DROP USER", "CREATE ROLE")
_DROPS_KEY: Final = re.compile(r"(?i)\s*(?:DROP\s+INDEX|ALTER\s+TABLE\s+\S+\s+DROP)\s")
_RUN_IT_THERE: Final = "run the script in MySQL, and import that database or its dump"
_NOT_OF_A_DUMP: Final = f"only definitions and INSERT ... VALUES are read: {_RUN_IT_THERE}"
_PROGRAMS: Final = ("TRIGGER", "PROCEDURE", "FUNCTION", "EVENT", "PACKAGE")
_CREATED: Final = frozenset(
    {"TABLE", "VIEW", "SEQUENCE", "INDEX", "UNIQUE", "FULLTEXT", "SPATIAL", *_PROGRAMS}
)


class MysqlSchema:
    """The tables, views and programs that the statements have defined so far."""

    def __init__(self, staging: StagingDatabase, choices: ImportChoices) -> None:
        self.translator = DialectTranslator("mysql", is_case_sensitive=choices.is_case_sensitive)
        self.builder = SchemaBuilder(staging, self.translator)
        self._staging = staging
        self._choices = choices
        self._waiting: dict[str, SourceTable | NotUnderstood] = {}
        """Tables that are not created yet, or why they cannot be, by their names."""
        self._functions: set[str] = set()
        self._insert_triggers: list[InsertTrigger] = []

    @property
    def has_objects(self) -> bool:
        """Whether any table or view is defined."""
        return bool(self._waiting or self.builder.tables or self.builder.views)

    def take(self, words: SourceWords) -> None:
        """Take a statement, or list it."""
        place = words.place
        try:
            self._take(words)
        except NotUnderstood as error:
            what = excerpt(words.text, 40)
            self._staging.findings.add(Grade.REFUSED, error.place or place, what, str(error))

    def table_for_rows(self, name: str, place: SourcePlace) -> SourceTable | None:
        """Return a table, created by now; None if it is refused. Raises NotUnderstood."""
        for trigger in self._insert_triggers:
            if trigger.table == name:
                trigger.fired_at = trigger.fired_at or place
        if name in self._waiting:
            self._create_waiting(name)
        return self.builder.find([name])

    def finish(self) -> None:
        """Create the tables without rows, and all that comes after the rows."""
        self._staging.findings.stop_for_options()
        untouched = self._waiting.keys() - {each.table for each in self._insert_triggers}
        for name in list(self._waiting):
            self._create_waiting(name)
        for trigger in self._insert_triggers:
            if trigger.fired_at and not self._copy_as(trigger, untouched):
                what = f'what trigger "{trigger.name}" writes'
                reason = f"MySQL would fire it for these rows: {_RUN_IT_THERE}"
                self._staging.findings.add(Grade.LEFT_OUT, trigger.fired_at, what, reason)
        for table in self.builder.tables.values():
            _index_foreign_keys(table)
        self.builder.finish()

    def leave_out_program(self, kind: str, name: str, place: SourcePlace) -> None:
        """List a trigger, routine or event."""
        reason = "MySQL's stored programs are not translated: write it in PL/pgSQL"
        self._staging.findings.add(Grade.LEFT_OUT, place, f'{kind.lower()} "{name}"', reason)

    def _copy_as(self, trigger: InsertTrigger, untouched: set[str]) -> bool:
        """Write what a trigger would have, and tell whether that could be done."""
        if trigger.copy is None or trigger.copy.target not in untouched:
            return False
        source = self.builder.tables.get(quoted_name(trigger.table))
        target = self.builder.tables.get(quoted_name(trigger.copy.target))
        sql = trigger.copy.statement(source, target) if source and target else ""
        return bool(sql) and self._staging.fill(sql)

    def forget_copies(self, name: str) -> None:
        """Give up the copies that depend on a trigger or table which is dropped or changed."""
        for trigger in self._insert_triggers:
            if trigger.copy and name in (trigger.name, trigger.table, trigger.copy.target):
                trigger.copy = None

    def _take(self, words: SourceWords) -> None:
        place = words.place
        if words.accept("BEGIN NOT ATOMIC"):
            raise NotUnderstood(_NOT_OF_A_DUMP)
        if words.has_ended or words.accept(*_WITHOUT_EFFECT):
            return
        if not self.has_objects and _DROPS_KEY.match(words.text):
            what = excerpt(words.text, 40)
            self._staging.findings.add(Grade.CHANGED, place, what, NOTHING_TO_DROP)
        elif words.accept(*_OF_ACCOUNTS):
            reason = "accounts are not taken: use CREATE ROLE and GRANT"
            self._staging.findings.add(Grade.LEFT_OUT, place, "an account's statement", reason)
        elif words.accept("CREATE"):
            self._create(words)
        elif words.accept("ALTER TABLE"):
            self._alter(words)
        elif kind := words.accept("DROP TABLE", "DROP VIEW"):
            words.accept("IF EXISTS")
            drop = self._drop_table if kind == "DROP TABLE" else self._drop_view
            drop(words.path()[-1])
            while words.accept(","):
                drop(words.path()[-1])
        elif words.accept("DROP TRIGGER IF EXISTS", "DROP TRIGGER"):
            self.forget_copies(words.path()[-1])
        elif words.accept("TRUNCATE TABLE", "TRUNCATE", "DELETE FROM"):
            self._empty(words)
        elif words.accept("DO SETVAL (", "SELECT SETVAL ("):
            name = quote_literal(quoted_name(words.path()[-1]))
            found = re.fullmatch(r",\s*(-?\d+)\s*,\s*([01])\s*\)", words.rest())
            if found is None:
                raise words.fault("SETVAL is not understood")
            sql = f"SELECT setval({name}, {found[1]}, {found[2] == '1'})"
            self._staging.define(ImportStep(sql, place, f"sequence {name}", Grade.REFUSED))
        elif not self._only_prints(words):
            raise NotUnderstood(_NOT_OF_A_DUMP)

    def _only_prints(self, words: SourceWords) -> bool:
        """Tell whether it is a SELECT that calls nothing which might write."""
        writers = self._functions | {"into", "nextval", "next", "setval"}
        names = (word.text.strip("`").lower() for word in words.words)
        return words.key() == "SELECT" and writers.isdisjoint(names)

    def _create(self, words: SourceWords) -> None:
        place, prelude = words.place, words.until(_CREATED)
        kind = words.accept(*_CREATED)
        if kind == "TABLE":
            self._define_table(words)
        elif kind == "VIEW":
            view = table_reader.read_view(words)
            if re.search(r"SECURITY\s+INVOKER", prelude, re.I):
                view.options = "WITH (security_invoker)"
            self._waiting.pop(view.name, None)
            self.builder.views[view.name] = view
        elif kind == "SEQUENCE":
            name = quoted_name(words.path()[-1])
            options = re.sub(r"(?i)\bnocache\b|\bcache \d+|\bENGINE=.*", "", words.rest())
            options = re.sub(r"(?i)\bno(cycle|minvalue|maxvalue)", r"no \1", options)
            sql = f"CREATE SEQUENCE {name} {options}"
            self._staging.define(ImportStep(sql, place, f"sequence {name}", Grade.REFUSED))
        elif kind in _PROGRAMS:
            words.accept("IF NOT EXISTS", "BODY")
            name = words.path()[-1]
            self.leave_out_program(kind, name, place)
            self.forget_copies(name)  # It may replace a trigger.
            if kind == "FUNCTION":
                self._functions.add(name)
            elif event := words.accept("BEFORE INSERT ON", "AFTER INSERT ON"):
                table = words.path()[-1]
                sees_all = event.startswith("AFTER") and table in self._waiting
                copy = read_copy(words) if sees_all else None
                self._insert_triggers.append(InsertTrigger(name, table, copy))
        elif kind:
            words.accept("INDEX")
            self._extend(table_reader.read_index(words, kind))
        else:
            raise NotUnderstood(_NOT_OF_A_DUMP)

    def _define_table(self, words: SourceWords) -> None:
        words.accept("IF NOT EXISTS")
        start, name = words.at, words.path()[-1]
        words.at = start
        if other := self._waiting.get(name) or self.builder.tables.get(quoted_name(name)):
            raise NotUnderstood(
                f"{other.place} has a table of the same name, if case is ignored: import only "
                "one of the files, or rename a table"
            )
        try:
            self._waiting[name] = table_reader.read_table(words)
        except NotUnderstood as error:
            self._waiting[name] = error

    def _create_waiting(self, name: str) -> None:
        table, findings = self._waiting.pop(name), self._staging.findings
        if isinstance(table, NotUnderstood):
            self._refuse_table(name, table)
            return
        try:
            mysql_columns.choose_types(table, self._choices, findings)
        except NotUnderstood as error:
            self._refuse_table(name, error)
        else:
            self.builder.create(table)

    def _refuse_table(self, name: str, error: NotUnderstood) -> None:
        assert error.place is not None
        self.builder.refused.add(quoted_name(name))
        self._staging.findings.add(Grade.REFUSED, error.place, f'table "{name}"', str(error))

    def _find(self, name: str) -> SourceTable | None:
        table = self._waiting.get(name) or self.builder.find([name])
        return table if isinstance(table, SourceTable) else None

    def _drop_view(self, name: str) -> None:
        self.builder.views.pop(name, None)

    def _drop_table(self, name: str) -> None:
        self._expect_no_rows(name)
        self._waiting.pop(name, None)

    def _empty(self, words: SourceWords) -> None:
        """Take the TRUNCATE or DELETE that some programs write before a table's rows."""
        self._expect_no_rows(words.path()[-1])
        if not words.has_ended and words.key() != "WHERE":
            raise NotUnderstood(_NOT_OF_A_DUMP)

    def _expect_no_rows(self, name: str) -> None:
        self.forget_copies(name)
        if table := self.builder.tables.get(quoted_name(name)):
            raise NotUnderstood(
                f"it would remove rows of the table defined at {table.place}: import only one "
                f"copy of the table, or {_RUN_IT_THERE}"
            )

    def _alter(self, words: SourceWords) -> None:
        addition = SourceTable(table_reader.read_path(words), words.place)
        if words.accept("DISABLE KEYS", "ENABLE KEYS"):
            return
        table = self._find(addition.name)
        while table is not None and not words.has_ended:
            if words.accept("ADD COLUMN", "ADD"):
                table_reader.read_element(words, addition)
            elif words.accept("MODIFY COLUMN", "MODIFY"):
                self._modify(table, table_reader.read_column(words, addition))
            else:
                table_reader.read_table_option(words, table)
        self._extend(addition)

    def _extend(self, addition: SourceTable) -> None:
        if addition.name not in self._waiting:
            if addition.columns:
                reason = f"a column cannot be added after the rows: {_RUN_IT_THERE}"
                raise NotUnderstood(reason, addition.columns[0].place)
            self.builder.extend(addition)
        elif table := self._find(addition.name):
            table.columns += addition.columns
            table.indexes += addition.indexes
            table.references += addition.references
            table.checks += addition.checks

    def _modify(self, table: SourceTable, changed: SourceColumn) -> None:
        column = table.column(changed.name)
        if column is None:
            raise NotUnderstood(f'table {table.sql} has no column "{changed.name}"', changed.place)
        if table.name in self._waiting:
            table.columns[table.columns.index(column)] = changed
            return
        if not changed.is_counter or changed.base != column.base:
            reason = f"after the rows, MODIFY can only add AUTO_INCREMENT: {_RUN_IT_THERE}"
            raise NotUnderstood(reason, changed.place)
        self._staging.settle()
        alter = f"ALTER TABLE {table.sql} ALTER COLUMN {quoted_name(column.name)}"
        sql = f"{alter} ADD GENERATED BY DEFAULT AS IDENTITY"
        if column.type not in INTEGER_TYPES:
            column.type, sql = "bigint", f"{alter} TYPE bigint; {sql}"
        step = ImportStep(sql, changed.place, f"{table.name}.{column.name}", Grade.REFUSED)
        column.is_counter = self._staging.define(step)


def _index_foreign_keys(table: SourceTable) -> None:
    """Add an index, as MySQL does, for each foreign key whose columns begin no other."""
    for reference in sorted(table.references, key=lambda each: -len(each.columns)):
        beginnings = (
            [part.column for part in index.parts[: len(reference.columns)]]
            for index in table.indexes
            if index.kind in ("PRIMARY", "UNIQUE", "INDEX")
        )
        if reference.columns not in beginnings:
            parts = [SourceKeyPart(column) for column in reference.columns]
            table.indexes.append(SourceIndex("INDEX", "", reference.place, parts))
