"""Keys that are put together of single characters are the library's, byte for byte."""

import random
from functools import partial

import pytest

from sql.catalog.descriptors.collations import (
    BYTE_ORDER_REFERENCES,
    collation_oid,
    locale_of,
    predefined,
)
from sql.errors import FeatureNotSupported
from sql.types.locales.icu import SortKeys, library_keys, sort_keys
from sql.types.locales.icu_alphabet import alphabet_for
from sql.types.locales.names import icu_locale

LATIN = ("abcdhlsyzABCHZ 19-'", "aeäÄéÉßåæøñčİıl·")  # noqa: RUF001
SCRIPTS = (*LATIN, "abвежийЯ -", "αάΩb", "אבاب ", "a\u0301中あ")  # noqa: RUF001
COMPOSED = ("und", "cs", "da", "hu", "ru", "sv", "und-u-ks-level1", "und-u-ks-level2")
TAGS = (*COMPOSED, "und-u-kf-lower", "und-u-ka-shifted", "fr-CA", "und-u-kc-true", "ja", "br")


@pytest.mark.quick_sample(3)
@pytest.mark.parametrize("tag", TAGS)
def test_keys_are_the_library_s(tag: str) -> None:
    seed = random.randrange(1 << 32)
    print("seed", seed)
    draw = random.Random(seed)
    texts = [
        "".join(draw.choices(script, k=draw.choice((0, 1, 3, 8, 40, 150))))
        for script in SCRIPTS
        for _ in range(20)
    ]
    assert list(map(sort_keys(tag).key, texts)) == library_keys(tag, texts)


def test_a_tibetan_letter_of_three_characters_has_one_key() -> None:
    assert [SortKeys(icu_locale("bo").order).key("དགས")] == library_keys("bo", ["དགས"])


@pytest.mark.parametrize("tag", COMPOSED)
def test_usual_words_need_no_call(tag: str) -> None:
    alphabet = alphabet_for(partial(library_keys, tag))
    assert alphabet is not None
    assert alphabet.key("Жук Öl") is not None


@pytest.mark.parametrize("name", BYTE_ORDER_REFERENCES)
def test_what_older_stores_hold_keeps_its_order(name: str) -> None:
    declared_today = predefined()[name].reference
    assert not locale_of(name).order
    assert locale_of(declared_today).order
    assert collation_oid(declared_today) == collation_oid(name)


@pytest.mark.parametrize(
    ("locale", "rules", "text"),
    [
        ("und", "[caseFirst upper]", ""),
        ("und", "&[last regular] < a", ""),
        ("und", "&a < b|c", ""),
        ("und", "&a <<<< b", ""),
        ("und", "&ß < b", ""),
        ("und", "&\u0301 < b", ""),
        ("und", "&a < \u0301", ""),
        ("und", "&a << b &[before 2]b << c", ""),
        ("da", "&a < b", ""),
        ("und", "&a < l", "col·legi"),
        ("vi", "&x < ạ", "ậ"),
    ],
)
def test_rules_that_cannot_be_followed_exactly_are_refused(locale, rules, text):
    with pytest.raises(FeatureNotSupported):
        sort_keys(icu_locale(locale, rules).order).key(text)
