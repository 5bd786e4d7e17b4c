"""The pages that are made from the code's own data are current."""

import re

import pytest

from tests.clients.conftest import TABLE_HEAD, TITLES
from tests.manual.page import text_of
from tools.make_reference import PAGES


@pytest.mark.parametrize("page", PAGES)
def test_page_is_current(page: str) -> None:
    assert text_of(page) == PAGES[page](), "run: python tools/make_reference.py"


def test_the_table_of_clients_names_each_test_of_a_driver() -> None:
    table = text_of("docs/reference/clients.md").partition(TABLE_HEAD)[2]
    rows = [[cell.strip() for cell in line.split("|")[1:-1]] for line in table.splitlines()]
    shown = {title: set(features.split(", ")) for title, _, features in rows}
    for driver, title in TITLES.items():
        source = text_of(f"tests/clients/test_{driver}.py")
        tried = {name.replace("_", " ") for name in re.findall(r"def test_(\w+)", source)}
        assert shown[title] == tried, "run: CLIENT_MATRIX=write make test-e2e ARGS=tests/clients"
