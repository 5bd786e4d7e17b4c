"""A stored structure changes only with its version. ``GOLDEN_REWRITE`` has no effect here."""

import msgspec
import pytest

from tests.golden.formats.record import RELEASED, UNRELEASED, difference, lines_of, unversioned
from tests.golden.formats.structures import described


@pytest.fixture(scope="module")
def present() -> set[str]:
    return described()


def test_no_structure_has_changed_under_a_released_version(present: set[str]) -> None:
    faults = unversioned(lines_of(RELEASED), present)
    assert not faults, "\n".join(["Raise the versions that these lines begin with:", *faults])


def test_changes_since_the_release_are_recorded(present: set[str]) -> None:
    assert difference(lines_of(RELEASED), present) == lines_of(UNRELEASED), (
        "A stored structure has changed. Check that RELEASES names the newest release, and follow"
        ' "Stored structures" in docs/design/testing.md: python -m tests.golden.formats.record --help'
    )


def test_a_new_structure_needs_all_of_its_versions(
    present: set[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    guards = {
        "sql.catalog.descriptor": "store+cluster",
        "nodedb.kv.log_commands": "store+cluster",
        "cluster.metadata.command": "store+cluster",
        "nodedb.storage.snapshot_format": "snapshot",
        "nodedb.backup.manifest": "backup",
        "nodedb.backup.repository": "repository",
        "nodedb.backup.log.segments": "archive",
    }
    for number, module in enumerate([*guards, "nodedb.storage.files.wal_format"]):
        inner = msgspec.defstruct(f"Inner{number}", [("flag", bool)], module="sql.ast.query")
        outer = msgspec.defstruct("Outer", [("parts", list[inner])], module=module)
        monkeypatch.setattr(f"{module}.Outer", outer, raising=False)
    monkeypatch.setattr("nodedb.storage.store.STORE_FORMAT_VERSION", 1000)
    faults = {line for line in unversioned(present, described()) if " flag " in line}
    assert faults == {f"{g}: Inner{n}.00 flag bool (new)" for n, g in enumerate(guards.values())}


def test_stored_names_count_as_structures(present: set[str]) -> None:
    names = "setting planned_moves_", "setting oracle_starts", "input time zones"
    assert {f"store+cluster: {each}" for each in names} <= present
