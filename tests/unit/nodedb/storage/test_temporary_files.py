"""A temporary file is charged to its session and its node, and gives all of it back."""

import errno
import os
from contextlib import closing
from types import SimpleNamespace

import pytest

from nodedb.storage.files.temporary_files import SessionFiles, TemporaryFiles
from sql.errors import ConfigurationLimitExceeded, SqlError


@pytest.fixture
def session(tmp_path):
    counts = SimpleNamespace(temporary_files=0, temporary_bytes=0)
    limits = SimpleNamespace(temporary_bytes_max=10)
    return SessionFiles(TemporaryFiles(tmp_path, 0, 1), limits, counts)


def test_a_refused_write_is_not_charged(session):
    file = session.open()
    first = file.write(b"abcdef")
    with pytest.raises(ConfigurationLimitExceeded):
        file.write(b"ghijk")
    second = file.write(b"ghij")
    assert (file.read(*first), file.read(*second)) == (b"abcdef", b"ghij")
    assert session.used_bytes == session.files.used_bytes == 10
    file.close()
    file.close()
    assert session.used_bytes == session.files.used_bytes == 0
    assert (session.counts.temporary_files, session.counts.temporary_bytes) == (1, 10)


def test_freed_neighbours_take_a_longer_write(session):
    file = session.open()
    first, second, third = map(file.write, (b"abc", b"def", b"ghij"))
    file.free([first, second])
    longer = file.write(b"12345")
    assert (file.read(*longer), file.read(*third), file.size) == (b"12345", b"ghij", 10)
    file.close()


@pytest.mark.parametrize(
    ("call", "number", "sqlstate", "what"),
    [
        ("open", errno.EMFILE, "53000", "create"),
        ("write", errno.ENOSPC, "53100", "write to"),
        ("pread", errno.EIO, "58030", "read"),
    ],
)
def test_what_the_system_refuses_is_an_error_for_the_client(
    session, monkeypatch, call, number, sqlstate, what
):
    def refuse(*_):
        raise OSError(number, os.strerror(number))

    def write_and_read():
        with closing(session.open()) as file:
            file.read(*file.write(b"abc"))

    with monkeypatch.context() as patch:
        patch.setattr(os, call, refuse)
        with pytest.raises(SqlError) as raised:
            write_and_read()
    assert raised.value.sqlstate == sqlstate
    assert raised.value.message == f"could not {what} a temporary file: {os.strerror(number)}"
    assert session.used_bytes == session.files.used_bytes == 0
