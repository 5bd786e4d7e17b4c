"""bloom: an index over many columns, any of which may be compared for equality.

An inverted index does that without false positives, so the sizes of signatures are only kept.

Source: PostgreSQL docs, "bloom".
"""

from typing import Final

from sql.catalog.operator_classes import AccessMethod, Option
from sql.catalog.packaging.modules import Module
from sql.indexes.scalars import ordered_class

MODULE: Final = Module("bloom")
_BITS: Final = {f"col{number}": Option(2, 1, 4095) for number in range(1, 33)}

MODULE.access_methods.append(
    AccessMethod("bloom", {"length": Option(80, 1, 4096), **_BITS}, can_multi_column=True)
)
MODULE.operator_classes += [
    ordered_class(f"{name}_ops", "bloom", name) for name in ("int4", "text")
]
