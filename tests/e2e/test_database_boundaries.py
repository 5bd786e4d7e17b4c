"""An OID of another database means nothing, to any function, as on PostgreSQL 15.

Every built-in function that takes an OID or a ``reg*`` value is called with an object of each kind
that lies in another database, in each such argument, on both servers.
"""

import re
from collections.abc import Iterator

import psycopg
import pytest
from psycopg.pq import DiagnosticField

from tests.isolation.postgresql import BINARIES, running_postgresql
from tests.lib.node_process import SqlServer
from tests.lib.servers import Serve

OBJECTS = """
CREATE SCHEMA secret;
SET search_path = secret;
CREATE TYPE secret_enum AS ENUM ('secret');
CREATE TYPE secret_pair AS (secret int);
CREATE TYPE secret_range AS RANGE (subtype = int);
CREATE DOMAIN secret_domain AS int CHECK (VALUE > 0);
CREATE COLLATION secret_collation FROM "C";
CREATE FUNCTION secret_function(secret int DEFAULT 1) RETURNS int RETURN 1;
CREATE FUNCTION secret_fire() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
CREATE OPERATOR @@@ (rightarg = int, function = secret_function);
CREATE SEQUENCE secret_sequence;
CREATE TABLE secret_table (secret int PRIMARY KEY, v int CONSTRAINT secret_check CHECK (v > 0));
INSERT INTO secret_table VALUES (1, 1);
CREATE INDEX secret_index ON secret_table (v);
CREATE STATISTICS secret_statistics ON secret, v FROM secret_table;
CREATE TRIGGER secret_trigger BEFORE INSERT ON secret_table EXECUTE FUNCTION secret_fire();
CREATE RULE secret_rule AS ON DELETE TO secret_table DO ALSO NOTIFY secret;
CREATE POLICY secret_policy ON secret_table USING (true);
ALTER TABLE secret_table ENABLE ROW LEVEL SECURITY;
CREATE VIEW secret_view AS TABLE secret_table;
CREATE TABLE secret_parts (secret int) PARTITION BY HASH (secret);
CREATE TABLE secret_part PARTITION OF secret_parts FOR VALUES WITH (MODULUS 1, REMAINDER 0);
CREATE TEXT SEARCH CONFIGURATION secret_configuration (COPY = simple);
CREATE TEXT SEARCH DICTIONARY secret_dictionary (TEMPLATE = simple);
CREATE FOREIGN DATA WRAPPER secret_wrapper;
CREATE SERVER secret_server FOREIGN DATA WRAPPER secret_wrapper;
CREATE PUBLICATION secret_publication FOR TABLE secret_table;
COMMENT ON TABLE secret_table IS 'secret';
COMMENT ON COLUMN secret_table.secret IS 'secret';
COMMENT ON FUNCTION secret_function IS 'secret';
SELECT nextval('secret_sequence'), count(*) FROM secret_table;
"""
NAME_COLUMNS = {
    "pg_class": "relname", "pg_type": "typname", "pg_proc": "proname", "pg_namespace": "nspname",
    "pg_collation": "collname", "pg_operator": "oprname", "pg_constraint": "conname",
    "pg_statistic_ext": "stxname", "pg_trigger": "tgname", "pg_rewrite": "rulename",
    "pg_policy": "polname", "pg_ts_config": "cfgname", "pg_ts_dict": "dictname",
    "pg_foreign_data_wrapper": "fdwname", "pg_foreign_server": "srvname",
    "pg_publication": "pubname",
}  # fmt: skip
WANTED = "~ '^(secret(_[a-z]+)?|_secret_enum|_secret_table|@@@)$' AND oid >= 16384"
FUNCTIONS = """
SELECT proname, proargtypes::regtype[]::text[] FROM pg_proc
WHERE pronamespace = 'pg_catalog'::regnamespace AND prokind = 'f' AND prorettype <> 'cstring'::regtype
"""
SAMPLES = {
    "integer": "1", "smallint": "1", "bigint": "1", "boolean": "true", "text": "'1'",
    "name": "'nodedb'", "bytea": "'a'", "json": """'"a"'""", "jsonb": """'"a"'""",
    "tsquery": "'a'", "tid": "'(0,1)'", '"char"': "'r'", "pg_node_tree": "NULL",
}  # fmt: skip
PRIVILEGES = {"table": "SELECT", "column": "SELECT", "function": "EXECUTE", "database": "CONNECT"}
# They make an object with the number that they are given.
CREATING = {"lo_create", "lo_from_bytea"}
# Whatever their arguments, these are refused here. So are those that take or return a cstring.
NOT_CALLABLE = {"lo_import", "lo_export", "btequalimage", "btvarstrequalimage"}

Call = tuple[str, tuple[str, ...]]


def is_oid(type_name: str) -> bool:
    return type_name == "oid" or type_name.startswith("reg")


