"""TPC-C's mix: the inputs of its transactions, and the three forms in which a client runs them."""

import random
from decimal import Decimal
from typing import NamedTuple

from bench.application.work import Operation, array
from bench.tpcc.schema import Scale
from bench.tpcc.statements import DISCOUNT, ITEM, WAREHOUSE_TAX, spec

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
            outcome = yield from _with_texts(_BLOCKS[self.kind](*self.arguments))
            yield ("ROLLBACK" if outcome == "ROLLBACK" else "COMMIT",)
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


def _new_order(w, d, c, suppliers, items, quantities):
    (_,) = yield WAREHOUSE_TAX, w
    (_,) = yield DISCOUNT, w, d, c
    o = yield from spec.open_order(w, d, c, suppliers)
    lines = zip(suppliers, items, quantities, strict=True)
    for n, (supplier, item, quantity) in enumerate(lines, 1):
        if not (found := (yield ITEM, item)):
            return "ROLLBACK"
        ((note, *_),) = yield spec.TAKE_STOCK, supplier, item, quantity, int(supplier != w), d
        amount = quantity * Decimal(found[0][0])
        yield spec.ADD_LINE, w, d, o, n, item, supplier, quantity, amount, note
    return None


def _with_texts(steps):
    """Run a transaction on rows of bytes, which it gets as texts, and return its result."""
    rows = None
    while True:
        try:
            statement = steps.send(rows)
        except StopIteration as end:
            return end.value
        answer = yield statement
        rows = [[None if value is None else value.decode() for value in row] for row in answer]


_BLOCKS = {
    "new_order": _new_order,
    "payment": lambda w, d, cw, cd, c, name, amount: spec.payment(w, d, cw, cd, c or name, amount),
    "order_status": lambda w, d, c, name: spec.order_status(w, d, c or name),
    "delivery": spec.delivery,
    "stock_level": spec.stock_level,
}
