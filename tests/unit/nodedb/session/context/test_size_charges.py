"""A transaction's charges against a size ceiling take a fixed memory, and are refunded exactly."""

from types import SimpleNamespace

from nodedb.kv.keys import index_prefix
from nodedb.session.context.limits import size_accounts
from tests.unit.nodedb.txn.simulation import SimulatedNode


def test_spilled_charges_are_refunded_and_settled(monkeypatch):
    monkeypatch.setattr(size_accounts, "UNSPILLED_CHARGES_MAX", 4)
    account = SimpleNamespace(
        buffered_bytes=0, committed_bytes=0, has_refused=False, require=lambda *_: None
    )
    charges = size_accounts.SizeCharges(account)
    for commit_count in (1, 2):
        writer, marks = SimulatedNode().begin(), []
        writer.buffer.watch_writes(charges)
        for number in range(50):
            marks.append((writer.mark(), account.buffered_bytes))
            writer.buffer.put(index_prefix(20_000, 1) + b"%d" % number, b"row" * number, 0)
        assert len(charges._positions) <= 4
        for mark, charged in (marks[at] for at in (49, 48, 47, 24, 9)):
            writer.undo_to(mark)
            assert account.buffered_bytes == charged > 0
        charges.settle(committed=True)
        assert (account.buffered_bytes, account.committed_bytes) == (0, commit_count * charged)
