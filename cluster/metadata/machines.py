"""The members that make up a multi-process node (one machine), and the ids that newcomers get.

A machine goes by the id of its first process. Machines are numbered upwards, as operators expect
and may ask for (``--node-id``); further processes downwards, so that they take no such id.
"""

from collections.abc import Collection
from itertools import count
from typing import Final

MACHINE: Final = "machine"
"""A further process's setting, written with its join: the id of its machine."""
FURTHER_ID_MAX: Final = 512
"""A session's process id has room for so many members."""


def next_further_id(taken: Collection[int]) -> int:
    """Return the id for a further process; ``taken`` are those of members, present and gone."""
    return _highest_free(taken) or max(taken) + 1


def next_machine_id(taken: Collection[int]) -> int:
    """Return the id for a machine's first process."""
    further = range(_highest_free(taken) + 1, FURTHER_ID_MAX + 1)
    last = max((node_id for node_id in taken if node_id not in further), default=0)
    return next(node_id for node_id in count(last + 1) if node_id not in taken)


def _highest_free(taken: Collection[int]) -> int:
    return next((each for each in range(FURTHER_ID_MAX, 0, -1) if each not in taken), 0)
