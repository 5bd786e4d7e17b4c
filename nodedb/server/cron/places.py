"""Decides whether another run of a schedule may begin beside those that are under way."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.options.ceilings import SCHEDULE_RUNS

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.session.context.limits.node_ceilings import Ceilings
    from sql.catalog.descriptors.schedules import CronSchedule

COMMON_PLACES: Final = 32
RESERVED_PLACES: Final = 32
FEW_RUNS: Final = 4
"""A reserved place is for an owner with fewer runs than this in the schedule's database."""


def has_place(schedule: CronSchedule, running: Sequence[CronSchedule], ceilings: Ceilings) -> bool:
    """Tell whether a run may begin now. ``running`` has a schedule once for each of its runs."""
    tenant = schedule.owner, schedule.database_id
    tenants = [(each.owner, each.database_id) for each in running]
    places = COMMON_PLACES + (RESERVED_PLACES if tenants.count(tenant) < FEW_RUNS else 0)
    return len(running) < places and all(
        sum(ceiling.covers(*each) for each in tenants) < ceiling.value
        for ceiling in ceilings.binding(*tenant)
        if ceiling.name == SCHEDULE_RUNS
    )
