"""Degenerate and extreme values for each native library. Any answer will do, if the node lives."""

import argparse
import math
import random
import re
import struct
import sys
import tempfile
import time
from collections import Counter
from pathlib import Path

import psycopg
from psycopg.sql import quote

from tests.fuzz.postgis_calls import SIGNATURES, Signature
from tests.lib.node_process import NodeProcess, running

SET_UP = """
CREATE EXTENSION postgis; CREATE EXTENSION vector; CREATE EXTENSION pgcrypto;
CREATE TABLE item (id serial PRIMARY KEY, v vector(4));
CREATE INDEX ON item USING hnsw (v vector_l2_ops);
CREATE INDEX ON item USING hnsw (v vector_cosine_ops);
INSERT INTO item (v) SELECT ARRAY[i, i % 7, i % 11, 1] FROM generate_series(1, 3000) i;
CREATE TABLE fact (id serial PRIMARY KEY, i int8, f float8, n numeric(38, 4), t text, d date);
SET statement_timeout = '2s'; SET enable_seqscan = off; SET nodedb.columns = always
"""
NUMBERS = (0.0, -0.0, 1.0, -1.0, 0.5, 90.0, 180.0, 1e-300, 5e-324, 1e15, 1e59, 1e154, 1.7e308)
NO_NUMBERS = (math.inf, -math.inf, math.nan)
CHARACTERS = (
    "aZ09 ßİı\u0301\u0345\u0f73\u0f81\u200d\ufffe\uffff\ufdfa\U0010ffff\U0001d15e가ᄀ中\u0e50เກ"
)
LOCALES = ("und", "de", "sv", "ja", "ko", "zh", "th", "vi", "fr-CA", "ar", "bo", "hu", "da")
PROJECTIONS = ("merc", "tmerc", "laea", "lcc", "aea", "robin", "moll", "isea", "healpix", "ob_tran")
PARAMETERS = ("lat_0", "lat_1", "lat_2", "lon_0", "k", "a", "b", "rf", "R", "zone", "o_lat_p")
LANGUAGES = ("english", "german", "russian", "turkish", "greek", "arabic", "tamil", "finnish")


