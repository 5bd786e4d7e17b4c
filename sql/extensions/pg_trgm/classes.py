"""gin_trgm_ops and gist_trgm_ops. The tokens of a text are its trigrams, in both."""

from collections.abc import Iterator
from functools import partial
from typing import Final

from sql.catalog.operator_classes import ClassKey, OperatorClass, Option
from sql.catalog.tokens import Region, TokenQuery, all_of, at_least
from sql.extensions.pg_trgm.patterns import like_query, regex_query
from sql.extensions.pg_trgm.similarity import (
    SIMILARITY,
    STRICT_WORD_SIMILARITY,
    WORD_SIMILARITY,
    Likeness,
    distance,
    least_common,
    share,
)
from sql.extensions.pg_trgm.trigrams import kept_trigrams, trigrams

REGIONS_MAX: Final = 12
EQUAL_TRIGRAMS_MAX: Final = 32


def _tokens(text: str, _key: ClassKey) -> set[bytes]:
    return trigrams(text)


def _similar(measure: Likeness, sought: str, key: ClassKey) -> TokenQuery:
    wanted = sorted(kept_trigrams(sought))
    return at_least(least_common(len(wanted), measure.threshold(key.setting)), wanted)


def _equal(text: str, _key: ClassKey) -> TokenQuery:
    return all_of(sorted(kept_trigrams(text), reverse=True)[:EQUAL_TRIGRAMS_MAX])


def _nearest(sought: str, _key: ClassKey) -> Iterator[Region]:
    """Yield the rows that have most of the trigrams first: the others cannot be as near."""
    wanted = sorted(kept_trigrams(sought))
    step = len(wanted) // REGIONS_MAX + 1
    for most in range(len(wanted), 0, -step):
        bound = distance(share(most, len(wanted)))
        yield Region(bound, at_least(max(most - step + 1, 1), wanted))


_GIN: Final = OperatorClass(
    "gin_trgm_ops",
    "gin",
    "text",
    tokens=_tokens,
    searches={
        "% text": partial(_similar, SIMILARITY),
        "%> text": partial(_similar, WORD_SIMILARITY),
        "%>> text": partial(_similar, STRICT_WORD_SIMILARITY),
        "= text": _equal,
        "~~ text": lambda pattern, _key: like_query(pattern),
        "~~* text": lambda pattern, _key: like_query(pattern),
        "~ text": lambda pattern, _key: regex_query(pattern, ignore_case=False),
        "~* text": lambda pattern, _key: regex_query(pattern, ignore_case=True),
    },
)
CLASSES: Final = (
    _GIN,
    _GIN._replace(
        name="gist_trgm_ops",
        method="gist",
        distances=dict.fromkeys(("<-> text", "<->> text", "<->>> text"), _nearest),
        options={"siglen": Option(12, 1, 2024)},
    ),
)
