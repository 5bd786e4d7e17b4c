"""TPC-C's first rows: clause 4.3.3 of its specification, revision 5.11.

``scale-down`` divides items, customers and orders, so that a laptop has them in seconds; with 1
they are as many as specified. There are no foreign keys, which the specification leaves open.
"""

from __future__ import annotations

import datetime
import random
from decimal import Decimal
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from nodedb.cli.workload.tpcc_spec import DISTRICT_NOTES, DISTRICTS, TABLES
from nodedb.cli.workload.workload import load

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    import asyncpg

_ITEMS: Final = 100_000
_CUSTOMERS: Final = 3_000
_NEW_ORDER_SHARE: Final = 0.3
_LAST_NAMES: Final = 1_000
_SYLLABLES: Final = ["BAR", "OUGHT", "ABLE", "PRI", "PRES", "ESE", "ANTI", "CALLY", "ATION", "EING"]
_LOADED_AT: Final = datetime.datetime(2000, 1, 1, tzinfo=datetime.UTC)
_LETTERS: Final = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

# The constants of NURand, drawn once. Those for last names differ by 66 between load and run, which
# clause 2.1.6.1 wants to be 65 to 119, and neither 96 nor 112.
LAST_NAME_CONSTANT_LOAD: Final = 157
LAST_NAME_CONSTANT_RUN: Final = 223
CUSTOMER_CONSTANT: Final = 259
ITEM_CONSTANT: Final = 7911

DEFINITIONS: Final = (
    *(f"CREATE TABLE {name} ({columns})" for name, columns in TABLES.items()),
    "CREATE INDEX customer_name ON customer (c_w_id, c_d_id, c_last, c_first)",
    "CREATE INDEX orders_customer ON orders (o_w_id, o_d_id, o_c_id, o_id)",
)


class Sizes(NamedTuple):
    """How many rows there are."""

    warehouses: int
    items: int
    customers: int
    """Of a district; it begins with an order for each."""

    @property
    def last_names(self) -> int:
        """How many last names the customers of a district have."""
        return min(self.customers, _LAST_NAMES)


