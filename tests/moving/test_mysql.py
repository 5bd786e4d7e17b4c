"""Imports from MySQL and MariaDB: the shop of 30 tables, and what else their dumps have.

``shop.mariadb-dump.sql`` is what mariadb-dump wrote of the shop, and ``shop.facts.jsonl`` what the
server answered about it. ``RECORD_SHOP=1 pytest tests/moving/test_mysql.py`` writes both.
"""

import datetime
import json
import os

import psycopg
import pytest

from tests.moving import facts
from tests.moving.importing import MYSQL_HEAD, Importer
from tests.moving.mysql_server import MysqlServer
from tests.moving.seeded_rows import HERE, make_shop

RECORDED_DUMP = HERE / "shop.mariadb-dump.sql"
RECORDED_FACTS = HERE / "shop.facts.jsonl"


def made(server: MysqlServer, database: str, script: str) -> str:
    with server.connect() as connection, connection.cursor() as cursor:
        cursor.execute(
            f"DROP DATABASE IF EXISTS {database}; CREATE DATABASE {database}; USE {database}; "
            f"{script}"
        )
        while cursor.nextset():
            pass
    return database


@pytest.fixture(scope="module")
def shop(source_server: MysqlServer) -> dict:
    made(source_server, "shop", "DO 0")
    with source_server.connect("shop") as connection:
        make_shop(connection, 8 if os.environ.get("RECORD_SHOP") else 60)
        found = facts.of_mysql(connection)
    if os.environ.get("RECORD_SHOP") and "mariadb" in source_server.dump_program:
        source_server.dump(RECORDED_DUMP, "--hex-blob", "--skip-dump-date", "shop")
        RECORDED_DUMP.write_bytes(RECORDED_DUMP.read_bytes().rstrip() + b"\n")
        lines = [
            *found["contents"].items(),
            {part: found[part] for part in ("keys", "next", "comments")},
        ]
        RECORDED_FACTS.write_text("".join(json.dumps(line) + "\n" for line in lines))
    return found


def test_the_recorded_shop_arrives_whole_and_behaves_as_it_did(importer: Importer) -> None:
    *contents, others = map(json.loads, RECORDED_FACTS.read_text().splitlines())
    assert "30 tables" in importer.run(RECORDED_DUMP, "--strict").listed
    connection = importer.connect()
    facts.assert_alike(facts.of_nodedb(connection), {"contents": dict(contents), **others})

    insert = "INSERT INTO Customer (Email, FirstName, LastName) VALUES (%s, 'a', 'b')"
    added = connection.execute(
        f"{insert} RETURNING FullName, is_active, tier, updated_at", ["Some@example.org"]
    ).fetchone()
    assert added[:3] == ("a b", True, "basic")
    update = "UPDATE customer SET lastname = %s WHERE email LIKE 'SOME@%%' RETURNING updated_at"
    assert connection.execute(update, ["b"]).fetchone() == added[3:]
    assert connection.execute(update, ["B"]).fetchone()[0] > added[3]
    with pytest.raises(psycopg.errors.UniqueViolation):
        connection.execute(insert, ["SOME@example.org"])
    for beyond in (
        "customer SET lastname = repeat('x', 41)",
        "stock SET amount = -1",
        "product SET labels = 'old'",
        "product SET price = -1",
    ):
        with pytest.raises(psycopg.errors.CheckViolation):
            connection.execute(f"UPDATE {beyond}")
    assert importer.rows("SELECT obj_description('name'::regclass)") == [("For the search form",)]
    assert importer.rows("SELECT count(*) > 0 FROM pg_stats WHERE tablename = 'stock'") == [(True,)]


@pytest.mark.timeout(600)
@pytest.mark.parametrize(
    "flags",
    [
        pytest.param("", marks=pytest.mark.slow),
        pytest.param(
            "--hex-blob --complete-insert --skip-extended-insert --databases",
            marks=pytest.mark.slow,
        ),
        pytest.param("--compact --single-transaction --replace", marks=pytest.mark.slow),
        "live",
    ],
)
def test_the_shop_arrives_whole(
    importer: Importer, source_server: MysqlServer, shop: dict, flags: str
) -> None:
    source = source_server.url("shop")
    if flags != "live":
        source = source_server.dump(importer.folder / "shop.sql", *flags.split(), "shop")
    assert "30 tables" in importer.run(source, "--strict").listed
    facts.assert_alike(facts.of_nodedb(importer.connect()), shop)


