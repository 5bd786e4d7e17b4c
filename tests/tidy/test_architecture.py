"""The glossary defines each term once, and the repository explains itself without outside pages."""

import re
from collections import Counter
from pathlib import Path

ROOT = Path(__file__).parents[2]


def test_the_glossary_has_a_term_once() -> None:
    page = (ROOT / "docs/glossary.md").read_text(encoding="utf-8")
    cells = set(re.findall(r"^\| ([^|]+) \|", page, re.M)) - {"term", "---"}
    terms = Counter(term for cell in cells for term in cell.split(", "))
    assert terms
    assert [term for term, count in terms.items() if count > 1] == []


def test_the_source_cites_no_page_from_elsewhere() -> None:
    outside = re.compile(r"\b(BEHAVIOUR|ARCHITECTURE|STYLE section|reference system)\b")
    files = [
        *(path for name in ("nodedb", "sql", "cluster") for path in (ROOT / name).rglob("*.py")),
        *(ROOT / "docs").rglob("*.md"),
    ]
    assert [path for path in files if outside.search(path.read_text(encoding="utf-8"))] == []
