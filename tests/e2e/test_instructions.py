"""``bench.instructions`` counts the product and not the simulator. Bytecodes show whose code ran."""

import re

import pytest

from bench.instructions import profiles
from bench.instructions.builds import ROOT

ROW = "pgbench update, prepared"


@pytest.mark.soak
def test_each_node_counts_its_own_work_and_not_the_simulators(tmp_path):
    """The small tests are in ``tests/unit/bench/test_instructions.py``."""
    folder = tmp_path / "run"
    leader, *followers = profiles.count(ROOT, 3, [ROW], folder, bytecodes=True)[ROW]
    for cost in (leader, *followers):
        assert cost.functions["LmdbSpace.put"] > 0
        assert cost.functions["_ClientProtocol.data_received"] > 0
    assert all(leader.total > each.total for each in followers)

    text = "".join(path.read_text() for path in folder.glob("bytecodes.out.*"))
    counts = re.findall(r"fl=(.*)\nfn=.*\n0 (\d+)", text)
    foreign = [each for each in counts if re.search("/tests/simulation/|/asyncio/", each[0])]
    assert sum(int(n) for _, n in foreign) < 0.01 * sum(int(n) for _, n in counts), foreign
