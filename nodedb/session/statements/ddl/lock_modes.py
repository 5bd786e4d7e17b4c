"""The modes of LOCK TABLE by their names, strongest last.

Source: PostgreSQL docs, "Table-Level Locks".
"""

from __future__ import annotations

from typing import Final

from nodedb.kv.locks.table import (
    ACCESS_EXCLUSIVE,
    ACCESS_SHARE,
    EXCLUSIVE,
    ROW_EXCLUSIVE,
    ROW_SHARE,
    SHARE,
    SHARE_ROW_EXCLUSIVE,
    SHARE_UPDATE_EXCLUSIVE,
)

LOCK_MODES: Final = {
    "access share": ACCESS_SHARE,
    "row share": ROW_SHARE,
    "row exclusive": ROW_EXCLUSIVE,
    "share update exclusive": SHARE_UPDATE_EXCLUSIVE,
    "share": SHARE,
    "share row exclusive": SHARE_ROW_EXCLUSIVE,
    "exclusive": EXCLUSIVE,
    "access exclusive": ACCESS_EXCLUSIVE,
}
