"""When a new group may serve, if its journal and its leader's metadata differ in age (rule 190)."""

from types import SimpleNamespace

import pytest

from cluster.metadata.command import ReplicationSlot
from nodedb.derived.feed.retention import begin_journal
from nodedb.kv.changes.journal import Journal
from nodedb.kv.group import TIMESTAMP_MIN
from nodedb.kv.log_commands import KeepChanges

GROUP, VERSION, CONFIRMED = 2, 30, 1000
DUE = KeepChanges(VERSION, CONFIRMED)


class NewGroup:
    """Its leader knows one slot. The log keeps its entries until ``apply``."""

    group_id, last_timestamp = GROUP, TIMESTAMP_MIN

    def __init__(self, *log):
        self.journal, self.log = Journal(None, None), list(log)

    def in_flight(self, _group_id):
        return self.log

    def propose(self, _group_id, _payload, command):
        self.log.append(command)

    def apply(self):
        self.journal.keep(self.log.pop(0), self.last_timestamp)

    def may_serve(self):
        slots = {"s": ReplicationSlot("s", 1, "plugin", False, confirmed=CONFIRMED)}
        cluster = SimpleNamespace(groups={GROUP}, slots=slots, slots_version=VERSION)
        return begin_journal(self, SimpleNamespace(cluster=cluster), self)


def test_one_entry_is_proposed_and_waited_for():
    group = NewGroup()
    assert [group.may_serve(), group.may_serve()] == [False, False]
    assert group.log == [DUE]
    group.apply()
    assert group.may_serve()


def test_a_journal_that_is_on_for_a_former_slot_does_not_count():
    """The leader was behind, and has yet to apply its own entry about that slot's end."""
    group = NewGroup(KeepChanges(10, 5), KeepChanges(20, None))
    while not group.may_serve():
        group.apply()
    assert (group.log, group.journal.is_on, group.journal.version) == ([], True, VERSION)


@pytest.mark.parametrize("above", [None, CONFIRMED])
def test_a_leader_that_knows_less_than_its_journal_serves(above):
    """An earlier leader has seen the slots change, so the journal would ignore this one's entry."""
    group = NewGroup(KeepChanges(VERSION + 1, above))
    group.apply()
    assert group.may_serve()
    assert not group.log