@pytest.mark.parametrize("is_live", [False, True])
def test_stored_programs_are_listed(
    importer: Importer, source_server: MysqlServer, is_live: bool
) -> None:
    made(
        source_server,
        "programs",
        """CREATE TABLE t (a int, name varchar(9), place point); INSERT INTO t VALUES (1,
        'Größe €', point(1, 2));
        CREATE TRIGGER doubling BEFORE INSERT ON t FOR EACH ROW BEGIN SET NEW.a = 2;
        SET NEW.name = ';;'; END;
        CREATE PROCEDURE filling() BEGIN /* it's */ INSERT INTO t (a) VALUES (2); DROP TABLE t; END;
        CREATE FUNCTION twice(a int) RETURNS int DETERMINISTIC RETURN a * 2;
        CREATE EVENT nightly ON SCHEDULE EVERY 1 DAY DISABLE DO DELETE FROM t;
        CREATE VIEW doubled AS SELECT twice(a) FROM t""",
    )
    flags = ("--routines", "--events", "--default-character-set=latin1", "programs")
    source = (
        source_server.url("programs")
        if is_live
        else source_server.dump(importer.folder / "p.sql", *flags)
    )
    listed = importer.run(source, status=3).listed
    for what in (
        'trigger "doubling"',
        'procedure "filling"',
        'function "twice"',
        'event "nightly"',
        'view "doubled"',
    ):
        assert f"left out: {what}" in listed
    assert importer.rows("SELECT a, name, length(place) FROM t") == [(1, "Größe €", 25)]


def test_what_only_mariadb_has(importer: Importer, source_server: MysqlServer) -> None:
    if "mariadb" not in source_server.dump_program:
        pytest.skip("MySQL has no sequences")
    made(
        source_server,
        "own",
        """CREATE SEQUENCE tickets START WITH 50 INCREMENT BY 5 NOCACHE;
        CREATE TABLE t (n int DEFAULT nextval(tickets), u uuid, a inet6,
        hidden int INVISIBLE DEFAULT 7) WITH SYSTEM VERSIONING;
        INSERT INTO t (u, a) VALUES ('123e4567-e89b-12d3-a456-426655440000', '::1')""",
    )
    for source in (source_server.url("own"), source_server.dump(importer.folder / "o.sql", "own")):
        assert "keeps no history" in importer.run(source).listed
        assert importer.rows("SELECT n, left(u::text, 4), host(a), hidden FROM t") == [
            (50, "123e", "::1", 7)
        ]
        assert importer.rows("INSERT INTO t DEFAULT VALUES RETURNING n") == [(55,)]
        importer.drop()


def test_a_live_source_is_read_in_one_snapshot_and_may_be_lost(
    importer: Importer, source_server: MysqlServer
) -> None:
    doubling = "INSERT INTO a (filler) SELECT filler FROM a;" * 17
    made(
        source_server,
        "busy",
        f"""CREATE TABLE a (id int AUTO_INCREMENT PRIMARY KEY, filler text); CREATE TABLE z (n int);
        INSERT INTO a VALUES (1, repeat('x', 400)); {doubling} INSERT INTO z VALUES (1)""",
    )
    cursor = source_server.connect("busy").cursor()
    with importer.start(source_server.url("busy")) as process:
        importer.wait_for_rows("a")
        cursor.execute(
            "SELECT id FROM information_schema.processlist WHERE info LIKE 'SELECT `id`%'"
        )
        cursor.execute(f"KILL {cursor.fetchone()[0]}")
        assert b"Lost connection" in process.communicate(timeout=120)[1]
    assert (process.returncode, importer.traces()) == (1, [])
    with importer.start(source_server.url("busy")) as process:
        importer.wait_for_rows("a")
        cursor.execute("UPDATE z SET n = 2")
        process.communicate(timeout=150)
    assert importer.rows("SELECT count(*), (SELECT n FROM z) FROM a") == [(2**17, 1)]


