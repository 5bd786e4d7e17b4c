"""``sparsevec``.

A datum, which is a format on disk, has the least significant byte of each number first::

    dimensions:int4 | indices:int4[], from 0 and rising | values:float4[], none of them zero
"""

from __future__ import annotations

import math
import struct
from typing import Final

from sql.errors import DataException, ProgramLimitExceeded
from sql.extensions.vector import elements as e
from sql.extensions.vector.numerics import Array, np, quietly, sortable
from sql.types.methods import Order, TypeMethods

NAME: Final = "sparsevec"
DIMENSIONS_MAX: Final = 1_000_000_000
NONZERO_MAX: Final = 16_000
_HEAD: Final = struct.Struct(">iii")
_UINT4_MAX: Final = 2**32 - 1


def dimensions(value: bytes) -> int:
    """Return the number of elements, zeros included."""
    return int.from_bytes(value[:4], "little")


def _parts(value: bytes) -> tuple[Array, Array]:
    count = len(value) // 8
    return np.frombuffer(value, "<i4", count, 4), np.frombuffer(value, "<f4", count, 4 + 4 * count)


def _made(count: int, indices: Array, values: Array) -> bytes:
    kept = values != 0
    parts = indices[kept].astype("<i4"), values[kept].astype("<f4")
    return b"".join((count.to_bytes(4, "little"), *(part.tobytes() for part in parts)))


def _check_count(count: int) -> None:
    if count > NONZERO_MAX:
        raise ProgramLimitExceeded(f"{NAME} cannot have more than {NONZERO_MAX} non-zero elements")


def _check_indices(indices: Array, count: int) -> None:
    steps = np.diff(indices, prepend=-1)
    wrong = np.flatnonzero((steps <= 0) | (indices >= count))
    if not len(wrong):
        return
    if not 0 <= indices[wrong[0]] < count:
        raise DataException(f"{NAME} index out of bounds")
    how = "be in ascending order" if steps[wrong[0]] else "not contain duplicates"
    raise DataException(f"{NAME} indices must {how}")


def of_floats(values: Array) -> bytes:
    """Return the datum with these float4 elements; raises unless they make one."""
    e.check_dimensions(len(values), NAME, DIMENSIONS_MAX)
    indices = np.flatnonzero(values)
    _check_count(len(indices))
    e.check_finite(values, NAME)
    return _made(len(values), indices, values[indices])


def floats(value: bytes) -> Array:
    """Return all elements."""
    indices, values = _parts(value)
    dense = np.zeros(dimensions(value), np.float32)
    dense[indices] = values
    return dense


def _read(text: str) -> bytes:
    _check_count(text.count(",") + 1)
    reader = e.Reader(text, NAME)
    reader.expect("{", 'Vector contents must start with "{".')
    pairs: list[tuple[int, float]] = []
    if not reader.take("}"):
        while not pairs or reader.take(","):
            index = reader.integer() - 1
            reader.expect(":")
            pairs.append((index, reader.element(may_vanish=False)))
        reader.expect("}")
    reader.expect("/", "Unexpected end of input.")
    count = reader.integer()
    reader.expect_end("Junk after closing.")
    e.check_dimensions(count, NAME, DIMENSIONS_MAX)
    pairs = sorted(pair for pair in pairs if pair[1])
    indices = np.array([index for index, _ in pairs], np.int64)
    _check_indices(indices, count)
    return _made(count, indices, np.array([value for _, value in pairs], np.float32))


def _write(value: bytes) -> str:
    indices, values = _parts(value)
    texts = e.elements_text(values).split(",")
    pairs = ",".join(map("{}:{}".format, (indices + 1).tolist(), texts))
    return f"{{{pairs}}}/{dimensions(value)}"


