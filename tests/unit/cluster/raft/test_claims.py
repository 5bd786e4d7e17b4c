"""``claims.md``: every claim has a test and a function that exist."""

import ast
import pkgutil
import re
from pathlib import Path

PAGE = Path(__file__).with_name("claims.md")
ROW = re.compile(r"^\| ([\d., fig]+) \| (.+) \| `(test_\w+)` \| `([\w.]+)` \|$", re.M)


def rows() -> list[tuple[str, ...]]:
    return ROW.findall(PAGE.read_text(encoding="utf-8"))


def paper_tests() -> dict[str, str]:
    """Return the docstrings of the paper's tests."""
    tree = ast.parse((Path(__file__).parent / "test_paper.py").read_text(encoding="utf-8"))
    return {
        node.name: ast.get_docstring(node) or ""
        for node in tree.body
        if isinstance(node, ast.FunctionDef) and node.name.startswith("test_")
    }


def test_every_row_is_read() -> None:
    assert len(rows()) == len(
        [line for line in PAGE.read_text(encoding="utf-8").splitlines() if re.match(r"\| \d", line)]
    )


def test_every_claim_has_its_test_and_every_test_its_claim() -> None:
    claimed = [row[2] for row in rows()]
    assert len(set(claimed)) == len(claimed), "a test stands for two claims"
    assert set(claimed) == set(paper_tests())


def test_test_and_claim_name_the_same_section() -> None:
    docstrings = paper_tests()
    for section, _, test, _ in rows():
        number = section.split(",")[0]
        assert test.startswith(f"test_{number.replace('.', '_')}_"), test
        assert re.search(rf"§{re.escape(number)}\b|[Ff]igure \d", docstrings[test]), test


def test_each_claim_names_a_function() -> None:
    for *_, pointer in rows():
        assert callable(pkgutil.resolve_name(pointer)), pointer
