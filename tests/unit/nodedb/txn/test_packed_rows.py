"""Compressed values: the same answers as from plain rows, in less space, and no work for nothing."""

from __future__ import annotations

import json
import weakref
from contextlib import contextmanager
from random import Random
from typing import TYPE_CHECKING, Any

import pytest

from nodedb.kv.keys import HEADER_BYTES, is_row_key
from nodedb.storage.codecs import compression, packed_rows
from nodedb.storage.codecs.long_values import CHUNK_BYTES
from nodedb.storage.codecs.packed_rows import GROWTH_MAX, PACKED_TAG, packed, plain_bytes, unpacked
from nodedb.storage.codecs.stamps import stamped, unstamped, xmin_and_serial
from nodedb.storage.row_codec import encode_stored, row_codec
from nodedb.txn.encoding import table_codec
from nodedb.txn.rows.writes.long_writes import references_in
from sql.types.catalog import INT4
from tests.lib.documents import order_document
from tests.lib.long_values_script import SCRIPT
from tests.unit.nodedb.session.session_world import Sessions, User
from tests.unit.nodedb.txn.test_long_values import answer_of, chunks_of, values_inside

if TYPE_CHECKING:
    from collections.abc import Iterator

DOCUMENT = order_document(50_000)
TABLE = "CREATE TABLE t (id int PRIMARY KEY, n int, doc jsonb, later int)"


def stored_rows(sessions: Sessions) -> dict[bytes, bytes]:
    items = sessions.node.group.rows.scan(b"", None, 1 << 30)
    return {key: value for key, value in items if is_row_key(key) and value[HEADER_BYTES:]}


def only_row(sessions: Sessions) -> bytes:
    (value,) = stored_rows(sessions).values()
    return value[HEADER_BYTES:]


@contextmanager
def plain_rows() -> Iterator[None]:
    """Write rows unpacked, as the stores of the releases before 0.6.0 have them."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(table_codec, "packed", lambda plain, _uncompressed: plain)
        yield


@pytest.fixture
def user() -> User:
    user = Sessions().user()
    user.run(f"{TABLE}; INSERT INTO t VALUES (1, 0, '{DOCUMENT}', 7)")
    return user


@pytest.fixture
def calls(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The calls of Zstandard for values inside rows, none of which has been seen before."""
    made: list[str] = []

    def note(name: str) -> None:
        call = getattr(compression, name)
        monkeypatch.setattr(packed_rows, name, lambda *given: made.append(name) or call(*given))

    note("compress")
    note("decompress")
    monkeypatch.setattr(packed_rows, "_recent", type(packed_rows._recent)())
    return made


@pytest.mark.parametrize("width", [1, 14, 15, 16, 300])
@pytest.mark.parametrize(
    "value",
    ["é" * 5000, "x" * 70_000, b"ab" * 5000, Random(1).randbytes(9000), [[1, None] * 5000, [2]]],
    ids=["text", "one letter", "bytes", "noise", "array"],
)
def test_unpacking_gives_the_plain_row_byte_for_byte(value: Any, width: int) -> None:
    plain = encode_stored((*range(width - 1), value))
    row = packed(plain)
    assert row[0] == PACKED_TAG
    assert len(plain) / GROWTH_MAX <= len(row) <= len(plain) + 4
    assert len(plain) <= plain_bytes(row) <= len(plain) + len(row)
    assert unpacked(row) == plain
    assert unstamped(stamped(row, 9)) == unstamped(stamped(stamped(row, 8), 9, 7)) == row
    assert unpacked(stamped(row, 9)) == stamped(plain, 9)


@pytest.mark.thorough
def test_the_answers_are_those_of_plain_rows() -> None:
    """The script of values outside their rows runs with values that stay inside."""
    plain, ours = Sessions(), Sessions()
    expected, user = plain.user(), ours.user()
    with values_inside():
        for text in SCRIPT:
            answer = answer_of(user, text)
            with plain_rows():
                assert answer == answer_of(expected, text), text
    assert all(value[HEADER_BYTES] != PACKED_TAG for value in stored_rows(plain).values())
    assert any(value[HEADER_BYTES] == PACKED_TAG for value in stored_rows(ours).values())


