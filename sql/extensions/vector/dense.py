"""``vector`` and ``halfvec``.

A datum is its elements as float4 or float2, the least significant byte first, and nothing else:
that is a format on disk. Sums of products are float4, as in pgvector; their last digit depends on
the order of adding, there too.
"""

from __future__ import annotations

import math
import operator
import re
import struct
from typing import TYPE_CHECKING, Final

import msgspec

from sql.errors import DataException, InternalError, NumericValueOutOfRange
from sql.extensions.vector import elements as e
from sql.extensions.vector.numerics import Array, np, quietly, sortable
from sql.types.array import ArrayValue
from sql.types.methods import Order, TypeMethods, bytes_key
from sql.types.scalar_text import float4_out

if TYPE_CHECKING:
    from collections.abc import Callable

DIMENSIONS_MAX: Final = 16_000
_TEXT_LENGTH_MAX: Final = 1 << 20
"""A longer text is not given to the JSON decoder, which nothing interrupts."""
_MINUS_ZERO: Final = re.compile(r"-0(?![.0-9])").search
_HEAD: Final = struct.Struct(">hh")
_decode_numbers: Final = msgspec.json.Decoder(list[float]).decode


class DenseType:
    """One of the two, with its functions."""

    def __init__(self, name: str, size: int, magnitude_max: float) -> None:
        """``size`` is an element's, in bytes; from ``magnitude_max`` on numbers are too large."""
        self.name = name
        self._size = size
        self._element = np.dtype(f"<f{size}")
        self._magnitude_max = magnitude_max
        self.modifier = e.dimensions_modifier(name, DIMENSIONS_MAX, self.dimensions)
        order = Order(self._sort_key, lambda value: bytes_key(self._sort_key(value)))
        self.methods: TypeMethods = TypeMethods(
            self._read, self._write, self._receive, self._send, order, self.modifier
        )

    def dimensions(self, value: bytes) -> int:
        """Return the number of elements."""
        return len(value) // self._size

    def floats(self, value: bytes) -> Array:
        """Return the elements as float4."""
        values = np.frombuffer(value, self._element)
        return values if self._size == 4 else values.astype(np.float32)

    @quietly
    def of_floats(self, values: Array) -> bytes:
        """Return the datum with some float4 elements; raises unless they make one."""
        e.check_dimensions(len(values), self.name, DIMENSIONS_MAX)
        rounded = values.astype(self._element, copy=False)
        if not np.isfinite(rounded).all():
            if len(beyond := values[np.isinf(rounded) & np.isfinite(values)]):
                raise e.out_of_range(float4_out(float(beyond[0])), self.name)
            e.check_finite(rounded, self.name)
        return rounded.tobytes()

    @quietly
    def _read(self, text: str) -> bytes:
        """Most texts are JSON, whose decoder is quick; it loses the sign of ``-0``."""
        try:
            numbers = _decode_numbers(text) if len(text) <= _TEXT_LENGTH_MAX else []
        except msgspec.DecodeError:
            numbers = []
        if 0 < len(numbers) <= DIMENSIONS_MAX and not (0.0 in numbers and _MINUS_ZERO(text)):
            values = np.array(numbers, np.float32).astype(self._element, copy=False)
            if np.isfinite(values).all():
                return values.tobytes()
        return self.of_floats(np.array(self._read_numbers(text), np.float32))

    def _read_numbers(self, text: str) -> list[float]:
        reader = e.Reader(text, self.name)
        reader.expect("[", 'Vector contents must start with "[".')
        if reader.take("]"):
            return []
        numbers: list[float] = []
        while not numbers or reader.take(","):
            e.check_dimensions(len(numbers) + 1, self.name, DIMENSIONS_MAX)
            numbers.append(reader.element(magnitude_max=self._magnitude_max))
        reader.expect("]")
        reader.expect_end("Junk after closing right brace.")
        return numbers

    def _write(self, value: bytes) -> str:
        return f"[{e.elements_text(self.floats(value))}]"

    def _receive(self, data: bytes) -> bytes:
        e.check_length(data, _HEAD.size, is_all=False)
        count, unused = _HEAD.unpack_from(data)
        e.check_dimensions(count, self.name, DIMENSIONS_MAX)
        e.check_unused(unused)
        e.check_length(data, _HEAD.size + count * self._size)
        values = np.frombuffer(data, self._element, offset=_HEAD.size).byteswap()
        e.check_finite(values, self.name)
        return values.tobytes()

    def _send(self, value: bytes) -> bytes:
        values = np.frombuffer(value, self._element)
        return _HEAD.pack(len(values), 0) + values.byteswap().tobytes()

    def _sort_key(self, value: bytes) -> bytes:
        return sortable(np.frombuffer(value, self._element)).tobytes()

    def _pair(self, left: bytes, right: bytes) -> tuple[Array, Array]:
        if len(left) != len(right):
            counts = f"{self.dimensions(left)} and {self.dimensions(right)}"
            raise DataException(f"different {self.name} dimensions {counts}")
        if self._size == 4:
            return np.frombuffer(left, self._element), np.frombuffer(right, self._element)
        return self.floats(left), self.floats(right)

    @quietly
    def l2_squared_distance(self, left: bytes, right: bytes) -> float:
        """Return the sum of the differences' squares."""
        one, other = self._pair(left, right)
        difference = one - other
        return float(difference.dot(difference))

    def l2_distance(self, left: bytes, right: bytes) -> float:
        """Return the Euclidean distance."""
        return math.sqrt(self.l2_squared_distance(left, right))

    @quietly
    def inner_product(self, left: bytes, right: bytes) -> float:
        """Return the sum of the products."""
        one, other = self._pair(left, right)
        return float(one.dot(other)) + 0.0

    def negative_inner_product(self, left: bytes, right: bytes) -> float:
        """Return what is least for the most alike."""
        return -self.inner_product(left, right)

    @quietly
    def cosine_distance(self, left: bytes, right: bytes) -> float:
        """Return one less the cosine of their angle."""
        one, other = self._pair(left, right)
        squares = float(one.dot(one)) * float(other.dot(other))
        return e.cosine_distance(float(one.dot(other)), squares)

    def spherical_distance(self, left: bytes, right: bytes) -> float:
        """Return the angle between two vectors of length 1, in half turns."""
        return math.acos(max(min(self.inner_product(left, right), 1.0), -1.0)) / math.pi

    @quietly
    def l1_distance(self, left: bytes, right: bytes) -> float:
        """Return the sum of the differences' magnitudes."""
        one, other = self._pair(left, right)
        return float(np.add.reduce(np.abs(one - other)))

    def norm(self, value: bytes) -> float:
        """Return the Euclidean length."""
        wide = self.floats(value).astype(np.float64)
        return math.sqrt(wide.dot(wide))

    def normalize(self, value: bytes) -> bytes:
        """Return the vector of length 1 with the same direction, or zeros."""
        if not (norm := self.norm(value)):
            return bytes(len(value))
        return self.of_floats((self.floats(value).astype(np.float64) / norm).astype(np.float32))

    def binary_quantize(self, value: bytes) -> str:
        """Return bits that tell which elements are positive."""
        digits: Array = (self.floats(value) > 0).view(np.uint8) + ord("0")
        return digits.tobytes().decode()

    def subvector(self, value: bytes, start: int, count: int) -> bytes:
        """Return some elements, counted from 1 as in ``substring``."""
        first, end = max(start - 1, 0), max(start - 1 + count, 0)
        part = value[first * self._size : end * self._size]
        e.check_dimensions(self.dimensions(part), self.name, DIMENSIONS_MAX)
        return part

    def concat(self, left: bytes, right: bytes) -> bytes:
        """Return the elements of both."""
        e.check_dimensions(self.dimensions(left + right), self.name, DIMENSIONS_MAX)
        return left + right

    def elementwise(
        self, apply: Callable[[Array, Array], Array]
    ) -> Callable[[bytes, bytes], bytes]:
        """Return the function of an arithmetic operator."""

        @quietly
        def compute(left: bytes, right: bytes) -> bytes:
            one, other = self._pair(left, right)
            result = apply(one, other).astype(self._element, copy=False)
            wrong = np.isinf(result)
            if apply is operator.mul:
                wrong |= (result == 0) & (one != 0) & (other != 0)
            if wrong.any():
                how = "overflow" if result[wrong.argmax()] else "underflow"
                raise NumericValueOutOfRange(f"value out of range: {how}")
            return result.tobytes()

        return compute

    def accumulate(self, state: ArrayValue, value: bytes) -> ArrayValue:
        """Add a vector to the state of ``avg``: a count, then the sums."""
        more = (1.0, *self.floats(value).tolist())
        return _added(_checked(state, f"{self.name}_accum"), more)

    @quietly
    def average(self, state: ArrayValue) -> bytes | None:
        """Finish ``avg``."""
        count, *sums = _checked(state, f"{self.name}_avg")
        return self.of_floats((np.array(sums) / count).astype(np.float32)) if count else None


def combine(left: ArrayValue, right: ArrayValue) -> ArrayValue:
    """Join two states of ``avg``."""
    one, other = _checked(left, "vector_combine"), _checked(right, "vector_combine")
    return _added(one, other) if other[0] else left


def _checked(state: ArrayValue, function: str) -> tuple[float, ...]:
    if len(state.dims) != 1 or None in state.elements:
        raise InternalError(f"{function}: expected state array")
    return state.elements


def _added(state: tuple[float, ...], more: tuple[float, ...]) -> ArrayValue:
    if len(state) == 1:
        return ArrayValue((state[0] + more[0], *more[1:]))
    if len(state) != len(more):
        raise DataException(f"expected {len(state) - 1} dimensions, not {len(more) - 1}")
    sums = tuple(map(operator.add, state, more))
    if math.inf in sums or -math.inf in sums:
        raise NumericValueOutOfRange("value out of range: overflow")
    return ArrayValue(sums)


VECTOR: Final = DenseType("vector", 4, math.inf)
HALFVEC: Final = DenseType("halfvec", 2, 65520.0)
