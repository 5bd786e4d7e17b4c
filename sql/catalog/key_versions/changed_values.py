"""The letters whose keys an earlier release may have made otherwise (ADR 0134)."""

from typing import Final

LATER_CASES: Final = frozenset(
    map(
        chr,
        (
            *(0x19B, 0x264, 0x1C89, 0x1C8A, 0xA7CB, 0xA7CC, 0xA7CD, 0xA7DA, 0xA7DB, 0xA7DC),
            *range(0x10D50, 0x10D66),
            *range(0x10D70, 0x10D86),
        ),
    )
)
"""The 27 pairs of letters that Python 3.14 knows as cases of each other, and Unicode 14 not."""
