"""The pages that are made from the code's own data are current."""

import re

import pytest

from tests.clients.conftest import HEADER, TITLES
from tests.manual.page import text_of
from tools.make_reference import PAGES


@pytest.mark.parametrize("page", PAGES)
def test_page_is_current(page: str) -> None:
    assert text_of(page) == PAGES[page](), "run: python tools/make_reference.py"


def test_the_matrix_of_clients_has_a_cell_for_each_test_of_a_driver() -> None:
    page = text_of("docs/reference/clients.md")
    assert page.startswith(HEADER)
    rows = [line.split("|")[1:-1] for line in page.removeprefix(HEADER).splitlines()[2:]]
    for column, driver in enumerate(TITLES, 1):
        source = text_of(f"tests/clients/test_{driver}.py")
        tried = {name.replace("_", " ") for name in re.findall(r"def test_(\w+)", source)}
        shown = {row[0].strip() for row in rows if row[column].strip() == "yes"}
        assert shown == tried, "run: CLIENT_MATRIX=write make test-e2e ARGS=tests/clients"
