"""Imports a dump in CockroachDB's dialect, which is written after its manual, not by its server."""

import datetime

import psycopg
import pytest

from tests.moving.importing import Importer
from tests.moving.seeded_rows import HERE


def test_the_fleet_arrives_whole(importer: Importer) -> None:
    listed = importer.run(HERE / "fleet.cockroach.sql", "--strict").listed
    assert "its rows no longer expire" in listed
    rows = importer.rows
    assert rows("SELECT plate, town, state, doubled, tags, photo, extra FROM van ORDER BY id") == [
        ("A 1", "Köln", "moving", 6, ["a,b", 'it\'s "so"', None], b"\0\xff;", {"a": 1}),
        ("B\t2", "Aachen", "parked", None, [], b"\1", None),
    ]
    assert rows('SELECT * FROM depot."Trip" ORDER BY 1') == [
        (1, 700000000000000001, -1.5, datetime.timedelta(minutes=90)),
        (2, 700000000000000001, 4.0, None),
    ]
    assert rows("SELECT * FROM note") == [("two\nlines",)]
    assert rows("SELECT * FROM driven ORDER BY 1") == [("A 1", 2.5, "yes"), ("B\t2", 0, "0")]
    assert rows("INSERT INTO van (plate) VALUES ('C') RETURNING id, state, seats, photo") == [
        (700000000000000003, "parked", 2, b"\0")
    ]
    assert rows('INSERT INTO depot."Trip" DEFAULT VALUES RETURNING ticket') == [(3,)]
    assert rows("UPDATE van SET seats = 1 WHERE town = 'Aachen' RETURNING seen IS NULL") == [
        (False,)
    ]
    assert rows(
        "SELECT obj_description('van'::regclass), obj_description('by_town'::regclass)"
    ) == [("What's driven", "For the map")]
    assert rows("SELECT pg_get_indexdef('by_town'::regclass)")[0][0].endswith(
        "(town DESC) INCLUDE (seats) WHERE (seats > 0)"
    )
    for wrong in ("van SET plate = 'A 1'", "van SET seats = -1", 'depot."Trip" SET van_id = 1'):
        with pytest.raises(psycopg.IntegrityError):
            rows(f"UPDATE {wrong}")


def test_an_included_file_is_of_the_same_dialect_and_dump(importer: Importer) -> None:
    (importer.folder / "rows.sql").write_text(
        "CREATE TABLE van (town STRING REFERENCES town (name), photo BYTES, FAMILY f (town, photo));"
        "INSERT INTO van VALUES ('Ayr':::STRING, b'\\x01'); INSERT INTO town VALUES ('Ayr');"
    )
    script = "CREATE TABLE town (name STRING PRIMARY KEY);\n\\i rows.sql\n"
    importer.text(script, "--from", "cockroachdb", "--strict")
    assert importer.rows("TABLE van") == [("Ayr", b"\1")]
    with pytest.raises(psycopg.errors.ForeignKeyViolation):
        importer.rows("DELETE FROM town")
