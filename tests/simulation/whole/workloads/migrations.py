"""DDL and stored programs in transactions, beside readers and writers.

Clients append to lists by truncating, rewriting and replacing their tables. One list is in a view's
definition, so a commit that appends to it may have no rows at all.
"""

from tests.simulation.whole.workloads.copied_lists import (
    COLUMNS,
    EXCLUSIVE,
    FILL,
    UPDATE,
    CopiedLists,
    Relation,
    Way,
)

ROWS = 12
_PROGRAMS = (
    """CREATE FUNCTION append(name text, value int) RETURNS void LANGUAGE plpgsql AS $$ BEGIN
        IF name = 'kept' THEN UPDATE kept SET v = v || ' ' || value;
        ELSE UPDATE replaced SET v = v || ' ' || value; END IF;
    END $$""",
    """CREATE PROCEDURE append_again(name text, value int) LANGUAGE plpgsql AS $$ BEGIN
        PERFORM append(name, value);
        RAISE EXCEPTION 'undone';
    EXCEPTION WHEN raise_exception THEN PERFORM append(name, value);
    END $$""",
    """CREATE FUNCTION obey() RETURNS trigger LANGUAGE plpgsql
    AS 'BEGIN PERFORM append(NEW.name, NEW.value); RETURN NEW; END'""",
    "CREATE TABLE orders (name text, value int PRIMARY KEY)",
    "CREATE TRIGGER obey AFTER INSERT ON orders FOR EACH ROW EXECUTE FUNCTION obey()",
)
_VIEW = "CREATE OR REPLACE VIEW {name} AS SELECT 1 AS n, text '{whole}' AS v"
_FUNCTION = (
    "CREATE OR REPLACE FUNCTION listed() RETURNS text STABLE LANGUAGE sql AS $$SELECT '{whole}'$$"
)


def _ddl(*statements: str) -> Way:
    return Way(statements, EXCLUSIVE)


_WRITING = (
    UPDATE,
    Way(("SELECT append('{name}', {value})",)),
    Way(("CALL append_again('{name}', {value})",)),
    Way(("INSERT INTO orders VALUES ('{name}', {value})",)),
)
_REWRITING = (
    _ddl("TRUNCATE {name}", FILL),
    _ddl("ALTER TABLE {name} ALTER v TYPE text USING v || ' {value}'"),
    _ddl(*UPDATE.statements, "SAVEPOINT s; TRUNCATE {name}", "ROLLBACK TO s"),
    _ddl(
        "DROP TABLE IF EXISTS {name}_notes",
        "CREATE TABLE {name}_notes (id serial, n int); CREATE INDEX ON {name}_notes (n)",
        *UPDATE.statements,
    ),
)
_REPLACING = (
    _ddl("DROP TABLE {name}", f"CREATE TABLE {{name}} {COLUMNS}", FILL),
    _ddl(
        "CREATE TABLE successor AS SELECT n, v || ' {value}' AS v FROM {name}",
        "DROP TABLE {name}; ALTER TABLE successor RENAME TO {name}",
        "ALTER TABLE {name} ADD PRIMARY KEY (n)",
    ),
)
_DEFINING = (
    _ddl(_VIEW),
    _ddl("DROP VIEW {name}", _VIEW),
    _ddl(_FUNCTION, "CREATE OR REPLACE VIEW {name} AS SELECT 1 AS n, listed() AS v"),
)


class Migrations(CopiedLists):
    name = "migrations"
    tables = ("kept", "orders")
    clients_per_node_min = 2
    reading_share = 0.3
    relations = (
        Relation("kept", ROWS, 2 * _WRITING + _REWRITING),
        Relation("replaced", ROWS, 2 * _WRITING + _REWRITING + _REPLACING),
        Relation("defined", 1, _DEFINING, is_view=True),
    )

    def definitions(self) -> list[str]:
        *tables, view = self.relations
        made = [text for table in tables for text in table.table_definitions()]
        return [*made, _VIEW.format(name=view.name, whole=""), *_PROGRAMS]
