"""One browser for a file of tests, and a tab for each test."""

from collections.abc import Iterator

import pytest

from tests.browser.chromium import Browser, Page, chromium


@pytest.fixture(scope="module")
def browser(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Browser]:
    with chromium(tmp_path_factory.mktemp("profile")) as found:
        yield found


@pytest.fixture
def page(browser: Browser) -> Iterator[Page]:
    """A tab that has nothing to complain about."""
    page = browser.page()
    yield page
    page.close()
    assert not page.complaints
