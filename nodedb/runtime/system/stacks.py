"""The sizes of the main thread's stack and of new threads' stacks."""

import contextlib
import ctypes
import resource
from typing import Final

THREAD_STACK_BYTES: Final = 8 << 20


def grow_main_stack(wanted_bytes: int) -> int:
    """Return how large the main thread's stack can become, after asking for so many bytes."""
    library = ctypes.CDLL(None)
    if hasattr(library, "pthread_get_stacksize_np"):
        # macOS fixes the size when a program starts, whatever the resource limit says later.
        library.pthread_self.restype = ctypes.c_void_p
        library.pthread_get_stacksize_np.restype = ctypes.c_size_t
        fixed: int = library.pthread_get_stacksize_np(ctypes.c_void_p(library.pthread_self()))
        return min(wanted_bytes, fixed)
    soft, hard = resource.getrlimit(resource.RLIMIT_STACK)
    wanted = wanted_bytes if hard == resource.RLIM_INFINITY else min(wanted_bytes, hard)
    if soft != resource.RLIM_INFINITY and soft < wanted:
        try:
            resource.setrlimit(resource.RLIMIT_STACK, (wanted, hard))
        except (OSError, ValueError):
            return soft
    return wanted


def main_stack_top() -> int | None:
    """Return the address at which the main thread's stack begins; None if it is unknown."""
    with contextlib.suppress(OSError), open("/proc/self/maps", "rb") as mappings:
        for line in mappings:
            if line.endswith(b" [stack]\n"):
                return int(line.split()[0].partition(b"-")[2], 16)
    return None


def bound_thread_stacks() -> None:
    """Give new threads stacks of the usual size, whatever limit the process has inherited.

    glibc makes them as large as the main thread's limit, and they count against RLIMIT_DATA in
    full. A node raises that limit to 100 MB, and so passes it on to every process that it starts.
    """
    library, attributes = ctypes.CDLL(None), (ctypes.c_long * 16)()
    if hasattr(library, "pthread_setattr_default_np"):
        library.pthread_attr_init(attributes)
        library.pthread_attr_setstacksize(attributes, ctypes.c_size_t(THREAD_STACK_BYTES))
        library.pthread_setattr_default_np(attributes)
