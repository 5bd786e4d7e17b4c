"""What stands in for the calls of Linux is durable, and never trusts more than they do."""

import ctypes
import errno
import fcntl
import os
import resource
import select
import socket
import struct
import sys
import urllib.parse
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from nodedb.cli import http_client
from nodedb.runtime import file_descriptors
from nodedb.runtime.system import files, sockets, stacks, usage
from nodedb.runtime.system.files import PortableDisk
from nodedb.server.http import admin_socket

FULL_SYNC = 51
MIB = 1 << 20
on_linux = pytest.mark.skipif(sys.platform != "linux", reason="compares with Linux")


@pytest.fixture
def file(tmp_path):
    with open(tmp_path / "file", "w+b", buffering=0) as opened:
        opened.write(b"kept")
        yield opened


@pytest.fixture
def calls(monkeypatch):
    calls = Mock()
    monkeypatch.setattr(fcntl, "F_FULLFSYNC", FULL_SYNC, raising=False)
    monkeypatch.setattr(fcntl, "fcntl", calls.fcntl)
    monkeypatch.setattr(os, "fsync", calls.fsync)
    return calls


@on_linux
def test_on_linux_nothing_stands_between_a_flush_and_the_system():
    assert files.DISK is os


@pytest.mark.parametrize("name", ["fsync", "fdatasync"])
def test_a_flush_reaches_through_the_drives_cache(calls, name):
    getattr(PortableDisk(), name)(7)
    assert calls.mock_calls == [("fcntl", (7, FULL_SYNC), {})]


def test_a_file_system_without_a_full_flush_gets_a_plain_one(calls):
    calls.fcntl.side_effect = OSError(errno.ENOTSUP, "")
    PortableDisk().fdatasync(7)
    calls.fsync.assert_called_once_with(7)


@pytest.mark.parametrize("code", [errno.EIO, errno.ENOSPC])
def test_a_failed_full_flush_is_not_covered_up(calls, code):
    calls.fcntl.side_effect = OSError(code, "lost")
    with pytest.raises(OSError, match="lost"):
        PortableDisk().fdatasync(7)
    calls.fsync.assert_not_called()


@pytest.mark.parametrize(("offset", "length"), [(0, 2), (2, MIB + 5), (100, 10)])
def test_allocating_extends_a_file_and_keeps_its_contents(file, offset, length):
    PortableDisk().posix_fallocate(file.fileno(), offset, length)
    assert os.pread(file.fileno(), 2 * MIB, 0) == b"kept".ljust(offset + length, b"\0")


def test_a_disk_that_fills_up_leaves_the_file_as_it_was(file, monkeypatch):
    def write(descriptor, data, offset, real=os.pwrite):
        if offset > MIB:
            raise OSError(errno.ENOSPC, "full")
        return real(descriptor, data, offset)

    monkeypatch.setattr(os, "pwrite", write)
    with pytest.raises(OSError, match="full"):
        PortableDisk().posix_fallocate(file.fileno(), 0, 3 * MIB)
    assert os.fstat(file.fileno()).st_size == 4


def test_what_cannot_fit_is_not_begun(file, monkeypatch):
    monkeypatch.setattr(os, "pwrite", None)
    with pytest.raises(OSError, match="No space"):
        PortableDisk().posix_fallocate(file.fileno(), 0, 1 << 60)


@pytest.mark.parametrize("flag", [getattr(select, "POLLRDHUP", 0), 0])
def test_a_peer_has_left_only_once_it_has_closed(monkeypatch, flag):
    monkeypatch.setattr(sockets, "_PEER_CLOSED", flag)
    with (
        socket.create_server(("127.0.0.1", 0)) as server,
        socket.create_connection(server.getsockname()) as peer,
        server.accept()[0] as ours,
    ):
        assert not sockets.has_peer_left(ours.fileno())
        peer.sendall(b"x")
        assert ours.recv(1, socket.MSG_PEEK)
        assert not sockets.has_peer_left(ours.fileno())
        assert ours.recv(1) == b"x"
        peer.close()
        assert not ours.recv(1)
        assert sockets.has_peer_left(ours.fileno())


@on_linux
@pytest.mark.parametrize("unknown", ["", "peer", "listeners", "both"])
def test_an_admin_socket_is_trusted_only_if_the_kernel_names_both_ends(
    tmp_path, monkeypatch, unknown
):
    if unknown in {"peer", "both"}:
        monkeypatch.delattr(socket, "SO_PEERCRED")
    if unknown in {"listeners", "both"}:
        monkeypatch.setattr(sockets, "Path", lambda *_: tmp_path / "missing")
    with admin_socket.listen(str(tmp_path)), socket.create_server(("127.0.0.1", 0)) as port:
        url = urllib.parse.urlsplit(f"http://127.0.0.1:{port.getsockname()[1]}")
        channel = http_client._operators_channel(url, admin_socket.path_in(str(tmp_path)))
        assert (channel is None) == bool(unknown)
        if channel is not None:
            channel.close()


def test_the_footprint_is_read_from_its_place_in_the_answer(monkeypatch):
    def ask(pid, flavor, info):
        assert (pid, flavor) == (os.getpid(), 0)
        info.raw = struct.pack("=16x10Q", *range(10))  # The footprint is the eighth number.
        return 0

    monkeypatch.setattr(ctypes, "CDLL", lambda _: SimpleNamespace(proc_pid_rusage=ask))
    assert usage._footprint_reader()() == 7


def test_a_stack_of_a_fixed_size_is_not_overrated(monkeypatch):
    library = Mock(
        **{"pthread_self.return_value": 1, "pthread_get_stacksize_np.return_value": 16 * MIB}
    )
    monkeypatch.setattr(ctypes, "CDLL", lambda _: library)
    assert stacks.grow_main_stack(100 * MIB) == 16 * MIB


@pytest.mark.parametrize(("soft", "limit"), [(256, 10_240), (20_000, 20_000)])
def test_descriptors_without_a_hard_limit_get_a_number(monkeypatch, soft, limit):
    def set_limit(_kind, limits):
        assert limits == (limit, resource.RLIM_INFINITY)

    monkeypatch.setattr(resource, "getrlimit", lambda _: (soft, resource.RLIM_INFINITY))
    monkeypatch.setattr(resource, "setrlimit", set_limit)
    assert file_descriptors.raise_limit() == limit
