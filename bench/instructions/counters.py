"""What counts inside a node. ``toggle`` switches a counter on or off; it begins switched off."""

import importlib
import os
import sys
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from types import FrameType

_MODULE = "callgrind_requests"
_REQUESTS = {
    "start": "START_INSTRUMENTATION",
    "stop": "STOP_INSTRUMENTATION",
    "toggle": "TOGGLE_COLLECT",
    "dump": "DUMP_STATS",
}
_KEEP_THE_LOCK = ("#define PyEval_SaveThread() 0", "#define PyEval_RestoreThread(state)")
"""cffi would release the interpreter lock, which costs more than a clock reading that is left out."""


def bind_requests(folder: Path) -> None:
    """Have cffi make a module of the macros in callgrind's header, for a run in that folder."""
    import cffi  # Not under valgrind.

    binding = cffi.FFI()
    binding.cdef("".join(f"void {name}(void);" for name in _REQUESTS))
    names = [f"#define {name}() CALLGRIND_{macro}" for name, macro in _REQUESTS.items()]
    lines = ("#include <valgrind/callgrind.h>", *names, *_KEEP_THE_LOCK)
    binding.set_source(_MODULE, "\n".join(lines), extra_compile_args=["-w"])
    binding.compile(str(folder))


class Instructions:
    """Machine instructions. Until ``start`` valgrind runs several times as fast."""

    def __init__(self) -> None:
        requests = importlib.import_module(_MODULE).lib
        self.start, self.stop = requests.start, requests.stop
        self.toggle, self._dump = requests.toggle, requests.dump
        self._dump_count = 0

    def take(self) -> str:
        """Write a profile of what was counted since the last one, and return the file's name."""
        self._dump()
        self._dump_count += 1
        return f"callgrind.out.{os.getpid()}.{self._dump_count}"


class Bytecodes:
    """The interpreter's instructions by function. It sees neither compiled code nor libraries in C."""

    def __init__(self) -> None:
        self._counts: Counter[tuple[str, str]] = Counter()
        self._is_on = False
        self._dump_count = 0

    def start(self) -> None:
        sys.settrace(self._on_call)

    def stop(self) -> None:
        sys.settrace(None)

    def toggle(self) -> None:
        self._is_on = not self._is_on

    def take(self) -> str:
        """Do as ``Instructions.take``, in callgrind's format."""
        self._dump_count += 1
        name = f"bytecodes.out.{os.getpid()}.{self._dump_count}"
        with open(name, "w") as file:
            print("events: Bytecodes", file=file)
            for (path, function), count in self._counts.items():
                print(f"fl={path}\nfn={function}\n0 {count}", file=file)
            print(f"totals: {self._counts.total()}", file=file)
        self._counts.clear()
        return name

    def _on_call(self, frame: FrameType, *_: object) -> Callable[..., None] | None:
        if not self._is_on or frame.f_globals is globals():
            return None
        frame.f_trace_lines, frame.f_trace_opcodes = False, True
        counts, place = self._counts, (frame.f_code.co_filename, frame.f_code.co_qualname)

        def on_event(_frame: FrameType, event: str, _argument: object) -> None:
            counts[place] += self._is_on and event == "opcode"

        return on_event
