"""Each promise to clients names a test that the gate runs, which is any but a soak."""

import ast
import re

from tests.lib.repository import ROOT, text_of


def has_test_in_the_gate(name: str) -> bool:
    path = ROOT / name
    if path.is_dir():
        files = path.rglob("test_*.py")
        return any(has_test_in_the_gate(str(file.relative_to(ROOT))) for file in files)
    text = text_of(name)
    return not re.search(r"^pytestmark = .*mark\.soak", text, re.M) and any(
        isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef)
        and node.name.startswith("test_")
        and "pytest.mark.soak" not in map(ast.unparse, node.decorator_list)
        for node in ast.parse(text).body
    )


def test_each_promise_has_a_test_in_the_gate() -> None:
    page = text_of("docs/design/protocol.md")
    section = page.partition("\n## Promises\n")[2].partition("\n## ")[0]
    rows = re.findall(r"^\|.*", section, re.M)[2:]
    assert rows
    for row in rows:
        assert any(map(has_test_in_the_gate, re.findall(r"`(tests/[^`:]+)", row))), row
