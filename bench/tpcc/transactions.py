"""TPC-C's mix: the inputs of its transactions, and the three forms in which a client runs them."""

import random
from collections.abc import Generator
from decimal import Decimal
from typing import NamedTuple

from bench.application.work import Operation, Rows, array
from bench.tpcc import statements as s
from bench.tpcc.schema import Scale

FORMS = ("functions", "procedures", "statements")
DECK = (*["new_order", "payment"] * 10, "order_status", "delivery", "stock_level")
"""The standard mix, as cards that are shuffled for each round."""
KINDS = tuple(dict.fromkeys(DECK))
REMOTE_LINES, REMOTE_PAYMENTS, BY_NAME, ROLLED_BACK = 0.01, 0.15, 0.6, 0.01
_NO_ITEM = 0


class Transaction(NamedTuple):
    kind: str
    arguments: tuple[object, ...]

    def operation(self, form: str) -> Operation:
        if form == "statements":
            yield ("BEGIN",)
            end = yield from _BLOCKS[self.kind](*self.arguments)
            yield (end or "COMMIT",)
            return
        values = [array(each) if isinstance(each, tuple) else each for each in self.arguments]
        call = f"{self.kind}({', '.join(f'${n + 1}' for n in range(len(values)))}"
        yield (f"SELECT {call})" if form == "functions" else f"CALL do_{call}, NULL)"), *values


class Inputs:
    """Chooses transactions. They depend only on the seed, so all servers get the same work."""

    def __init__(self, scale: Scale, seed: int) -> None:
        self._scale = scale
        self._random = random.Random(seed)

    def kinds(self, decks: int) -> list[str]:
        return [kind for _ in range(decks) for kind in self._random.sample(DECK, len(DECK))]

    def choose(self, kind: str, warehouse: int) -> Transaction:
        return Transaction(kind, (warehouse, *getattr(self, f"_{kind}")(warehouse)))

    def _new_order(self, warehouse: int) -> tuple[object, ...]:
        between, items = self._random.randint, self._scale.items
        # In the order of their stock's keys, so that two orders cannot deadlock.
        lines = sorted(
            (self._warehouse(warehouse, REMOTE_LINES), self._skewed(items, 12), between(1, 10))
            for _ in range(between(5, 15))
        )
        if self._random.random() < ROLLED_BACK:
            lines[-1] = warehouse, _NO_ITEM, 1
        return self._district(), self._skewed(self._scale.customers, 3), *zip(*lines, strict=True)

    def _payment(self, warehouse: int) -> tuple[object, ...]:
        district, theirs = self._district(), self._warehouse(warehouse, REMOTE_PAYMENTS)
        their_district = district if theirs == warehouse else self._district()
        amount = Decimal(self._random.randint(100, 500_000)).scaleb(-2)
        return district, theirs, their_district, *self._customer(), amount

    def _order_status(self, _warehouse: int) -> tuple[object, ...]:
        return self._district(), *self._customer()

    def _delivery(self, _warehouse: int) -> tuple[object, ...]:
        return self._scale.districts, self._random.randint(1, 10)

    def _stock_level(self, _warehouse: int) -> tuple[object, ...]:
        return self._district(), self._random.randint(10, 20)

    def _warehouse(self, own: int, remote_share: float) -> int:
        count = self._scale.warehouses
        if count == 1 or self._random.random() >= remote_share:
            return own
        return (own + self._random.randrange(count - 1)) % count + 1

    def _district(self) -> int:
        return self._random.randint(1, self._scale.districts)

    def _customer(self) -> tuple[int, str]:
        """Return a number, or else 0 and a last name."""
        if self._random.random() < BY_NAME:
            return 0, f"last {self._skewed(self._scale.last_names, 4)}"
        return self._skewed(self._scale.customers, 3), ""

    def _skewed(self, count: int, divisor: int) -> int:
        """Prefer numbers whose low bits are set, as the standard's NURand does at full scale."""
        low = self._random.randint(0, count // divisor)
        return (low | self._random.randint(1, count)) % count + 1


def _one(*statement: object) -> Generator[tuple[object, ...], Rows, str]:
    """Return the first value of a statement's only row."""
    ((value, *_),) = yield statement
    return value.decode()


def _by_name(w, d, surname):
    namesakes = yield s.NAMESAKES, w, d, surname
    return int(namesakes[(len(namesakes) - 1) // 2][0])


def _new_order(w, d, c, suppliers, items, quantities):
    yield from _one(s.WAREHOUSE_TAX, w)
    yield from _one(s.DISCOUNT, w, d, c)
    o = yield from _one(s.NUMBER_ORDER, w, d)
    yield s.ADD_ORDER, w, d, o, c, len(items), int(set(suppliers) == {w})
    yield s.QUEUE_ORDER, w, d, o
    lines = zip(suppliers, items, quantities, strict=True)
    for n, (supplier, item, quantity) in enumerate(lines, 1):
        if not (found := (yield s.ITEM, item)):
            return "ROLLBACK"
        note = yield from _one(s.TAKE_STOCK, supplier, item, quantity, int(supplier != w), d)
        amount = quantity * Decimal(found[0][0].decode())
        yield s.ADD_LINE, w, d, o, n, item, supplier, quantity, amount, note
    return None


def _payment(w, d, cw, cd, c, surname, amount):
    house = yield from _one(s.PAY_WAREHOUSE, w, amount)
    area = yield from _one(s.PAY_DISTRICT, w, d, amount)
    c = c or (yield from _by_name(cw, cd, surname))
    if (yield from _one(s.CHARGE, cw, cd, c, amount)) == "BC":
        yield s.NOTE_BAD_CREDIT, cw, cd, c, f"{c} {cd} {cw} {d} {w} {amount}"
    yield s.ADD_HISTORY, w, d, cw, cd, c, amount, f"{house}    {area}"


def _order_status(w, d, c, surname):
    c = c or (yield from _by_name(w, d, surname))
    yield from _one(s.BALANCE, w, d, c)
    o = yield from _one(s.LAST_ORDER, w, d, c)
    yield s.LINES, w, d, o


def _delivery(w, districts, carrier):
    for d in range(1, districts + 1):
        for (oldest,) in (yield s.OLDEST_ORDER, w, d):
            o = int(oldest)
            yield s.UNQUEUE_ORDER, w, d, o
            c = yield from _one(s.SET_CARRIER, w, d, o, carrier)
            yield s.DELIVER_LINES, w, d, o
            total = yield from _one(s.ORDER_TOTAL, w, d, o)
            yield s.BILL, w, d, c, total


def _stock_level(w, d, threshold):
    o = yield from _one(s.NEXT_ORDER, w, d)
    yield s.LOW_STOCK, w, d, o, threshold


_BLOCKS = dict(
    zip(KINDS, (_new_order, _payment, _order_status, _delivery, _stock_level), strict=True)
)
