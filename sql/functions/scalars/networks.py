"""Functions and operators of network addresses.

An inet's datum has the layout of ``sql.types.scalars.network``. Differs from PostgreSQL: ``abbrev``
of an IPv6 network names every group that is not zero, where PostgreSQL may leave one out.

Source: PostgreSQL docs, "Network Address Functions and Operators", "Session Information Functions".
"""

import operator
from collections.abc import Callable
from typing import Final

from sql.errors import InvalidParameterValue, NumericValueOutOfRange
from sql.functions.implementation import implements, register
from sql.types.scalars.network import (
    ADDRESS_BITS,
    IPV4,
    address_of,
    cidr_out,
    host_text,
    inet_out,
    macaddr8_to_macaddr,
    macaddr_to_macaddr8,
    make_inet,
    masklen_of,
    network_of,
)

_VENDOR_BYTES: Final = 3
_INT8_LIMIT: Final = 1 << 63


def _number(value: bytes) -> int:
    return int.from_bytes(address_of(value))


def _share(a: bytes, b: bytes, bits: int) -> bool:
    """Tell whether two addresses of one family begin with the same bits."""
    rest = ADDRESS_BITS[a[0]] - bits
    return _number(a) >> rest == _number(b) >> rest


@implements("network_subeq(inet,inet)")
def _is_inside_or_equal(a: bytes, b: bytes) -> bool:
    return a[0] == b[0] and masklen_of(a) >= masklen_of(b) and _share(a, b, masklen_of(b))


@implements("network_sub(inet,inet)")
def _is_inside(a: bytes, b: bytes) -> bool:
    return a[0] == b[0] and masklen_of(a) > masklen_of(b) and _share(a, b, masklen_of(b))


@implements("network_supeq(inet,inet)")
def _contains_or_equals(a: bytes, b: bytes) -> bool:
    return _is_inside_or_equal(b, a)


@implements("network_sup(inet,inet)")
def _contains(a: bytes, b: bytes) -> bool:
    return _is_inside(b, a)


@implements("network_overlap(inet,inet)")
def _overlaps(a: bytes, b: bytes) -> bool:
    return a[0] == b[0] and _share(a, b, min(masklen_of(a), masklen_of(b)))


@implements("inetnot(inet)")
def _not(value: bytes) -> bytes:
    every = (1 << ADDRESS_BITS[value[0]]) - 1
    return make_inet(value[0], _number(value) ^ every, masklen_of(value))


def _bitwise(name: str, compute: Callable[[int, int], int]) -> Callable[[bytes, bytes], bytes]:
    def apply(a: bytes, b: bytes) -> bytes:
        if a[0] != b[0]:
            raise InvalidParameterValue(f"cannot {name} inet values of different sizes")
        return make_inet(a[0], compute(_number(a), _number(b)), max(masklen_of(a), masklen_of(b)))

    return apply


register("inetand(inet,inet)", _bitwise("AND", operator.and_))
register("inetor(inet,inet)", _bitwise("OR", operator.or_))


@implements("inetpl(inet,int8)")
def _plus(value: bytes, offset: int) -> bytes:
    address = _number(value) + offset
    if address < 0 or address >> ADDRESS_BITS[value[0]]:
        raise NumericValueOutOfRange("result is out of range")
    return make_inet(value[0], address, masklen_of(value))


@implements("int8pl_inet(int8,inet)")
def _plus_reversed(offset: int, value: bytes) -> bytes:
    return _plus(value, offset)


@implements("inetmi_int8(inet,int8)")
def _minus(value: bytes, offset: int) -> bytes:
    return _plus(value, -offset)


@implements("inetmi(inet,inet)")
def _difference(a: bytes, b: bytes) -> int:
    if a[0] != b[0]:
        raise InvalidParameterValue("cannot subtract inet values of different sizes")
    result = _number(a) - _number(b)
    if not -_INT8_LIMIT <= result < _INT8_LIMIT:
        raise NumericValueOutOfRange("result is out of range")
    return result


@implements("host(inet)")
def _host(value: bytes) -> str:
    return host_text(value)


@implements("text(inet)")
def _text(value: bytes) -> str:
    return cidr_out(value)


@implements("abbrev(inet)")
def _abbreviate_inet(value: bytes) -> str:
    return inet_out(value)


@implements("abbrev(cidr)")
def _abbreviate_cidr(value: bytes) -> str:
    masklen, address = masklen_of(value), address_of(value)
    if value[0] == IPV4:
        octets = address[: max((masklen + 7) >> 3, 1)]
        return f"{'.'.join(map(str, octets))}/{masklen}"
    return f"{_abbreviate_groups(address, masklen)}/{masklen}"


