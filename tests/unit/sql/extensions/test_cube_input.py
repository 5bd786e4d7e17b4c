"""A cube that a client sends in binary form."""

import struct

import pytest

from sql.errors import SqlError
from sql.extensions.cube.value import cube_in, cube_recv

POINT = 1 << 31


@pytest.mark.parametrize(
    ("data", "text"),
    [
        (struct.pack("!I4d", 2, 1, 2, 3, -4), "(1, 2),(3, -4)"),
        (struct.pack("!I2d", POINT | 2, 1.5, 2), "(1.5, 2)"),
        (struct.pack("!I", POINT), "()"),
    ],
)
def test_corners_follow_the_header(data: bytes, text: str) -> None:
    assert cube_recv(data) == cube_in(text)


@pytest.mark.parametrize(
    ("data", "sqlstate"),
    [
        (b"\0\0", "08P01"),
        (struct.pack("!Id", 1, 1), "08P01"),
        (struct.pack("!I2d", POINT | 1, 1, 2), "22P03"),
        (struct.pack("!I", 101), "54000"),
    ],
)
def test_broken_bytes_are_refused(data: bytes, sqlstate: str) -> None:
    with pytest.raises(SqlError) as caught:
        cube_recv(data)
    assert caught.value.sqlstate == sqlstate
