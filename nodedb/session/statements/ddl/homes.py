"""Finds or creates the home of a database or a schema.

A home is created by an entry of the metadata log of its own, not by the transaction that needs it,
because that transaction may write rows there before it commits. A rollback or a DROP therefore
leaves an empty home, which a later owner takes over. The owner only decides where new tables go: a
table is found by the home in its own descriptor, so no race between owners can lose a row.
"""

from __future__ import annotations

from operator import countOf
from typing import TYPE_CHECKING, Final

from cluster.ids import VSHARD_COUNT, VSHARD_LIMIT
from cluster.metadata.command import CreateHome
from cluster.metadata.reservations import ANYWHERE, LocalityConstraint
from nodedb.session.statements.admin.localities import can_reserve, constraint_of
from nodedb.session.statements.admin.rebalancing import least_loaded_group, reserved_groups
from sql.access import acl
from sql.catalog.descriptor import Database, Schema, Sequence, Table
from sql.catalog.options.localities import REPLICA_LOCALITY
from sql.errors import ObjectNotInPrerequisiteState, ProgramLimitExceeded

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable

    from cluster.metadata.data import ClusterData
    from nodedb.session.context.context import SessionContext
    from sql.catalog.snapshot import CatalogSnapshot

HOME_VARIABLE: Final = "nodedb.home"
HOMES_MAX: Final = VSHARD_LIMIT - VSHARD_COUNT
UNUSED_KEPT: Final = 16
"""So many unused homes are left alone, the newest: their owners may be about to commit."""
RESERVED_SHARE: Final = 8
"""One part in so many of all homes is not created for the schemas of ordinary roles."""
ATTEMPTS_MAX: Final = 8
"""A proposal is refused if another one has just taken its home, or begun to empty its group."""


def gives_schemas_homes(session: SessionContext, planned: CatalogSnapshot) -> bool:
    """Tell what ``nodedb.home`` says. ALTER DATABASE counts at once, not only for new sessions."""
    chosen, database = session.settings.get(HOME_VARIABLE), planned.get(session.database_id)
    if isinstance(database, Database) and not session.settings.is_chosen(HOME_VARIABLE):
        chosen = dict(database.settings).get(HOME_VARIABLE, chosen)
    return chosen.lower() == "schema"


async def home_for(
    session: SessionContext,
    planned: CatalogSnapshot,
    schema: Schema,
    *,
    is_required: bool,
    pending: Collection[int] = (),
    restored: LocalityConstraint = ANYWHERE,
) -> int:
    """Return the vshard for a schema's new tables; ``planned`` is the transaction's catalog.

    ``pending`` are homes that the transaction is about to use, although it lacks their owners.
    ``restored`` is the constraint of a database that is being restored, unless it has one here.
    When no home is left, a schema shares its database's. If there is still none, the result is 0,
    or with ``is_required`` an error (54000).
    """
    own = constraint_of(planned.get(schema.database_id))
    constraint = restored if own == ANYWHERE else own
    # A restore goes on, and reports it: the rows must come back even if the locality is lost.
    if own.replicas and not can_reserve(session.node, own):
        raise ObjectNotInPrerequisiteState(
            f"no voting node allows {own}, so the table cannot be stored there",
            hint=f"Add nodes in that locality, or reset the database's {REPLICA_LOCALITY}.",
        )
    for owner_id in dict.fromkeys((schema.home_owner_id, schema.database_id)):
        if home := await _found_or_made(session, planned, owner_id, pending, constraint):
            return home
    if is_required or constraint.replicas:
        raise ProgramLimitExceeded(
            f"all {HOMES_MAX} homes are in use",
            hint="Drop a database or a schema that has one, or use distribution = 'hash'.",
        )
    return 0


async def hand_over(
    session: SessionContext, planned: CatalogSnapshot, homes: dict[int, int]
) -> None:
    """Give owners the homes that were filled for them under provisional ids, by the owners' ids."""
    for owner_id, home in homes.items():
        cluster = session.node.metadata.cluster
        record = cluster.homes[home - VSHARD_COUNT]
        if not cluster.home_of(owner_id) and planned.get(record.owner_id) is None:
            await session.node.propose_metadata(CreateHome(owner_id, 0, record.owner_id))


async def _found_or_made(
    session: SessionContext,
    planned: CatalogSnapshot,
    owner_id: int,
    pending: Collection[int],
    constraint: LocalityConstraint,
) -> int:
    metadata = session.node.metadata
    for _ in range(ATTEMPTS_MAX):
        if metadata.cluster.home_of(owner_id):
            break
        homes = enumerate(metadata.cluster.homes, VSHARD_COUNT)
        used = {*pending, *(vshard for vshard, home in homes if planned.get(home.owner_id))}
        groups = metadata.cluster.groups_for_homes()
        if can_reserve(session.node, constraint):
            groups = await reserved_groups(session.node, constraint)
        group_id = await least_loaded_group(session, groups, used)
        command = home_command(
            metadata.cluster, (metadata.catalog, planned), owner_id, group_id, used
        )
        if command is None or not _may_take(session, planned, command):
            break
        await session.node.propose_metadata(command)
    return metadata.cluster.home_of(owner_id)


def _may_take(session: SessionContext, planned: CatalogSnapshot, command: CreateHome) -> bool:
    """Tell whether an owner may have a home, so that one tenant's schemas cannot take them all.

    A schema gets one while its database uses fewer than are left: a lone tenant gets half of them.
    Open transactions do not see each other's homes, which is why the last ones are reserved too.
    """
    schema, metadata = planned.get(command.owner_id), session.node.metadata
    homes = metadata.cluster.homes
    if not isinstance(schema, Schema) or 2 * len(homes) < HOMES_MAX:
        return True
    if acl.is_superuser(metadata.catalog, session.session_user_id):
        return True
    if command.group_id and len(homes) >= HOMES_MAX - HOMES_MAX // RESERVED_SHARE:
        return False
    holders = [(n, planned.get(home.owner_id)) for n, home in enumerate(homes, VSHARD_COUNT)]
    holders += [(each.home, each) for each in planned.all(Table)]
    holders += [(each.home, each) for each in planned.all(Sequence)]
    databases = {n: planned.database_of(each) for n, each in holders if n and each is not None}
    return countOf(databases.values(), schema.database_id) < HOMES_MAX - len(databases)


def home_command(
    cluster: ClusterData,
    catalogs: Iterable[CatalogSnapshot],
    owner_id: int,
    group_id: int,
    used: Collection[int] = (),
) -> CreateHome | None:
    """Return the command that gives an owner a home, in this group if possible; None if none can.

    A home is free if it is not ``used``, and no catalog has its owner or anything stored in it.
    """
    unused = {n: home for n, home in enumerate(cluster.homes, VSHARD_COUNT) if n not in used}
    is_full = len(cluster.homes) >= HOMES_MAX
    kept = 0 if is_full else UNUSED_KEPT
    for catalog in catalogs:
        unused = {n: home for n, home in unused.items() if catalog.get(home.owner_id) is None}
        if len(unused) > kept:
            held = {each.home for each in catalog.all(Table)}
            held.update(each.home for each in catalog.all(Sequence))
            unused = {n: home for n, home in unused.items() if n not in held}
    groups = {home.owner_id: cluster.wanted.get(n, home.group_id) for n, home in unused.items()}
    oldest = sorted(groups)[: max(len(groups) - kept, 0)]
    fitting = [former for former in oldest if groups[former] == group_id]
    if former_ids := fitting or (oldest if is_full else []):
        return CreateHome(owner_id, 0, former_ids[0])
    return None if is_full else CreateHome(owner_id, group_id)
