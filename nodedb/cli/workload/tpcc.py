"""TPC-C's five transactions in the mix of its specification, revision 5.11.

Terminals wait for nobody: there are no keying and thinking times, and deliveries are done at once.
So the figure called tpmC, committed new orders a minute, compares servers under this command only.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, ClassVar, Final, NamedTuple

from nodedb.cli.workload import tpcc_spec as spec
from nodedb.cli.workload.client import Broken, RollBackOnPurpose
from nodedb.cli.workload.failure import Failed
from nodedb.cli.workload.tpcc_rows import (
    CUSTOMER_CONSTANT,
    DEFINITIONS,
    ITEM_CONSTANT,
    LAST_NAME_CONSTANT_RUN,
    Population,
    money,
    nurand,
    random_last_name,
    sizes_of,
)
from nodedb.cli.workload.tpcc_spec import DISTRICTS
from nodedb.cli.workload.workload import Operation, Workload

if TYPE_CHECKING:
    import random
    from decimal import Decimal

    import asyncpg

    from nodedb.cli.workload.client import Client

_MIX: Final = {"new order": 45, "payment": 43, "order status": 4, "delivery": 4, "stock level": 4}
_UNUSED_ITEM: Final = -1

# Clause 3.3.2, conditions 1 to 4: each returns what is broken.
_CONDITIONS: Final = {
    "1: a warehouse's payments are not those of its districts": """
        SELECT w_id, w_ytd, sum(d_ytd) FROM warehouse JOIN district ON d_w_id = w_id
        GROUP BY w_id, w_ytd HAVING w_ytd <> sum(d_ytd)""",
    "2: a district's next order is not the one behind its last": """
        SELECT d_w_id, d_id, d_next_o_id, o.newest, n.newest FROM district
        JOIN (SELECT o_w_id, o_d_id, max(o_id) AS newest FROM orders GROUP BY o_w_id, o_d_id) o
            ON o_w_id = d_w_id AND o_d_id = d_id
        LEFT JOIN (SELECT no_w_id, no_d_id, max(no_o_id) AS newest FROM new_order
                   GROUP BY no_w_id, no_d_id) n ON no_w_id = d_w_id AND no_d_id = d_id
        WHERE d_next_o_id - 1 <> o.newest OR o.newest <> coalesce(n.newest, o.newest)""",
    "3: a district's undelivered orders are not consecutive": """
        SELECT no_w_id, no_d_id, min(no_o_id), max(no_o_id), count(*) FROM new_order
        GROUP BY no_w_id, no_d_id HAVING max(no_o_id) - min(no_o_id) + 1 <> count(*)""",
    "4: a district's orders have other lines than they say": """
        SELECT o.o_w_id, o.o_d_id, o.said, l.found
        FROM (SELECT o_w_id, o_d_id, sum(o_ol_cnt) AS said FROM orders GROUP BY o_w_id, o_d_id) o
        LEFT JOIN (SELECT ol_w_id, ol_d_id, count(*) AS found FROM order_line
                   GROUP BY ol_w_id, ol_d_id) l ON ol_w_id = o_w_id AND ol_d_id = o_d_id
        WHERE o.said <> coalesce(l.found, 0)""",
}
_ORDER_COUNT: Final = "SELECT sum(d_next_o_id)::bigint FROM district"
_PAYMENT_COUNT: Final = "SELECT count(*) FROM history"


class Line(NamedTuple):
    """A line of an order."""

    supply_warehouse: int
    item: int
    quantity: int


class DrawnOrder(NamedTuple):
    """What a customer orders; the lines are in the order of their stock's keys."""

    warehouse: int
    district: int
    customer: int
    lines: tuple[Line, ...]


class Payment(NamedTuple):
    """What a customer pays, and where; ``customer`` is an id or a last name."""

    warehouse: int
    district: int
    customer_warehouse: int
    customer_district: int
    customer: int | str
    amount: Decimal


class Told:
    """How many transactions of a kind were acknowledged, and how many may have been committed."""

    def __init__(self) -> None:
        self.done = 0
        self.unknown = 0

    def contradiction(self, what: str, found: int) -> list[str]:
        """Compare with how many there are."""
        if 0 <= found - self.done <= self.unknown:
            return []
        return [
            f"there are {found} more {what}, and clients were told of {self.done}"
            f" (and {self.unknown} times nothing)"
        ]


