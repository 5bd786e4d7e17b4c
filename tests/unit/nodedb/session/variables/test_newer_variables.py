"""What nodes of other releases are told of a session's variables."""

from types import SimpleNamespace
from typing import Any, cast

import pytest

from cluster import features
from nodedb.runtime.config.node_facts import NODE_FACTS
from nodedb.session.variables.newer_variables import (
    FEATURE_OF_VARIABLE,
    known_everywhere,
    known_here,
)
from nodedb.session.variables.settings import BY_NAME

FACTS = dict.fromkeys(NODE_FACTS, "x")
CERTIFICATES = {"ssl_cert_file", "ssl_key_file", "ssl_ca_file"}


def cluster(version: int, cluster_id: int = 1) -> Any:
    return cast("Any", SimpleNamespace(cluster_id=cluster_id, cluster_version=version))


@pytest.mark.parametrize("version", range(1, features.SERVER_VARIABLES.version))
def test_an_older_release_is_not_told_of_what_it_does_not_know(version: int) -> None:
    told = known_everywhere({**FACTS, "auto_explain.log_format": "xml"}, cluster(version))
    assert FACTS.keys() - told.keys() == CERTIFICATES
    assert "auto_explain.log_format" in told


@pytest.mark.parametrize(
    "where", [cluster(features.SERVER_VARIABLES.version), cluster(0, cluster_id=0)]
)
def test_others_are_told_of_all(where: Any) -> None:
    assert known_everywhere(FACTS, where) == FACTS


def test_what_a_newer_release_tells_of_is_left_out() -> None:
    assert known_here({"work_mem": "8MB", "invented_later": "1", "my.own": "2"}) == {
        "work_mem": "8MB",
        "my.own": "2",
    }


def test_a_release_without_homes_is_not_told_of_their_variables() -> None:
    defaults = {"nodedb.distribution": "hash", "nodedb.home": "schema"}
    assert known_everywhere(defaults, cluster(10)) == {}
    assert known_everywhere(defaults, cluster(11)) == defaults


def test_a_release_without_statement_costs_is_not_told_of_their_window() -> None:
    defaults = {"nodedb.statistics_window": "300"}
    assert known_everywhere(defaults, cluster(13)) == {}
    assert known_everywhere(defaults, cluster(14)) == defaults


def test_a_new_variable_of_nodedb_waits_for_a_feature() -> None:
    without = {name for name in BY_NAME if name.startswith("nodedb.")} - FEATURE_OF_VARIABLE.keys()
    of_the_first_releases = "as_of_system_time columns inject_retry_errors read_consistency"
    assert without == {f"nodedb.{name}" for name in of_the_first_releases.split()}
