"""``docs/architecture.md`` and the glossary agree with the code and with themselves."""

import re
import tomllib
from collections import Counter
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
PAGE = (ROOT / "docs/architecture.md").read_text(encoding="utf-8")
PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))


def ranks(package: str) -> dict[str, int]:
    """Return the layer of each module, as ``make lint`` enforces it: 0 imports all others."""
    contracts = PROJECT["tool"]["importlinter"]["contracts"]
    (layers,) = (each["layers"] for each in contracts if each.get("containers") == [package])
    return {name: rank for rank, layer in enumerate(layers) for name in re.findall(r"\w+", layer)}


def listed(package: str) -> list[str]:
    if package == "nodedb":
        table = PAGE.split("Inside `nodedb/`:")[1].split("\n## ", maxsplit=1)[0]
        return re.findall(r"^\| `(\w+)` \|", table, re.M)
    (line,) = re.findall(rf"^{package}  +(.*)$", PAGE, re.M)
    return re.findall(r"\w+", line)


@pytest.mark.parametrize("package", ["nodedb", "sql", "cluster"])
def test_every_folder_is_listed_in_the_order_of_imports(package: str) -> None:
    folders = {path.parent.name for path in (ROOT / package).glob("*/__init__.py")}
    assert set(listed(package)) == folders
    assert listed(package) == sorted(listed(package), key=ranks(package).__getitem__)


def test_every_folder_of_tests_is_listed() -> None:
    page = (ROOT / "docs/testing.md").read_text(encoding="utf-8")
    folders = {path.relative_to(ROOT).parts[1] for path in ROOT.glob("tests/*/**/test_*.py")}
    assert set(re.findall(r"^\| `(\w+)` \|", page, re.M)) == folders


def test_the_glossary_has_a_term_once() -> None:
    page = (ROOT / "docs/glossary.md").read_text(encoding="utf-8")
    cells = set(re.findall(r"^\| ([^|]+) \|", page, re.M)) - {"term", "---"}
    terms = Counter(term for cell in cells for term in cell.split(", "))
    assert len(terms) > 50
    assert [term for term, count in terms.items() if count > 1] == []


def test_the_source_cites_no_page_from_elsewhere() -> None:
    outside = re.compile(r"\b(BEHAVIOUR|ARCHITECTURE|STYLE section|reference system)\b")
    files = [
        *(path for name in ("nodedb", "sql", "cluster") for path in (ROOT / name).rglob("*.py")),
        *(ROOT / "docs").rglob("*.md"),
    ]
    assert [path for path in files if outside.search(path.read_text(encoding="utf-8"))] == []
