"""Casts from before cluster version 10: the trees that use one pin it just before it is dropped.

Trees of that time do not say which casts they use, so all of the database are bound to find out.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from sql.binder.stored.pinning import pinned_cast
from sql.catalog.derived import contents
from sql.ddl.expressions.rebinding import Rebinder

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.ast.query import Pins
    from sql.binder.state import Recorder
    from sql.catalog.descriptors.routines import UserCast
    from sql.ddl.environment import DdlEnvironment


def pin_older_casts(env: DdlEnvironment, casts: Sequence[UserCast]) -> None:
    """Have the stored trees of the session's database pin those of some casts that they use."""

    def with_used(pins: Pins, recorder: Recorder) -> Pins:
        used = (pinned_cast(each) for each in casts if each.signature in recorder.coercions)
        return replace(pins, casts=tuple(dict.fromkeys((*pins.casts, *used))))

    pinner = Rebinder(env, with_used)
    for old in contents(env.overlay.snapshot, env.catalog.database_id):
        new = pinner.descriptor(old)
        if new != old:
            env.overlay.put(new)
