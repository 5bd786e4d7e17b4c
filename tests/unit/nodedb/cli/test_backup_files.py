"""Backups on disk: written as a server sends them, and every way in which one can be damaged."""

import hashlib
import json
import os
import stat
from pathlib import Path

import pytest

from nodedb.backup.stream import (
    End,
    Header,
    TableEnd,
    TableName,
    TableRows,
    join_rows,
    split_rows,
)
from nodedb.cli.backup.files import CHUNK_BYTES, BackupReader, BackupWriter
from nodedb.cli.failure import CommandFailed
from nodedb.cli.main import main

ROWS = [b"row %d" % number for number in range(1000)]
HEADER = Header(
    format=1,
    release="0.1.0",
    timestamp=1_700_000_000_000 << 18,
    schema_version=7,
    catalog=b"the catalog",
    databases=("nodedb",),
    tables=(TableName(20, "nodedb", "public", "t"), TableName(30, "nodedb", "public", "empty")),
)


def end_of(table_id: int, rows: list[bytes]) -> TableEnd:
    return TableEnd(table_id, len(rows), hashlib.sha256(join_rows(rows)).digest())


MESSAGES = (
    HEADER,
    TableRows(20, join_rows(ROWS[:600])),
    TableRows(20, join_rows(ROWS[600:])),
    end_of(20, ROWS),
    end_of(30, []),
    End(2),
)


@pytest.fixture
def backup(tmp_path: Path) -> Path:
    writer = BackupWriter(tmp_path / "backup")
    for message in MESSAGES:
        writer.take(message)
        assert not (tmp_path / "backup").exists(), "looks complete too early"
    writer.finish()
    return tmp_path / "backup"


def test_nobody_else_can_read_a_backup(tmp_path: Path) -> None:
    before = os.umask(0)
    try:
        writer = BackupWriter(tmp_path / "made" / "backup")
        for message in MESSAGES:
            writer.take(message)
        writer.finish()
    finally:
        os.umask(before)
    found = {path: path.stat().st_mode for path in (tmp_path / "made").rglob("*")}
    assert len(found) == 5
    assert {stat.filemode(mode) for mode in found.values()} == {"drwx------", "-rw-------"}


def test_a_whole_backup(backup: Path, capsys: pytest.CaptureFixture[str]) -> None:
    reader = BackupReader(backup)
    assert reader.faults() == []
    assert reader.manifest.taken_at == "2023-11-14T22:13:20.000Z"
    assert reader.catalog() == b"the catalog"
    assert split_rows(b"".join(reader.chunks(20))) == ROWS
    assert [path.name for path in backup.parent.iterdir()] == ["backup"]
    assert main(["backup", "verify", str(backup)]) == 0
    assert "2 tables, 1,000 rows" in capsys.readouterr().out


def fault_of(backup: Path, capsys: pytest.CaptureFixture[str]) -> str:
    """Return what ``verify`` says; ``restore`` must say the same before it looks for a server."""
    assert main(["backup", "verify", str(backup)]) == 1
    said = capsys.readouterr().err
    url = "postgresql://127.0.0.1:1/nodedb"
    assert main(["restore", "--url", url, str(backup)]) == 1
    assert capsys.readouterr().err == said
    return said


@pytest.mark.parametrize(
    ("name", "fault"),
    [
        ("manifest.json", "is no complete backup: it has no manifest.json"),
        ("catalog", "catalog is missing"),
        ("rows/20", 'rows/20 is missing (table "public"."t")'),
    ],
)
def test_a_missing_file(
    backup: Path, name: str, fault: str, capsys: pytest.CaptureFixture[str]
) -> None:
    (backup / name).unlink()
    assert fault in fault_of(backup, capsys)


@pytest.mark.parametrize("name", ["manifest.json", "catalog", "rows/20"])
def test_a_truncated_file(backup: Path, name: str, capsys: pytest.CaptureFixture[str]) -> None:
    data = (backup / name).read_bytes()
    (backup / name).write_bytes(data[:-5])
    said = fault_of(backup, capsys)
    assert f"{name} has {len(data) - 5} bytes instead of {len(data)}" in said or "damaged" in said


