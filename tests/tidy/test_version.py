"""The version is written in ``sql/release.py``, and everything else follows it."""

import re

import pytest

from nodedb.session.variables.settings import BY_NAME
from sql.release import RELEASE
from sql.versions import POSTGRES_15
from tests.lib.repository import text_of, tracked_files
from tools.stamp_version import PLACES, stamped


@pytest.mark.parametrize("name", PLACES)
def test_the_files_of_deploy_are_stamped(name: str) -> None:
    assert text_of(name) == stamped(name), "run `make version`"
    assert RELEASE not in stamped(name, "99.0.0")
    assert "99.0.0" in stamped(name, "99.0.0")


def test_no_other_file_of_the_product_holds_a_version() -> None:
    version = re.compile(r"nodedb[ :-]\d+\.\d+\.\d")
    product = ("nodedb/", "sql/", "cluster/", "deploy/", "docker-compose.yml", "Makefile")
    names = [name for name in tracked_files() if name.startswith(product) and name not in PLACES]
    assert not [name for name in names if version.search(text_of(name))]


def test_sql_reports_it() -> None:
    assert POSTGRES_15.server_version == f"15.0 (nodedb {RELEASE})"
    assert BY_NAME["server_version"].default == POSTGRES_15.server_version


def test_the_manuals_substitution_replaces_the_manifests_image() -> None:
    manifest = text_of("deploy/kubernetes/nodedb.yaml")
    patterns = re.findall(r'sed "s\|(.+?)\|\$IMAGE\|"', text_of("docs/tasks/kubernetes.md"))
    assert patterns
    for pattern in patterns:
        assert set(re.findall(r"image: (.+)", re.sub(pattern, "mine", manifest))) == {"mine"}