def sizes_of(scale: Mapping[str, int]) -> Sizes:
    """Return the sizes for what ``init`` was given."""
    divisor = scale["scale-down"]
    return Sizes(
        warehouses=scale["warehouses"],
        # An order has up to fifteen lines.
        items=max(_ITEMS // divisor, 100),
        customers=max(_CUSTOMERS // divisor, 10),
    )


def nurand(chance: random.Random, spread: int, first: int, last: int, constant: int) -> int:
    """Return a number of ``[first, last]`` that is not uniform (clause 2.1.6)."""
    mixed = chance.randint(0, spread) | chance.randint(first, last)
    return (mixed + constant) % (last - first + 1) + first


def last_name(number: int) -> str:
    """Return the last name of a number from 0 to 999 (clause 4.3.2.3)."""
    return "".join(_SYLLABLES[int(digit)] for digit in f"{number:03}")


def random_last_name(chance: random.Random, sizes: Sizes, constant: int) -> str:
    """Return a last name that some customer of every district has."""
    return last_name(nurand(chance, 255, 0, sizes.last_names - 1, constant))


def money(cents: int) -> Decimal:
    """Return an amount in the form in which the driver takes numeric values."""
    return Decimal(cents).scaleb(-2)


class Population:
    """Makes the first rows; the same for the same seed."""

    def __init__(self, sizes: Sizes, seed: int) -> None:
        self._sizes = sizes
        self._chance = random.Random(f"{seed} tpcc")
        # Texts are cut out of this one: drawing each letter would take most of the time.
        self._text = "".join(self._chance.choices(_LETTERS, k=20_000))

    async def fill(self, connection: asyncpg.Connection) -> None:
        """Write all tables."""
        await self._load(connection, "item", self._items())
        for warehouse in range(1, self._sizes.warehouses + 1):
            await self._load(connection, "warehouse", [self._warehouse(warehouse)])
            await self._load(connection, "stock", self._stock(warehouse))
            for district in range(1, DISTRICTS + 1):
                await self._load(connection, "district", [self._district(warehouse, district)])
                await self._load(connection, "customer", self._customers(warehouse, district))
                await self._load(connection, "history", self._history(warehouse, district))
                await self._fill_orders(connection, warehouse, district)

    async def _load(
        self, connection: asyncpg.Connection, table: str, rows: Iterator[dict[str, Any]] | list[Any]
    ) -> None:
        """Write rows, which name their columns and all have the same ones."""
        found = list(rows)
        columns = tuple(found[0])
        await load(connection, table, columns, [tuple(row.values()) for row in found])

    def _string(self, shortest: int, longest: int) -> str:
        length = self._chance.randint(shortest, longest)
        start = self._chance.randrange(len(self._text) - length)
        return self._text[start : start + length]

    def _data(self) -> str:
        """Return the text of an item or of its stock: a tenth of them say ORIGINAL."""
        text = self._string(26, 50)
        if self._chance.random() >= 0.1:
            return text
        start = self._chance.randint(0, len(text) - 8)
        return f"{text[:start]}ORIGINAL{text[start + 8 :]}"

    def _address(self, prefix: str) -> dict[str, str]:
        return {
            f"{prefix}_street_1": self._string(10, 20),
            f"{prefix}_street_2": self._string(10, 20),
            f"{prefix}_city": self._string(10, 20),
            f"{prefix}_state": self._string(2, 2),
            f"{prefix}_zip": f"{self._chance.randrange(10_000):04}11111",
        }

    def _tax(self) -> Decimal:
        return Decimal(self._chance.randint(0, 2000)).scaleb(-4)

    def _items(self) -> Iterator[dict[str, Any]]:
        for item in range(1, self._sizes.items + 1):
            yield {
                "i_id": item,
                "i_im_id": self._chance.randint(1, 10_000),
                "i_name": self._string(14, 24),
                "i_price": money(self._chance.randint(100, 10_000)),
                "i_data": self._data(),
            }

    def _warehouse(self, warehouse: int) -> dict[str, Any]:
        return {
            "w_id": warehouse,
            "w_name": self._string(6, 10),
            **self._address("w"),
            "w_tax": self._tax(),
            "w_ytd": Decimal(300_000),
        }

    def _district(self, warehouse: int, district: int) -> dict[str, Any]:
        return {
            "d_w_id": warehouse,
            "d_id": district,
            "d_name": self._string(6, 10),
            **self._address("d"),
            "d_tax": self._tax(),
            "d_ytd": Decimal(30_000),
            "d_next_o_id": self._sizes.customers + 1,
        }

    def _stock(self, warehouse: int) -> Iterator[dict[str, Any]]:
        for item in range(1, self._sizes.items + 1):
            texts = {name: self._string(24, 24) for name in DISTRICT_NOTES}
            yield {
                "s_w_id": warehouse,
                "s_i_id": item,
                "s_quantity": self._chance.randint(10, 100),
                **texts,
                "s_ytd": 0,
                "s_order_cnt": 0,
                "s_remote_cnt": 0,
                "s_data": self._data(),
            }

    def _customers(self, warehouse: int, district: int) -> Iterator[dict[str, Any]]:
        for customer in range(1, self._sizes.customers + 1):
            # The first thousand have a name each, the others meet them.
            name = (
                last_name(customer - 1)
                if customer <= _LAST_NAMES
                else random_last_name(self._chance, self._sizes, LAST_NAME_CONSTANT_LOAD)
            )
            yield {
                "c_w_id": warehouse,
                "c_d_id": district,
                "c_id": customer,
                "c_first": self._string(8, 16),
                "c_middle": "OE",
                "c_last": name,
                **self._address("c"),
                "c_phone": f"{self._chance.randrange(10**16):016}",
                "c_credit": "BC" if self._chance.random() < 0.1 else "GC",
                "c_credit_lim": Decimal(50_000),
                "c_discount": Decimal(self._chance.randint(0, 5000)).scaleb(-4),
                "c_balance": Decimal(-10),
                "c_ytd_payment": Decimal(10),
                "c_payment_cnt": 1,
                "c_delivery_cnt": 0,
                "c_data": self._string(300, 500),
            }

    def _history(self, warehouse: int, district: int) -> Iterator[dict[str, Any]]:
        for customer in range(1, self._sizes.customers + 1):
            yield {
                "h_c_id": customer,
                "h_c_d_id": district,
                "h_c_w_id": warehouse,
                "h_d_id": district,
                "h_w_id": warehouse,
                "h_amount": Decimal(10),
                "h_data": self._string(12, 24),
            }

    async def _fill_orders(
        self, connection: asyncpg.Connection, warehouse: int, district: int
    ) -> None:
        """Give each customer an order; the last ones are not delivered yet."""
        count = self._sizes.customers
        first_new = count - int(count * _NEW_ORDER_SHARE) + 1
        customers = self._chance.sample(range(1, count + 1), count)
        orders, lines = [], []
        for order, customer in enumerate(customers, 1):
            line_count = self._chance.randint(5, 15)
            is_new = order >= first_new
            orders.append(
                {
                    "o_w_id": warehouse,
                    "o_d_id": district,
                    "o_id": order,
                    "o_c_id": customer,
                    "o_carrier_id": None if is_new else self._chance.randint(1, 10),
                    "o_ol_cnt": line_count,
                    "o_all_local": 1,
                }
            )
            lines += [
                {
                    "ol_w_id": warehouse,
                    "ol_d_id": district,
                    "ol_o_id": order,
                    "ol_number": number,
                    "ol_i_id": self._chance.randint(1, self._sizes.items),
                    "ol_supply_w_id": warehouse,
                    "ol_delivery_d": None if is_new else _LOADED_AT,
                    "ol_quantity": 5,
                    "ol_amount": money(self._chance.randint(1, 999_999) if is_new else 0),
                    "ol_dist_info": self._string(24, 24),
                }
                for number in range(1, line_count + 1)
            ]
        new_orders = [
            {"no_w_id": warehouse, "no_d_id": district, "no_o_id": order}
            for order in range(first_new, count + 1)
        ]
        await self._load(connection, "orders", orders)
        await self._load(connection, "order_line", lines)
        await self._load(connection, "new_order", new_orders)
