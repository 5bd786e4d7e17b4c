"""``bench.throughput`` runs, and measures something. Its rates are not judged here."""

import re

import pytest

from bench.rates import Throughput
from bench.servers import Unavailable, find_program
from bench.throughput.__main__ import figure, main

pytestmark = pytest.mark.distribution("auto")


def test_processes_are_judged_by_the_busiest_and_nodes_by_their_rate():
    baseline, own = Throughput(1000, 100, 1), Throughput(1500, 160, 0.25)
    assert figure("three", own, baseline) == 1.5
    assert figure("processes", own, baseline) == 2.5


@pytest.mark.soak
def test_three_nodes_are_compared_with_one(tmp_path, capsys):
    """``test_processes_are_judged_by_the_busiest_and_nodes_by_their_rate`` checks its figures."""
    try:
        find_program("pgbench")
    except Unavailable as error:
        pytest.skip(str(error))
    small = "--customers=50 --clients=3 --seconds=1 --rounds=1 --cores=0 --source --baseline="
    arguments = ["--loads", "requests", "shopping", "--set=nodedb.replica_reads=on"]
    status = main([*small.split(), *arguments, f"--folder={tmp_path}"])
    printed = capsys.readouterr().out
    rates = re.findall(r"^three +(\w+) +([1-9][\d,]*) +([1-9][\d,]*) ", printed, re.M)
    assert [load for load, _, _ in rates] == ["requests", "shopping"], printed
    assert status == int("MISSED" in printed)
