"""The check of notifications finds each kind of fault."""

import pytest

from tests.histories.clients import Attempt
from tests.simulation.whole.workloads.notifications import Hearing, Message, _misheard

SENT = {n: Message(n, "news", True, Attempt("ok", "", n, n + 0.1, None), None) for n in range(3)}


@pytest.mark.parametrize(
    ("heard", "complete_until", "faults"),
    [
        ([1, 2], 9, []),
        ([1], 0, []),
        ([1], 9, ["lost"]),
        ([2], 0, ["lost"]),
        ([2, 1], 9, ["out of order"]),
        ([1, 1, 2], 9, ["heard twice"]),
        ([1, 2, 7], 9, ["not committed"]),
        ([0, 1, 2], 9, ["from before LISTEN"]),
    ],
)
def test_what_a_listener_may_hear(heard, complete_until, faults) -> None:
    hearing = Hearing("news", asked=0.5, since=0.6, complete_until=complete_until, heard=heard)
    assert [each.partition(":")[0] for each in _misheard(hearing, SENT)] == faults
