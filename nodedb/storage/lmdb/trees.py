"""Finds the trees of named databases in a commit, for the walks that fetch their pages."""

from __future__ import annotations

import lmdb

from nodedb.storage.cold.pages import no_trees
from nodedb.storage.cold.walk import SpaceTrees
from nodedb.storage.lmdb.value_chunks import chunk_ranges_in
from nodedb.storage.page_layout import TREE, Tree


def trees_in(txn: lmdb.Transaction, key_parts: list[str], chunks_part: str = "") -> SpaceTrees:
    """Return the trees of some parts as they were when a transaction began."""
    try:
        records = [txn.get(part.encode()) for part in key_parts]
        records.append(txn.get(chunks_part.encode()) if chunks_part else None)
    except lmdb.Error:  # The read that follows deals with it.
        return no_trees()
    *keys, chunks = [
        Tree(*TREE.unpack(each)) if each and len(each) == TREE.size else None for each in records
    ]
    return SpaceTrees([tree for tree in keys if tree is not None], chunks, chunk_ranges_in)