@pytest.mark.parametrize(
    ("kind", "value"),
    [
        ("varchar", "repeat('ä€😀', 3000)"),
        ("bytea", "repeat('ab', 5000)::bytea"),
        ("numeric", "repeat('12', 5000)::numeric"),
        ("numeric[]", "array_fill(1.50, ARRAY[3000])"),
        ("pair", "ROW(1.0, repeat('x', 9000))::pair"),
        (
            "tsvector",
            "(SELECT string_agg('word' || g, ' ')::tsvector FROM generate_series(1, 2000) g)",
        ),
    ],
)
def test_a_value_of_any_type_comes_back_by_every_decoder(kind: str, value: str) -> None:
    user = Sessions().user()
    user.run(
        f"CREATE TYPE pair AS (a numeric, b text); CREATE TABLE t (id int PRIMARY KEY, v {kind})"
    )
    user.run(f"INSERT INTO t VALUES (1, {value})")
    row = only_row(user.sessions)
    assert len(row) < len(unpacked(row)) * 0.8
    ((expected,),) = user.run(f"SELECT ({value})::text")
    for columns in ("v::text", "v::text", "coalesce(added, v::text)"):
        for condition in ("id = 1", "true"):
            assert user.run(f"SELECT {columns} FROM t WHERE {condition}") == [(expected,)]
        user.run("ALTER TABLE t ADD IF NOT EXISTS added text")


def test_a_document_takes_a_quarter_of_its_text(user: User) -> None:
    assert len(only_row(user.sessions)) < len(DOCUMENT) / 4
    ((text,),) = user.run("SELECT doc FROM t")
    assert json.loads(text) == json.loads(DOCUMENT)


@pytest.mark.parametrize(
    "text",
    [
        "UPDATE t SET n = 1",
        "UPDATE t SET n = 1 WHERE id = 1",
        "DELETE FROM t RETURNING id",
        "INSERT INTO t SELECT g, 0, doc FROM t, generate_series(2, 40) g",
        "CREATE TABLE u AS TABLE t",
        "ALTER TABLE t ALTER n TYPE bigint USING n + 1",
    ],
)
def test_plain_rows_are_packed_when_they_are_written_again(text: str) -> None:
    sessions = Sessions()
    user = sessions.user()
    with plain_rows():
        user.run(f"{TABLE}; INSERT INTO t VALUES (1, 0, '{DOCUMENT}', 7)")
    before = stored_rows(sessions)
    user.run(text)
    for key, value in stored_rows(sessions).items():
        assert (value[HEADER_BYTES] == PACKED_TAG) == (before.get(key) != value)


@pytest.mark.parametrize("storage", ["EXTERNAL", "PLAIN", "MAIN", "EXTENDED"])
def test_the_storage_of_a_column_can_forbid_compression(storage: str) -> None:
    sessions = Sessions()
    sessions.user().run(
        f"CREATE TABLE t (a text, b text); ALTER TABLE t ALTER a SET STORAGE {storage},"
        f" ALTER b SET STORAGE {storage}; INSERT INTO t SELECT repeat('a', 9000), repeat('b', 300000)"
    )
    is_forbidden = storage in ("EXTERNAL", "PLAIN")
    assert (len(only_row(sessions)) > 9000) == is_forbidden
    assert (len(chunks_of(sessions.node.group)) > 1) == is_forbidden


