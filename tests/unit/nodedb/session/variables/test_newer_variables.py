"""What nodes of other releases are told of a session's variables."""

from types import SimpleNamespace

from cluster import features
from nodedb.session.variables.newer_variables import (
    FEATURE_OF_VARIABLE,
    known_everywhere,
    known_here,
)
from nodedb.session.variables.settings import BY_NAME

DEFAULTS = {"nodedb.strategies": "x", "nodedb.home": "schema", "auto_explain.log_format": "xml"}
OF_THE_PREVIOUS_RELEASE = """
as_of_system_time blocking_rewrites columns compiled_plans distribute_also_by distribute_by
distribute_nullable distribution forwarding home inject_retry_errors leader_locality
max_database_size max_query_memory max_schedule_runs max_schedules max_statement_time
max_temp_file_size postgres_version queue_timeout read_consistency replica_locality
replica_reads run_as_owner statistics_window weight
"""


def cluster(version, cluster_id="a member"):
    return SimpleNamespace(cluster_id=cluster_id, cluster_version=version)


def test_the_previous_release_is_not_told_of_what_it_does_not_know() -> None:
    told = known_everywhere(DEFAULTS, cluster(features.STRATEGY_MODES.version - 1))
    assert DEFAULTS.keys() - told.keys() == {"nodedb.strategies"}


def test_others_are_told_of_all() -> None:
    for where in (cluster(features.STRATEGY_MODES.version), cluster(1, cluster_id="")):
        assert known_everywhere(DEFAULTS, where) == DEFAULTS


def test_what_a_newer_release_tells_of_is_left_out() -> None:
    assert known_here({"work_mem": "8MB", "invented_later": "1", "my.own": "2"}) == {
        "work_mem": "8MB",
        "my.own": "2",
    }


def test_a_new_variable_of_nodedb_waits_for_a_feature() -> None:
    without = {name for name in BY_NAME if name.startswith("nodedb.")} - FEATURE_OF_VARIABLE.keys()
    assert without == {f"nodedb.{name}" for name in OF_THE_PREVIOUS_RELEASE.split()}
