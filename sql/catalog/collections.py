"""What tells a collection from other tables: the comment on its primary key.

So it is an ordinary table to pg_dump and to PostgreSQL, and a collection again when it comes back.
"""

from __future__ import annotations

import re
from typing import Final

from sql.catalog.descriptor import Table

_MARK: Final = re.compile(r"key of a collection created at ([0-9]{1,18})")


def collection_mark(created_at: int) -> str:
    """Return the comment for a collection made at a Unix time."""
    return f"key of a collection created at {created_at}"


def collection_created_at(relation: object) -> int | None:
    """Return the Unix time at which a collection was made; None for what is none."""
    if not isinstance(relation, Table):
        return None
    keys = [index.constraint_comment for index in relation.indexes if index.primary]
    found = _MARK.fullmatch(keys[0] if keys else relation.primary_constraint_comment)
    return None if found is None else int(found[1])