class Maker:
    """One statement for a library."""

    def __init__(self, chance: random.Random, signatures: list[Signature]) -> None:
        self.chance, self.signatures = chance, signatures
        self.pick = chance.choice
        self.places = self._places()

    def number(self) -> float:
        if self.chance.random() < 0.05:
            return self.pick(NO_NUMBERS)
        return self.pick((1, -1)) * self.pick((*NUMBERS, self.chance.random()))

    def text(self) -> str:
        piece = "".join(self.chance.choices(CHARACTERS, k=self.chance.randint(1, 6)))
        return quote(self.pick(CHARACTERS) + piece * self.pick((1, 1, 40, 3000)))

    def _places(self) -> list[tuple[float, float]]:
        """Return vertices that repeat, lie almost in a line, or span many magnitudes."""
        chance, count = self.chance, self.pick((1, 2, 3, 5, 8, 16, 24, 60))
        slope, span = self.pick((3, 1 / 3, 0.1, 1)), self.pick((1, 60, 300))
        match self.pick(("grid", "line", "line", "fan", "extreme")):
            case "grid":
                return [(chance.randint(0, 3), chance.randint(0, 3)) for _ in range(count)]
            case "extreme":
                return [(self.number(), self.number()) for _ in range(count)]
            case kind:
                xs = [
                    chance.randint(1, 10**9) * 2.0 ** -chance.randint(30, 30 + span)
                    for _ in range(count)
                ]
                line = [(x, slope * x) for x in xs]
                return line if kind == "line" else [p for each in line for p in ((0, 0), each)]

    def _wkb(self, kind: int) -> bytes:
        head = struct.pack("<BI", 1, kind)
        if kind == 1:
            return head + struct.pack("<2d", *self.pick(self.places))
        count = self.pick((0, 1, 1, 1, 2, 3))
        if kind > 3:
            kinds = [kind - 3 if kind < 7 else self.chance.randint(1, 6) for _ in range(count)]
            return head + struct.pack("<I", count) + b"".join(map(self._wkb, kinds))
        if kind == 3:
            return head + struct.pack("<I", count) + b"".join(self._run(1) for _ in range(count))
        return head + self._run(0)

    def _run(self, closing: int) -> bytes:
        places = self.pick((self.places, self.chance.sample(self.places, len(self.places))))
        places = (places * 3)[: max(len(places), 2 + closing)] + places[:closing]
        return struct.pack("<I", len(places)) + b"".join(struct.pack("<2d", *p) for p in places)

    def shape(self) -> str:
        return f"'{self._wkb(self.pick((1, 2, 2, 3, 3, 4, 5, 6, 7))).hex()}'::geometry"

    def geos(self) -> str:
        makers = {
            "geometry": self.shape,
            "geography": lambda: f"{self.shape()}::geography",
            "double precision": lambda: f"'{self.number()}'::float8",
            "integer": lambda: str(self.pick((0, 1, 2, -1, 4326, 2**31 - 1))),
            "boolean": lambda: self.pick(("true", "false")),
            "text": lambda: "''::text",
        }
        called = self.pick(self.signatures)
        arguments = ", ".join(makers[each]() for each in called.arguments.split(", "))
        return f"SELECT length({called.name}({arguments})::text)"

    def proj(self) -> str:
        if self.chance.random() < 0.5:
            source, target = (self.pick((4326, 3857, 27700, 2154, 3035, 4978, 54030, 54009, 3413)) for _ in "ab")  # fmt: skip
            return f"SELECT ST_Transform(ST_SetSRID({self.shape()}, {source}), {target})"
        given = " ".join(f"+{name}={self.number()}" for name in self.chance.sample(PARAMETERS, 3))
        nested = "GEOGCS[" * self.pick((1, 15, 1000))
        target = self.pick((f"+proj={self.pick(PROJECTIONS)} {given}",) * 9 + (nested,))
        return f"SELECT ST_Transform({self.shape()}, 'EPSG:4326', '{target}')"

    def icu(self) -> str:
        rows = ", ".join(f"({self.text()})" for _ in range(3))
        order = f't COLLATE "{self.pick(LOCALES)}-x-icu"'
        return f"SELECT length(t) FROM (VALUES {rows}) v (t) ORDER BY {order}"

    def faiss(self) -> str:
        vector = [self.pick((0, 0, 1, -1, 1e-45, 1e19, 3.4e38, -3.4e38)) for _ in range(4)]
        if self.chance.random() < 0.4:
            count = self.pick((1, 1, 200))
            return f"INSERT INTO item (v) SELECT '{vector}' FROM generate_series(1, {count})"
        order = f"v {self.pick(('<->', '<=>'))} '{vector}'"
        return f"SELECT id FROM item ORDER BY {order} LIMIT {self.pick((0, 1, 10, 10**9))}"

    def duckdb(self) -> str:
        integer = self.pick((0, -1, 2**63 - 1, -(2**63)))
        if self.chance.random() < 0.3:
            day = self.pick(("infinity", "-infinity", "4713-01-01 BC", "5874897-12-31"))
            number = self.pick(("NaN", "9" * 34, "-0.0001"))
            row = f"{integer}, '{self.number()}', '{number}', {self.text()}, '{day}'"
            return f"INSERT INTO fact (i, f, n, t, d) VALUES ({row})"
        value = self.pick(
            (f"i {self.pick('+-*/%')} ({integer})", f"f {self.pick('+*/^')} '{self.number()}'",
             "n * n", "round(n, i::int)", "substr(t, i::int, 3)", f"t LIKE {self.text()}",
             "d + i::int", "extract(year FROM d)", "f::int8", "upper(t)")
        )  # fmt: skip
        total = self.pick(("count", "max", "sum", "stddev", "avg"))
        return f"SELECT {total}({value}) FROM fact GROUP BY {self.pick('ifntd')}"

    def libxml2(self) -> str:
        depth, steps = self.pick((1, 200, 257, 3000, 50_000)), self.pick((1, 30, 600, 20_000))
        document = f"<r>{'<a>' * depth}x{'</a>' * depth}</r>"
        path = self.pick(
            ("(" * steps + "1" + ")" * steps, "/r" + "/a" * steps, "-" * steps + "1",
             "|".join(["r"] * steps), "r" + "[a" * steps + "]" * steps, "+".join(["1"] * steps),
             f"substring(., {self.number()}, {self.number()})", "not(" * steps + "r" + ")" * steps)
        )  # fmt: skip
        return f"SELECT cardinality(xpath({quote(path)}, {quote(document)}::xml))"

    def snowball(self) -> str:
        return f"SELECT ts_lexize('{self.pick(LANGUAGES)}_stem', {self.text()})"

    def openssl(self) -> str:
        data, key, start = (
            f"'\\x{self.chance.randbytes(self.pick((0, 1, 7, 8, 16, 33, 999))).hex()}'::bytea"
            for _ in range(3)
        )
        cipher = self.pick(("aes", "bf", "3des", "cast5")) + self.pick(("", "-ecb/pad:none"))
        return "SELECT " + self.pick(
            (f"decrypt_iv({data}, {key}, {start}, '{cipher}')", f"encrypt({data}, {key}, '{cipher}')",
             f"pgp_sym_decrypt(overlay(pgp_sym_encrypt('x', 'k', 'compress-algo=1') PLACING {data}"
             f" FROM {self.chance.randint(1, 60)}), 'k')", f"pgp_pub_encrypt('x', {data})")
        )  # fmt: skip


