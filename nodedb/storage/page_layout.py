"""The layout of LMDB's pages, as of version 0.9 with 64-bit words."""

import struct
from typing import Final, NamedTuple

PAGE: Final = struct.Struct("<Q2xHHH")
"""Number, kind, end of the node offsets, start of the nodes."""
NODE: Final = struct.Struct("<IHH")
"""Size of the value, flags, size of the key. In a branch the first two are a page number."""
TREE: Final = struct.Struct("<IHHQQQQQ")
BRANCH: Final = 1
LEAF: Final = 2
IN_OVERFLOW: Final = 1
"""The flag of a node that has, in place of its value, the number of the value's first page."""
NO_PAGE: Final = (1 << 64) - 1
DEPTH_MAX: Final = 32


class Tree(NamedTuple):
    """LMDB's record of a B-tree. ``page_bytes`` is set only for the free list."""

    page_bytes: int
    flags: int
    depth: int
    branch_count: int
    leaf_count: int
    overflow_count: int
    entry_count: int
    root: int

    @property
    def page_count(self) -> int:
        """All its pages."""
        return self.branch_count + self.leaf_count + self.overflow_count
