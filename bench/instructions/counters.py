"""What counts inside a node. ``toggle`` switches a counter on or off; it begins switched off."""

import ctypes
import mmap
import os
import struct
import sys
from collections import Counter
from collections.abc import Callable
from types import FrameType

_DUMP, _TOGGLE, _INSTRUMENT = 0x43540000, 0x43540002, 0x43540004
"""Callgrind's client requests."""
_METH_FASTCALL = 0x80
_CODE_OFFSET, _DEFINITION_OFFSET = 64, 128


def _request(number: int) -> Callable[[], object]:
    """Return a built-in function that makes a client request of valgrind, on x86-64.

    A request is a sequence of instructions without effect, which valgrind recognises. A call through
    ctypes would cost more than the clock readings that it has to leave out.
    """
    page = mmap.mmap(-1, mmap.PAGESIZE, prot=mmap.PROT_READ | mmap.PROT_WRITE | mmap.PROT_EXEC)
    address = ctypes.addressof(ctypes.c_char.from_buffer(page))
    make_result = ctypes.cast(ctypes.pythonapi.PyBool_FromLong, ctypes.c_void_p).value
    code = [
        b"\x48\xb8" + struct.pack("Q", address),  # mov rax, the request
        *(b"\x48\xc1\xc7" + bytes([bits]) for bits in (3, 13, 61, 51)),  # rol rdi, bits
        b"\x48\x87\xdb",  # xchg rbx, rbx
        b"\x48\xb8" + struct.pack("Q", make_result),  # mov rax, PyBool_FromLong
        b"\xff\xe0",  # jmp rax
    ]
    page.write(struct.pack("Q", number))
    page.seek(_CODE_OFFSET)
    page.write(b"".join(code))
    page.seek(_DEFINITION_OFFSET)
    empty_name = address + mmap.PAGESIZE - 1
    page.write(struct.pack("PPiP", empty_name, address + _CODE_OFFSET, _METH_FASTCALL, 0))
    form = ctypes.PYFUNCTYPE(ctypes.py_object, ctypes.c_void_p, ctypes.py_object, ctypes.c_void_p)
    return form(("PyCFunction_NewEx", ctypes.pythonapi))(address + _DEFINITION_OFFSET, page, None)


class Instructions:
    """Machine instructions. Until ``start`` valgrind runs several times as fast."""

    def __init__(self) -> None:
        self.start, self.toggle, self._dump = map(_request, (_INSTRUMENT, _TOGGLE, _DUMP))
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
