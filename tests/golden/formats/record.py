"""Records the stored structures: those of the newest release, and what has changed since.

The release's record is made from its commit, never from the working tree. So no recording can
excuse a change under a version that the release has.
"""

import argparse
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.golden.formats import structures
from tests.lib.releases import RELEASES, unpack

RELEASED = Path(__file__).with_name(f"{RELEASES[-1]}.txt")
UNRELEASED = Path(__file__).with_name("unreleased.txt")


def lines_of(path: Path) -> set[str]:
    return set(path.read_text(encoding="utf-8").splitlines())


def described_release(environment: dict[str, str]) -> set[str]:
    command = [sys.executable, "-P", structures.__file__]
    return set(subprocess.check_output(command, env=environment, encoding="utf-8").splitlines())


def difference(old: set[str], new: set[str]) -> set[str]:
    return {f"{line} ({'new' if line in new else 'gone'})" for line in old ^ new}


def versions(lines: set[str]) -> dict[str, int]:
    found = (line.split() for line in lines if line.startswith("version: "))
    return {name: int(number) for _, name, number in found}


def unversioned(old: set[str], new: set[str]) -> list[str]:
    """Return the changes for which not every version that guards them has risen."""
    before = versions(old)
    raised = {"version", *(name for name, now in versions(new).items() if now > before[name])}
    changes = sorted(difference(old, new))
    return [line for line in changes if not raised.issuperset(line.partition(":")[0].split("+"))]


def write(path: Path, lines: set[str]) -> None:
    path.write_text("".join(f"{line}\n" for line in sorted(lines)), encoding="utf-8")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    which = parser.add_mutually_exclusive_group(required=True)
    which.add_argument("--release", action="store_true", help="after adding a commit to RELEASES")
    which.add_argument("--unreleased", action="store_true", help="if no release is missing there")
    if parser.parse_args().release:
        with tempfile.TemporaryDirectory() as folder:
            write(RELEASED, described_release(unpack(RELEASES[-1], Path(folder))))
        for earlier in RELEASES[:-1]:
            RELEASED.with_stem(earlier).unlink(missing_ok=True)
    released, present = lines_of(RELEASED), structures.described()
    if faults := unversioned(released, present):
        sys.exit("\n".join(["Raise the versions that these lines begin with:", *faults]))
    write(UNRELEASED, difference(released, present))


if __name__ == "__main__":
    main()
