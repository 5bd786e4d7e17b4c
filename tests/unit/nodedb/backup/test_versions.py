"""A saved catalog carries the version of its cluster."""

import pytest

from cluster.transport.config import WIRE_VERSION
from nodedb.backup.catalog.saved import encode_saved
from nodedb.backup.errors import BackupFailed
from nodedb.backup.log.replayed_catalog import read_saved
from sql.catalog.snapshot import CatalogSnapshot


@pytest.mark.parametrize("version", [1, WIRE_VERSION])
def test_a_known_version_is_read(version):
    assert read_saved(encode_saved(CatalogSnapshot(), (), version=version)).version == version


def test_a_newer_version_is_refused():
    with pytest.raises(BackupFailed, match=f"version {WIRE_VERSION + 1}: a newer release wrote it"):
        read_saved(encode_saved(CatalogSnapshot(), (), version=WIRE_VERSION + 1))
