"""Network addresses: inet, cidr, macaddr and macaddr8 as text, as binary, and in memory.

Their datums are ``bytes`` whose order is PostgreSQL's, so that they are compared, hashed, stored
and put into keys as they are. Those of macaddr and macaddr8 are the address. Those of inet and
cidr, which are the same, have no proper prefix that is one too::

    family:1 | network:4 or 16 | masklen:1 | address:4 or 16

``network`` is the address without the bits that the mask leaves out. The address itself follows
only where the mask leaves any out: a host's datum has 6 bytes, or 18.

Errors: 22P02 for text, 22P03 for binary forms that make no sense.
Source: PostgreSQL docs, "Network Address Types".
"""

import re
from ipaddress import AddressValueError, IPv6Address
from typing import Final

from sql.errors import (
    InvalidBinaryRepresentation,
    InvalidTextRepresentation,
    NumericValueOutOfRange,
)
from sql.types.binary import bad_format, too_short
from sql.types.numbers.long_integers import clamped_integer
from sql.types.scalar_text import invalid_syntax

IPV4: Final = 2
IPV6: Final = 3
ADDRESS_BITS: Final = {IPV4: 32, IPV6: 128}
_HOST_BYTES: Final = {IPV4: 6, IPV6: 18}
INET_BYTES_MAX: Final = 34

_DIGITS: Final = r"[0-9]+"
_QUAD: Final = re.compile(r"([0-9]{1,3})\.([0-9]{1,3})\.([0-9]{1,3})\.([0-9]{1,3})")
# The point behind the last number is PostgreSQL's to forgive.
_IPV4: Final = re.compile(rf"({_DIGITS}(?:\.{_DIGITS}){{0,3}})\.?(?:/({_DIGITS}))?")
_IPV4_NETWORK: Final = re.compile(
    rf"(?:0[xX]([0-9a-fA-F]{{1,8}})|({_DIGITS}(?:\.{_DIGITS}){{0,3}}))(?:/({_DIGITS}))?"
)
_IPV6_MASK: Final = re.compile(r"0|[1-9][0-9]{0,2}")
_IPV6_TAIL: Final = re.compile(r"(?:0|[1-9][0-9]{0,2})(?:\.(?:0|[1-9][0-9]{0,2})){0,3}")
# How many bits a network has that is written without a mask, by its first byte: classes E to A.
_CLASSES: Final = ((240, 32), (224, 8), (192, 24), (128, 16), (0, 8))
_MULTICAST: Final = 224

_SPACE: Final = r"[ \t-\r]*"
# As C's "%x" and "%2x" read numbers: with a sign or a prefix, which count towards the width.
_NUMBER: Final = rf"{_SPACE}([+-]?(?>0[xX][0-9a-fA-F]*|[0-9a-fA-F]+))"
_OCTET: Final = rf"{_SPACE}((?>0[xX]|[+-][0-9a-fA-F]|[0-9a-fA-F]{{1,2}}))"
_MACADDR: Final = re.compile(r"(?:[0-9a-fA-F]{2}:){5}[0-9a-fA-F]{2}")
_MACADDR_FORMS: Final = (
    *(sign.join([_NUMBER] * 6) for sign in ":-"),
    *(sign.join([_OCTET * 3] * 2) for sign in ":-"),
    *(sign.join([_OCTET * 2] * 3) for sign in (r"\.", "-", "")),
)
# PostgreSQL overlooks one character behind the last octet.
_MACADDR8: Final = re.compile(
    rf"{_SPACE}((?:[0-9a-fA-F]{{2}}[:.-]?){{6}}(?:(?:[0-9a-fA-F]{{2}}[:.-]?){{2}})?)"
    rf"(?:{_SPACE}|[\0-\x7f])"
)
_BETWEEN: Final = b"\xff\xfe"
"""What a macaddr has in its middle when it is a macaddr8."""


def make_inet(family: int, address: int, masklen: int) -> bytes:
    """Return the datum of an address in a network of so many bits."""
    bits = ADDRESS_BITS[family]
    written = address.to_bytes(bits >> 3)
    if masklen == bits:
        return b"%c%b%c" % (family, written, masklen)
    host_bits = bits - masklen
    network = (address >> host_bits << host_bits).to_bytes(bits >> 3)
    return b"%c%b%c%b" % (family, network, masklen, written)


def address_of(value: bytes) -> bytes:
    """Return the address of an inet: 4 or 16 bytes."""
    size = _HOST_BYTES[value[0]]
    return value[1:-1] if len(value) == size else value[size:]


