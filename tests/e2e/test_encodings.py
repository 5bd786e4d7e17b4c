"""Clients of every encoding: what they send and get, errors too, in the protocol and in COPY."""

# ruff: noqa: RUF001  samples of many scripts

import asyncio
import os
import subprocess
from collections.abc import Iterator

import asyncpg
import psycopg
import pytest
from psycopg import errors

from sql.types.encodings.encoding import encoding_named
from tests.lib.cluster_process import wait_for
from tests.lib.node_process import NodeProcess
from tests.lib.servers import Serve

SAMPLES = {
    "LATIN1": "Grüße, niño", "LATIN2": "Zażółć gęślą jaźń", "LATIN3": "Ĉu ĝi", "LATIN4": "Ģērbtuve",
    "LATIN5": "İstanbul ağaç", "LATIN6": "Þórður", "LATIN7": "Ąžuolas", "LATIN8": "Ŵyn a dŵr",
    "LATIN9": "5 € œuvre", "LATIN10": "Ștefan și Țara", "ISO_8859_5": "Привет",
    "ISO_8859_6": "مرحبا",
    "ISO_8859_7": "Γειά σου", "ISO_8859_8": "שלום", "WIN866": "Привет", "WIN874": "สวัสดี",
    "WIN1250": "Příliš žluťoučký", "WIN1251": "Привет, Київ", "WIN1252": "naïve “café” – 5 €",
    "WIN1253": "Γειά σου €", "WIN1254": "İstanbul €", "WIN1255": "שלום €", "WIN1256": "مرحبا €",
    "WIN1257": "Ąžuolas €", "WIN1258": "đồng ₫".replace("ồ", "ô"), "KOI8R": "Привет",
    "KOI8U": "Київ ґанок",
    "BIG5": "中文資料庫", "EUC_CN": "中文数据库", "EUC_JP": "日本語データ", "EUC_KR": "한국어", "EUC_TW": "中文資料庫",
    "EUC_JIS_2004": "日本語か゚", "GB18030": "中文数据库 😀", "GBK": "中文数據庫", "JOHAB": "김치와 漢字", "SJIS": "日本語表示",
    "SHIFT_JIS_2004": "日本語表示か゚", "UHC": "한국어 똠방", "UTF8": "🐘 every 文字",
}  # fmt: skip
"""A text that each encoding has. Some bytes of SJIS, BIG5, GBK and others are a backslash's."""

DRIVERS_KNOW = [
    *("LATIN1", "LATIN2", "LATIN3", "LATIN4", "LATIN5", "LATIN6", "LATIN7", "LATIN8", "LATIN9"),
    *("ISO_8859_5", "ISO_8859_6", "ISO_8859_7", "ISO_8859_8", "WIN1250", "WIN1251", "WIN1252"),
    *("WIN1254", "KOI8R", "EUC_JP", "EUC_KR", "EUC_CN", "GB18030", "UTF8"),
]
"""Python's drivers know no others, or build arrays that a backslash in a character breaks."""


@pytest.fixture(scope="module")
def node(serve: Serve, tmp_path_factory: pytest.TempPathFactory) -> Iterator[NodeProcess]:
    with serve(tmp_path_factory.mktemp("encodings")) as node:
        with psycopg.connect(node.dsn(), autocommit=True) as connection:
            connection.execute("CREATE TABLE texts (encoding text PRIMARY KEY, t text)")
        yield node


def encoded(name: str, text: str) -> bytes:
    encoding = encoding_named(name)
    assert encoding is not None
    return encoding.encode(text)


def psql(node: NodeProcess, name: str, *arguments: str, script: str) -> tuple[bytes, bytes]:
    """Run a script in the client's encoding; what it prints is left so."""
    done = subprocess.run(
        ["psql", "-XqAt", "-d", node.dsn(), *arguments],
        input=encoded(name, script),
        env=os.environ | {"PGCLIENTENCODING": name},
        capture_output=True,
        check=False,
    )
    return done.stdout, done.stderr


@pytest.mark.sample(5)
@pytest.mark.parametrize("name", SAMPLES)
def test_psql_in_each_encoding(node: NodeProcess, name: str) -> None:
    text = SAMPLES[name]
    script = f"""
        INSERT INTO texts VALUES ('{name}', '{text}');
        SELECT t, length(t), t = '{text}' AS "{text}" FROM texts WHERE encoding = '{name}';
        SHOW client_encoding;
        COPY texts FROM STDIN;
copied {name}\t{text}
\\.
        COPY (SELECT t FROM texts WHERE encoding LIKE '% {name}') TO STDOUT;
        SELECT '{text}'::int;
    """
    out, errors_ = psql(node, name, script=script)
    lines = f"{text}|{len(text)}|t\n{name}\n{text}\n"
    assert out == encoded(name, lines), errors_
    assert encoded(name, f'invalid input syntax for type integer: "{text}"') in errors_
    with psycopg.connect(node.dsn()) as connection:
        query = "SELECT t FROM texts WHERE encoding IN (%s, 'copied ' || %s)"
        rows = connection.execute(query, (name, name)).fetchall()
    assert rows == [(text,), (text,)]


