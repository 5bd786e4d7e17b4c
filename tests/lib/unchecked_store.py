"""Writes an engine's file as the releases before store format 5 did: without checksums."""

import struct

import lmdb

from nodedb.storage.lmdb.long_keys import KEY_BYTES_MAX, stored_key, stored_value

_MARK = bytes.fromhex("e46fd2089b1c4c53a7f03ec1926d5b78")
_CHUNK_BYTES = 4080


def write_unchecked(path: str, spaces: dict[str, dict[bytes, bytes]]) -> None:
    """Make the file in the directory ``path``, with these spaces."""
    env = lmdb.open(path, max_dbs=64, map_size=1 << 30, sync=False, lib_version=0)
    with env, env.begin(write=True) as txn:
        meta = env.open_db(b"nodedb.meta", txn=txn)
        for name, pairs in spaces.items():
            db = env.open_db(name.encode(), txn=txn)
            for number, (key, value) in enumerate(sorted(pairs.items()), 1):
                where, stored = key, value
                if len(key) > KEY_BYTES_MAX:
                    txn.put(b"long/" + name.encode(), b"", db=meta)
                    where, stored = stored_key(key), stored_value(key, value)
                if len(stored) > _CHUNK_BYTES:
                    chunks = env.open_db(b"nodedb.pieces/" + name.encode(), txn=txn)
                    starts = range(0, len(stored), _CHUNK_BYTES)
                    for place, start in enumerate(starts):
                        chunk = stored[start : start + _CHUNK_BYTES]
                        txn.put(struct.pack(">QI", number, place), chunk, db=chunks)
                    stored = struct.pack(">16sQII", _MARK, number, len(starts), len(stored))
                txn.put(where, stored, db=db)
