"""Numbers of thousands of digits are divided in another way, to the same quotient."""

import random
from decimal import Decimal

import pytest

from sql.types.numbers import numeric


@pytest.mark.parametrize("seed", range(4))
def test_long_quotients_are_those_of_whole_numbers(
    seed: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    chance = random.Random(seed)

    def number() -> Decimal:
        digits = "".join(chance.choices("0123456789", k=chance.choice((1, 30, 1500))))
        shown = f"{digits}.{chance.choice(('', '5', digits[:40]))}"
        return Decimal(chance.choice("+-") + shown)

    pairs = [(number(), number() or Decimal(7)) for _ in range(300)]
    pairs += [(Decimal(5) * 10**1200, Decimal(2)), (Decimal(1), Decimal(3) * 10**1200)]

    def quotients(long: int) -> list[tuple[object, ...]]:
        monkeypatch.setattr(numeric, "_LONG", long)
        return [numeric.divide(*pair).as_tuple() for pair in pairs]

    assert quotients(-(10**6)) == quotients(10**6), f"seed {seed}"