@pytest.mark.parametrize(
    "text",
    [
        "SELECT n, later FROM t",
        "SELECT n, later FROM t WHERE id = 1",
        "SELECT n, later FROM t WHERE id = 1 AND later > 0",
        "SELECT n, later FROM t WHERE id IN (1, 2)",
    ],
)
def test_a_value_that_is_not_wanted_stays_compressed(
    user: User, calls: list[str], text: str
) -> None:
    assert user.run(text) == [(0, 7)]
    user.prepare(text)
    for _ in range(3):
        assert user.execute() == [(0, 7)]
    assert not calls
    assert user.run("SELECT n FROM t WHERE id = 1 AND doc ->> 'kind' = 'order'") == [(0,)]
    assert calls == ["decompress"]


@pytest.mark.parametrize("condition", ["id = 1", "true"])
def test_an_update_of_another_column_compresses_nothing(
    user: User, calls: list[str], condition: str
) -> None:
    for _ in range(3):
        user.run(f"UPDATE t SET n = n + 1 WHERE {condition}")
    assert calls == ["decompress"]


@pytest.mark.parametrize("place", [0, 3, 5, 9, 100, 5000, -1])
def test_a_damaged_value_is_reported_to_those_who_read_it(user: User, place: int) -> None:
    """The damage has come before the engine's checksum was computed."""
    ((key, value),) = stored_rows(user.sessions).items()
    frame_at = value.index(b"\x28\xb5\x2f\xfd") - 4
    damaged = bytearray(value)
    damaged[frame_at + place if place >= 0 else len(value) - 2] ^= 0x10
    user.sessions.node.group.rows.put(key, bytes(damaged))
    for condition in ("id = 1", "true"):
        failure = user.fails(f"SELECT doc FROM t WHERE {condition}")
        assert failure == "XX001 a compressed value is damaged"
        assert user.run(f"SELECT n, later FROM t WHERE {condition}") == [(0, 7)]


# Values outside their rows


@pytest.fixture
def large() -> User:
    user = Sessions().user()
    members = {f"m{number}": json.loads(order_document(9000, number)) for number in range(40)}
    user.run(f"{TABLE}; INSERT INTO t VALUES (1, 0, '{json.dumps(members)}', 7)")
    return user


def test_each_member_of_a_compressed_document_is_found(large: User) -> None:
    (reference,) = references_in(only_row(large.sessions)).values()
    assert reference.chunk_count * CHUNK_BYTES < reference.byte_count / 4
    whole = json.loads(large.run("SELECT doc FROM t")[0][0])
    large.prepare("SELECT doc -> $1 FROM t")
    for key, member in whole.items():
        assert json.loads(large.execute(key)[0][0]) == member
    assert len(whole) == 40


@pytest.mark.parametrize("place", [0, 3, 4, 2000])
def test_a_damaged_block_is_reported(large: User, place: int) -> None:
    rows = large.sessions.node.group.rows
    key = min(chunks_of(large.sessions.node.group))
    damaged = bytearray(rows.get(key))
    damaged[HEADER_BYTES + place] ^= 0x10
    rows.put(key, bytes(damaged))
    for wanted in ("doc", "doc -> 'm0'"):
        assert large.fails(f"SELECT {wanted} FROM t") == "XX001 a compressed value is damaged"
    assert large.run("SELECT doc #>> '{m39,number}' FROM t") == [("39",)]


@pytest.mark.parametrize(
    ("stored", "serial"),
    [("9207d702c1fe584d00000009", None), ("9207d802c1fe584d000000000000000500000009", 5)],
    ids=["short", "long"],
)
def test_the_bytes_of_a_stamp_are_a_format(stored, serial):
    assert stamped(b"\x91\x07", 9, serial).hex() == stored
    assert xmin_and_serial(1, bytes.fromhex(stored)) == (9, serial or 9)


def test_a_batch_decoder_is_freed_without_a_garbage_collection():
    decode = row_codec([INT4], [None]).batch_decoder(frozenset((0,)))
    assert decode([stamped(b"\x91\x07", 9)], 0) == [(7,)]
    left = weakref.ref(decode)
    del decode
    assert left() is None
