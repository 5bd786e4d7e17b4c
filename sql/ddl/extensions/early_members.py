"""Functions that a bundled extension installs ahead of their version give way to a user's own.

PostgreSQL 15 has no ``daitch_mokotoff`` in ``fuzzystrmatch``, so a script or a dump may create a
function of that name before or after the extension.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from sql.catalog.base import Descriptor
from sql.catalog.packaging.extensions import EXTENSIONS
from sql.catalog.packaging.modules import load_module
from sql.ddl.drop.dependency import extension_of

if TYPE_CHECKING:
    from sql.catalog.descriptors.routines import Routine
    from sql.ddl.environment import DdlCatalog


def make_way(env: DdlCatalog, old: Routine) -> bool:
    """Drop such a function if nothing uses it and the role owns its extension; tell whether."""
    snapshot = env.overlay.snapshot
    extension = extension_of(snapshot, old.id)
    if extension is None or not old.library or extension.name not in EXTENSIONS:
        return False
    versions = EXTENSIONS[extension.name].versions
    later = versions[versions.index(extension.shown_version) + 1 :]
    is_early = any(
        version in later and update.only_adds and f" FUNCTION {old.source} " in update.script
        for version, update in load_module(extension.name).updates.items()
    )
    is_unused = all(each.id == extension.id for each in snapshot.users(old.id, Descriptor))
    if not (is_early and is_unused and env.catalog.owns(extension)):
        return False
    members = tuple(each for each in extension.member_ids if each != old.id)
    env.overlay.put(replace(extension, member_ids=members))
    env.overlay.delete(old.id)
    return True
