"""Ask a PostgreSQL 15 server with a UTF8 database which characters its encodings have.

Run: ``python tools/gen_encoding_table.py "host=... port=... user=..."``. Writes
``sql/types/encodings/encoding_table.py``, what Python's codecs have otherwise, and the digests of the whole
tables that the test of them compares: ``tests/unit/sql/types/encoding_digests.txt``.
"""

import sys
from pathlib import Path

import psycopg

ROOT = Path(__file__).resolve().parent.parent
TABLE = ROOT / "sql" / "types" / "encodings" / "encoding_table.py"
DIGESTS = ROOT / "tests" / "unit" / "sql" / "types" / "encoding_digests.txt"
sys.path[:0] = [str(ROOT), str(DIGESTS.parent)]
TABLE.write_text("CODES: dict = {}\nREMOVED: dict = {}\nWRITTEN: dict = {}\n", encoding="utf-8")
from encoding_codes import CODE_POINTS, codes_of, digest_of  # noqa: E402

from sql.types.encodings.encoding import _BY_NAME, _Tabled  # noqa: E402

FUNCTIONS = """
CREATE FUNCTION pg_temp.text_of(code bytea, encoding name) RETURNS text LANGUAGE plpgsql AS
$$ BEGIN RETURN convert_from(code, encoding); EXCEPTION WHEN OTHERS THEN RETURN NULL; END $$;
CREATE FUNCTION pg_temp.code_of(text text, encoding name) RETURNS bytea LANGUAGE plpgsql AS
$$ BEGIN RETURN convert_to(text, encoding); EXCEPTION WHEN OTHERS THEN RETURN NULL; END $$;
"""
HEAD = '''"""Characters that PostgreSQL's encodings have elsewhere than Python's: ``tools/gen_encoding_table.py``.

``CODES``: the text of successive codes. ``REMOVED``: codes that PostgreSQL does not know.
``WRITTEN``: the code of a character that has several, or none.
"""

# ruff: noqa: RUF001

from typing import Final

'''


def texts_in(connection: psycopg.Connection, name: str) -> dict[bytes, str]:
    rows = connection.execute(
        "SELECT code, pg_temp.text_of(code, %s) FROM unnest(%s::bytea[]) code ORDER BY length(code), 1",
        (name, codes_of(name)),
        binary=True,
    )
    return {code: text for code, text in rows if text is not None}


def codes_in(connection: psycopg.Connection, name: str) -> dict[str, bytes]:
    rows = connection.execute(
        "SELECT code, pg_temp.code_of(chr(code), %s) FROM unnest(%s::int[]) code",
        (name, list(CODE_POINTS)),
        binary=True,
    )
    return {chr(code): text for code, text in rows if text is not None}


def written(text: str) -> str:
    return "".join(
        each if each.isprintable() and each != "\\" else each.encode("unicode_escape").decode()
        for each in text
    )


def codes_lines(known: dict[bytes, str], texts: dict[bytes, str]) -> list[str]:
    lines: list[list[str]] = []
    last = b""
    for code in sorted(texts, key=lambda code: (len(code), code)):
        if known.get(code) == texts[code]:
            continue
        assert len(texts[code]) == 1, (code, texts[code])
        if len(last) == len(code) and int.from_bytes(code) == int.from_bytes(last) + 1:
            lines[-1][1] += texts[code]
        else:
            lines.append([code.hex(), texts[code]])
        last = code
    return [f"{start} {written(text)}" for start, text in lines]


def removed_lines(known: dict[bytes, str], texts: dict[bytes, str]) -> list[str]:
    """Join what PostgreSQL lacks to ranges that have nothing that it knows."""
    ranges: list[list[bytes]] = []
    for code in sorted({*known, *texts}, key=lambda code: (len(code), code)):
        if code in texts:
            ranges.append([])
        elif ranges and ranges[-1] and len(ranges[-1][0]) == len(code):
            ranges[-1][1] = code
        else:
            ranges.append([code, code])
    return [f"{each[0].hex()}-{each[1].hex()}" for each in ranges if each]


def written_lines(texts: dict[bytes, str], codes: dict[str, bytes]) -> list[str]:
    """Return what is not the first code of its character, in the order of the product's table."""
    table: dict[str, bytes] = {}
    for code, text in texts.items():
        table.setdefault(text, code)
    found = [
        f"{written(text)}{codes[text].hex()}"
        for text in codes
        if not text.isascii() and codes[text] != table.get(text)
    ]
    found += [
        written(text)
        for text in table
        if len(text) == 1 and not text.isascii() and text not in codes
    ]
    return [" ".join(found[at : at + 12]) for at in range(0, len(found), 12)]


def section(name: str, parts: dict[str, list[str]]) -> str:
    lines = [f"{name}: Final = {{"]
    for encoding, each in parts.items():
        if each:
            lines += [f'    "{encoding}": """\\', *each, '""",']
    return "\n".join([*lines, "}\n"])


def main(dsn: str) -> None:
    codes_parts: dict[str, list[str]] = {}
    removed: dict[str, list[str]] = {}
    written_parts: dict[str, list[str]] = {}
    digests = []
    with psycopg.connect(dsn, autocommit=True) as connection:
        connection.execute(FUNCTIONS)
        for encoding in dict.fromkeys(_BY_NAME.values()):
            name = encoding.name
            if encoding.is_utf8:
                continue
            texts = texts_in(connection, name)
            codes = codes_in(connection, name)
            digests.append(f"{name} {digest_of(texts)} {digest_of(codes)}\n")
            if isinstance(encoding, _Tabled):
                known = encoding.python_texts()
                # Some of what is no text is written (EUC_TW, JOHAB). It is not looked up either,
                # but for single bytes, which ``written_lines`` lists.
                unread = {
                    code: text
                    for text, code in codes.items()
                    if len(code) > 1 and not encoding.is_text(code)
                }
                texts |= unread
                codes_parts[name] = codes_lines(known, texts)
                readable = {code: text for code, text in known.items() if encoding.is_text(code)}
                removed[name] = removed_lines(readable, texts)
                known = {c: text for c, text in known.items() if c in texts or c not in readable}
                written_parts[name] = written_lines(known | texts, codes)
    TABLE.write_text(
        HEAD
        + "\n".join(
            [section("CODES", codes_parts), section("REMOVED", removed), section("WRITTEN", written_parts)]
        ),
        encoding="utf-8",
    )
    DIGESTS.write_text("".join(digests), encoding="utf-8")


if __name__ == "__main__":
    main(sys.argv[1])
