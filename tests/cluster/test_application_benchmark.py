"""``bench.application`` runs, compares answers, and notices what it is meant to notice."""

from __future__ import annotations

import itertools
import re
import tempfile
from pathlib import Path

import pytest

from bench.application import kinds, restarts, shop
from bench.application.__main__ import main
from bench.application.work import KINDS
from bench.servers import Server, Unavailable, find_program
from tests.lib.cluster_process import PATIENT
from tests.lib.servers import standalone

pytestmark = pytest.mark.distribution("auto")


def run(*arguments: str) -> int:
    with tempfile.TemporaryDirectory() as folder:
        Path(folder).chmod(0o755)  # PostgreSQL runs as another user.
        return main([*arguments, "--customers", "30", "--folder", folder])


def need_postgresql():
    try:
        find_program("postgres")
    except Unavailable as error:
        pytest.skip(str(error))


@pytest.mark.soak
def test_the_load_runs_beside_postgresql(capsys):
    """``test_a_different_answer_is_noticed`` runs the shop at a small size."""
    need_postgresql()
    run("peer", "--seconds", "0.3")
    ratios = re.findall(r"(one node|three nodes): .* us, (\S+) times", capsys.readouterr().out)
    assert [name for name, ratio in ratios if float(ratio) > 0] == ["one node", "three nodes"]


@pytest.mark.soak
def test_all_kinds_of_work_get_postgresqls_answers(capsys):
    """``test_a_different_answer_is_noticed`` checks the comparison."""
    need_postgresql()
    assert run("kinds", "--count", "3") == 0
    lines = capsys.readouterr().out.splitlines()
    assert [line[:26].strip() for line in lines[1:]] == [*KINDS, "all answers agree"]


@pytest.mark.soak
def test_three_databases_under_load_get_a_leader_each(capsys):
    """``test_each_node_comes_to_lead_one_busy_home`` does the same with a light load."""
    run("three", "--seconds", "0.5", "--rest", "2")
    printed = capsys.readouterr().out
    last = re.findall(r"shop1 in group \d at (\d), shop2 .* at (\d), shop3 .* at (\d),", printed)[
        -1
    ]
    assert len(set(last)) == 3
    assert "  settled: " in printed
    assert float(re.search(r"busiest / one node: (\S+),", printed)[1]) > 0


def test_a_different_answer_is_noticed(tmp_path):
    with standalone(tmp_path) as node:
        server = Server("nodedb", node.port, "nodedb", "nodedb", node.process_id)
        for name in ("one", "other"):
            shop.create(server, name, 20)
        with (
            kinds.sides_of({"one": [server]}, "one") as (one,),
            kinds.sides_of({"other": [server]}, "other") as (other,),
        ):

            def compare():
                kinds.costs_us(
                    KINDS["list of keys"], [one, other], itertools.count(), customers=20, count=1
                )

            compare()
            node.connect(dbname="other").execute(
                "UPDATE customer SET name = 'changed' WHERE id = 5"
            )
            with pytest.raises(kinds.Disagreement, match="changed"):
                compare()


@pytest.mark.soak
@pytest.mark.timeout(600)
@pytest.mark.skipif(restarts.HAPROXY is None, reason="haproxy is not installed")
def test_a_rolling_restart_fails_no_transaction_that_has_begun(capsys):
    """The simulation has the same in ``test_drains.py::test_a_rolling_restart_fails_no_block``."""
    # An election on a busy machine is no planned event, and would cost the slow clients their locks.
    assert restarts.main(["--rounds", "1", "--", *PATIENT]) == 0
    assert re.search(r" 0 failed, [1-9]\d* got 57P01", capsys.readouterr().out)
