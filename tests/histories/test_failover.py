"""Clients that never retry are told nothing wrong when their leader is killed, frozen or cut off."""

import random

import pytest

from tests.histories.failover import Ordeal, run_ordeal
from tests.histories.patient import summary


@pytest.mark.sample(1)
@pytest.mark.parametrize("fault", ["kills", "freezes", "partitions"])
def test_patient_clients_are_told_the_truth(fault: str) -> None:
    ordeal = Ordeal(random.randrange(1 << 30), clients=6, terminals=2, hold=3.0, **{fault: 1})
    workload, findings = run_ordeal(ordeal)
    assert not findings, "\n".join(findings)
    assert summary.tally(workload.told)["all", "all", "interrupted"] > 0