def connect(dsn: str, **more: str) -> psycopg.Connection:
    return psycopg.connect(dsn, autocommit=True, prepare_threshold=None, **more)


def make_objects(dsn: str) -> dict[tuple[str, str], int]:
    """Return the OIDs of another database's objects, by system catalog and name."""
    with connect(dsn) as chief:
        chief.execute("CREATE DATABASE other")
    with connect(dsn, dbname="other") as other:
        other.execute(OBJECTS)
        return {
            (catalog, name): oid
            for catalog, column in NAME_COLUMNS.items()
            for name, oid in other.execute(
                f"SELECT {column}, oid FROM {catalog} WHERE {column} {WANTED}"
            )
        }


def functions_of(dsn: str) -> set[Call]:
    with connect(dsn) as connection:
        return {
            (name, tuple(types))
            for name, types in connection.execute(FUNCTIONS)
            if any(map(is_oid, types))
            and all(is_oid(each) or each in SAMPLES for each in types)
            and name not in CREATING | NOT_CALLABLE
        }


def calls_of(name: str, types: tuple[str, ...]) -> Iterator[str]:
    """Yield a call for each argument that may be the foreign ``{oid}``."""
    for at in (at for at, each in enumerate(types) if is_oid(each)):
        values = ["10" if is_oid(each) else SAMPLES[each] for each in types]
        if name.startswith("has_") or name == "pg_has_role":
            values[-1] = f"'{PRIVILEGES.get(name.split('_')[-2], 'USAGE')}'"
        elif name == "obj_description" and len(types) == 2:
            values[1] = "'{catalog}'"
        elif types == ("oid", "oid", "integer") and "object" in name:
            values = ["'{catalog}'::regclass", "0", "0"]
        values[at] = "{oid}"
        arguments = ", ".join(f"({v})::{each}" for v, each in zip(values, types, strict=True))
        yield f"SELECT {name}({arguments})::text"


def answer(connection: psycopg.Connection, text: str, catalog: str, oid: int) -> str:
    """Return the rows or the SQLSTATE, without the number that was asked for."""
    try:
        rows = connection.execute(text.format(oid=oid, catalog=catalog)).fetchall()
    except psycopg.Error as error:
        return str(error) if "secret" in str(error) else str(error.sqlstate)
    return re.sub(rf"\b{oid}\b", "OID", str(rows))


@pytest.fixture(scope="module")
def node(serve: Serve, tmp_path_factory: pytest.TempPathFactory) -> Iterator[SqlServer]:
    with serve(tmp_path_factory.mktemp("boundaries")) as started:
        yield started


@pytest.fixture(scope="module")
def objects(node: SqlServer) -> dict[tuple[str, str], int]:
    return make_objects(node.dsn())


@pytest.mark.skipif(not (BINARIES / "initdb").exists(), reason="PostgreSQL 15 is not installed")
def test_no_function_knows_another_database(
    node: SqlServer, objects: dict[tuple[str, str], int]
) -> None:
    with running_postgresql() as dsn:
        theirs = make_objects(dsn)
        assert theirs.keys() == objects.keys()
        shared = functions_of(dsn) & functions_of(node.dsn())
        texts = [text for function in sorted(shared) for text in calls_of(*function)]
        kinds = sorted({each for _, types in shared for each in types if each.startswith("reg")})
        texts += [f"SELECT {{oid}}::{kind}::text" for kind in kinds]
        # The numbers differ between the servers, and so does what is computed from them.
        texts = [text for text in texts if not re.search(r"hash|send\(", text)]
        print(len(shared), "functions,", len(texts) * len(objects), "calls")
        assert len(shared) > 150
        differing = {}
        with connect(dsn) as postgresql, connect(node.dsn()) as here:
            for text in texts:
                for (catalog, name), oid in objects.items():
                    expected = answer(postgresql, text, catalog, theirs[catalog, name])
                    if (found := answer(here, text, catalog, oid)) != expected:
                        differing.setdefault((text, expected, found), []).append(name)
    assert not differing, "\n".join(f"{key} {len(names)}" for key, names in differing.items())
    with node.connect(dbname="other") as other:
        assert other.execute("SELECT nextval('secret.secret_sequence')").fetchone() == (2,)


def test_a_parameter_cannot_have_a_type_of_another_database(
    node: SqlServer, objects: dict[tuple[str, str], int]
) -> None:
    types = [oid for (catalog, _), oid in objects.items() if catalog == "pg_type"]
    with node.connect() as connection:
        for oid in types:
            result = connection.pgconn.exec_params(b"SELECT $1", [b"0"], [oid])
            assert result.error_field(DiagnosticField.SQLSTATE) == b"XX000"
            assert result.get_error_message().endswith(f"cache lookup failed for type {oid}")