@pytest.mark.parametrize("name", ["manifest.json", "catalog", "rows/20"])
def test_every_flipped_bit_is_found(backup: Path, name: str) -> None:
    path = backup / name
    data = path.read_bytes()
    whole = BackupReader(backup).manifest
    for offset in range(0, len(data), max(1, len(data) // 200)):
        for bit in (1, 128):
            path.write_bytes(data[:offset] + bytes((data[offset] ^ bit,)) + data[offset + 1 :])
            try:
                reader = BackupReader(backup)
            except CommandFailed:
                continue
            # Of the manifest only the space between its words may differ.
            is_harmless = name == "manifest.json" and reader.manifest == whole
            assert is_harmless or reader.faults(), (offset, bit)


def test_a_newer_format(backup: Path, capsys: pytest.CaptureFixture[str]) -> None:
    path = backup / "manifest.json"
    content = json.loads(path.read_bytes())
    content["manifest"] = {"format": 2, "shape": "unknown"}
    path.write_text(json.dumps(content))
    assert "is a backup of format 2: a newer release wrote it" in fault_of(backup, capsys)


def test_a_newer_server(tmp_path: Path) -> None:
    writer = BackupWriter(tmp_path / "backup")
    with pytest.raises(CommandFailed, match="writes backups of format 2"):
        writer.take(Header(2, "9.0", 1, 1, b"", (), ()))


@pytest.mark.parametrize("count", range(len(MESSAGES)))
def test_what_was_interrupted_is_no_backup(tmp_path: Path, count: int) -> None:
    directory = tmp_path / "backup"
    writer = BackupWriter(directory)
    for message in MESSAGES[:count]:
        writer.take(message)
    with pytest.raises(CommandFailed, match="no complete backup"):
        writer.finish()
    with pytest.raises(CommandFailed, match="no complete backup"):
        BackupReader(directory)
    # The command was killed: the next one takes the place.
    again = BackupWriter(directory)
    for message in MESSAGES:
        again.take(message)
    again.finish()
    assert BackupReader(directory).faults() == []


def test_giving_up_leaves_nothing(tmp_path: Path) -> None:
    writer = BackupWriter(tmp_path / "backup")
    for message in MESSAGES[:2]:
        writer.take(message)
    writer.give_up()
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize(
    "wrong",
    [
        (HEADER, TableRows(30, b"")),
        (HEADER, end_of(30, [])),
        (HEADER, End(0)),
        (HEADER, TableRows(20, join_rows(ROWS)), end_of(20, ROWS[1:])),
    ],
)
def test_what_does_not_fit_is_refused(tmp_path: Path, wrong: tuple[object, ...]) -> None:
    writer = BackupWriter(tmp_path / "backup")
    with pytest.raises(CommandFailed):
        for message in wrong:
            writer.take(message)


def test_nothing_is_overwritten(backup: Path) -> None:
    with pytest.raises(CommandFailed, match="exists already"):
        BackupWriter(backup)
    strange = backup.with_name("other.incomplete")
    strange.mkdir()
    (strange / "letter").write_text("dear")
    with pytest.raises(OSError, match="not empty"):
        BackupWriter(backup.with_name("other"))
    assert (strange / "letter").read_text() == "dear"


def test_rows_longer_than_a_chunk(tmp_path: Path) -> None:
    rows = [b"a", b"b" * (2 * CHUNK_BYTES), b"c", b"d" * CHUNK_BYTES, b"e"]
    writer = BackupWriter(tmp_path / "backup")
    for message in (HEADER, TableRows(20, join_rows(rows)), end_of(20, rows), end_of(30, [])):
        writer.take(message)
    writer.take(End(2))
    writer.finish()
    reader = BackupReader(tmp_path / "backup")
    assert reader.faults() == []
    assert [row for piece in reader.chunks(20) for row in split_rows(piece)] == rows
