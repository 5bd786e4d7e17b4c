"""TPC-C's numbers: what terminals enter, and the first rows against the consistency conditions."""

import asyncio
import random
from collections import Counter, defaultdict
from types import SimpleNamespace
from typing import Any

import pytest

from nodedb.cli.workload.client import Client
from nodedb.cli.workload.hosts import Host, Hosts
from nodedb.cli.workload.tpcc import Told, Tpcc
from nodedb.cli.workload.tpcc_rows import Population, Sizes, last_name, nurand, sizes_of
from nodedb.cli.workload.workload import Options


def test_last_names() -> None:
    assert last_name(371) == "PRICALLYOUGHT"
    assert last_name(40) == "BARPRESBAR"
    assert len({last_name(number) for number in range(1000)}) == 1000


@pytest.mark.parametrize(("spread", "first", "last"), [(255, 0, 999), (1023, 1, 3000), (255, 0, 9)])
def test_nurand_stays_in_its_range_and_is_not_uniform(spread: int, first: int, last: int) -> None:
    chance = random.Random(last)
    drawn = Counter(nurand(chance, spread, first, last, 123) for _ in range(20_000))
    assert (min(drawn), max(drawn)) == (first, last)
    assert max(drawn.values()) > 1.5 * 20_000 / (last - first + 1)


def test_sizes() -> None:
    assert sizes_of({"warehouses": 2, "scale-down": 1}) == Sizes(2, 100_000, 3_000)
    assert sizes_of({"warehouses": 1, "scale-down": 5000}) == Sizes(1, 100, 10)


def a_terminal(warehouses: int) -> tuple[Tpcc, Client]:
    async def no_rows(*_: object) -> int:
        return 0

    scale = {"warehouses": warehouses, "scale-down": 100}
    tpcc = Tpcc(scale, Options(), pytest.fail)
    asyncio.run(tpcc.begin(SimpleNamespace(fetchval=no_rows)))
    return tpcc, Client(1, Hosts([Host("a", {})]), seed=1, setup=(), timeout_seconds=1)


def test_the_mix() -> None:
    tpcc, client = a_terminal(2)
    kinds = Counter(tpcc.draw(client).name for _ in range(10_000))
    shares = {"new order": 45, "payment": 43, "order status": 4, "delivery": 4, "stock level": 4}
    assert {kind: pytest.approx(times / 100, abs=2) for kind, times in kinds.items()} == shares


def test_orders() -> None:
    tpcc, client = a_terminal(3)
    orders = [tpcc._draw_order(client.chance, 2, 5) for _ in range(10_000)]
    lines = [line for order in orders for line in order.lines]
    assert {len(order.lines) for order in orders} == set(range(5, 16))
    remote = [line for line in lines if line.supply_warehouse != 2]
    assert {line.supply_warehouse for line in remote} == {1, 3}
    assert len(remote) / len(lines) == pytest.approx(0.01, rel=0.2)
    given_up = [order for order in orders if order.lines[-1].item < 0]
    assert len(given_up) / len(orders) == pytest.approx(0.01, rel=0.3)
    # Stock is locked in one order.
    assert all(list(o.lines[:-1]) == sorted(o.lines[:-1]) for o in orders)


def test_payments() -> None:
    tpcc, client = a_terminal(2)
    payments = [tpcc._draw_payment(client.chance, 1, 3) for _ in range(10_000)]
    remote = sum(payment.customer_warehouse == 2 for payment in payments)
    by_name = sum(isinstance(payment.customer, str) for payment in payments)
    assert remote / 10_000 == pytest.approx(0.15, abs=0.02)
    assert by_name / 10_000 == pytest.approx(0.6, abs=0.02)
    assert all(1 <= payment.amount <= 5000 for payment in payments)


def test_the_first_rows_are_consistent() -> None:
    tables: dict[str, list[dict[str, Any]]] = defaultdict(list)

    async def copy(table: str, *, records: list[Any], columns: tuple[str, ...]) -> None:
        tables[table] += [dict(zip(columns, record, strict=True)) for record in records]

    sizes = sizes_of({"warehouses": 2, "scale-down": 100})
    asyncio.run(Population(sizes, 7).fill(SimpleNamespace(copy_records_to_table=copy)))

    counts = {table: len(rows) for table, rows in tables.items()}
    assert counts | {"order_line": 0} == {
        "item": 1000, "warehouse": 2, "stock": 2000, "district": 20, "customer": 600,
        "history": 600, "orders": 600, "new_order": 180, "order_line": 0,
    }  # fmt: skip
    for warehouse in tables["warehouse"]:
        districts = [d for d in tables["district"] if d["d_w_id"] == warehouse["w_id"]]
        assert warehouse["w_ytd"] == sum(d["d_ytd"] for d in districts)
        for district in districts:
            place = (district["d_w_id"], district["d_id"])
            orders = [o for o in tables["orders"] if (o["o_w_id"], o["o_d_id"]) == place]
            new = [
                n["no_o_id"] for n in tables["new_order"] if (n["no_w_id"], n["no_d_id"]) == place
            ]
            lines = [x for x in tables["order_line"] if (x["ol_w_id"], x["ol_d_id"]) == place]
            assert district["d_next_o_id"] - 1 == max(o["o_id"] for o in orders) == max(new)
            assert new == list(range(min(new), max(new) + 1))
            assert sum(o["o_ol_cnt"] for o in orders) == len(lines)
            assert len({o["o_c_id"] for o in orders}) == sizes.customers


def test_what_clients_were_told() -> None:
    told = Told()
    told.done, told.unknown = 5, 1
    assert told.contradiction("orders", 5) == told.contradiction("orders", 6) == []
    for found in (4, 7):
        assert told.contradiction("orders", found) == [
            f"there are {found} more orders, and clients were told of 5 (and 1 times nothing)"
        ]