def _abbreviate_groups(address: bytes, masklen: int) -> str:
    """Write the groups that the mask covers; ``::`` stands for zeros between them only."""
    count = max((masklen + 15) >> 4, 2)
    groups = [int.from_bytes(address[at : at + 2]) for at in range(0, 2 * count, 2)]
    start, length = _longest_zeros(groups)
    texts = [f"{group:x}" for group in groups]
    holds_ipv4 = start == 0 and (length == 6 or (length == 5 and groups[5:6] == [0xFFFF]))
    if holds_ipv4 and count > 6:
        octets = address[12 : max((masklen + 7) >> 3, 14)]
        texts[6:] = [".".join(map(str, octets))]
    if not length:
        return ":".join(texts)
    return f"{':'.join(texts[:start])}::{':'.join(texts[start + length :])}"


def _longest_zeros(groups: list[int]) -> tuple[int, int]:
    """Return where the first of the longest runs of zeros starts, and its length."""
    best = run = (0, 0)
    for at, group in enumerate(groups):
        run = (at + 1, 0) if group else (run[0], run[1] + 1)
        best = run if run[1] > best[1] else best
    return best


@implements("family(inet)")
def _family(value: bytes) -> int:
    return 4 if value[0] == IPV4 else 6


@implements("masklen(inet)")
def _masklen(value: bytes) -> int:
    return masklen_of(value)


@implements("network(inet)", "cidr(inet)")
def _network(value: bytes) -> bytes:
    return network_of(value)


def _host_mask(value: bytes) -> int:
    return (1 << ADDRESS_BITS[value[0]] - masklen_of(value)) - 1


@implements("broadcast(inet)")
def _broadcast(value: bytes) -> bytes:
    return make_inet(value[0], _number(value) | _host_mask(value), masklen_of(value))


@implements("hostmask(inet)")
def _hostmask(value: bytes) -> bytes:
    return make_inet(value[0], _host_mask(value), ADDRESS_BITS[value[0]])


@implements("netmask(inet)")
def _netmask(value: bytes) -> bytes:
    bits = ADDRESS_BITS[value[0]]
    return make_inet(value[0], (1 << bits) - 1 - _host_mask(value), bits)


@implements("set_masklen(inet,int4)")
def _set_masklen(value: bytes, masklen: int) -> bytes:
    bits = ADDRESS_BITS[value[0]]
    if not -1 <= masklen <= bits:
        raise InvalidParameterValue(f"invalid mask length: {masklen}")
    return make_inet(value[0], _number(value), bits if masklen == -1 else masklen)


@implements("set_masklen(cidr,int4)")
def _set_cidr_masklen(value: bytes, masklen: int) -> bytes:
    return network_of(_set_masklen(value, masklen))


@implements("inet_same_family(inet,inet)")
def _is_same_family(a: bytes, b: bytes) -> bool:
    return a[0] == b[0]


@implements("inet_merge(inet,inet)")
def _merge(a: bytes, b: bytes) -> bytes:
    if a[0] != b[0]:
        raise InvalidParameterValue("cannot merge addresses from different families")
    common = ADDRESS_BITS[a[0]] - (_number(a) ^ _number(b)).bit_length()
    return network_of(make_inet(a[0], _number(a), min(common, masklen_of(a), masklen_of(b))))


@implements("network_smaller(inet,inet)")
def _smaller(a: bytes, b: bytes) -> bytes:
    return min(b, a)


@implements("network_larger(inet,inet)")
def _larger(a: bytes, b: bytes) -> bytes:
    return max(b, a)


@implements("macaddr8(macaddr)")
def _macaddr8(value: bytes) -> bytes:
    return macaddr_to_macaddr8(value)


@implements("macaddr(macaddr8)")
def _macaddr(value: bytes) -> bytes:
    return macaddr8_to_macaddr(value)


@implements("macaddr8_set7bit(macaddr8)")
def _set_seventh_bit(value: bytes) -> bytes:
    return bytes((value[0] | 2,)) + value[1:]


@implements("trunc(macaddr)", "trunc(macaddr8)")
def _vendor(value: bytes) -> bytes:
    return value[:_VENDOR_BYTES].ljust(len(value), b"\0")


@implements("macaddr_not(macaddr)", "macaddr8_not(macaddr8)")
def _inverted(value: bytes) -> bytes:
    return bytes([byte ^ 0xFF for byte in value])


@implements("macaddr_and(macaddr,macaddr)", "macaddr8_and(macaddr8,macaddr8)")
def _and(a: bytes, b: bytes) -> bytes:
    return bytes(map(operator.and_, a, b))


@implements("macaddr_or(macaddr,macaddr)", "macaddr8_or(macaddr8,macaddr8)")
def _or(a: bytes, b: bytes) -> bytes:
    return bytes(map(operator.or_, a, b))
