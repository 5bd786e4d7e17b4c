"""Holds the schedules and subscriptions that a transaction defines against the ceilings."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.access import acl
from sql.catalog.descriptors.schedules import CronSchedule
from sql.catalog.descriptors.subscriptions import Subscription
from sql.catalog.options.ceilings import SCHEDULES
from sql.errors import ConfigurationLimitExceeded, InsufficientPrivilege

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from sql.catalog.base import DatabaseObject


def check_jobs(session: SessionContext) -> None:
    """Raise 53400 for a schedule too many, and 42501 for a job that would escape a ceiling."""
    committed, catalog = session.node.metadata.catalog, session.catalog().all_databases
    if acl.is_superuser(committed, session.session_user_id):
        return
    schedules = list(catalog.all(CronSchedule))
    for job in (*schedules, *catalog.all(Subscription)):
        before = committed.get(job.id)
        if job != before and not acl.is_superuser(committed, job.owner):
            _check_owner(session, job)
            if isinstance(job, CronSchedule) and (before is None or before.owner != job.owner):
                _check_count(session, job, schedules)


def _check_owner(session: SessionContext, job: DatabaseObject) -> None:
    """Refuse a job whose owner, as whom it runs, may do more than this session."""
    of_owner = session.node.ceilings.lowest(job.owner, session.database_id)
    for name, ceiling in session.ceilings.items():
        if name not in of_owner or of_owner[name].value > ceiling.value:
            owner = acl.role_name(session.catalog().all_databases, job.owner)
            raise InsufficientPrivilege(
                f'{job.NAMES} "{job.name}" would run as role "{owner}", above the {ceiling}',
                hint=f'A superuser can give role "{owner}" the same ceiling.',
            )


def _check_count(session: SessionContext, new: CronSchedule, schedules: list[CronSchedule]) -> None:
    for ceiling in session.node.ceilings.binding(new.owner, new.database_id):
        count = sum(ceiling.covers(each.owner, each.database_id) for each in schedules)
        if ceiling.name == SCHEDULES and count > ceiling.value:
            raise ConfigurationLimitExceeded(
                f'schedule "{new.name}" would exceed the {ceiling}', hint=ceiling.hint
            )
