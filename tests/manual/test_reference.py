"""The pages that are made from the code's own data are current."""

import pytest

from tests.manual.page import text_of
from tools.make_reference import PAGES


@pytest.mark.parametrize("page", PAGES)
def test_page_is_current(page: str) -> None:
    assert text_of(page) == PAGES[page](), "run: python tools/make_reference.py"


def test_the_limit_of_a_query_is_documented() -> None:
    assert "| `query_memory_limit` |" in text_of("docs/settings.md")
