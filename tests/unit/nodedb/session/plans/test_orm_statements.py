"""An ORM's cursors and ranked searches share plans, although each has another text."""

import pytest

from sql.errors import CheckViolation
from tests.unit.nodedb.session.session_world import Sessions, User


@pytest.fixture
def user() -> User:
    user = Sessions().user()
    user.run("""CREATE TABLE t (k int PRIMARY KEY, words tsvector);
        INSERT INTO t VALUES (1, 'cat:1A dog:2'), (2, 'dog:1A owl:2'), (3, 'owl:1A cat:2')""")
    return user


def test_cursors_of_one_query_share_a_plan_but_no_position(user: User) -> None:
    plans, query = user.context.node.plans, "SELECT k FROM t"
    assert user.run(query) == [(1,), (2,), (3,)]
    user.run("BEGIN")
    user.run(f'DECLARE "a 1" CURSOR FOR {query}; FETCH 2 FROM "a 1"')
    hits, misses = plans.hits, plans.misses
    user.run(f"DECLARE other CURSOR FOR {query}")
    assert (plans.hits, plans.misses) == (hits + 1, misses)
    assert user.run("FETCH other") == [(1,)]
    assert user.run('FETCH "a 1"') == [(3,)]
    user.run("DELETE FROM t WHERE CURRENT OF other")
    assert user.run(query) == [(2,), (3,)]


def test_the_plan_of_a_cursor_follows_definitions_and_rights(user: User) -> None:
    declare = "DECLARE {} CURSOR WITH HOLD FOR SELECT * FROM t WHERE k = 1".format
    user.run(declare("a"))
    user.run("ALTER TABLE t DROP words, ADD n int DEFAULT 7; CREATE ROLE clerk LOGIN")
    user.run(declare("b"))
    assert user.run("FETCH b") == [(1, 7)]
    assert user.sessions.user("clerk").fails(declare("c")).startswith("42501")


def test_a_new_search_term_in_order_by_needs_no_new_plan(user: User) -> None:
    search = "SELECT k FROM t ORDER BY ts_rank(words, to_tsquery('{}')) DESC, 1 LIMIT 2".format
    assert user.run(search("cat")) == [(1,), (3,)]
    assert user.run(search("dog")) == [(2,), (1,)]
    misses = user.context.node.plans.misses
    assert user.run(search("owl")) == [(3,), (2,)]
    assert user.context.node.plans.misses == misses


def test_a_sort_key_of_the_select_list_is_still_computed_once(user: User) -> None:
    for name in "abc":
        user.run(f"CREATE SEQUENCE {name}")
        drawn = user.run(f"SELECT nextval('{name}') FROM t ORDER BY nextval('{name}')")
        assert drawn == [(1,), (2,), (3,)]


@pytest.mark.parametrize(
    "form", ["{}", "DECLARE c CURSOR FOR {}; FETCH c"], ids=["query", "cursor"]
)
def test_a_text_parsed_before_a_set_leaves_no_plan_for_others(user: User, form: str) -> None:
    batch = "SET standard_conforming_strings = on; " + form.format(r"SELECT text 'a\tb'")
    user.run("SET standard_conforming_strings = off")
    assert user.run(batch) == [("a\tb",)]
    assert user.sessions.user().run(batch) == [(r"a\tb",)]


def test_an_error_points_into_the_text_of_its_own_cursor(user: User) -> None:
    user.run("CREATE DOMAIN positive AS int CHECK (VALUE > 0)")
    for head in ("DECLARE a", "DECLARE b", "DECLARE longer", "SELECT; DECLARE a"):
        text = head + " CURSOR WITH HOLD FOR SELECT '{-1}'::positive[]"
        with pytest.raises(CheckViolation) as raised:
            user.run(text)
        assert raised.value.position == text.index("'") + 1