def test_keys_that_come_after_the_rows_as_phpmyadmin_writes_them(importer: Importer) -> None:
    importer.text(
        """-- phpMyAdmin SQL Dump
        SET SQL_MODE = "NO_AUTO_VALUE_ON_ZERO"; START TRANSACTION; SET time_zone = "+02:00";
        CREATE TABLE `post` (`id` bigint(20) UNSIGNED NOT NULL, `at` timestamp NULL) ENGINE=InnoDB;
        CREATE TABLE `vote` (`post` bigint(20) UNSIGNED NOT NULL);
        INSERT INTO `post` (`id`, `at`) VALUES
        (0, '2020-01-01 12:00:00'), # the first
        (4, NULL);
        INSERT INTO `vote` VALUES (4);
        ALTER TABLE `post` ADD PRIMARY KEY (`id`), ADD KEY `at` (`at`) USING BTREE;
        ALTER TABLE `post` MODIFY `id` bigint(20) UNSIGNED NOT NULL AUTO_INCREMENT,
        AUTO_INCREMENT=9;
        ALTER TABLE `vote` ADD CONSTRAINT `of` FOREIGN KEY (`post`) REFERENCES `post` (`id`) ON
        DELETE CASCADE;
        COMMIT;"""
    )
    found = facts.of_nodedb(importer.connect())
    assert found["contents"]["post"]["rows"] == [["0", "2020-01-01 10:00:00"], ["4", None]]
    assert found["keys"] == [
        "index post(at)",
        "index vote(post)",
        "primary post(id)",
        "vote(post) -> post(id) CASCADE, NO ACTION",
    ]
    assert found["next"] == {"post": 9}


def test_values_as_people_write_them(importer: Importer) -> None:
    importer.text(
        r"""CREATE TABLE t (id int AUTO_INCREMENT KEY, a text, n int DEFAULT 7, b blob,
        f bit(3)) ENGINE=InnoDB;
        insert into t values (null,
        "it's ""so"" \"", 0x10, x'00ff', 5), (7, concat('a', 'b'), 1 + 2, 'x', b'11');
        INSERT INTO t (a, n) VALUES ('50\%', DEFAULT), ( _utf8mb4'x' , TRUE );"""
    )
    assert importer.rows("SELECT * FROM t ORDER BY id") == [
        (1, 'it\'s "so" "', 16, b"\0\xff", "101"),
        (7, "ab", 3, b"x", "011"),
        (8, "50\\%", 7, None, None),
        (9, "x", 1, None, None),
    ]


def test_types_can_be_chosen(importer: Importer) -> None:
    dump = importer.file(
        MYSQL_HEAD + "CREATE TABLE t (level tinyint(1), wait time, name varchar(5));\n"
        "INSERT INTO t VALUES (2,'100:00:00','a');"
    )
    assert 'dump.sql:3: refused: a row of "t": column level:' in importer.fails(dump)
    importer.run(
        dump, "--type", "tinyint(1)=smallint", "--type", "t.wait=interval", "--case-sensitive"
    )
    assert importer.rows("SELECT *, name = 'A' FROM t") == [
        (2, datetime.timedelta(hours=100), "a", False)
    ]


def test_one_of_several_databases_and_an_old_stand_in_for_a_view(importer: Importer) -> None:
    dump = importer.file(
        MYSQL_HEAD
        + """USE `a`; CREATE TABLE t (x int); INSERT INTO t VALUES (1);
        USE `b`; CREATE TABLE t (y int); INSERT INTO t VALUES (2),(3);
        /*!50001 CREATE TABLE `v` (`y` tinyint NOT NULL) ENGINE=MyISAM */;
        USE `a`; USE `b`; /*!50001 DROP TABLE IF EXISTS `v`*/;
        /*!50001 CREATE VIEW `v` AS select sum(`b`.`t`.`y`) AS `y` from `b`.`t` */;"""
    )
    assert "dump.sql:3: the dump has several databases" in importer.fails(dump)
    importer.run(dump, "--only-database", "b")
    assert importer.rows("SELECT * FROM v") == [(5,)]


def test_a_row_of_many_nulls_and_an_expression(importer: Importer) -> None:
    columns = "".join(f"c{number} int, " for number in range(80))
    importer.text(
        f"{MYSQL_HEAD}CREATE TABLE t ({columns}z int); INSERT INTO t VALUES ({'NULL,' * 80}1+1);"
    )
    assert importer.rows("SELECT z FROM t") == [(2,)]


def test_an_encoding_is_not_one_of_blobs(importer: Importer) -> None:
    dump = f"{MYSQL_HEAD}CREATE TABLE t (a text, b blob);\nINSERT INTO t VALUES ('é','é');"
    errors = importer.fails(importer.file(dump.encode("utf-16")))
    assert 'dump.sql:3: refused: a row of "t": the bytes of column b were changed' in errors
    outcome = importer.text(dump.encode("latin1"), "--encoding", "latin1", "--type", "t.c=text")
    assert importer.rows("SELECT * FROM t") == [("é", b"\xe9")]
    assert "--type t.c: no column was found" in outcome.errors
