"""Copy the version from ``sql/release.py`` into the files that have to hold it as text."""

import re
from pathlib import Path

from sql.release import RELEASE

ROOT = Path(__file__).parents[1]
PLACES = {
    "deploy/Dockerfile": r"LABEL org\.opencontainers\.image\.version=",
    "deploy/chart/Chart.yaml": r"(?:version|appVersion): ",
    "deploy/kubernetes/nodedb.yaml": r" +image: localhost/nodedb:",
}
"""For each file, what stands before the version on its line."""


def stamped(name: str, release: str = RELEASE) -> str:
    """Return the text of one of the files, with this version in it."""
    text = (ROOT / name).read_text(encoding="utf-8")
    return re.sub(rf"^({PLACES[name]})\S+$", rf"\g<1>{release}", text, flags=re.MULTILINE)


if __name__ == "__main__":
    for place in PLACES:
        (ROOT / place).write_text(stamped(place), encoding="utf-8")
