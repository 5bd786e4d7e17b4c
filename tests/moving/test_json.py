"""JSON Lines, arrays of objects and GeoJSON; and the sources whose refusal needs a true cause."""

import gzip
import json
import zipfile
from decimal import Decimal

import pytest

RECORDS = [
    '{"id": 1, "Unit Price": 0.1234567890123456789012, "zip": "007", "ok": true, "mixed": "1"}',
    '{"id": 9223372036854775807, "Unit Price": 2, "tags": [1.10, {"é": null}], "mixed": 1}',
    r'{"id": null, "zip": "a\tb\\N\n", "big": 9223372036854775808}',
]
POINT = {"type": "Point", "coordinates": [1.5, 2]}
FEATURES = [
    {"type": "Feature", "id": "w/1", "geometry": POINT, "properties": {"id": 7, "type": "inn"}},
    {"type": "Feature", "geometry": None, "properties": None},
]
COLUMNS = (
    "SELECT string_agg(column_name || ' ' || data_type, ', ' ORDER BY ordinal_position) "
    "FROM information_schema.columns WHERE table_schema = 'public'"
)
SHAPEFILE = b"\0\0\x27\x0a" + bytes(96)


def written(importer, name, content):
    path = importer.folder / name
    path.write_bytes(content.encode() if isinstance(content, str) else content)
    return path


@pytest.mark.parametrize(
    ("name", "content"),
    [
        ("t.jsonl", "\n".join(RECORDS)),
        ("t.txt", "\ufeff" + "\r\n\r\n".join(RECORDS) + "\r\n"),
        ("t.ndjson.gz", gzip.compress("\n".join(RECORDS).encode())),
        ("t.json", "[\n" + ",\n".join(RECORDS) + "\n]"),
        ("t.json", "[" + ",".join(RECORDS) + "]"),
    ],
    ids=["lines", "of Windows", "compressed", "array", "array in a line"],
)
def test_values_are_kept_exactly(importer, name, content):
    importer.run(written(importer, name, content))
    columns = "id bigint, unit_price numeric, zip text, ok boolean, mixed jsonb, tags jsonb"
    assert importer.rows(COLUMNS) == [(f"{columns}, big numeric",)]
    assert importer.rows(
        "SELECT id, unit_price, zip, ok, mixed, tags::text, big FROM t ORDER BY 1"
    ) == [
        (1, Decimal("0.1234567890123456789012"), "007", True, "1", None, None),
        (2**63 - 1, 2, None, None, 1, '[1.10, {"é": null}]', None),
        (None, None, "a\tb\\N\n", None, None, None, 2**63),
    ]


@pytest.mark.parametrize(
    "content",
    [
        json.dumps({"type": "FeatureCollection", "features": FEATURES}),
        json.dumps({"type": "FeatureCollection", "features": FEATURES}, indent=2),
        "".join(f"\x1e{json.dumps(each)}\n" for each in FEATURES),
    ],
    ids=["collection", "indented", "sequence"],
)
def test_each_feature_is_a_row(importer, content):
    importer.run(written(importer, "inn.geojson", content))
    assert importer.rows("SELECT id, type, id_2, geometry FROM inn ORDER BY 1") == [
        (7, "inn", "w/1", POINT),
        (None, None, None, None),
    ]


@pytest.mark.parametrize("line", ['{"id": 2', "[2]", '{"id": NaN}', b'{"id": "\xe9"}'])
def test_a_fault_names_its_line(importer, line):
    content = b'{"id": "1"}\n\n' + (line.encode() if isinstance(line, str) else line)
    assert "t.jsonl:3: it is neither an object" in importer.fails(
        written(importer, "t.jsonl", content)
    )


def test_a_folder_gives_its_json_lines_and_lists_other_json(importer):
    (importer.folder / "all").mkdir()
    written(importer, "all/t.jsonl", '{"a": 1}')
    written(importer, "all/manifest.json", '{"files": 1}')
    assert "manifest.json: left out" in importer.run(importer.folder / "all", status=3).listed
    assert importer.rows(COLUMNS) == [("a bigint",)]


def test_a_shapefile_is_refused_by_name(importer):
    assert "shp2pgsql" in importer.fails(written(importer, "roads.shp", SHAPEFILE))
    with zipfile.ZipFile(importer.folder / "roads.zip", "w") as archive:
        archive.writestr("roads.shp", SHAPEFILE)
        archive.writestr("roads.dbf", b"\3" + bytes(40))
    assert "roads.shp: it belongs to a shapefile" in importer.fails(importer.folder / "roads.zip")


def test_a_script_gets_the_extensions_that_it_counts_on(importer):
    script = """
        SET standard_conforming_strings TO ON;
        CREATE TABLE road (gid serial, name public.citext, tags hstore);
        SELECT AddGeometryColumn('', 'road', 'geom', '4326', 'POINT', 2);
        INSERT INTO road (name, geom) VALUES ('A1', 'SRID=4326;POINT(1 2)');
    """
    assert 'extension "postgis": the script needs it' in importer.text(script).listed
    assert importer.rows("SELECT ST_Y(geom) FROM road WHERE name = 'a1'") == [(2,)]


def test_a_column_may_have_a_type_of_the_database(importer):
    moods = written(importer, "moods.csv", 'id,mood,past\n1,sad,"{ok,sad}"\n')
    types = "--type", "moods.mood=mood", "--type", "moods.past=mood[]"
    assert "--add imports into one that has the type" in importer.fails(moods, *types)
    importer.text("CREATE TYPE mood AS ENUM ('sad', 'ok');")
    importer.run(moods, "--add", *types)
    assert importer.rows("SELECT mood < 'ok', past[1] > mood FROM moods") == [(True, True)]
