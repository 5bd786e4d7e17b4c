"""The store's small files: no flipped bit is taken for a value, and none needs an operator."""

import random
from pathlib import Path

import pytest

from cluster.membership.catalog import (
    Identity,
    SavedMembership,
    bootstrap_records,
    record_membership,
)
from cluster.membership.message import MemberNode
from nodedb.server.multiprocess import layout
from nodedb.storage.files.small_files import RealRecordDirectory, SmallFiles
from nodedb.storage.membership_file import MembershipFile
from nodedb.storage.store import StoreDirectory

IDENTITY = Identity("c1", 2, is_bootstrap_node=False)
TOPOLOGY, ROUTING = bootstrap_records(IDENTITY, MemberNode(2, "b:1", 1, (0, 1), 1), (0, 1, 2))


def flipped(data: bytes, bit: int) -> bytes:
    return (int.from_bytes(data, "big") ^ 1 << bit).to_bytes(len(data), "big")


def test_any_bit_of_the_file_with_any_bit_of_the_copy(tmp_path: Path) -> None:
    files = SmallFiles(RealRecordDirectory(str(tmp_path)))
    files.replace("count", b"15\n")
    copy = (tmp_path / "count.copy").read_bytes()
    for bit in range(8 * len(copy)):
        (tmp_path / "count").write_bytes(flipped(b"15\n", bit % 24))
        (tmp_path / "count.copy").write_bytes(flipped(copy, bit))
        assert files.read("count") == b"15\n"


def start(root: Path) -> tuple[object, ...]:
    store = StoreDirectory(str(root))
    records = MembershipFile(store)
    layout.ensure_secret(root)
    found = store.manifest, records.load(), records.promise_ms()
    store.close()
    return found


def contents(root: Path) -> dict[Path, bytes]:
    paths = (path for path in root.rglob("*") if path.name not in ("LOCK", "reserve"))
    return {path: path.read_bytes() for path in paths if path.is_file()}


@pytest.mark.parametrize("harm", ["flipped", "zeroed", "zeroed copies", "no copies"])
def test_a_start_heals_every_file(tmp_path: Path, harm: str) -> None:
    store = StoreDirectory(str(tmp_path))
    record_membership(MembershipFile(store), IDENTITY, TOPOLOGY, ROUTING)
    MembershipFile(store).save_promise(700)
    store.close()
    expected = start(tmp_path)
    assert expected[1:] == (SavedMembership(IDENTITY, TOPOLOGY, ROUTING), 700)
    before, chance = contents(tmp_path), random.Random(3)
    assert len(before) == 12
    for path, data in before.items():
        if harm == "flipped":
            path.write_bytes(flipped(data, chance.randrange(8 * len(data))))
        elif harm == "no copies" and path.suffix == ".copy":
            path.unlink()
        elif harm == ("zeroed copies" if path.suffix == ".copy" else "zeroed"):
            path.write_bytes(bytes(len(data)))
    assert start(tmp_path) == expected
    assert contents(tmp_path) == before
    assert (tmp_path / "processes/secret.copy").stat().st_mode & 0o077 == 0


def test_a_flipped_bit_does_not_lower_the_incarnation(tmp_path: Path) -> None:
    store = StoreDirectory(str(tmp_path))
    assert [MembershipFile(store).raise_incarnation() for _ in range(3)] == [1, 2, 3]
    (tmp_path / "membership/incarnation.json").write_text("1\n")
    assert MembershipFile(store).raise_incarnation() == 4
    store.close()
