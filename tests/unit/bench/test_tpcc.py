"""``bench.tpcc`` has the standard's mix, its forms do the same, and its conditions can fail."""

import contextlib
import re
from collections import Counter

import pytest

from bench.tpcc import conditions, routines, schema
from bench.tpcc.transactions import FORMS, Inputs
from sql.errors import RaisedError
from tests.unit.nodedb.session.session_world import Sessions

SCALE = schema.Scale(2, 1, 9, 20)
DAMAGES = {
    "UPDATE warehouse SET w_ytd = 0": {1, 8},
    "UPDATE district SET d_ytd = 0, d_next_o_id = 99": {1, 2, 9},
    "DELETE FROM new_order WHERE no_o_id = 8": {3, 5, 11},
    "DELETE FROM order_line WHERE ol_o_id = 9": {4, 6, 7},
    "UPDATE customer SET c_balance = 0": {10, 12},
    "UPDATE stock SET s_ytd = 1": {13},
}
"""The numbers of the conditions that each breaks."""
CONTENTS = (
    "SELECT * FROM stock ORDER BY 1, 2",
    "SELECT c_balance, c_data FROM customer ORDER BY c_w_id, c_id",
    "SELECT o_c_id, o_carrier_id, o_all_local FROM orders ORDER BY o_w_id, o_id",
    "SELECT ol_amount, ol_dist_info FROM order_line ORDER BY ol_w_id, ol_o_id, ol_number",
    "SELECT h_amount, h_data FROM history ORDER BY 1, 2",
)


@pytest.fixture(scope="module")
def ask():
    user = Sessions().user()
    for text in (*schema.tables(is_sharded=False), *routines.definitions(), *schema.rows(SCALE)):
        user.run(text)

    def ask(text):
        answer = user.run(text)
        return (
            [] if isinstance(answer, str) else [tuple(str(v).encode() for v in r) for r in answer]
        )

    return ask


@contextlib.contextmanager
def undone(ask):
    ask("BEGIN")
    try:
        yield
    finally:
        ask("ROLLBACK")


def run_in_block(ask, operation):
    """A savepoint stands for the transaction."""
    ask("SAVEPOINT s")
    rows = None
    try:
        while (statement := operation.send(rows)) != ("ROLLBACK",):
            if len(statement) > 1:
                rows = ask(re.sub(r"\$(\d)", r"'{\1}'", statement[0]).format(*statement))
    except StopIteration:
        return
    except RaisedError as error:
        if error.sqlstate != routines.UNKNOWN_ITEM:
            raise
    ask("ROLLBACK TO s")


def test_the_schema_has_ten_foreign_keys(ask):
    assert ask("SELECT count(*) FROM pg_constraint WHERE contype = 'f'") == [(b"10",)]


def test_each_condition_notices_a_damage(ask):
    numbers = {name: number for number, name in enumerate(conditions.CONDITIONS, 1)}
    assert set().union(*DAMAGES.values()) == set(numbers.values())
    for damage, expected in DAMAGES.items():
        with undone(ask):
            ask(damage)
            assert {numbers[name] for name in conditions.broken(ask, SCALE)} == expected, damage


def test_all_forms_leave_the_same_consistent_rows(ask):
    before, after = list(map(ask, CONTENTS)), []
    for form in FORMS:
        inputs = Inputs(SCALE, seed=1)
        with undone(ask):
            for kind in inputs.kinds(1):
                run_in_block(ask, inputs.choose(kind, 1).operation(form))
            assert conditions.broken(ask, SCALE) == []
            after.append(list(map(ask, CONTENTS)))
    assert after[0] == after[1] == after[2]
    assert all(old != new for old, new in zip(before, after[0], strict=True))


def test_the_mix_has_the_standard_shares():
    inputs = Inputs(schema.Scale(), seed=1)
    assert sorted(Counter(inputs.kinds(2)).values()) == [2, 2, 2, 20, 20]
    orders = [inputs.choose("new_order", 6).arguments for _ in range(5000)]
    payments = [inputs.choose("payment", 6).arguments for _ in range(5000)]
    suppliers = Counter(supplier for order in orders for supplier in order[3])
    assert set(suppliers) == {1, 2, 3, 4, 5, 6}
    assert suppliers[6] / suppliers.total() == pytest.approx(0.99, abs=0.002)
    assert sum(0 in order[4] for order in orders) == pytest.approx(50, abs=20)
    assert sum(payment[2] != 6 for payment in payments) == pytest.approx(750, abs=75)
    assert sum(payment[4] == 0 for payment in payments) == pytest.approx(3000, abs=100)
