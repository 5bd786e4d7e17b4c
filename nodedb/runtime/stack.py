"""Sizes Python's recursion limit, and the stack behind it, for deeply nested statements.

Parser, binder and planner follow a statement's tree by recursion. Calls between Python functions
take no C stack, but those that go through C (``map``, generators, coroutines) do, and beyond its
end there is no exception but a crash. So the limit is only as high as the stack is large.
Python 3.14 watches the stack itself, and has to be told that it has grown.
"""

from __future__ import annotations

import ctypes
import importlib
import sys
import threading
from types import FunctionType
from typing import Final

from nodedb.runtime.system.stacks import grow_main_stack, main_stack_top

RECURSION_MAX: Final = 20_000
"""Frames; statements at the parser's ``NESTING_DEPTH_MAX`` need fewer."""
FRAME_BYTES_MAX: Final = 5 * 1024
"""C stack per frame in the worst case, a sort whose key function sorts; the usual is a tenth."""
_STACK_BYTES: Final = RECURSION_MAX * FRAME_BYTES_MAX
"""Linux keeps at least 128 MiB free below the main thread's stack, so it can grow this far."""
_FRAME_SLOTS: Final = 1 << 15


def import_in_one_block(module: str) -> None:
    """Import a module whose imports nest deeply.

    CPython keeps frames in blocks of 16 KiB, and a loop that happens to call across the end of one
    maps and unmaps the next for each call: that took a tenth of a node's start. A frame that is
    just too large for a power of two gets a block with as much space again behind it.
    """

    def load(name: str) -> None:
        importlib.import_module(name)

    FunctionType(load.__code__.replace(co_stacksize=_FRAME_SLOTS), globals())(module)


def widen() -> None:
    """Let the main thread's stack grow, and functions recurse as deeply as it then allows."""
    stack_bytes = grow_main_stack(_STACK_BYTES)
    _tell_interpreter(stack_bytes)
    sys.setrecursionlimit(max(sys.getrecursionlimit(), stack_bytes // FRAME_BYTES_MAX))


def _tell_interpreter(stack_bytes: int) -> None:
    """Move the limit at which it raises RecursionError: it has measured the stack at its start."""
    protect = getattr(ctypes.pythonapi, "PyUnstable_ThreadState_SetStackProtection", None)
    if protect is None or threading.current_thread() is not threading.main_thread():
        return
    if (top := main_stack_top()) is None:
        return
    thread_state = ctypes.pythonapi.PyThreadState_Get
    thread_state.restype = ctypes.c_void_p
    protect.argtypes = ctypes.c_void_p, ctypes.c_void_p, ctypes.c_size_t
    protect(thread_state(), top - stack_bytes, stack_bytes)
