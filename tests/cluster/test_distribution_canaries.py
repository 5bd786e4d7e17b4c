"""The tests of changing distributions fail on a node that breaks one of their rules."""

from __future__ import annotations

import pytest
from psycopg import errors

from nodedb.backup.errors import BackupFailed
from nodedb.backup.log.replayed_catalog import ReplayedCatalog
from tests.cluster import test_changing_distribution as offline
from tests.cluster import test_changing_distribution_online as online
from tests.cluster import test_stable_functions as functions
from tests.lib import planted_node
from tests.lib.node_process import running
from tests.lib.planted_node import plant

pytestmark = [pytest.mark.timeout(400), pytest.mark.distribution("auto")]


@pytest.mark.parametrize(
    "change", ["ALTER TABLE {} SET (distribution = 'hash')", "CREATE INDEX ON {} (n)"]
)
def test_rule_101(tmp_path, monkeypatch, change):
    plant(monkeypatch, planted_node.plans_functions_for_the_newest_catalog)
    with running(tmp_path / "store") as node, pytest.raises(AssertionError, match="None"):
        functions.test_a_change_amid_a_read_committed_statement([node], "home", change, 20)


def test_rule_110_in_a_feed(tmp_path, monkeypatch):
    plant(monkeypatch, planted_node.feeds_the_copy)
    with pytest.raises(AssertionError, match="INSERT"):
        online.test_feeds_see_no_copy_and_restores_begin_amid_one(tmp_path)


def test_rule_110_in_a_restore(tmp_path, monkeypatch):
    no_sources = property(lambda _: {}, lambda *_: None)
    monkeypatch.setattr(ReplayedCatalog, "sources", no_sources, raising=False)
    with pytest.raises(BackupFailed, match="lacks a row"):
        online.test_feeds_see_no_copy_and_restores_begin_amid_one(tmp_path)


@pytest.mark.parametrize(
    ("canary", "failing"),
    [
        (planted_node.reads_the_new_storage, "e7"),
        (planted_node.writes_the_former_storage, "old.transaction()"),
    ],
)
def test_rule_111(tmp_path, monkeypatch, canary, failing):
    plant(monkeypatch, canary)
    with (
        running(tmp_path / "store") as node,
        pytest.raises((AssertionError, pytest.fail.Exception)) as caught,
    ):
        offline.test_older_snapshots_read_the_former_storage(node.connect, "home", "hash", 30)
    (entry,) = (each for each in caught.traceback if each.name.startswith("test_older"))
    assert failing in str(entry.statement)


def test_rule_111_for_a_serializable_reader(tmp_path, monkeypatch):
    plant(monkeypatch, planted_node.validates_the_former_storage)
    with running(tmp_path / "store") as node, pytest.raises(pytest.fail.Exception, match="RAISE"):
        offline.test_a_serializable_reader_of_the_former_storage_causes_no_write_skew(node.connect)


def test_rule_112_for_a_storage_that_is_being_filled(tmp_path, monkeypatch):
    plant(monkeypatch, planted_node.clears_without_the_lock)
    with pytest.raises((AssertionError, errors.SnapshotTooOld), match=r"was cleared|was dropped"):
        online.test_the_sweep_spares_a_storage_that_is_being_filled(tmp_path)


def test_rule_112_for_a_former_storage(tmp_path, monkeypatch):
    plant(monkeypatch, planted_node.clears_under_a_snapshot)
    with pytest.raises(errors.SnapshotTooOld):
        online.test_a_former_storage_goes_when_no_snapshot_needs_it(tmp_path)
