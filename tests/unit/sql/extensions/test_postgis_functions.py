"""PostGIS's functions answer or raise an SQL error for any shape, and return only valid datums."""

import os
import random
import re

import pytest

from sql.catalog.packaging.modules import load_module
from sql.errors import SqlError
from sql.extensions.postgis import ewkb, geos, transform
from sql.extensions.postgis.shape import decode, encode
from sql.extensions.postgis.values import (
    GEOGRAPHY,
    from_wkb,
    geometry_in,
    globe_order_key,
    order_key,
    to_geography,
)
from sql.extensions.postgis.wkt import write_wkt
from sql.functions.programs import ModuleProgram

SEED = int(os.environ.get("SEED", random.randrange(1 << 32)))
CALLS = int(os.environ.get("CALLS", "12"))
TEXTS = (
    *("POINT(1 2)", "POINT EMPTY", "POINT(nan 1)", "POINT(1e308 -1e308)", "POINT ZM(1 2 3 4)"),
    *("LINESTRING(0 0,0 0)", "LINESTRING M(0 0 1,4 0 2,4 3 3)", "LINESTRING(0 0,0 2,2 2,0 0)"),
    *("LINESTRING Z EMPTY", "LINESTRING(0 0,1e999 1)", "POLYGON((0 0,1 1,1 0,0 1,0 0))"),
    *("POLYGON EMPTY", "POLYGON Z((0 0 1,4 0 2,4 4 3,0 0 1),(2 1 0,3 1 0,3 2 0,2 1 0))"),
    *("MULTIPOINT(EMPTY,1 1)", "MULTILINESTRING(EMPTY,(0 0,1 1))", "MULTIPOLYGON(EMPTY)"),
    *("GEOMETRYCOLLECTION EMPTY", "GEOMETRYCOLLECTION(GEOMETRYCOLLECTION(POINT(1 1)),POINT EMPTY)"),
    *("POLYGON((0 0,nan 1,1 0,0 0))", "POLYGON((0 0,1e999 1,1 -1e999,0 0))"),
    *("MULTIPOINT(nan 1,2 2,1e999 3,0 5)", "POLYGON((0 0,1e300 1e300,1e300 0,0 0))"),
    *("MULTILINESTRING((0 0,nan 2,3 3),(0 3,3 0))", "POLYGON((1 1,1 1,1 1,1 1))"),
    *("CIRCULARSTRING(0 0,1 1,2 0)", "COMPOUNDCURVE((0 0,1 1))", "CURVEPOLYGON EMPTY"),
    *("TIN(((0 0,1 1,1 0,0 0)))", "TRIANGLE((0 0,1 1,1 0,0 0))"),
    '{"type":"Polygon","coordinates":[[[0,0],[0,5],[5,5],[0,0]],[]]}',
    '{"type":"MultiPolygon","coordinates":[[[[0,0],[1,1],[0,0]]],[[],[[0,0],[0,1],[1,1],[0,0]]]]}',
    '{"type":"Polygon","coordinates":[[[0,0],[0,5],[5,5],[0,0]],[[1,2],[1,3],[1,2]]]}',
    '{"type":"Polygon","coordinates":[[[0,0]]]}',
    "GEOMETRYCOLLECTION(POLYGON((0 0,0 3,3 3,0 0)),POLYGON((0 0,0 2,4 1,0 0)),LINESTRING(1 1,1 1))",
    '{"type":"LineString","coordinates":[[1,2]]}',
    '{"type":"Polygon","coordinates":[[[0,0],[1,1]],[]]}',
)
SHAPES = [*map(geometry_in, TEXTS)]
SAMPLES = {
    "geometry": SHAPES,
    "geography": [*map(to_geography, SHAPES[:24])],
    "float8": (0.0, 0.5, -1.0, 3.0, 1e308, float("inf"), float("nan")),
    "integer": (0, 1, -1, 3, 2**31 - 1),
    "boolean": (True, False),
    "text": ("", "x", "POINT(1 2)", "quad_segs=2"),
    "box2d": ((0.0, 0.0, 1.0, 1.0), (1.0, 1.0, 1.0, 1.0)),
}


def argument_types(symbol):
    listed = re.sub(r" DEFAULT ('[^']*'|[^,)]*)", "", symbol.partition("(")[2])[:-1]
    return [each.split()[-1] for each in listed.split(",") if each]