def inet_bytes(data: bytes) -> int:
    """Return how long the datum is that ``data`` starts with."""
    size, address_bits = _HOST_BYTES[data[0]], ADDRESS_BITS[data[0]]
    return size if data[size - 1] == address_bits else size + (address_bits >> 3)


def masklen_of(value: bytes) -> int:
    """Return the number of bits of an inet's network."""
    return value[_HOST_BYTES[value[0]] - 1]


def network_of(value: bytes) -> bytes:
    """Return the cidr that an inet lies in."""
    bits = ADDRESS_BITS[value[0]]
    return make_inet(value[0], int.from_bytes(value[1 : 1 + (bits >> 3)]), masklen_of(value))


def _has_host_bits(value: bytes) -> bool:
    return address_of(value) != value[1 : _HOST_BYTES[value[0]] - 1]


def inet_in(text: str) -> bytes:
    """Read an address, with the bits of its network behind a slash if it is not a host's."""
    quad = _QUAD.fullmatch(text)
    if quad is not None:
        try:
            return b"\x02%c%c%c%c\x20" % tuple(map(int, quad.groups()))
        except OverflowError:
            raise invalid_syntax("inet", text) from None
    value = _read_ipv6(text) if ":" in text else _read_ipv4(text)
    if value is None:
        raise invalid_syntax("inet", text)
    return value


def socket_inet(address: str) -> bytes | None:
    """Return the inet of a socket's address, whose zone does not count; None if it has none."""
    return inet_in(address.partition("%")[0]) if address else None


def cidr_in(text: str) -> bytes:
    """Read a network; the end of an IPv4 one may be left out, and then even the mask."""
    value = _read_ipv6(text) if ":" in text else _read_ipv4_network(text)
    if value is None:
        raise invalid_syntax("cidr", text)
    if _has_host_bits(value):
        raise InvalidTextRepresentation(
            f'invalid cidr value: "{text}"', detail="Value has bits set to right of mask."
        )
    return value


def _read_ipv4(text: str) -> bytes | None:
    match = _IPV4.fullmatch(text)
    if match is None:
        return None
    octets = match[1].split(".")
    if match[2] is None and len(octets) < 4:
        return None
    masklen = 32 if match[2] is None else clamped_integer(match[2])
    # What the mask covers as a whole must be written.
    return None if masklen >> 3 > len(octets) else _ipv4(list(map(int, octets)), masklen)


def _read_ipv4_network(text: str) -> bytes | None:
    match = _IPV4_NETWORK.fullmatch(text)
    if match is None:
        return None
    digits, decimal, mask = match.groups()
    if digits is not None:
        octets = list(bytes.fromhex(digits + "0" * (len(digits) & 1)))
    else:
        octets = list(map(int, decimal.split(".")))
    if mask is not None:
        return _ipv4(octets, clamped_integer(mask))
    masklen = next(bits for lowest, bits in _CLASSES if octets[0] >= lowest)
    masklen = max(masklen, 8 * len(octets))
    return _ipv4(octets, 4 if masklen == 8 and octets[0] == _MULTICAST else masklen)


def _ipv4(octets: list[int], masklen: int) -> bytes | None:
    if masklen > 32 or max(octets) > 255:
        return None
    return make_inet(IPV4, int.from_bytes(bytes(octets).ljust(4, b"\0")), masklen)


def _read_ipv6(text: str) -> bytes | None:
    written, slash, mask = text.partition("/")
    if slash and _IPV6_MASK.fullmatch(mask) is None:
        return None
    masklen = clamped_integer(mask) if slash else 128
    if "." in written:
        written = _without_quad(written)
    if masklen > 128 or "%" in written:
        return None
    try:
        return make_inet(IPV6, int(IPv6Address(written)), masklen)
    except AddressValueError:
        return None


def _without_quad(text: str) -> str:
    """Write an IPv4 address at the end of an IPv6 one as its last two groups."""
    groups, _, quad = text.rpartition(":")
    octets = list(map(int, quad.split("."))) if _IPV6_TAIL.fullmatch(quad) else [256]
    if max(octets) > 255:
        return ""
    return f"{groups}:{bytes(octets).ljust(4, bytes(1)).hex(':', 2)}"


def host_text(value: bytes) -> str:
    """Write the address without its mask."""
    address = address_of(value)
    return _quad_text(address) if value[0] == IPV4 else _ipv6_text(address)


def _quad_text(address: bytes) -> str:
    return f"{address[0]}.{address[1]}.{address[2]}.{address[3]}"


def _ipv6_text(address: bytes) -> str:
    """Write the shortest form; IPv4 addresses inside, or what looks like one, have points."""
    if address[:10] != bytes(10):
        return str(IPv6Address(address))
    between, quad = address[10:12], address[12:]
    if between == b"\xff\xff":
        return f"::ffff:{_quad_text(quad)}"
    if between == b"\0\0" and quad[:2] != b"\0\0":
        return f"::{_quad_text(quad)}"
    return str(IPv6Address(address))


