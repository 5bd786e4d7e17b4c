"""A cache of patterns keeps many short ones, and few long ones."""

from sql.types.text_cache import CHARACTERS_MAX, text_cache


def test_long_texts_do_not_pile_up() -> None:
    length = text_cache(1000)(len)
    assert [length("x" * n) for n in range(100)] == list(range(100))
    assert length.cache_info().currsize == 100
    for n in range(100):
        length("x" * (CHARACTERS_MAX + n))
    assert length.cache_info().currsize <= 4
