"""Messages between node and Python process: ``length:4 | pickle of (kind, *values)``.

They take turns, and calls nest: either may answer a request with one of its own.

    node     check | call | iterate | begin_set | next_item | trigger | save | restore
    process  execute | prepare | open | fetch | close | begin | end | commit | rollback | notice |
             items | quote
    either   done, value | failed, report

Only plain data travel, so that no code of a function is ever run by the node.
"""

from __future__ import annotations

import io
import pickle
from decimal import Decimal
from typing import Any, Final

MESSAGE_BYTES_MAX: Final = 256 << 20
PlainMessage = tuple[Any, ...]
ValueShape = tuple[Any, ...]
"""What a Python value has to become: ``("bool",)``, ``("bytes",)``, ``("text",)``, ``("void",)``,
``("array", shape)``, or ``("row", ((name, shape), ...))``."""
ErrorReport = dict[str, Any]
"""An error or a notice, by the names of ``SqlError``'s attributes."""
REPORT_FIELDS: Final = {
    "detail": "detail",
    "hint": "hint",
    "schema_name": "schema",
    "table_name": "table",
    "column_name": "column",
    "datatype_name": "data_type",
    "constraint_name": "constraint",
    "query": "internal_query",
    "position": "internal_position",
}
"""Those names, by what plpy calls them."""


class _PlainUnpickler(pickle.Unpickler):
    def find_class(self, module: str, name: str) -> type[Decimal]:
        if (module, name) != ("decimal", "Decimal"):
            raise pickle.UnpicklingError(f"{module}.{name} is no plain data")
        return Decimal


def encode(message: PlainMessage) -> bytes:
    """Return what follows the length."""
    return pickle.dumps(message)


def decode(body: bytes | bytearray) -> PlainMessage:
    """Read what follows the length. Raises UnpicklingError."""
    message: PlainMessage = _PlainUnpickler(io.BytesIO(body)).load()
    return message
