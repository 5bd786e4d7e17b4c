"""Locales for which the library needs corrections order texts of all scripts as PostgreSQL 18 does.

``ICU_LOCALES_STEP=1`` compares every character.
"""

import os
import random
from itertools import pairwise

import psycopg
import pytest

from sql.types.characters import unicode
from sql.types.locales.icu import BATCH_TEXTS, library_keys, sort_keys
from sql.types.locales.icu_corrections import RESPELLED
from sql.types.locales.names import icu_locale, icu_order
from tests.clients.test_icu_rules import RANKS
from tests.isolation.postgresql import running_postgresql
from tests.lib import postgres_18

STEP = int(os.environ.get("ICU_LOCALES_STEP", "13"))
SPANS = ((1, 0x3500), (0x9F00, 0xAD00), (0xF900, 0x12000), (0x16800, 0x17000), (0x1E000, 0x1F000))
CHARACTERS = [
    each
    for span in SPANS
    for each in map(chr, range(*span, STEP))
    if unicode.category(each) != "Cn"
]
OTHERS = ("dz-BT", "wae", "aa", "ars", "bal", "cu", "iw", "mo", "sgs", "sh", "ssy", "vo", "yue-CN")
OPTIONS = ("ks-level1", "ks-level2", "kn", "kf-upper", "ka-shifted-ks-level4", "kc", "kb")

pytestmark = pytest.mark.skipif(
    postgres_18.BINARIES is None, reason="PostgreSQL 18 is not installed"
)


@pytest.fixture(scope="module")
def postgresql():
    with running_postgresql(postgres_18.BINARIES) as dsn, psycopg.connect(dsn) as connection:
        connection.prepare_threshold = None
        yield connection


def keys_of(locale, texts, rules=None):
    order = sort_keys(icu_locale(locale, rules).order)
    for at in range(0, len(texts), BATCH_TEXTS):
        order.prepare(texts[at : at + BATCH_TEXTS])
        yield from map(order.key, texts[at : at + BATCH_TEXTS])


def misplaced(connection, locale, texts, rules=None):
    items = f"locale='{locale}'" + (f", rules='{rules}'" if rules else "")
    with connection.transaction(force_rollback=True):
        connection.execute("SET icu_validation_level = disabled")
        connection.execute(
            f"CREATE COLLATION tailored (provider=icu, deterministic=false, {items})"
        )
        ranks = connection.execute(RANKS, [texts]).fetchall()
    rows = sorted(zip(ranks, keys_of(locale, texts, rules), texts, strict=True))
    return [
        ascii((text, next_text))
        for (rank, key, text), (next_rank, next_key, next_text) in pairwise(rows)
        if (rank < next_rank) != (key < next_key)
    ]


def words(alphabet):
    dice = random.Random(0)
    return ["".join(dice.choices(alphabet, k=2 + n % 3)) for n in range(800)]


@pytest.mark.parametrize("locale", [*sorted(RESPELLED), *OTHERS])
def test_every_script_is_in_its_place(postgresql, locale):
    uncorrected = library_keys(icu_order(locale), CHARACTERS)
    both = zip(CHARACTERS, uncorrected, keys_of(locale, CHARACTERS), strict=True)
    moved = [each for each, old, new in both if old != new]
    mixed = words([*moved[:: len(moved) // 5 + 1], *"aäZ1 яβ中"])
    assert misplaced(postgresql, locale, CHARACTERS + mixed) == []


@pytest.mark.parametrize(
    ("locale", "rules"), [*((f"el-u-{each}", None) for each in OPTIONS), ("el", "&b < я << β")]
)
def test_options_and_rules_hold_among_moved_scripts(postgresql, locale, rules):
    assert misplaced(postgresql, locale, words("ⲁⲀⲃϣβbBéя29-\u0301\u02ad"), rules) == []


def test_long_letters_of_adlam(postgresql):
    letters = list(map(chr, range(0x1E900, 0x1E944)))
    texts = [
        each + tail for each in letters for tail in (each, *"中\U0001e944\U0001e945\U0001e946")
    ]
    assert misplaced(postgresql, "ff-Adlm", texts) == []
