"""What may depend on something, or be depended on: a descriptor, or a part of a table."""

from typing import Literal, NamedTuple

PartKind = Literal["object", "column", "default", "constraint", "index"]


class ObjectAddress(NamedTuple):
    """``kind`` object: ``id`` alone.

    Column, default: ``part`` is the row position. constraint: its OID. index: index_id.
    """

    kind: PartKind
    id: int
    part: int = 0
