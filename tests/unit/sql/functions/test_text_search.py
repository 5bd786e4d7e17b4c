"""The quick ways of text search answer as the general ones, and indexes find what a scan finds."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from sql.catalog.descriptors.text_search import LANGUAGES, built_in_names
from sql.catalog.tokens import AtLeast, Exact, TokenRange, Without
from sql.functions.text_search.loading import analyzer_of
from sql.functions.text_search.matching import Evaluator, matcher, positions_in
from sql.functions.text_search.stemmers import pure_stemmer_of, stemmer_of
from sql.functions.text_search.stop_word_table import STOP_WORDS
from sql.indexes.text_search import CLASSES
from sql.types.text_search.tsquery import (
    items_of,
    tsquery_in,
    tsquery_key,
    tsquery_recv,
    tsquery_send,
)
from sql.types.text_search.tsvector import (
    tsvector_in,
    tsvector_key,
    tsvector_out,
    tsvector_recv,
    tsvector_send,
    vector_of,
)

PIECES = ["The", "cats", "é", "1", "e", "org", " ", " ", "\n", *".-/~@<>&;", "..", "<b>", "\xa0"]
TEXTS = st.lists(st.sampled_from(PIECES), max_size=14).map("".join)
MARKS = st.lists(st.integers(4, 27) | st.integers(4, 65535), max_size=3)
VECTORS = st.dictionaries(st.sampled_from([b"a", b"ab", b"b", b"c", b"' \\"]), MARKS).map(vector_of)
QUERIES = st.recursive(
    st.sampled_from(["a", "b", "c", "a:*", "b:A", "a:*CD"]),
    lambda inner: (
        st.builds("!{}".format, inner)
        | st.builds("({} {} {})".format, inner, st.sampled_from(["&", "|", "<->", "<2>"]), inner)
    ),
    max_leaves=6,
).map(tsquery_in)
many = settings(max_examples=300, deadline=None)


@many
@given(TEXTS)
def test_remembered_chunks_make_the_same_vector(text):
    english = analyzer_of(None, built_in_names()["text search configuration", "english"].id)
    assert english.vector(text, print) == english.vector_of_all([text], print)


@pytest.mark.thorough
@many
@given(VECTORS, QUERIES)
def test_searching_bytes_matches_as_positions_do(vector, query):
    evaluator = Evaluator(items_of(query))
    expected = evaluator.holds([positions_in(vector, each) for each in evaluator.operands])
    assert matcher(query)(vector) is expected


def test_stemmers_in_python_give_the_same_stems():
    for language in (*LANGUAGES, "porter"):
        words = f"{STOP_WORDS.get(language, '')} generously βιβλίων الكتاب किताबें ביכער".split()
        stem, pure = stemmer_of(language), pure_stemmer_of(language)
        assert list(map(stem, words)) == list(map(pure, words)), language


def test_dutch_stems_in_python_are_those_of_postgresql():
    words = ["ène", "èlen", "ößheden", "ußenheden", "ane", "alen"]
    stems = ["èn", "èl", "oßheid", "uß", "ane", "alen"]
    assert list(map(pure_stemmer_of("dutch"), words)) == stems
    assert list(map(stemmer_of("dutch"), words)) == stems


def finds(query, tokens):
    match query:
        case TokenRange(start, end):
            return any(start <= token < end for token in tokens)
        case AtLeast(count, parts):
            return sum(finds(part, tokens) for part in parts) >= count
        case Without(kept, removed):
            return finds(kept, tokens) and not finds(removed, tokens)
    return query in tokens


@pytest.mark.thorough
@many
@given(VECTORS, QUERIES)
def test_an_index_misses_nothing(vector, query):
    asked = CLASSES[0].searches["@@ tsquery"](query, None)
    tokens, matches = CLASSES[0].tokens(vector, None), matcher(query)(vector)
    if isinstance(asked, Exact):
        assert finds(asked.query, tokens) == matches
    else:
        assert finds(asked, tokens) or not matches


@given(VECTORS, QUERIES)
def test_forms_read_back(vector, query):
    assert tsvector_in(tsvector_out(vector)) == tsvector_recv(tsvector_send(vector)) == vector
    assert tsquery_recv(tsquery_send(query)) == query


@given(VECTORS, VECTORS, QUERIES, QUERIES)
def test_no_key_begins_another(vector, other_vector, query, other_query):
    assert tsvector_key(vector).startswith(tsvector_key(other_vector)) == (vector == other_vector)
    key, other = tsquery_key(query), tsquery_key(other_query)
    assert key == other or not key.startswith(other)
