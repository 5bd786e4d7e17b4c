"""A template finds the parameters that the decoder would, or leaves the packet to it."""

import struct

import pytest

from nodedb.pgwire.messages.codec import FrontendDecoder
from nodedb.pgwire.messages.templates import EXECUTE_SYNC, Template


def packet(values: list[bytes | None], code: int) -> bytes:
    body = b"\0s\0" + struct.pack("!hhh", 1, code, len(values))
    for value in values:
        body += struct.pack("!i", -1 if value is None else len(value)) + (value or b"")
    return b"B" + struct.pack("!i", len(body) + 6) + body + b"\0\0" + EXECUTE_SYNC


def template(count: int, code: int) -> Template:
    data, decoder = packet([b"1"] * count, code), FrontendDecoder()
    decoder.feed(data)
    return Template(data, decoder.next_message(), EXECUTE_SYNC, None, b"", None)


@pytest.mark.parametrize("count", [0, 1, 2, 8, 9])
@pytest.mark.parametrize("code", [0, 1])
def test_values_of_every_length(count: int, code: int) -> None:
    known = template(count, code)
    for value in [None, *(b"\n" * length for length in (*range(20), 257))]:
        values = ([value, b"7"] * count)[:count]
        assert list(known.values_of(packet(values, code))) == values


def test_bytes_that_look_like_lengths_are_values_and_no_text() -> None:
    values = [b"\0\0\0\1a", b"\xff"]
    assert list(template(2, 1).values_of(packet(values, 1))) == values
    for value in values:
        assert template(1, 0).values_of(packet([value], 0)) is None


def test_a_length_that_is_wrong_is_left_to_the_decoder() -> None:
    data = packet([b"ab", b"c"], 0).replace(b"\2ab", b"\1ab")
    assert template(2, 0).values_of(data) is None
