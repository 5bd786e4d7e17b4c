"""Write ``sql/catalog/symbols/symbol_table.py`` from the catalogs of a PostgreSQL 15 and an 18 server.

Run: ``python tools/gen_symbol_table.py DSN_OF_15 DSN_OF_18``, as a superuser. The servers need the
contrib modules; their databases stay as they are. Run it again when an extension gets functions.
"""

import sys
from collections.abc import Iterator
from pathlib import Path

import psycopg

from sql.catalog.packaging.extensions import EXTENSIONS
from sql.catalog.packaging.modules import load_module

TABLE = Path(__file__).resolve().parent.parent / "sql" / "catalog" / "symbols" / "symbol_table.py"
BUILT_IN = """
select oid, prosrc from pg_proc
where prolang = 12 and prokind = 'f' and prosrc <> proname and oid < 10000
"""
OF_EXTENSION = """
select theirs.prosrc from pg_proc ours join pg_proc theirs using (proname, proargtypes)
where ours.pronamespace = pg_my_temp_schema() and theirs.pronamespace = 'public'::regnamespace
  and theirs.prolang = 13 and theirs.prosrc <> proname
"""
TEXT = '''"""PostgreSQL's C symbols, written by ``tools/gen_symbol_table.py``.

A function whose symbol is its name is left out. ``BUILT_IN_SYMBOLS`` has an OID and a symbol in
each line, ``MODULE_SYMBOLS`` an extension, PostgreSQL's symbol and nodedb's.
"""

from typing import Final

BUILT_IN_SYMBOLS: Final = """\\
{}
"""

MODULE_SYMBOLS: Final = """\\
{}
"""
'''


def module_symbols(connection: psycopg.Connection, name: str) -> Iterator[tuple[str, str]]:
    """Yield nodedb's and PostgreSQL's symbols. The server itself reads each declaration."""
    connection.execute(f'create extension if not exists "{name}" cascade')
    for own in load_module(name).functions:
        try:
            with connection.transaction(force_rollback=True):
                result = "" if "OUT " in own else "returns void"
                connection.execute(
                    f"create function pg_temp.{own} {result} language internal as 'int4pl'"
                )
                found = connection.execute(OF_EXTENSION).fetchall()
        except (psycopg.errors.UndefinedObject, psycopg.errors.SyntaxError):
            continue  # The server's version lacks a type, or the symbol is PostgreSQL's already.
        yield from ((own, theirs) for (theirs,) in found)


def main(dsns: list[str]) -> None:
    built_in: dict[int, str] = {}
    of_modules: dict[tuple[str, str], str] = {}
    for dsn in reversed(dsns):
        with psycopg.connect(dsn) as connection:
            built_in |= connection.execute(BUILT_IN).fetchall()
            for (name,) in connection.execute(
                "select name from pg_available_extensions"
            ).fetchall():
                if name in EXTENSIONS and EXTENSIONS[name].has_module:
                    of_modules |= {(name, own): c for own, c in module_symbols(connection, name)}
            connection.rollback()
    text = TEXT.format(
        "\n".join(f"{oid} {symbol}" for oid, symbol in sorted(built_in.items())),
        "\n".join(sorted(f"{name} {c} {own}" for (name, own), c in of_modules.items())),
    )
    TABLE.write_text(text, encoding="utf-8")


if __name__ == "__main__":
    main(sys.argv[1:])