@pytest.mark.parametrize("binary", [False, True])
@pytest.mark.parametrize("name", DRIVERS_KNOW)
def test_parameters_and_results(node: NodeProcess, name: str, *, binary: bool) -> None:
    text = SAMPLES[name]
    with psycopg.connect(node.dsn(), client_encoding=name) as connection:
        cursor = connection.cursor(binary=binary)
        mark = "%b" if binary else "%t"
        query = f"SELECT {mark}::text, {mark}::text[], jsonb_build_object('k', {mark}::text)"
        for _ in range(7):  # Prepared by the sixth.
            cursor.execute(query, (text, [text, "plain"], text))
            assert cursor.fetchall() == [(text, [text, "plain"], {"k": text})]
        with pytest.raises(errors.UndefinedTable) as caught:
            cursor.execute(f'SELECT * FROM "{text}"')
        assert caught.value.diag.message_primary == f'relation "{text}" does not exist'


@pytest.mark.parametrize("name", DRIVERS_KNOW)
def test_asyncpg_beside_others(node: NodeProcess, name: str) -> None:
    """It writes and reads UTF-8 whatever the setting says: then only ASCII is the same."""
    text = SAMPLES[name]
    with psycopg.connect(node.dsn(), client_encoding=name, autocommit=True) as connection:
        connection.execute("INSERT INTO texts VALUES (%s, %s)", (f"shared {name}", text))

    async def read(encoding: str, value: str) -> list[str]:
        address = {"host": "127.0.0.1", "port": node.port, "user": "nodedb", "database": "nodedb"}
        connection = await asyncpg.connect(**address, server_settings={"client_encoding": encoding})
        try:
            query = "SELECT t FROM texts WHERE encoding = $1 AND t = $2 UNION ALL SELECT $2"
            return [row[0] for row in await connection.fetch(query, f"shared {name}", value)]
        finally:
            await connection.close()

    assert asyncio.run(read("UTF8", text)) == [text, text]
    assert asyncio.run(read(name, "plain")) == ["plain"]


def test_what_the_client_lacks_is_22p05(node: NodeProcess) -> None:
    with psycopg.connect(node.dsn(), client_encoding="latin1", autocommit=True) as connection:
        for query in ("SELECT chr(9731)", "SELECT ('a' || chr(9731))::int"):
            with pytest.raises(errors.UntranslatableCharacter) as caught:
                connection.execute(query)
            assert caught.value.diag.message_primary == (
                'character with byte sequence 0xe2 0x98 0x83 in encoding "UTF8" has no equivalent '
                'in encoding "LATIN1"'
            )
        assert connection.execute("SELECT 'é'").fetchone() == ("é",)


def test_a_write_whose_rows_the_client_cannot_take_is_rolled_back(node: NodeProcess) -> None:
    with psycopg.connect(node.dsn(), client_encoding="latin1", autocommit=True) as connection:
        connection.execute("CREATE TABLE returned (id int PRIMARY KEY)")
        connection.execute("INSERT INTO returned VALUES (7) RETURNING 'é'")
        for write in (
            "INSERT INTO returned VALUES (1)",
            "INSERT INTO returned VALUES (1), (2)",
            "DELETE FROM returned WHERE id = 7",
        ):
            for is_prepared in [False] * 6 + [True] * 6:  # Repeated ones may take the fast path.
                with pytest.raises(errors.UntranslatableCharacter):
                    connection.execute(f"{write} RETURNING chr(9731)", prepare=is_prepared)
        assert connection.execute("TABLE returned").fetchall() == [(7,)]


def test_a_notification_arrives_without_what_the_client_lacks(node: NodeProcess) -> None:
    with psycopg.connect(node.dsn(), client_encoding="latin1", autocommit=True) as connection:
        heard: list[str] = []
        connection.add_notify_handler(lambda notification: heard.append(notification.payload))
        connection.execute("LISTEN weather")
        connection.execute("SELECT pg_notify('weather', 'é' || chr(9731) || 'a')")
        wait_for(lambda: connection.execute("SELECT 1") and heard, 20, "notification")
        assert heard == ["é?a"]


def test_a_change_of_encoding_counts_from_the_next_message(node: NodeProcess) -> None:
    with psycopg.connect(node.dsn(), autocommit=True) as connection:
        for name in ("latin1", "utf8", "sjis", "win1252", "utf8"):
            connection.execute(f"SET client_encoding = {name}")
            sample = {"sjis": "表"}.get(name, "é")
            assert connection.execute("SELECT %s::text", (sample,)).fetchone() == (sample,)
        with connection.transaction():
            connection.execute("SET LOCAL client_encoding = latin1")
            assert connection.execute("SELECT 'é'").fetchone() == ("é",)
        assert connection.execute("SELECT '☃'").fetchone() == ("☃",)
        assert connection.execute("SHOW client_encoding").fetchone() == ("UTF8",)
