"""What the vector types share of numpy."""

from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

__all__ = ["Array", "np", "quietly", "sortable"]

Array = NDArray[Any]
quietly: Final = np.errstate(all="ignore")
"""Decorates what may overflow: the result is looked at, or is infinite in pgvector too."""


def sortable(values: Array) -> Array:
    """Return unsigned numbers, most significant byte first, that sort as these floats do."""
    size = values.itemsize
    # Adding zero turns minus zero into the zero that it is equal to.
    bits = (values + values.dtype.type(0)).view(f"<u{size}")
    sign = bits.dtype.type(1 << (8 * size - 1))
    flipped: Array = np.where(bits & sign, ~bits, bits | sign)
    return flipped.astype(f">u{size}")
