"""A small address space gets a smaller map, and a store that cannot fit gets a hint."""

import os
import subprocess
import sys

import pytest

from nodedb.storage.lmdb_engine import MAP_BYTES_DEFAULT, MAP_RESERVE_BYTES_DEFAULT, LmdbEngine
from nodedb.storage.map_size import fitting_map

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="narrows the space as Linux does")
GIB = 1 << 30
OPEN = """
import logging, mmap, resource, sys
from nodedb.runtime.errors import StorageError
from nodedb.storage.lmdb_engine import LmdbEngine
from nodedb.storage.map_size import fitting_map
logging.basicConfig(stream=sys.stdout, level="INFO", format="%(levelname)s %(message)s")

def reserve(size):
    return mmap.mmap(-1, size, mmap.MAP_PRIVATE, mmap.PROT_READ)

def leave_39_bits():
    free, size = reserve(1 << 39), 1 << 47
    while size >= 1 << 30:
        try:
            taken.append(reserve(size))
        except OSError:
            size //= 2
    free.close()

def ulimit(size):
    resource.setrlimit(resource.RLIMIT_AS, (size, size))

def open_engine(path, wanted):
    size = fitting_map(wanted)
    try:
        engine = LmdbEngine(path, map_bytes=size.data_bytes, map_reserve_bytes=size.reserve_bytes)
    except StorageError as error:
        print(type(error).__name__, error)
    else:
        print("read", engine.space("rows").get(b"key"))
        return engine

taken = []
"""


def run(script: str) -> list[str]:
    command = [sys.executable, "-c", OPEN + script]
    return subprocess.run(
        command, stdout=subprocess.PIPE, text=True, check=True
    ).stdout.splitlines()


def store(path, file_bytes: int = 0) -> str:
    engine = LmdbEngine(str(path), map_bytes=GIB, map_reserve_bytes=GIB)
    engine.space("rows").put(b"key", b"value")
    engine.close()
    if file_bytes:
        os.truncate(path / "data.mdb", file_bytes)
    return repr(str(path))


def test_what_fits_is_left_alone(caplog):
    caplog.set_level("INFO")
    assert fitting_map(MAP_BYTES_DEFAULT // 16) == (64 * GIB, MAP_RESERVE_BYTES_DEFAULT)
    assert not caplog.records


def test_39_bits_have_room_for_the_file_and_its_copy(tmp_path):
    assert run(f"""
leave_39_bits()
engine = open_engine({store(tmp_path)}, 1 << 40)
reserve(engine._env.lmdb.info()["map_size"])
""") == [
        f"INFO this machine's address space limits the data file to {128 * GIB} bytes",
        "read b'value'",
    ]


def test_under_ulimit_a_store_opens_as_long_as_it_fits(tmp_path):
    larger, too_large = store(tmp_path / "a", 2 * GIB), store(tmp_path / "b", 5 * GIB)
    hint, read, _, failure = run(f"""
ulimit(4 << 30)
open_engine({larger}, 8 << 30).close()
open_engine({too_large}, 1 << 40)
""")
    assert hint.startswith(f"WARNING --map-bytes {8 * GIB} does not fit: ulimit -v limits the data")
    assert read == "read b'value'"
    assert failure.startswith("StorageError cannot open the engine")
    assert "raise ulimit -v" in failure
