"""What a database holds, asked of each system in its own way and put so that it can be compared."""

import datetime
import json
import sqlite3
from decimal import Decimal

import psycopg
import pymysql

JSON_COLUMNS = ("attributes", "answer", "details")
ACTIONS = {"a": "NO ACTION", "r": "NO ACTION", "c": "CASCADE", "n": "SET NULL"}


def plain(value: object, column: str) -> str | None:
    if value is None or (isinstance(value, str) and value.startswith("0000-00-00")):
        return None
    if column in JSON_COLUMNS:
        return json.dumps(json.loads(value) if isinstance(value, str) else value, sort_keys=True)
    if column in ("rights", "is_remembered"):  # of type bit
        number = int.from_bytes(value) if isinstance(value, bytes) else int(str(value * 1), 2)
        return str(number)
    if isinstance(value, (int, float, Decimal)):
        return f"{Decimal(str(value * 1)).normalize():f}"
    if isinstance(value, bytes):
        return value.hex()
    if isinstance(value, datetime.timedelta):
        value = (datetime.datetime(2000, 1, 1) + value).time()
    return str(value.replace(tzinfo=None) if isinstance(value, datetime.datetime) else value)


def contents(cursor, relation: str) -> dict:
    cursor.execute(f"SELECT * FROM {relation}")
    names = [column[0].lower() for column in cursor.description]
    rows = [[plain(*pair) for pair in zip(row, names, strict=True)] for row in cursor.fetchall()]
    return {"columns": names, "rows": sorted(rows, key=repr)}


def of_nodedb(connection: psycopg.Connection) -> dict:
    def ask(sql: str) -> list:
        return connection.execute(sql).fetchall()

    own = "relnamespace = 'public'::regnamespace"
    relations = ask(f"SELECT oid, relname FROM pg_class WHERE {own} AND relkind IN ('r', 'p', 'v')")
    names = dict(relations)
    columns = {
        (oid, number): name
        for oid, number, name in ask("SELECT attrelid, attnum, attname FROM pg_attribute")
    }

    def listed(oid: int, numbers: list[int]) -> str:
        return f"{names[oid]}({', '.join(columns.get((oid, each), '?') for each in numbers)})"

    keys = [
        f"{'primary' if primary else 'unique' if unique else 'index'} {listed(oid, numbers)}"
        for oid, numbers, primary, unique in ask(
            "SELECT indrelid, indkey::int2[], indisprimary, indisunique FROM pg_index"
        )
        if oid in names
    ] + [
        f"{listed(oid, own)} -> {listed(parent, theirs)} {ACTIONS[delete]}, {ACTIONS[update]}"
        for oid, own, parent, theirs, delete, update in ask(
            "SELECT conrelid, conkey, confrelid, confkey, confdeltype, confupdtype "
            "FROM pg_constraint WHERE contype = 'f' AND convalidated"
        )
    ]
    counters = ask("SELECT attrelid, attname FROM pg_attribute WHERE attidentity <> ''")
    draw = """SELECT nextval(pg_get_serial_sequence('"{}"', '{}'))"""
    return {
        "contents": {name: contents(connection.cursor(), f'"{name}"') for name in names.values()},
        "keys": sorted(keys),
        "next": {
            names[oid]: ask(draw.format(names[oid], name))[0][0]
            for oid, name in counters
            if oid in names
        },
        "comments": {
            f"{names[oid]}.{columns[oid, number]}" if number else names[oid]: text
            for oid, number, text in ask("SELECT objoid, objsubid, description FROM pg_description")
            if oid in names
        },
    }


