"""Distances between bit strings."""

from sql.errors import DataException


def _numbers(left: str, right: str) -> tuple[int, int]:
    if len(left) != len(right):
        raise DataException(f"different bit lengths {len(left)} and {len(right)}")
    return int(left or "0", 2), int(right or "0", 2)


def hamming_distance(left: str, right: str) -> float:
    """Return the number of places in which they differ."""
    one, other = _numbers(left, right)
    return float((one ^ other).bit_count())


def jaccard_distance(left: str, right: str) -> float:
    """Return one less the share of set places that both have."""
    one, other = _numbers(left, right)
    both = (one & other).bit_count()
    return 1 - both / (one | other).bit_count() if both else 1.0
