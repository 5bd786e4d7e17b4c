"""CI takes the tests that a change concerns first."""

import subprocess

from tests.lib import areas, choosing
from tests.lib.repository import ROOT, python_files

FILES = choosing.all_test_files()


def test_every_file_of_the_product_has_an_area() -> None:
    assert all(areas.area_of(file) for file in python_files("nodedb", "sql", "cluster"))
    assert [area for area in areas.WORDS if not (ROOT / area).is_dir()] == []


def test_every_word_names_a_test_file() -> None:
    words = {word for each in areas.WORDS.values() for word in each}
    assert [word for word in words if not any(word in file for file in FILES)] == []


def test_changed_areas_and_changed_tests_take_turns() -> None:
    changed = ["nodedb/kv/locks/any.py", "nodedb/backup/any.py", "tests/e2e/test_xml.py"]
    touched, others = choosing.in_order(FILES, changed, "1")
    assert sorted(touched + others) == FILES
    assert touched[0] == "tests/e2e/test_xml.py"
    for area in ("nodedb/kv/locks", "nodedb/backup"):
        assert any(file.startswith(f"tests/unit/{area}/") for file in touched[1:3])
    assert {"tests/cluster/test_lock_waits.py", "tests/e2e/test_backup.py"} <= set(touched)
    assert "tests/e2e/test_collations.py" in others
    assert choosing.in_order(FILES, changed, "1") == (touched, others)
    assert choosing.in_order(FILES, changed, "2")[0] != touched


def test_a_test_that_names_a_changed_module_concerns_it() -> None:
    touched, _ = choosing.in_order(FILES, ["tests/fault/simulated_disk.py"], "1")
    assert "tests/unit/nodedb/txn/test_histories.py" in touched
    assert "tests/fault/test_kill.py" not in touched


def test_other_files_get_every_third_place() -> None:
    assert "".join(choosing.interleaved("ABCDE", "vwxyz")) == "ABvCDwExyz"


def test_a_change_includes_what_is_not_committed(tmp_path) -> None:
    def git(*arguments: str) -> None:
        identity = "-c", "user.name=test", "-c", "user.email=test@localhost"
        subprocess.run(["git", *identity, *arguments], cwd=tmp_path, check=True)

    git("init", "-q")
    for names in (("same", "edited"), ("committed",)):
        for name in names:
            (tmp_path / name).write_text(name)
        git("add", ".")
        git("commit", "-qm", "more")
    for name in ("edited", "new"):
        (tmp_path / name).write_text("changed")
    assert choosing.changed_since("HEAD~", tmp_path) == ["committed", "edited", "new"]
