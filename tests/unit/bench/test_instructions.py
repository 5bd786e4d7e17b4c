"""How ``bench.instructions`` reads profiles and judges them."""

from collections import Counter

import pytest

from bench.instructions import builds, profiles
from bench.instructions.__main__ import main
from bench.instructions.profiles import Cost, parse

PROFILE = """\
events: Ir
fn=interpret
10 100
cfn=CPyPy_LmdbSpace___get
calls=2 0
+1 60
-3 40
fn=CPyPy_LmdbSpace___get
0 10
cfn=CPyDef_LmdbSpace___get
calls=2 0
* 50

fn=CPyDef_LmdbSpace___get
0 50
totals: 200""".splitlines()


def test_a_call_counts_once():
    cost = parse(PROFILE, 2)
    assert (cost.total, cost.engine, cost.functions["interpret"]) == (100, 30, 70)


@pytest.mark.parametrize("lines", [PROFILE[:-1], PROFILE[3:], ["totals: 0"]])
def test_a_partial_or_empty_profile_is_refused(lines):
    with pytest.raises(ValueError, match="total"):
        parse(lines, 2)


@pytest.mark.parametrize(("follower", "status"), [(1020, 0), (1021, 1)])
def test_each_node_is_judged_by_itself(monkeypatch, capsys, follower, status):
    totals = {None: (2500, 1000, follower), "old": (5000, 1000, 1000)}

    def count(commit, _size, rows, *_, **_named):
        return {row: [Cost(each, 0, Counter()) for each in totals[commit]] for row in rows}

    monkeypatch.setattr(builds, "build", lambda commit, **_: commit)
    monkeypatch.setattr(profiles, "count", count)
    assert main(["--against=old", "--nodes=3", "--rows=checkout", "--bytecodes"]) == status
    printed = " ".join(capsys.readouterr().out.split())
    assert "checkout: leader 2,500 5,000 0.500" in printed
    assert ("above old: checkout: follower 2" in printed) == bool(status)


def test_a_misspelt_row_does_not_pass(capsys):
    with pytest.raises(SystemExit):
        main(["--rows", "checkout", "chekout"])
    assert "no row has 'chekout'" in capsys.readouterr().err