class Tpcc(Workload):
    """A client is a terminal of one warehouse, by its number."""

    name: ClassVar = "tpcc"
    definitions: ClassVar = DEFINITIONS

    async def fill(self, connection: asyncpg.Connection) -> None:
        """Write the first rows."""
        await Population(sizes_of(self.scale), self.options.seed).fill(connection)

    async def begin(self, connection: asyncpg.Connection) -> None:
        """Count what earlier runs have left."""
        self._sizes = sizes_of(self.scale)
        self._orders_before = await connection.fetchval(_ORDER_COUNT)
        self._payments_before = await connection.fetchval(_PAYMENT_COUNT)
        self._orders, self._payments = Told(), Told()

    def draw(self, client: Client) -> Operation:
        """Choose a transaction by the mix, with all that its terminal would enter."""
        chance = client.chance
        [kind] = chance.choices(list(_MIX), list(_MIX.values()))
        warehouse = client.number % self._sizes.warehouses + 1
        district = chance.randint(1, DISTRICTS)
        match kind:
            case "new order":
                order = self._draw_order(chance, warehouse, district)
                return Operation(kind, lambda client: self._new_order(client, order))
            case "payment":
                payment = self._draw_payment(chance, warehouse, district)
                return Operation(kind, lambda client: self._pay(client, payment))
            case "order status":
                customer = self._draw_customer(chance)
                return Operation(
                    kind, lambda client: self._order_status(client, warehouse, district, customer)
                )
            case "delivery":
                carrier = chance.randint(1, 10)
                return Operation(
                    kind,
                    lambda client: _transact(client, spec.delivery(warehouse, DISTRICTS, carrier)),
                )
            case _:
                # A terminal belongs to one district for this (clause 2.8.1.1).
                own = client.number // self._sizes.warehouses % DISTRICTS + 1
                threshold = chance.randint(10, 20)
                return Operation(
                    kind,
                    lambda client: _transact(client, spec.stock_level(warehouse, own, threshold)),
                )

    # What terminals enter

    def _draw_customer_id(self, chance: random.Random) -> int:
        return nurand(chance, 1023, 1, self._sizes.customers, CUSTOMER_CONSTANT)

    def _draw_customer(self, chance: random.Random) -> int | str:
        """Return a last name in 60 % of all cases, else an id."""
        if chance.random() < 0.6:
            return random_last_name(chance, self._sizes, LAST_NAME_CONSTANT_RUN)
        return self._draw_customer_id(chance)

    def _draw_other_warehouse(self, chance: random.Random, home: int) -> int:
        """Return another warehouse, if there is one."""
        if self._sizes.warehouses == 1:
            return home
        other = chance.randint(1, self._sizes.warehouses - 1)
        return other if other < home else other + 1

    def _draw_order(self, chance: random.Random, warehouse: int, district: int) -> DrawnOrder:
        """Draw five to fifteen lines; of one order in a hundred the last item does not exist."""
        lines = []
        for _ in range(chance.randint(5, 15)):
            is_remote = chance.random() < 0.01
            supply = self._draw_other_warehouse(chance, warehouse) if is_remote else warehouse
            item = nurand(chance, 8191, 1, self._sizes.items, ITEM_CONSTANT)
            lines.append(Line(supply, item, chance.randint(1, 10)))
        # All clients lock stock in one order, so that none deadlocks.
        lines.sort()
        if chance.random() < 0.01:
            lines[-1] = lines[-1]._replace(item=_UNUSED_ITEM)
        return DrawnOrder(warehouse, district, self._draw_customer_id(chance), tuple(lines))

    def _draw_payment(self, chance: random.Random, warehouse: int, district: int) -> Payment:
        """Draw a payment; 15 % of all customers are not at home."""
        customer_warehouse, customer_district = warehouse, district
        if chance.random() < 0.15:
            customer_warehouse = self._draw_other_warehouse(chance, warehouse)
            customer_district = chance.randint(1, DISTRICTS)
        return Payment(
            warehouse,
            district,
            customer_warehouse,
            customer_district,
            self._draw_customer(chance),
            money(chance.randint(100, 500_000)),
        )

    # Transactions

    async def _new_order(self, client: Client, order: DrawnOrder) -> None:
        """Clause 2.4. Gives up, as specified, when an item does not exist."""
        try:
            number = await client.block(lambda connection: _order(connection, order))
        except Failed as failed:
            self._orders.unknown += failed.may_be_done
            raise
        self._orders.done += number is not None

    async def _pay(self, client: Client, payment: Payment) -> None:
        """Clause 2.5."""
        try:
            await _transact(client, spec.payment(*payment))
        except Failed as failed:
            self._payments.unknown += failed.may_be_done
            raise
        self._payments.done += 1

    async def _order_status(
        self, client: Client, warehouse: int, district: int, customer: int | str
    ) -> None:
        """Clause 2.6. An order is there with all of its lines."""

        async def look(connection: asyncpg.Connection) -> tuple[int, int, int]:
            number, found = await _run(connection, spec.order_status(warehouse, district, customer))
            said = await connection.fetchval(
                "SELECT o_ol_cnt FROM orders WHERE o_w_id = $1 AND o_d_id = $2 AND o_id = $3",
                *(warehouse, district, number),
            )
            return number, found, said

        answer = await client.block(look)
        assert answer is not None
        number, found, said = answer
        if found != said:
            self.violation(
                f"order {number} of district {district} of warehouse {warehouse} has"
                f" {found} lines, not {said}"
            )

    # Checks

    async def check(self, connection: asyncpg.Connection) -> list[str]:
        """Check the specification's consistency conditions 1 to 4."""
        found = []
        for condition, statement in _CONDITIONS.items():
            rows = await connection.fetch(statement)
            if rows:
                values = ", ".join(f"{name} {value}" for name, value in rows[0].items())
                found.append(f"condition {condition}: {values} ({len(rows)} in all)")
        return found

    async def check_told(self, connection: asyncpg.Connection) -> list[str]:
        """Compare how many orders and payments there are with what clients were told."""
        orders = await connection.fetchval(_ORDER_COUNT) - self._orders_before
        payments = await connection.fetchval(_PAYMENT_COUNT) - self._payments_before
        return self._orders.contradiction("orders", orders) + self._payments.contradiction(
            "payments", payments
        )

    def figures(self, seconds: float) -> dict[str, float]:
        """Return committed new orders a minute."""
        return {"tpmC": round(self._orders.done * 60 / seconds, 1) if seconds else 0.0}


