"""A place in a body becomes one in the statement that defines it."""

import pytest

from sql.errors import SqlSyntaxError
from sql.programs.source import place_in_query

BODY = "select 'a', wrong"


def placed(query: str) -> SqlSyntaxError:
    error = SqlSyntaxError("bad", position=BODY.index("wrong") + 1)
    place_in_query(error.within(BODY), BODY, query)
    return error


@pytest.mark.parametrize("query", [f"do $x${BODY}$x$", "do 'select ''a'', wrong'"])
def test_the_position_counts_in_the_statement(query: str) -> None:
    error = placed(query)
    assert (error.position, error.internal_query) == (query.index("wrong") + 1, "")


@pytest.mark.parametrize("query", [f"do $${BODY}$$; do $${BODY}$$", r"do E'select \'a\', wrong'"])
def test_a_body_that_is_not_there_once_stays_the_internal_query(query: str) -> None:
    error = placed(query)
    assert (error.position, error.internal_query, error.internal_position) == (0, BODY, 13)
