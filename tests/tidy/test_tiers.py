"""No test falls between the tiers, and the manual names the stages of CI."""

import subprocess

import pytest

from tests.lib import tiers
from tests.lib.repository import ROOT


def test_the_text_of_a_file_tells_its_tiers() -> None:
    assert tiers.may_have(["quick"], ROOT / "tests/tidy/test_tidy.py")
    assert not tiers.may_have(["long", "thorough", "e2e"], ROOT / "tests/tidy/test_architecture.py")
    assert tiers.may_have(["thorough"], ROOT / "tests/tidy/test_gate.py")
    assert tiers.may_have(["quick"], ROOT / "tests/simulation/whole/directed/test_promises.py")
    assert not tiers.may_have(["quick"], ROOT / "tests/simulation/whole/test_seeds.py")
    assert tiers.may_have(["long"], ROOT / "tests/e2e/test_list_append.py")


@pytest.mark.parametrize("arguments", [["--list"], ["quick", "nothing"]])
def test_the_stages_are_those_of_the_manual(arguments: list[str]) -> None:
    done = subprocess.run(
        [ROOT / ".ci/run", *arguments], capture_output=True, text=True, check=False
    )
    if arguments == ["--list"]:
        page = (ROOT / "docs/design/testing.md").read_text(encoding="utf-8")
        assert "search" in done.stdout.split()
        assert [name for name in done.stdout.split() if f"| `{name}` |" not in page] == []
    else:
        assert (done.returncode, done.stdout) == (2, "")
        assert "there is no stage nothing" in done.stderr
