"""Texts that are made in steps are those that Python makes at once."""

import sys

import pytest

from sql.errors import CharacterNotInRepertoire
from sql.functions import long_calls
from sql.functions.texts import long_text
from sql.functions.texts.long_text import TextBuilder, concatenated, copied, decoded, repeated
from sql.types.scalar_text import decode_utf8

TEXTS = ["", "abc" * 9, "a" * 20 + "ÿ", "Ā" + "b" * 20, "a€" * 9, "ä" * 11 + "😀€"]


@pytest.fixture(autouse=True)
def _short_steps(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(long_text, "AT_ONCE_LENGTH", 10)
    monkeypatch.setattr(long_text, "STEP_LENGTH", 7)


def is_same(made: str, expected: str) -> bool:
    return (made, hash(made), made.isascii()) == (expected, hash(expected), expected.isascii())


@pytest.mark.parametrize("left", TEXTS)
def test_texts_of_any_width(left: str) -> None:
    assert all(is_same(concatenated(left, right), left + right) for right in TEXTS)
    for text in (left, left[-2:]):
        assert all(is_same(repeated(text, count), text * count) for count in (-1, 0, 1, 6, 10))
    assert is_same(decoded(memoryview(left.encode())), left)
    assert copied(memoryview(left.encode())) == left.encode()


@pytest.mark.parametrize(
    "fault", [b"\0", b"\xff", b"\xe2\x82", b"\xf0\x9f\x98abc", b"\xed\xa0\x80"]
)
@pytest.mark.parametrize("offset", range(4, 15))
def test_bad_bytes_are_named_wherever_a_step_ends(fault: bytes, offset: int) -> None:
    data = b"a" * offset + fault
    with pytest.raises(CharacterNotInRepertoire) as expected:
        decode_utf8(data)
    with pytest.raises(CharacterNotInRepertoire) as found:
        decoded(memoryview(data))
    assert found.value.message == expected.value.message


@pytest.mark.parametrize(
    ("part", "widest"), [("ab", 127), ("abcd", 127), ("abä", 127), ("abc", 255)]
)
def test_a_builder_makes_no_text_but_the_one_announced(part: str, widest: int) -> None:
    def build() -> str:
        with TextBuilder(3, widest) as builder:
            builder.add(part)
            return builder.text()

    with pytest.raises(ValueError, match="text"):
        build()


def test_a_text_belongs_to_its_caller_alone() -> None:
    made, usual = repeated("ab", 20), "".join(["ab"] * 20)
    assert sys.getrefcount(made) == sys.getrefcount(usual)


def test_each_step_offers_a_pause() -> None:
    ticks: list[int] = []
    long_calls.ON_TICK.append(lambda number, _frame: ticks.append(number))
    try:
        concatenated("a" * 70, "b")
    finally:
        long_calls.ON_TICK.pop()
    assert len(ticks) == 11