def inet_out(value: bytes) -> str:
    """Write an address, and its mask unless it is a host's."""
    if len(value) == 6:
        return f"{value[1]}.{value[2]}.{value[3]}.{value[4]}"
    text = host_text(value)
    return text if len(value) == 18 else f"{text}/{masklen_of(value)}"


def cidr_out(value: bytes) -> str:
    """Write a network, always with its mask."""
    return f"{host_text(value)}/{masklen_of(value)}"


def inet_send(value: bytes, *, is_cidr: bool = False) -> bytes:
    """Write family, bits of the mask, whether it is a cidr, and the address behind its length."""
    address = address_of(value)
    return b"%c%c%c%c%b" % (value[0], masklen_of(value), is_cidr, len(address), address)


def cidr_send(value: bytes) -> bytes:
    """Write a network."""
    return inet_send(value, is_cidr=True)


def inet_recv(data: bytes, type_name: str = "inet") -> bytes:
    """Read ``inet_send``'s form; what it says about being a cidr does not count."""
    if len(data) < 4:
        raise too_short()
    family, masklen, _, size = data[:4]
    if family not in ADDRESS_BITS:
        raise _invalid("address family", type_name)
    if masklen > ADDRESS_BITS[family]:
        raise _invalid("bits", type_name)
    if size != ADDRESS_BITS[family] >> 3:
        raise _invalid("length", type_name)
    if len(data) != size + 4:
        raise too_short() if len(data) < size + 4 else bad_format()
    return make_inet(family, int.from_bytes(data[4:]), masklen)


def _invalid(part: str, type_name: str) -> InvalidBinaryRepresentation:
    return InvalidBinaryRepresentation(f'invalid {part} in external "{type_name}" value')


def cidr_recv(data: bytes) -> bytes:
    """Read a network."""
    value = inet_recv(data, "cidr")
    if _has_host_bits(value):
        raise InvalidBinaryRepresentation(
            'invalid external "cidr" value', detail="Value has bits set to right of mask."
        )
    return value


def macaddr_in(text: str) -> bytes:
    """Read six octets; 22003 for a number above 255."""
    if _MACADDR.fullmatch(text) is not None:
        return bytes.fromhex(text.replace(":", ""))
    for form in _MACADDR_FORMS:
        if (match := re.fullmatch(form + _SPACE, text)) is not None:
            numbers = [int(number.rstrip("xX"), 16) for number in match.groups()]
            if any(abs(number) >> 64 or number % 2**32 > 255 for number in numbers):
                raise NumericValueOutOfRange(f'invalid octet value in "macaddr" value: "{text}"')
            return bytes(number % 256 for number in numbers)
    raise invalid_syntax("macaddr", text)


def macaddr8_in(text: str) -> bytes:
    """Read eight octets, or the six of a macaddr, all with the same sign between them."""
    match = _MACADDR8.fullmatch(text)
    if match is None or len(set(match[1]) & set(":.-")) > 1:
        raise invalid_syntax("macaddr8", text)
    value = bytes.fromhex(re.sub("[:.-]", "", match[1]))
    return value if len(value) == 8 else macaddr_to_macaddr8(value)


def macaddr_out(value: bytes) -> str:
    """Write six or eight octets with colons."""
    return value.hex(":")


def macaddr_recv(data: bytes) -> bytes:
    """Read six bytes."""
    if len(data) != 6:
        raise too_short() if len(data) < 6 else bad_format()
    return bytes(data)


def macaddr8_recv(data: bytes) -> bytes:
    """Read eight bytes, or the six of a macaddr."""
    if len(data) == 6:
        return macaddr_to_macaddr8(bytes(data))
    if len(data) != 8:
        raise too_short() if len(data) < 8 else bad_format()
    return bytes(data)


def macaddr_to_macaddr8(value: bytes) -> bytes:
    """Return the EUI-64 of an EUI-48."""
    return value[:3] + _BETWEEN + value[3:]


def macaddr8_to_macaddr(value: bytes) -> bytes:
    """Return the EUI-48 of an EUI-64; 22003 unless it was made of one."""
    if value[3:5] != _BETWEEN:
        raise NumericValueOutOfRange(
            "macaddr8 data out of range to convert to macaddr",
            hint="Only addresses that have FF and FE as values in the 4th and 5th bytes from the"
            " left, for example xx:xx:xx:ff:fe:xx:xx:xx, are eligible to be converted from"
            " macaddr8 to macaddr.",
        )
    return value[:3] + value[5:]
