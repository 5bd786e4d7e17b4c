"""Random tailoring rules order random texts as in PostgreSQL 18.

``ICU_RULES_SEEDS=2000`` makes it a long comparison.
"""

import os
import random

import psycopg
import pytest

from sql.errors import FeatureNotSupported
from sql.types.locales.icu import sort_keys
from sql.types.locales.icu_rules import MalformedRules
from sql.types.locales.names import icu_locale
from tests.isolation.postgresql import running_postgresql
from tests.lib import postgres_18

SEEDS = range(int(os.environ.get("ICU_RULES_SEEDS", "48")))
ALPHABETS = (
    ("und", "abcABC"),
    ("en", "abzAB19 -_'"),
    ("de", "aAäÄáạbßsæe"),
    ("sv", "aAäåzZoöv"),
    ("cs", "cChHčid"),
    ("ru", "иИйк\u0435ёaβ"),
    ("es-u-kn-ks-level1", "nNño12"),
    ("und", "aª\uff41A中一あア😀"),
)
STRANGERS = "xÉậя한\uffff"
RANKS = """SELECT dense_rank() OVER (ORDER BY t COLLATE tailored)
    FROM unnest(%s::text[]) WITH ORDINALITY AS given (t, n) ORDER BY n"""

pytestmark = pytest.mark.skipif(
    postgres_18.BINARIES is None, reason="PostgreSQL 18 is not installed"
)


@pytest.fixture(scope="module")
def postgresql():
    with running_postgresql(postgres_18.BINARIES) as dsn, psycopg.connect(dsn) as connection:
        connection.prepare_threshold = None
        yield connection


def their_ranks(connection, locale, rules, texts):
    create = "CREATE COLLATION tailored (provider=icu, deterministic=false, locale=%s, rules=%s)"
    try:
        psycopg.ClientCursor(connection).execute(create, [locale, rules])
        return [rank for (rank,) in connection.execute(RANKS, [texts])]
    except psycopg.errors.InvalidParameterValue:
        return None
    finally:
        connection.rollback()


def our_ranks(locale, rules, texts):
    try:
        order = sort_keys(icu_locale(locale, rules).order)
    except MalformedRules:
        return None
    order.prepare(texts)
    keys = [order.key(text) for text in texts]
    ranks = {key: rank for rank, key in enumerate(sorted(set(keys)), 1)}
    return [ranks[key] for key in keys]


def random_chain(dice, alphabet):
    def word():
        letters = dice.choices(alphabet, k=dice.choice([1, 1, 1, 1, 1, 2, 2, 3]))
        return "".join(each if each.isalnum() else "\\" + each for each in letters)

    before = dice.choice([0, 0, 0, 0, 1, 2, 3])
    chain = f"&[before {before}]{word()} {'<' * before} {word()}" if before else f"&{word()}"
    for _ in range(dice.randint(not before, 3)):
        chain += f" {dice.choice(['<', '<<', '<<<', '='][max(before - 1, 0) :])} {word()}"
        chain += f"/{word()}" if dice.random() < 0.1 else ""
    return chain


def random_case(seed):
    dice = random.Random(seed)
    locale, alphabet = ALPHABETS[seed % len(ALPHABETS)]
    rules = " ".join(random_chain(dice, alphabet) for _ in range(dice.randint(1, 4)))
    texts = ["".join(dice.choices(alphabet * 5 + STRANGERS, k=n % 5)) for n in range(150)]
    run = "x" * dice.choice([31, 32, 33, 95, 96, 97])
    return locale, rules, [*alphabet, *texts, *(run + text for text in texts[:30])]


def random_syntax(seed):
    dice = random.Random(seed)
    tokens = [*"abcde" * 3, *"<=;,&-'\\ /#\n*", "<*", "<<*", "''", "'-'", "a-d", "&[before 1]"]
    rules = dice.choice(["&b<", "&b<*", "&b"]) + "".join(dice.choices(tokens, k=dice.randint(1, 5)))
    return "und", rules, [*"abcde'-<* ", "ab", "cd"]


@pytest.mark.parametrize("case_of", [random_case, random_syntax])
def test_rules_are_followed_or_refused(postgresql, case_of):
    refused = 0
    for seed in SEEDS:
        case = case_of(seed)
        try:
            assert our_ranks(*case) == their_ranks(postgresql, *case), f"seed {seed}: {case[:2]}"
        except FeatureNotSupported:
            refused += 1
    assert refused < len(SEEDS) / 4