LIBRARIES = ("geos", "proj", "icu", "faiss", "duckdb", "libxml2", "snowball", "openssl")
_TYPES = re.compile(
    r"geo(metry|graphy)(, (geo(metry|graphy)|double precision|integer|boolean|text))*"
)


def fuzz(
    node: NodeProcess, library: str, seed: int, count: int, seconds: float = math.inf
) -> Counter[str]:
    """Return the SQLSTATEs of a library's statements, after ``SET_UP``. Raises if the node ends."""
    outcomes: Counter[str] = Counter()
    with node.connect() as client:
        client.execute(SET_UP[SET_UP.index("SET statement_timeout") :])
        found = (Signature(*row) for row in client.execute(SIGNATURES).fetchall())
        signatures = [
            s for s in found if s.name.startswith("st_") and _TYPES.fullmatch(s.arguments)
        ]
        end = time.monotonic() + seconds
        for number in range(count):
            if time.monotonic() > end:
                break
            text = getattr(Maker(random.Random(f"{seed}/{number}"), signatures), library)()
            try:
                client.execute(text, prepare=False)
                outcomes["00000"] += 1
            except psycopg.Error as error:
                if client.broken:
                    raise RuntimeError(
                        f"seed {seed}: the node has ended in {text[:9000]}"
                    ) from error
                outcomes[error.sqlstate] += 1
    return outcomes


def main() -> int:
    parser = argparse.ArgumentParser(prog="tests.fuzz.native", description=__doc__)
    parser.add_argument("libraries", nargs="*", default=LIBRARIES)
    parser.add_argument("--seconds", type=float, default=600, help="for each library")
    parser.add_argument("--seed", type=int, default=time.time_ns() % (1 << 32))
    parsed = parser.parse_args()
    print(f"-- seed {parsed.seed}", flush=True)
    with tempfile.TemporaryDirectory() as folder, running(Path(folder) / "store") as node:
        node.connect().execute(SET_UP)
        for library in parsed.libraries:
            outcomes = fuzz(node, library, parsed.seed, sys.maxsize, parsed.seconds)
            print(library, outcomes.total(), dict(outcomes.most_common()), flush=True)
        print(node.log().count("has crashed"), "child processes have crashed")
    return 0


if __name__ == "__main__":
    sys.exit(main())
