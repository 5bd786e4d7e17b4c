"""In PostgreSQL 18 a multirange type has the owner and the privileges of its range type.

Here a change is made to both, so that the sessions of either version find the same rights.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.catalog.descriptors.user_types import Multirange, Range
from sql.versions import Change

if TYPE_CHECKING:
    from sql.catalog.descriptor import AnyDescriptor
    from sql.ddl.environment import DdlCatalog


def follows_its_range(env: DdlCatalog, descriptor: AnyDescriptor) -> bool:
    """Tell whether an object is a multirange whose rights the session cannot change directly."""
    return (
        isinstance(descriptor, Multirange)
        and Change.MULTIRANGE_RIGHTS in env.catalog.postgres.changes
    )


def with_multirange(env: DdlCatalog, descriptor: AnyDescriptor) -> list[AnyDescriptor]:
    """Return an object and the multirange that follows it, unless that has another owner."""
    found = (
        env.overlay.snapshot.get(descriptor.multirange_id)
        if isinstance(descriptor, Range)
        else None
    )
    if found is not None and follows_its_range(env, found) and found.owner == descriptor.owner:
        return [descriptor, found]
    return [descriptor]
