"""Fits the data file's map into the address space, which bounds how far the file can grow.

The default of 1 TiB is too much under ``ulimit -v``, and for kernels with 39-bit addresses, as many
small ARM machines have. There must be room for two maps, because a file that is written anew is
open beside its copy.
"""

import logging
from typing import Final, NamedTuple

from nodedb.runtime.memory import UNLIMITED_BYTES, address_space_limit
from nodedb.runtime.system.usage import can_map
from nodedb.storage.lmdb_engine import MAP_BYTES_DEFAULT, MAP_RESERVE_BYTES_DEFAULT

_LOGGER: Final = logging.getLogger("nodedb")
_DATA_SHARE: Final = 4
_RESERVE_SHARE: Final = 16
"""Each is one part in so many of a limited address space; what two maps leave is for memory."""
_HALVED_BYTES_MIN: Final = 64 << 20


class MapSize(NamedTuple):
    """How large the data file may become, and how much more is mapped (see ``lmdb_engine``)."""

    data_bytes: int
    reserve_bytes: int


def fitting_map(wanted_bytes: int) -> MapSize:
    """Return the map for a setting of ``--map-bytes``, and log it if it is smaller."""
    limit = address_space_limit()
    data = min(wanted_bytes, limit // _DATA_SHARE)
    reserve = min(MAP_RESERVE_BYTES_DEFAULT, limit // _RESERVE_SHARE)
    # A limit's shares are made for two maps. Whether the kernel has the addresses must be tried.
    count = 2 if limit == UNLIMITED_BYTES else 1
    while max(data, reserve) > _HALVED_BYTES_MIN and not can_map(data + reserve, count):
        if reserve > data // _DATA_SHARE:
            reserve //= 2
        else:
            data //= 2
    if data < wanted_bytes:
        cause = "ulimit -v" if data == limit // _DATA_SHARE else "this machine's address space"
        if wanted_bytes == MAP_BYTES_DEFAULT:
            _LOGGER.info("%s limits the data file to %d bytes", cause, data)
        else:
            _LOGGER.warning(
                "--map-bytes %d does not fit: %s limits the data file to %d bytes; "
                "lower the setting, or give the node more address space",
                wanted_bytes,
                cause,
                data,
            )
    return MapSize(data, reserve)