async def _transact(client: Client, steps: spec.Steps[None]) -> None:
    await client.block(lambda connection: _run(connection, steps))


async def _run(connection: asyncpg.Connection, steps: spec.Steps[Any]) -> Any:
    """Run a transaction's statements, and return its result."""
    try:
        statement = next(steps)
        while True:
            statement = steps.send(await connection.fetch(*statement))
    except StopIteration as end:
        return end.value
    except spec.MissingTpccRow as missing:
        raise Broken(str(missing)) from missing


async def _order(connection: asyncpg.Connection, order: DrawnOrder) -> int:
    """Enter an order and return its number. All prices, and all lines, take one round trip each."""
    warehouse, district, customer, lines = order
    row = await connection.fetchrow(
        "SELECT w_tax, c_discount, c_last, c_credit FROM warehouse JOIN customer ON c_w_id = w_id"
        " WHERE w_id = $1 AND c_d_id = $2 AND c_id = $3",
        *(warehouse, district, customer),
    )
    if row is None:
        raise Broken(f"customer {customer} of {warehouse}/{district} is not there")
    suppliers = [line.supply_warehouse for line in lines]
    number: int = await _run(connection, spec.open_order(warehouse, district, customer, suppliers))
    prices = dict(
        await connection.fetch(
            "SELECT i_id, i_price FROM item WHERE i_id = ANY($1::int[])",
            [line.item for line in lines],
        )
    )
    entered = []
    for place, (supply, item, quantity) in enumerate(lines, 1):
        if item not in prices:
            raise RollBackOnPurpose
        is_remote = int(supply != warehouse)
        note = await connection.fetchval(
            spec.TAKE_STOCK, supply, item, quantity, is_remote, district
        )
        amount = quantity * prices[item]
        entered.append((warehouse, district, number, place, item, supply, quantity, amount, note))
    await connection.executemany(spec.ADD_LINE, entered)
    return number