@pytest.mark.filterwarnings("ignore::RuntimeWarning")
def test_any_arguments():
    print("SEED", SEED)
    chance, called, faults = random.Random(SEED), 0, {}
    for symbol, (code, needs_context, needs_types, _) in load_module("postgis").functions.items():
        types = argument_types(symbol)
        is_plain = not (needs_context or needs_types or isinstance(code, ModuleProgram))
        if not is_plain or not types or not set(types) <= set(SAMPLES):
            continue
        if symbol.startswith("ST_Segmentize(geog"):
            continue  # It would cut thousands of kilometres into pieces of a metre.
        called += 1
        for _ in range(CALLS):
            arguments = [chance.choice(SAMPLES[each]) for each in types]
            try:
                result = code(*arguments)
            except SqlError:
                continue
            except Exception as error:  # noqa: BLE001  all are listed below
                shown = [write_wkt(decode(x)) if type(x) is bytes else x for x in arguments]
                faults[symbol] = shown, repr(error)
                continue
            if type(result) is bytes and not re.search("AsBinary|AsEWKB", symbol):
                assert from_wkb(result) == result, (symbol, arguments)
    assert called > 200
    assert not faults, "\n".join(map(str, faults.items()))


def test_geos_is_given_no_empty_part():
    holed = geometry_in('{"type":"Polygon","coordinates":[[[0,0],[0,5],[5,5],[0,0]],[]]}')
    assert geos.call("equals", holed, holed)
    lines = geometry_in("MULTILINESTRING(EMPTY,(0 0,1 1))")
    shared = write_wkt(decode(geos.call("shared_paths", lines, lines)))
    assert shared == "GEOMETRYCOLLECTION(MULTILINESTRING((0 0,1 1)),MULTILINESTRING EMPTY)"


@pytest.mark.parametrize("text", TEXTS)
def test_every_byte_order_gives_the_same_datum(text):
    value = ewkb.with_srid(geometry_in(text), 4326)
    assert from_wkb(encode(decode(value), ">")) == value
    assert [each for each in SHAPES if order_key(each) == order_key(geometry_in(text))] == [
        geometry_in(text)
    ]


def test_damaged_input_is_refused_or_whole():
    print("SEED", SEED)
    chance = random.Random(SEED)
    for _ in range(200 * CALLS):
        at = chance.randrange(len(TEXTS))
        text = [*chance.choice((TEXTS[at], SHAPES[at].hex()))]
        text[chance.randrange(len(text))] = chance.choice(("", *"018f(), Z"))
        for read in (geometry_in, GEOGRAPHY.read):
            try:
                value = read("".join(text))
            except SqlError:
                continue
            assert from_wkb(value) == value, text
            assert order_key(value)


def test_datums_and_keys_are_formats_on_disk():
    value = geometry_in("SRID=4326;POINT M(1 -2 3)")
    assert value.hex() == "0101000060e6100000000000000000f03f00000000000000c00000000000000840"
    assert order_key(value).hex() == (
        "010aaa9fff3aaaaaaa000010e601000000000000f03f00000000000000c0000000000000084040000000"
    )


def test_geographies_have_keys_of_their_own():
    value = GEOGRAPHY.read("POLYGON((170 60,-100 61.3,0 80,170 60))")
    assert globe_order_key(value)[:22].hex() == "010aaab555d8c0d05d000010e6030100000004000000"
    # As PostGIS sorts them.
    texts = [
        "POINT EMPTY",
        "POINT(-20 -5)",
        "POINT(119.8 75.6)",
        "POINT(168.7 69.7)",
        "POINT(53.5 66.8)",
        "POINT(35.8 60.9)",
        "LINESTRING(179 1,-178 2)",
    ]
    values = [*map(GEOGRAPHY.read, texts)]
    assert sorted(values, key=globe_order_key) == values
    assert globe_order_key(GEOGRAPHY.read("LINESTRING(0 0,180 0)"))


def test_a_computed_nan_has_one_spelling():
    signed = bytes.fromhex("0101000000010000000000f8ff0000000000000000")
    assert from_wkb(signed) == geometry_in("POINT(nan 0)")


@pytest.mark.parametrize(
    ("text", "box"),
    [
        ("0 5,3 4,4 -3", (0, -3, 5, 5)),
        ("0 5,-3 4,4 -3", (-5, -5, 4, 5)),
        ("0 0,2 0,0 0", (0, -1, 2, 1)),
    ],
)
def test_the_box_of_an_arc_is_exact(text, box):
    assert ewkb.bounds(geometry_in(f"CIRCULARSTRING({text})")) == box


@pytest.mark.parametrize("before", ["=", "=;", "= +", "=a,", "=@", "=a/..", '="', ",“", "=~"])
def test_a_definition_names_no_path(before):
    assert transform._PATH.search(f"+proj=longlat +nadgrids{before}/grid")
    assert not transform._PATH.search('"CH1903+ / LV95", "NAD83(CSRS) / UTM" +to_meter=1/3')
