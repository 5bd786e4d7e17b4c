"""XML reads nothing outside its text, and what takes long can be cancelled."""

from __future__ import annotations

import os
from contextlib import suppress
from typing import TYPE_CHECKING, Any

import psycopg
import pytest

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from tests.lib.servers import Serve

USES = (
    "SELECT %s::text::xml::text",
    "SELECT xpath('string(/*)', xmlparse(document %s))::text",
    "SELECT t FROM xmltable('/*' PASSING xmlparse(content %s) COLUMNS t text PATH '.')",
)


@pytest.fixture(scope="module")
def connection(
    serve: Serve, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[psycopg.Connection[Any]]:
    with serve(tmp_path_factory.mktemp("xml")) as node, node.connect() as connection:
        yield connection


@pytest.mark.parametrize("use", USES)
@pytest.mark.parametrize(
    "document",
    [
        '<!DOCTYPE a [<!ENTITY e SYSTEM "{}">]><a>&e;</a>',
        '<!DOCTYPE a [<!ENTITY % p SYSTEM "{}"> %p;]><a>&e;</a>',
        '<!DOCTYPE a SYSTEM "{}"><a>&e;</a>',
        '<a xmlns:i="http://www.w3.org/2001/XInclude"><i:include href="{}" parse="text"/></a>',
    ],
)
def test_no_file_is_read(
    connection: psycopg.Connection[Any], tmp_path: Path, use: str, document: str
) -> None:
    """What is written to a pipe stays there unless somebody reads it."""
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    descriptor = os.open(pipe, os.O_RDWR | os.O_NONBLOCK)
    try:
        os.write(descriptor, b"<<<<" * 2000)
        with suppress(psycopg.errors.InvalidXmlDocument):
            connection.execute(use, (document.format(pipe.as_uri()),))
        assert len(os.read(descriptor, 10_000)) == 8000
    finally:
        os.close(descriptor)


@pytest.mark.parametrize("use", USES)
def test_expansion_and_depth_are_bounded(connection: psycopg.Connection[Any], use: str) -> None:
    entities = "".join(f'<!ENTITY e{n + 1} "{f"&e{n};" * 10}">' for n in range(8))
    for document in (
        f'<!DOCTYPE a [<!ENTITY e0 "ha">{entities}]><a>&e8;</a>',
        f'<!DOCTYPE a [<!ENTITY e "{"x" * 20_000}">]><a>{"&e;" * 20_000}</a>',
        "<a>" * 5000 + "</a>" * 5000,
    ):
        with pytest.raises((psycopg.errors.InvalidXmlDocument, psycopg.errors.InvalidXmlContent)):
            connection.execute(use, (document,))


def test_a_long_path_is_cancelled(connection: psycopg.Connection[Any]) -> None:
    document = "xmlparse(document '<a>' || repeat('<b/>', 3000) || '</a>')"
    statement = f"SELECT xpath('count(//*[count(//*[count(//*) > 1]) > 1])', {document})"
    with pytest.raises(psycopg.errors.QueryCanceled), connection.transaction():
        connection.execute("SET LOCAL statement_timeout = 500; " + statement)
    found = connection.execute(f"SELECT cardinality(xpath('//b[not(*)]', {document}))")
    assert found.fetchone() == (3000,)


def test_values_travel_in_binary(connection: psycopg.Connection[Any]) -> None:
    found = connection.execute("SELECT xml '<ü/>', '3:9:4'::pg_snapshot::text", binary=True)
    assert found.fetchone() == ("<ü/>".encode(), "3:9:4")
