"""SD and GD, which outlast the process as far as their entries can be pickled.

Each entry is pickled separately: an open file among them is left out and the rest is kept, so
``if "file" not in SD`` opens it again.
"""

from __future__ import annotations

import contextlib
import importlib
import io
import pickle
from collections import defaultdict
from typing import Any, Final

SAVED_BYTES_MAX: Final = 16 << 20
"""Of a session; entries that do not fit are left out."""
SavedEntries = list[tuple[object, bytes]]


class Dictionaries(defaultdict[object, dict[Any, Any]]):
    """Each function's SD by its definition, and GD by ``()``."""

    def __init__(self) -> None:
        super().__init__(dict)

    def save(self) -> SavedEntries:
        """Return the entries that can be kept, each with the key of its dictionary."""
        if not any(self.values()):
            return []
        # Most statements keep nothing, and would spend a third of their start on this import.
        cloudpickle = importlib.import_module("cloudpickle")
        # A function that is kept goes on using the dictionaries themselves, and no copies.
        owners = {id(entries): owner for owner, entries in self.items()}
        saved: SavedEntries = []
        room = SAVED_BYTES_MAX
        for owner, entries in self.items():
            for entry in entries.items():
                file = io.BytesIO()
                pickler = cloudpickle.Pickler(file)
                pickler.persistent_id = lambda value: owners.get(id(value))
                with contextlib.suppress(Exception):
                    pickler.dump(entry)
                    if file.tell() <= room:
                        room -= file.tell()
                        saved.append((owner, file.getvalue()))
        return saved

    def restore(self, saved: SavedEntries) -> None:
        """Take what an earlier process of the session has saved."""
        for owner, data in saved:
            with contextlib.suppress(Exception):
                key, value = _EntryUnpickler(data, self).load()
                self[owner][key] = value


class _EntryUnpickler(pickle.Unpickler):
    def __init__(self, data: bytes, dictionaries: Dictionaries) -> None:
        super().__init__(io.BytesIO(data))
        self._dictionaries = dictionaries

    def persistent_load(self, owner: object) -> object:
        return self._dictionaries[owner]