def of_mysql(connection: pymysql.Connection) -> dict:
    cursor = connection.cursor()

    def ask(sql: str) -> list:
        cursor.execute(sql)
        return list(cursor.fetchall())

    ask("/*!80000 SET information_schema_stats_expiry = 0 */")
    here = "table_schema = database()"
    tables = ask(
        f"SELECT table_name, auto_increment, table_comment FROM information_schema.tables WHERE "
        f"{here}"
    )
    # What is unique by a prefix, and a full text index, are indexes of an expression here.
    keys = [
        f"{'primary' if name == 'PRIMARY' else 'index' if is_plain else 'unique'} "
        f"{table}({'?' if kind == 'FULLTEXT' or (prefix and not is_plain) else columns})".lower()
        for table, name, is_plain, kind, prefix, columns in ask(
            "SELECT table_name, index_name, non_unique, index_type, max(sub_part), "
            "group_concat(column_name ORDER BY seq_in_index SEPARATOR ', ') "
            f"FROM information_schema.statistics WHERE {here} GROUP BY 1, 2, 3, 4"
        )
    ] + [
        f"{table}({own}) -> {parent}({theirs})".lower()
        + f" {delete}, {update}".replace("RESTRICT", "NO ACTION")
        for _, table, parent, delete, update, own, theirs in ask(
            "SELECT constraint_name, k.table_name, k.referenced_table_name, delete_rule, "
            "update_rule, "
            "group_concat(column_name ORDER BY ordinal_position SEPARATOR ', '), "
            "group_concat(referenced_column_name ORDER BY ordinal_position SEPARATOR ', ') "
            "FROM information_schema.key_column_usage k JOIN "
            "information_schema.referential_constraints "
            f"USING (constraint_schema, constraint_name) WHERE {here} GROUP BY 1, 2, 3, 4, 5"
        )
    ]
    counting = ask(
        f"SELECT table_name FROM information_schema.columns WHERE {here} AND extra = "
        f"'auto_increment'"
    )
    comments = {name.lower(): text for name, _, text in tables if text not in ("", "VIEW")}
    comments |= dict(
        ask(
            "SELECT lower(concat(table_name, '.', column_name)), column_comment "
            "FROM information_schema.columns JOIN information_schema.tables USING "
            "(table_schema, table_name) "
            f"WHERE {here} AND column_comment <> '' AND table_type <> 'VIEW'"
        )
    )
    return {
        "contents": {name.lower(): contents(cursor, f"`{name}`") for name, *_ in tables},
        "keys": sorted(keys),
        "next": {name.lower(): number for name, number, _ in tables if (name,) in counting},
        "comments": comments,
    }


def of_sqlite(connection: sqlite3.Connection) -> dict:
    """Without comments, of which SQLite itself knows nothing."""

    def ask(sql: str, *values: object) -> list:
        return connection.execute(sql, values).fetchall()

    def key_of(table: str) -> list[str]:
        return [
            c for (c,) in ask("SELECT name FROM pragma_table_info(?) WHERE pk ORDER BY pk", table)
        ]

    relations = ask(
        "SELECT name, type FROM sqlite_master WHERE type IN ('table', 'view') AND name NOT LIKE "
        "'sqlite%'"
    )
    keys, following = [], {}
    for table in (name for name, kind in relations if kind == "table"):
        indexes = ask('SELECT name, "unique", origin FROM pragma_index_list(?)', table)
        if key := key_of(table):
            keys.append(f"primary {table}({', '.join(key)})".lower())
        if key and "pk" not in [origin for *_, origin in indexes]:  # the rowid
            used = ask(
                f'SELECT max(rowid) FROM "{table}" UNION SELECT seq FROM sqlite_sequence WHERE '
                f"name = ?",
                table,
            )
            following[table.lower()] = max(used)[0] + 1
        for index, is_unique, origin in indexes:
            parts = ask("SELECT name, coll FROM pragma_index_xinfo(?) WHERE key", index)
            # An index with a collation that its column has not is one of an expression here.
            names = [
                "?" if not name or (name, how) == ("title", "NOCASE") else name
                for name, how in parts
            ]
            if origin != "pk":
                keys.append(
                    f"{'unique' if is_unique else 'index'} {table}({', '.join(names)})".lower()
                )
        for parent, delete, update, own, theirs in ask(
            'SELECT "table", on_delete, on_update, group_concat("from", \', \'), '
            "group_concat(\"to\", ', ') "
            "FROM pragma_foreign_key_list(?) GROUP BY id",
            table,
        ):
            both = f"{table}({own}) -> {parent}({theirs or ', '.join(key_of(parent))})"
            keys.append(f"{both.lower()} {delete}, {update}")
    cursor = connection.cursor()
    found = {name.lower(): contents(cursor, f'"{name}"') for name, _ in relations}
    return {"contents": found, "keys": sorted(keys), "next": following}


def assert_alike(ours: dict, theirs: dict) -> None:
    assert sorted(ours["contents"]) == sorted(theirs["contents"])
    for name, expected in theirs["contents"].items():
        assert expected["rows"], f"{name} has no rows to compare"
        assert ours["contents"][name] == expected, name
    for part in theirs.keys() - {"contents"}:
        assert theirs[part], part
        assert ours[part] == theirs[part], part