def _receive(data: bytes) -> bytes:
    e.check_length(data, _HEAD.size, is_all=False)
    count, nonzero, unused = _HEAD.unpack_from(data)
    e.check_dimensions(count, NAME, DIMENSIONS_MAX)
    if nonzero < 0:
        raise DataException(f"{NAME} cannot have negative number of elements")
    _check_count(nonzero)
    if nonzero > count:
        raise ProgramLimitExceeded(f"{NAME} cannot have more elements than dimensions")
    e.check_unused(unused)
    e.check_length(data, _HEAD.size + 8 * nonzero)
    indices = np.frombuffer(data, ">i4", nonzero, _HEAD.size).astype(np.int64)
    values = np.frombuffer(data, ">f4", nonzero, _HEAD.size + 4 * nonzero)
    _check_indices(indices, count)
    e.check_finite(values, NAME)
    if not values.all():
        raise DataException(f"binary representation of {NAME} cannot contain zero values")
    return _made(count, indices, values)


def _send(value: bytes) -> bytes:
    numbers = np.frombuffer(value, "<u4", offset=4).byteswap()
    return _HEAD.pack(dimensions(value), len(value) // 8, 0) + numbers.tobytes()


def _key(value: bytes) -> bytes:
    """Return bytes that compare as the vectors would with their zeros written out.

    Of two that are equal so far, the lesser has a negative element first, or ends first, or has a
    positive one last: so each element's place is a number that says so, followed by its value.
    """
    indices, values = _parts(value)
    wide = indices.astype(np.int64)
    places = np.where(values < 0, 2 * wide + 1, _UINT4_MAX - wide)
    pairs = np.column_stack((places, sortable(values))).astype(">u4")
    return pairs.tobytes() + (2 * dimensions(value)).to_bytes(4, "big")


MODIFIER: Final = e.dimensions_modifier(NAME, DIMENSIONS_MAX, dimensions)
METHODS: Final = TypeMethods(_read, _write, _receive, _send, Order(_key, _key), MODIFIER)


def _aligned(left: bytes, right: bytes) -> tuple[Array, Array]:
    """Return the elements of both where either has one."""
    if left[:4] != right[:4]:
        raise DataException(
            f"different {NAME} dimensions {dimensions(left)} and {dimensions(right)}"
        )
    parts = _parts(left), _parts(right)
    either = np.sort(np.concatenate((parts[0][0], parts[1][0])))
    # An index that both have stands twice; its second place stays zero in both.
    aligned = np.zeros((2, len(either)), np.float32)
    for row, (indices, values) in enumerate(parts):
        aligned[row, either.searchsorted(indices)] = values
    return aligned[0], aligned[1]


@quietly
def l2_squared_distance(left: bytes, right: bytes) -> float:
    """Return the sum of the differences' squares."""
    one, other = _aligned(left, right)
    difference = one - other
    return float(difference.dot(difference))


def l2_distance(left: bytes, right: bytes) -> float:
    """Return the Euclidean distance."""
    return math.sqrt(l2_squared_distance(left, right))


@quietly
def inner_product(left: bytes, right: bytes) -> float:
    """Return the sum of the products."""
    one, other = _aligned(left, right)
    return float(one.dot(other)) + 0.0


def negative_inner_product(left: bytes, right: bytes) -> float:
    """Return what is least for the most alike."""
    return -inner_product(left, right)


@quietly
def cosine_distance(left: bytes, right: bytes) -> float:
    """Return one less the cosine of their angle."""
    one, other = _aligned(left, right)
    return e.cosine_distance(float(one.dot(other)), float(one.dot(one)) * float(other.dot(other)))


@quietly
def l1_distance(left: bytes, right: bytes) -> float:
    """Return the sum of the differences' magnitudes."""
    one, other = _aligned(left, right)
    return float(np.abs(one - other).sum())


def norm(value: bytes) -> float:
    """Return the Euclidean length."""
    wide = _parts(value)[1].astype(np.float64)
    return math.sqrt(wide.dot(wide))


def normalize(value: bytes) -> bytes:
    """Return the vector of length 1 with the same direction, or zeros."""
    indices, values = _parts(value)
    scaled = values.astype(np.float64) / (norm(value) or 1.0)
    return _made(dimensions(value), indices, scaled.astype(np.float32))
