"""Changes a stopped node's rows behind Raft's back. All but ``spoil_text`` keep checksums valid."""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING

from nodedb.storage.lmdb_engine import LmdbEngine
from nodedb.storage.store import StoreDirectory

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.storage.engine import Space
    from tests.lib.node_process import NodeProcess


@contextlib.contextmanager
def opened_engine(node: NodeProcess) -> Iterator[LmdbEngine]:
    """Stop a node, give its engine to the block, and start the node again."""
    node.close_connections()
    assert node.stop() == 0
    store = StoreDirectory(str(node.store))
    with contextlib.closing(store), contextlib.closing(LmdbEngine(store.engine_path)) as engine:
        yield engine
    node.start()


def holders(engine: LmdbEngine, text: bytes, suffix: str = ".rows") -> list[tuple[Space, bytes]]:
    """Return the space and the key of each pair that has a text in its key or its value."""
    spaces = [engine.space(name) for name in engine.space_names() if name.endswith(suffix)]
    found = [
        (space, key)
        for space in spaces
        for key, value in space.scan(b"\0", None, 1 << 30)
        if text in key or text in value
    ]
    assert found, f"{text!r} is not stored"
    return found


def change_text(engine: LmdbEngine, old: bytes, new: bytes, suffix: str = ".rows") -> None:
    """Replace a text by another of its length, in all values."""
    assert len(old) == len(new)
    for space, key in holders(engine, old, suffix):
        space.put(key, (space.get(key) or b"").replace(old, new))


def remove_text(engine: LmdbEngine, text: bytes) -> None:
    """Remove all rows and index entries that have a text."""
    for space, key in holders(engine, text):
        space.delete(key)


def spoil_text(node: NodeProcess, text: bytes) -> None:
    """Stop a node, flip a bit wherever its data file has a text, and start it again."""
    node.close_connections()
    assert node.stop() == 0
    path = node.store / "data" / "data.mdb"
    data = path.read_bytes()
    assert text in data
    path.write_bytes(data.replace(text, bytes((text[0] ^ 1,)) + text[1:]))
    node.start()
