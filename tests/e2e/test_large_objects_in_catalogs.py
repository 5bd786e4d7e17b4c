"""What pg_shdepend, object addresses and event triggers say of large objects, as PostgreSQL 15."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from collections.abc import Iterator

    import psycopg

OBJECTS = """
CREATE ROLE keeper; CREATE ROLE guest;
SELECT lo_create(7), lo_create(8), lo_create(10);
ALTER LARGE OBJECT 7 OWNER TO keeper;
GRANT SELECT ON LARGE OBJECT 7, 8 TO guest, PUBLIC
"""
TRIGGERS = """
CREATE FUNCTION tell() RETURNS event_trigger LANGUAGE plpgsql AS $$DECLARE r record; BEGIN
    IF tg_event = 'sql_drop' THEN
        FOR r IN SELECT * FROM pg_event_trigger_dropped_objects() LOOP RAISE NOTICE '%', r; END LOOP;
    ELSE
        FOR r IN SELECT classid, objid, command_tag, object_type, object_identity
            FROM pg_event_trigger_ddl_commands() LOOP RAISE NOTICE '%', r; END LOOP;
    END IF; END$$;
CREATE EVENT TRIGGER drops ON sql_drop EXECUTE FUNCTION tell();
CREATE EVENT TRIGGER ends ON ddl_command_end EXECUTE FUNCTION tell()
"""


@pytest.fixture
def block(connection: psycopg.Connection) -> Iterator[psycopg.Connection]:
    with connection.transaction(force_rollback=True):
        connection.execute(OBJECTS)
        yield connection


def test_what_depends_on_a_role(block: psycopg.Connection) -> None:
    block.execute("""CREATE TABLE t (); ALTER TABLE t OWNER TO keeper;
        GRANT CONNECT ON DATABASE nodedb TO guest;
        ALTER DEFAULT PRIVILEGES FOR ROLE keeper IN SCHEMA public GRANT SELECT ON TABLES TO PUBLIC""")
    listing = """SELECT pg_describe_object(classid, objid, objsubid), refobjid::regrole::text,
        deptype, dbid = 0 FROM pg_shdepend WHERE refobjid IN ('keeper'::regrole, 'guest'::regrole)"""
    defaults = "default privileges on new relations belonging to role keeper in schema public"
    assert sorted(block.execute(listing)) == [
        ("database nodedb", "guest", "a", True),
        (defaults, "keeper", "o", False),
        ("large object 7", "guest", "a", False),
        ("large object 7", "keeper", "o", False),
        ("large object 8", "guest", "a", False),
        ("table t", "keeper", "o", False),
    ]
    block.execute("SET LOCAL quote_all_identifiers = on")
    assert 'table "t"' in [row[0] for row in block.execute(listing)]
    block.execute("SET LOCAL ROLE guest")
    assert "large object 7" in [row[0] for row in block.execute(listing)]


def test_who_asks_for_other_classes_reads_no_objects(block: psycopg.Connection) -> None:
    def reads_objects(catalog: str) -> bool:
        explain = f"EXPLAIN ANALYZE SELECT * FROM pg_shdepend WHERE classid = '{catalog}'::regclass"
        scans = [line for (line,) in block.execute(explain) if " on objects" in line]
        return any("never executed" not in line for line in scans)

    assert reads_objects("pg_largeobject")
    assert not reads_objects("pg_class")


def test_addresses(block: psycopg.Connection) -> None:
    names = """SELECT pg_describe_object(2613, o, 0), pg_identify_object(2613, o, 0)::text, a::text
        FROM unnest('{7,9}'::oid[]) o, pg_identify_object_as_address(2613, o, 0) a ORDER BY o"""
    assert block.execute(names).fetchall() == [
        ("large object 7", '("large object",,,7)', '("large object",{7},{})'),
        (None, '("large object",,,)', '("large object",,)'),
    ]


def test_event_triggers(block: psycopg.Connection) -> None:
    block.execute(TRIGGERS)
    told: list[str | None] = []
    block.add_notice_handler(lambda notice: told.append(notice.message_primary))
    block.execute("ALTER LARGE OBJECT 8 OWNER TO guest; COMMENT ON LARGE OBJECT 7 IS 'a note'")
    block.execute("DROP OWNED BY keeper")
    assert told == [
        '(2613,8,"ALTER LARGE OBJECT","large object",8)',
        '(2613,7,COMMENT,"large object",7)',
        '(2613,7,0,t,f,f,"large object",,,7,{7},{})',
    ]
