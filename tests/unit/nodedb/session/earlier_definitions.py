"""Puts into a node's catalog what an earlier release would have left there."""

import pytest

from nodedb.session.statements.ddl import ddl
from sql.catalog.descriptors.collations import earlier_order, locale_of
from sql.catalog.key_versions import input_records
from sql.catalog.key_versions.key_changes import KEY_CHANGES
from sql.catalog.key_versions.outside_inputs import unrecorded_version
from sql.ddl.keys import key_collations
from sql.ddl.relations import index, table
from sql.ddl.user_types import collations
from tests.unit.nodedb.session.session_world import User


def hold(user: User, version: int) -> None:
    """Make the node count as a member of a cluster at this version."""
    cluster = user.context.node.metadata.cluster
    cluster.cluster_id, cluster.cluster_version = "upgrading", version


def define_at(version: int, user: User, text: str) -> None:
    """Run statements whose new tables and indexes get the keys of an earlier cluster version."""
    known = (each.feature.version for each in KEY_CHANGES if each.feature.is_active(version))
    key_version = max(known, default=0)
    with pytest.MonkeyPatch.context() as patch:
        for module in (table, index, key_collations):
            patch.setattr(module, "key_version_for", lambda _has_feature: key_version)
        if version < 20:  # Records named their outside inputs, but not the versions of those.
            patch.setattr(input_records, "present_version", unrecorded_version)
        if version < 15:  # There were no records.
            patch.setattr(ddl, "record_inputs", _record_nothing)
            for module in (table, index, key_collations):
                patch.setattr(module, "NO_INPUTS", None)
        if version < 14:  # Keys were in the library's own orders.
            patch.setattr(key_collations, "locale_of", _uncorrected_locale)
            patch.setattr(collations, "needs_correction", lambda _name, _rules: False)
        user.run(text)


async def _record_nothing(_session, _changed) -> bool:
    return False


def _uncorrected_locale(reference: str, *default):
    locale = locale_of(reference, *default)
    return locale._replace(order=earlier_order(reference) or locale.order)
