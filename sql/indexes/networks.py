"""Classes for inet and cidr: the token is the datum, which begins with network and mask.

Source: PostgreSQL docs, "Network Address Functions and Operators".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.operator_classes import OperatorClass
from sql.catalog.tokens import TokenRange, any_of, starting_with
from sql.indexes.scalars import comparisons, whole_value
from sql.types.scalars.network import ADDRESS_BITS, make_inet, masklen_of

if TYPE_CHECKING:
    from sql.catalog.operator_classes import ClassKey
    from sql.catalog.tokens import TokenQuery


def _network(value: bytes) -> tuple[int, int]:
    """Return the network's address, and how many bytes it has."""
    size = ADDRESS_BITS[value[0]] >> 3
    return int.from_bytes(value[1 : 1 + size]), size


def _inside(operand: bytes, _key: ClassKey) -> TokenQuery:
    first, size = _network(operand)
    last = first | (1 << 8 * size - masklen_of(operand)) - 1
    return TokenRange(operand[: 2 + size], operand[:1] + last.to_bytes(size) + b"\xff")


def _around(operand: bytes, _key: ClassKey) -> TokenQuery:
    address, size = _network(operand)
    # Networks that differ in the length of their masks alone lie together.
    stretches: dict[bytes, TokenRange] = {}
    for masklen in range(masklen_of(operand) + 1):
        token = make_inet(operand[0], address, masklen)[: 2 + size]
        begun = stretches.get(token[:-1])
        start = token if begun is None else begun.start
        stretches[token[:-1]] = TokenRange(start, starting_with(token).end)
    return any_of(stretches.values())


def _overlapping(operand: bytes, key: ClassKey) -> TokenQuery:
    return any_of((_inside(operand, key), _around(operand, key)))


_SEARCHES: Final = {
    **comparisons("inet", unequal=True),
    "<< inet": _inside,
    "<<= inet": _inside,
    ">> inet": _around,
    ">>= inet": _around,
    "&& inet": _overlapping,
}
CLASSES: Final = (
    OperatorClass("inet_ops", "gist", "inet", whole_value("inet"), _SEARCHES),
    OperatorClass("inet_ops", "spgist", "inet", whole_value("inet"), _SEARCHES, is_default=True),
    OperatorClass(
        "inet_inclusion_ops", "brin", "inet", whole_value("inet"), _SEARCHES, is_default=True
    ),
)
