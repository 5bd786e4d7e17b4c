"""What may depend on something, or be depended on: a descriptor, or a part of one."""

from typing import NamedTuple

from sql.catalog.base import PartKind


class ObjectAddress(NamedTuple):
    """``kind`` object: ``id`` alone.

    Column, default: ``part`` is the row position. Index: its index_id. Else its OID.
    """

    kind: PartKind
    id: int
    part: int = 0


class DroppedObject(NamedTuple):
    """What a statement has dropped: named by it (``is_original``), by CASCADE, or by neither."""

    address: ObjectAddress
    is_original: bool
    is_cascaded: bool
