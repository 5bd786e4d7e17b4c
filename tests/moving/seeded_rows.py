"""Fills the shop and the library with rows that follow from a seed, awkward values among them."""

import datetime
import json
import random
import re
import sqlite3
from collections import defaultdict
from collections.abc import Callable
from pathlib import Path

import pymysql

HERE = Path(__file__).parent
SEED = 91
WORDS = (
    *("Anvil", "brass", "Cable", "dowel", "Größe", "café", "it's", 'a "b"', "back\\slash", "\\N"),
    *("tab\there", "two\nlines", "cr\r\nlf", "semi;colon", "(1,2),(", "-- no", "/* no */", "NULL"),
    *("100%", "\\.", "\x1a", "€"),
)
WIDE_WORDS = (*WORDS, "日本語", "🙂")
BITS = {"tinyint": 8, "smallint": 16, "mediumint": 24, "int": 32, "bigint": 64, "int2": 16}


def _text(chance: random.Random, length: int, *, is_wide: bool = True) -> str:
    if length <= 3:
        return "".join(chance.choices("abcdefghijklmnopqrstuvwxyz", k=length))
    words = chance.choices(WIDE_WORDS if is_wide else WORDS, k=chance.randint(1, 4))
    return f"{chance.randrange(10_000)} {' '.join(words)}"[:length].rstrip()


def _value(chance: random.Random, declared: str, *, is_wide: bool = True) -> object:
    name = re.match(r"\w*", declared)[0]
    sizes = [int(size) for size in re.findall(r"\d+", declared.partition("(")[2])]
    moment = datetime.datetime(2019, 1, 1) + datetime.timedelta(seconds=chance.randrange(10**8))
    if declared.startswith(("tinyint(1)", "bool")):
        return chance.randrange(2)
    if name in ("enum", "set"):
        labels = [each.replace("''", "'") for each in re.findall(r"'((?:[^']|'')*)'", declared)]
        some = ",".join(label for label in labels if chance.random() < 0.5)
        return chance.choice(labels) if name == "enum" else some
    if name in BITS:
        top = 2 ** (BITS[name] - ("unsigned" not in declared)) - 1
        return chance.choice([0, top, *chance.choices(range(100), k=6)])
    if name in ("integer", "unsigned"):
        return chance.randrange(1000)
    if name in ("decimal", "numeric"):
        return f"{chance.randrange(100_000) / 100:.2f}"
    if name in ("float", "double", "real"):
        return chance.randrange(-720, 720) / 4 if name == "float" else chance.uniform(-90, 90)
    if name == "bit":
        return chance.getrandbits(sizes[0])
    if "blob" in name or "binary" in name:
        return chance.randbytes(sizes[0] if sizes else chance.choice([0, 9, 300]))
    if name == "json":
        return json.dumps({"colour": _text(chance, 20), "sizes": [1, 2.5, None]})
    if name in ("datetime", "timestamp", "time"):
        text = f"{moment}.125" if sizes else str(moment)
        return text[11:] if name == "time" else text
    if name in ("date", "year"):
        return str(moment.date()) if name == "date" else moment.year
    return _text(chance, sizes[0] if sizes else 200, is_wide=is_wide)


def _fill(
    chance: random.Random,
    run: Callable[..., list],
    table: str,
    columns: list[tuple[str, str, bool, bool]],
    references: list[tuple[str, list[str], list[str]]],
    count: int,
) -> None:
    """Columns: (name, type, may be NULL, is wide). References: (table, own columns, its)."""
    for _ in range(count):
        row = {name: _value(chance, kind, is_wide=wide) for name, kind, _, wide in columns}
        for parent, own, theirs in references:
            names = ", ".join(f"`{name}`" for name in theirs)
            found = run(f"SELECT {names} FROM `{parent}` ORDER BY {names}")
            row.update(zip(own, chance.choice(found) if found else [None], strict=True))
        row.update({name: None for name, _, null, _ in columns if null and chance.random() < 0.2})
        names = ", ".join(f"`{name}`" for name in row)
        try:
            run(
                f"INSERT INTO `{table}` ({names}) VALUES ({', '.join('?' * len(row))})",
                *row.values(),
            )
        except (pymysql.IntegrityError, sqlite3.IntegrityError):
            continue  # A key that was drawn before.


