"""Messages and changes of keys spill, are rolled back, and reach the change record."""

import pytest

from nodedb.kv.keys import index_prefix
from nodedb.storage.files.temporary_files import TemporaryFiles
from nodedb.storage.spill.space import SpillSpace
from nodedb.txn.buffer.change_record import MessageStep, RowStep, decode_page
from nodedb.txn.commit.recording import add_message, record_changes
from tests.simulation.whole.miniatures import SPILLING, set_constants
from tests.unit.nodedb.txn.simulation import SimulatedNode


@pytest.mark.parametrize("kept", [1, 37, 99])
def test_spilled_notes_are_recorded_up_to_a_rollback(kept, tmp_path, monkeypatch):
    set_constants(SPILLING, monkeypatch.setattr)
    monkeypatch.setattr("nodedb.txn.buffer.write_buffer.PAGE_KEY_CHANGES", 4)
    writer, files, marks, steps = SimulatedNode().begin(), TemporaryFiles(tmp_path, 0, 1), [], []
    writer.buffer.spill, prefix = SpillSpace(files, 0), index_prefix(20_000, 1)
    for number in range(100):
        marks.append(writer.mark())
        old, new = prefix + b"old%d" % number, prefix + b"new%d" % number
        writer.buffer.note_key_change()
        writer.buffer.put_all([old, new], [b"", b"row"], [0, 0])
        steps += RowStep(new, None, None, old), MessageStep(1, True, "prefix", new)
        add_message(writer, 1, steps[-1], 0)
    assert files.count == 2
    writer.undo_to(marks[kept])
    writer.buffer.put(prefix + b"last", b"row", 0)
    list(record_changes(writer, None, None))
    recorded = [step for page in writer.record.take_pages(1) for step in decode_page(page).steps]
    assert recorded == [*steps[: 2 * kept], RowStep(prefix + b"last", None, None)]
    writer.buffer.forget_writes()
    assert not files.used_bytes
