"""The usual causes of slowness are found within three clicks, on an installed wheel."""

import pytest

from tests.browser.chromium import CHROMIUM
from tests.browser.conftest import browser, page  # noqa: F401  fixtures
from tests.browser.symptoms import SYMPTOMS, tenants_cluster

pytestmark = [
    pytest.mark.browser,
    pytest.mark.sample(1),
    pytest.mark.timeout(1500),
    pytest.mark.skipif(CHROMIUM is None, reason="no chromium is installed"),
]


@pytest.fixture(scope="module")
def nodes(environment, package, tmp_path_factory):
    environment.install(package("wheel"))
    with tenants_cluster(tmp_path_factory.mktemp("tenants"), environment.program) as found:
        yield found


@pytest.mark.parametrize("find", SYMPTOMS)
def test_the_cause_is_found(page, nodes, find):  # noqa: F811
    find(page, nodes)
