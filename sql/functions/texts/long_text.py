"""Long texts are made a step at a time, so that others may run in between.

Python makes a string in one call, and for 200 MB that takes a fifth of a second, most of it in page
faults. Only its C interface allocates a string first and fills it later.

Source: Python docs, "Unicode Objects and Codecs", ``PyUnicode_New``.
"""

import codecs
import ctypes
import mmap
from collections.abc import Iterator
from io import BytesIO
from types import TracebackType
from typing import Final, Self

from sql.functions.long_calls import offer_pause
from sql.types.scalar_text import invalid_utf8

AT_ONCE_LENGTH: Final = 8 << 20
"""So many characters, or bytes, are copied in one call."""
STEP_LENGTH: Final = 2 << 20
_ASCII, _LATIN1, _BASIC_PLANE, _ANY = 0x7F, 0xFF, 0xFFFF, 0x10FFFF
_Size, _Address = ctypes.c_ssize_t, ctypes.c_void_p
# By its address, for a string may be changed only while nothing else refers to it.
_allocate: Final = ctypes.PYFUNCTYPE(_Address, _Size, ctypes.c_uint32)(
    ("PyUnicode_New", ctypes.pythonapi)
)
_copy: Final = ctypes.PYFUNCTYPE(_Size, _Address, _Size, ctypes.py_object, _Size, _Size)(
    ("PyUnicode_CopyCharacters", ctypes.pythonapi)
)
_release: Final = ctypes.PYFUNCTYPE(None, _Address)(("Py_DecRef", ctypes.pythonapi))
_HUGE_PAGES: Final[int | None] = getattr(mmap, "MADV_HUGEPAGE", None)


def _ask_for_huge_pages(address: int, byte_count: int) -> None:
    """Freeing 200 MB of small pages takes 20 ms that nothing interrupts; a refusal does no harm."""
    if _HUGE_PAGES is not None and byte_count > AT_ONCE_LENGTH:
        skipped = -address % mmap.PAGESIZE
        start, length = _Address(address + skipped), _Size(byte_count - skipped - mmap.PAGESIZE)
        ctypes.CDLL(None).madvise(start, length, _HUGE_PAGES)


def widest_in(text: str) -> int:
    """Return the highest code point of the narrowest form of string that can hold a text."""
    if text.isascii():
        return _ASCII
    if len(text.encode("latin-1", "ignore")) == len(text):
        return _LATIN1
    return _BASIC_PLANE if len(text.encode("utf-16-le", "surrogatepass")) == 2 * len(text) else _ANY


class TextBuilder:
    """A context in which a string of known length and ``widest_in`` is filled, part after part."""

    __slots__ = ("_address", "_filled", "_length", "_seen", "_widest")

    def __init__(self, length: int, widest: int) -> None:
        self._length, self._widest = length, widest
        self._filled, self._seen = 0, _ASCII
        self._address = 0

    def __enter__(self) -> Self:
        """Allocate the string, whose pages are not touched yet."""
        self._address = _allocate(self._length, self._widest)
        width = 1 if self._widest <= _LATIN1 else 2 if self._widest == _BASIC_PLANE else 4
        _ask_for_huge_pages(self._address, self._length * width)
        return self

    def __exit__(
        self,
        _kind: type[BaseException] | None,
        _error: BaseException | None,
        _traceback: TracebackType | None,
    ) -> None:
        """Let go of it."""
        address, self._address = self._address, 0
        _release(address)

    def add(self, part: str) -> None:
        """Append a part. Raises ValueError for one that does not fit."""
        if self._seen < _ANY:
            self._seen = max(self._seen, widest_in(part))
        if (
            not self._address
            or self._seen > self._widest
            or len(part) > self._length - self._filled
        ):
            raise ValueError("a part does not fit into its text")
        self._filled += _copy(self._address, self._filled, part, 0, len(part))

    def text(self) -> str:
        """Return the string. Raises ValueError unless the parts were what was announced."""
        # A string in a wider form than it needs would not equal its like.
        if not self._address or (self._filled, self._seen) != (self._length, self._widest):
            raise ValueError("the parts do not make up their text")
        made: str = ctypes.cast(self._address, ctypes.py_object).value
        return made


def concatenated(left: str, right: str) -> str:
    """Return ``left + right``."""
    if len(left) + len(right) <= AT_ONCE_LENGTH:
        return left + right
    widest = max(_widest_in_long(left), _widest_in_long(right))
    with TextBuilder(len(left) + len(right), widest) as builder:
        for text in (left, right):
            for part in _steps(text):
                builder.add(part)
        return builder.text()


def repeated(text: str, count: int) -> str:
    """Return ``text * count``."""
    if len(text) * count <= AT_ONCE_LENGTH:
        return text * count
    together = max(STEP_LENGTH // len(text), 1)
    run = text * together
    with TextBuilder(len(text) * count, _widest_in_long(text)) as builder:
        for done in range(0, count, together):
            for part in _steps(run if done + together <= count else text * (count - done)):
                builder.add(part)
        return builder.text()


def decoded(data: memoryview) -> str:
    """Do as ``sql.types.scalar_text.decode_utf8``: raises 22021 where that does."""
    length, widest = 0, _ASCII
    for part in _decoded_steps(data):
        length, widest = length + len(part), max(widest, widest_in(part))
    with TextBuilder(length, widest) as builder:
        for part in _decoded_steps(data):
            builder.add(part)
        return builder.text()


def copied(data: memoryview) -> bytes:
    """Return ``bytes(data)``."""
    whole = bytes_builder(len(data))
    for start in range(0, len(data), STEP_LENGTH):
        whole.write(data[start : start + STEP_LENGTH])
        offer_pause()
    return whole.getvalue()


def bytes_builder(length: int) -> BytesIO:
    """Return what takes so many bytes without growing; ``getvalue`` then copies nothing."""
    zeros = bytes(length)
    _ask_for_huge_pages(id(zeros), length)
    return BytesIO(zeros)


def _widest_in_long(text: str) -> int:
    return _ASCII if text.isascii() else max(map(widest_in, _steps(text)))


def _steps(text: str) -> Iterator[str]:
    for start in range(0, len(text), STEP_LENGTH):
        yield text[start : start + STEP_LENGTH]
        offer_pause()


def _decoded_steps(data: memoryview) -> Iterator[str]:
    start = 0
    while start < len(data):
        end = start + STEP_LENGTH
        try:
            part, used = codecs.utf_8_decode(data[start:end], "strict", end >= len(data))
        except UnicodeDecodeError as error:
            raise invalid_utf8(bytes(data[start + error.start :][:4]), 0) from None
        if "\0" in part:
            raise invalid_utf8(b"\0", 0)
        yield part
        start += used
        offer_pause()