def make_shop(connection: pymysql.Connection, count: int) -> None:
    """Make the shop in the connection's database, with about ``count`` rows in each table."""
    print("seed", SEED)
    chance, cursor = random.Random(SEED), connection.cursor()

    def run(statement: str, *values: object) -> list:
        cursor.execute(statement.replace("?", "%s") if values else statement, values or None)
        return list(cursor.fetchall())

    script = (HERE / "shop.mysql.sql").read_text()
    run(script)
    while cursor.nextset():
        pass
    for table in re.findall(r"CREATE TABLE `?(\w+)", script):
        here = "table_schema = database() AND table_name = ?"
        columns = [
            (name, "json" if name in ("attributes", "answer") else kind, null == "YES", wide)
            for name, kind, null, wide in run(
                "SELECT column_name, column_type, is_nullable, character_set_name = 'utf8mb4'"
                f" FROM information_schema.columns WHERE {here} AND extra <> 'auto_increment'"
                " AND coalesce(generation_expression, '') = '' ORDER BY ordinal_position",
                table,
            )
        ]
        references = defaultdict(lambda: ([], []))
        for name, parent, own, theirs in run(
            "SELECT constraint_name, referenced_table_name, column_name, referenced_column_name"
            f" FROM information_schema.key_column_usage WHERE {here}"
            " AND referenced_table_name IS NOT NULL ORDER BY 1, ordinal_position",
            table,
        ):
            references[name, parent][0].append(own)
            references[name, parent][1].append(theirs)
        found = [(parent, *pair) for (_, parent), pair in references.items()]
        _fill(chance, run, table, columns, found, count)
    run("INSERT INTO legacy_contract (ended) VALUES ('0000-00-00 00:00:00'), ('2020-02-29')")
    run("DELETE FROM refund ORDER BY id DESC LIMIT 2")


def make_library(path: Path, count: int) -> None:
    """Make the library in a new file, with about ``count`` rows in each table."""
    print("seed", SEED)
    chance, connection = random.Random(SEED), sqlite3.connect(path)

    def run(statement: str, *values: object) -> list:
        return connection.execute(statement, values).fetchall()

    connection.executescript("BEGIN;" + (HERE / "library.sqlite.sql").read_text())
    for (table,) in run(
        "SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT LIKE 'sqlite%'"
    ):
        columns = [
            (name, "smallint" if kind == "INT" else kind.lower(), not (not_null or key), True)
            for name, kind, not_null, key in run(
                'SELECT name, type, "notnull", pk FROM pragma_table_info(?)', table
            )
            if name not in ("id", "MemberId")
        ]
        references = []
        for number, parent in run(
            'SELECT DISTINCT id, "table" FROM pragma_foreign_key_list(?)', table
        ):
            own = run(
                'SELECT "from" FROM pragma_foreign_key_list(?) WHERE id = ? ORDER BY seq',
                table,
                number,
            )
            theirs = run("SELECT name FROM pragma_table_info(?) WHERE pk ORDER BY pk", parent)
            references.append((parent, [name for (name,) in own], [name for (name,) in theirs]))
        _fill(chance, run, table, columns, references, count)
    run('DELETE FROM "order" WHERE id > 3')
    run("UPDATE gate_count SET seen = 1700000000 + rowid")
    run("INSERT INTO preference VALUES ('whole', 7), ('part', 0.25)")
    run("INSERT INTO old_catalog VALUES (900, 'about 1920', 'cellar', '2021-02-30', 1.5)")
    connection.commit()
    connection.close()
