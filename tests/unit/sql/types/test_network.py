"""Network addresses: the order of their datums, what is read from a socket and from a key."""

from hypothesis import given
from hypothesis import strategies as st

from sql.types.scalars.network import (
    ADDRESS_BITS,
    IPV4,
    IPV6,
    address_of,
    inet_bytes,
    inet_in,
    inet_out,
    make_inet,
    masklen_of,
    socket_inet,
)

ADDRESS = {IPV4: (10 << 24) + 5, IPV6: (0x2001 << 112) + 5}


@st.composite
def inets(draw):
    """Addresses that often share their first bits."""
    family = draw(st.sampled_from([IPV4, IPV6]))
    bits = ADDRESS_BITS[family]
    changed = draw(st.sets(st.integers(0, bits - 1), max_size=2))
    address = ADDRESS[family] ^ sum(1 << bit for bit in changed)
    return family, address, draw(st.sampled_from([0, 7, 8, 9, 16, 24, bits - 1, bits]))


def rule(left, right) -> int:
    """PostgreSQL's order: family, the bits that both masks cover, mask, all bits."""
    if left[0] != right[0]:
        return -1 if left[0] < right[0] else 1
    rest = ADDRESS_BITS[left[0]] - min(left[2], right[2])
    a, b = (left[1] >> rest, left[2], left[1]), (right[1] >> rest, right[2], right[1])
    return (a > b) - (a < b)


@given(inets(), inets())
def test_datums_are_in_order(left, right) -> None:
    a, b = make_inet(*left), make_inet(*right)
    assert (a > b) - (a < b) == rule(left, right)
    assert a == b or not a.startswith(b)


@given(inets(), st.binary(max_size=3))
def test_parts(inet, rest) -> None:
    family, address, masklen = inet
    value = make_inet(family, address, masklen)
    assert (value[0], int.from_bytes(address_of(value)), masklen_of(value)) == inet
    assert inet_bytes(value + rest) == len(value)
    assert inet_in(inet_out(value)) == value


def test_address_of_a_socket() -> None:
    assert socket_inet("") is None
    assert socket_inet("192.0.2.7") == inet_in("192.0.2.7")
    assert socket_inet("fe80::1%eth0") == inet_in("fe80::1")
