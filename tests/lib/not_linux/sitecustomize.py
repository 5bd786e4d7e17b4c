"""Takes from Python what only Linux has, and adds the refusals of macOS that are documented.

Every interpreter with this folder on its PYTHONPATH runs this first. It is no Mac: the kernel and
the libraries in C are still those of Linux.

``F_FULLFSYNC`` is offered. If FLUSHES_FILE names a file, each flush appends a line to it: ``full``
or ``plain``, and ``file`` or ``directory``.
"""

import builtins
import ctypes
import errno
import fcntl
import io
import mmap
import os
import posix
import re
import resource
import select
import signal
import socket
import stat
import sys
import time

LINUX_ONLY = {
    (os, posix): r"fdatasync|posix_f\w+|POSIX_FADV_\w+|sched_(?!yield|get_priority)\w+"
    r"|SCHED_(BATCH|IDLE)|O_(PATH|DIRECT|TMPFILE|NOATIME|RSYNC|LARGEFILE)|memfd_create|eventfd\w*"
    r"|pidfd_open|timerfd\w+|splice|copy_file_range|pipe2|getrandom|\w+xattr|[gs]etres[ug]id"
    r"|unshare|setns|RWF_\w+|waitid",
    (socket, socket._socket): r"SO_(PEERCRED|PASSCRED|PEERSEC|MARK|PRIORITY|DOMAIN|PROTOCOL)"
    r"|TCP_(KEEPIDLE|USER_TIMEOUT|CORK|QUICKACK|DEFER_ACCEPT|INFO|CONGESTION)|SCM_CREDENTIALS"
    r"|SOCK_(CLOEXEC|NONBLOCK)|MSG_(MORE|CMSG_CLOEXEC|ERRQUEUE)|AF_(NETLINK|PACKET)",
    (select,): r"epoll|EPOLL\w+|POLLRDHUP|POLLMSG",
    (time,): r"CLOCK_(BOOTTIME|TAI)|pthread_getcpuclockid",
    (mmap,): r"MADV_(\w*HUGEPAGE|DONTFORK|DONTDUMP|REMOVE)|MAP_(POPULATE|STACK|DENYWRITE)",
    (fcntl,): r"F_([GS]ETSIG|[GS]ETPIPE_SZ|[GS]ETLEASE|NOTIFY|OFD_\w+|\w*SEAL\w*)",
    (signal,): r"SIG(RTMIN|RTMAX|PWR|STKFLT|POLL)|pidfd_send_signal|sigwaitinfo|sigtimedwait",
    (resource,): r"prlimit|RUSAGE_THREAD|RLIMIT_(NICE|RTPRIO|RTTIME|MSGQUEUE|SIGPENDING)",
}
C_FUNCTIONS = re.compile(
    r"sync_file_range|prctl|mallinfo2?|malloc_trim|mallopt|pthread_(setattr_default|getattr)_np"
    r"|fallocate|posix_f\w+|fdatasync|syncfs|sched_[gs]etaffinity|memfd_create|gnu_get_libc_version"
)
HIDDEN = re.compile(r"/(proc|sys)(/|$)")
F_FULLFSYNC = 51
_fsync, _fcntl, _fchmod, _socketpair = os.fsync, fcntl.fcntl, os.fchmod, socket.socketpair
_setrlimit, _c_function = resource.setrlimit, ctypes.CDLL.__getitem__


def _refuse(code: int, *path: object) -> None:
    raise OSError(code, os.strerror(code), *path)


def _hiding(function):
    """An audit hook would do too, but slows every call of ``id``."""

    def call(*arguments, **named):
        path = arguments[0] if arguments else None
        if isinstance(path, str | bytes | os.PathLike) and HIDDEN.match(os.fsdecode(path)):
            _refuse(errno.ENOENT, path)
        return function(*arguments, **named)

    for functions in (os.supports_dir_fd, os.supports_fd, os.supports_follow_symlinks):
        if function in functions:
            functions.add(call)
    return call


def _checking_address(method):
    def call(self, address):
        if isinstance(address, str) and (len(address.encode()) > 103 or HIDDEN.match(address)):
            _refuse(errno.ENAMETOOLONG)
        return method(self, address)

    return call


def _pair(family=socket.AF_UNIX, type=socket.SOCK_STREAM, proto=0):  # noqa: A002  the library's name
    if type == socket.SOCK_SEQPACKET:
        _refuse(errno.EPROTONOSUPPORT)
    return _socketpair(family, type, proto)


def _flush(descriptor: int, kind: str = "plain") -> None:
    if path := os.environ.get("FLUSHES_FILE"):
        is_directory = stat.S_ISDIR(os.fstat(descriptor).st_mode)
        with open(path, "a") as flushes:
            flushes.write(f"{kind} {'directory' if is_directory else 'file'}\n")
    _fsync(descriptor)


def _control(descriptor, command, *more):
    if command == F_FULLFSYNC:
        return _flush(descriptor, "full")
    return _fcntl(descriptor, command, *more)


def _change_mode(descriptor: int, mode: int) -> None:
    if stat.S_ISSOCK(os.fstat(descriptor).st_mode):
        _refuse(errno.EINVAL)
    _fchmod(descriptor, mode)


def _set_limit(kind: int, limits: tuple[int, int]) -> None:
    if kind in {resource.RLIMIT_STACK, resource.RLIMIT_DATA, resource.RLIMIT_AS}:
        raise ValueError("current limit exceeds maximum limit")
    _setrlimit(kind, limits)


def _find(library: ctypes.CDLL, name):
    if C_FUNCTIONS.fullmatch(str(name)):
        raise AttributeError(name)
    return _c_function(library, name)


def _install() -> None:
    socket.TCP_KEEPALIVE = socket.TCP_KEEPIDLE
    for modules, pattern in LINUX_ONLY.items():
        for module in modules:
            for name in list(filter(re.compile(pattern).fullmatch, vars(module))):
                delattr(module, name)
    sys.modules.pop("selectors", None)  # If ``socket`` has imported it, it has chosen epoll.
    for name in ("open", "stat", "listdir", "scandir", "readlink"):
        setattr(os, name, _hiding(getattr(os, name)))
    builtins.open = io.open = _hiding(io.open)
    for name in ("bind", "connect"):
        setattr(socket.socket, name, _checking_address(getattr(socket.socket, name)))
    os.fsync, os.fchmod, socket.socketpair = _flush, _change_mode, _pair
    fcntl.fcntl, fcntl.F_FULLFSYNC = _control, F_FULLFSYNC
    resource.setrlimit, ctypes.CDLL.__getitem__ = _set_limit, _find


if __name__ == "sitecustomize":
    _install()
