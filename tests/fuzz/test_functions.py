"""The fuzzer of functions passes, and its list of known differences excuses no more than it says."""

from contextlib import closing

import pytest

from tests.fuzz.functions import Side, cause_of, difference, run_functions
from tests.fuzz.functions_known import KNOWN
from tests.fuzz.sql_servers import newer_server, postgres_server, why_no_postgres
from tests.fuzz.wire_run import Limits
from tests.lib import postgres_18
from tests.lib.node_process import running


@pytest.fixture(scope="module")
def dsns(tmp_path_factory):
    if why := why_no_postgres():
        pytest.skip(why)
    with (
        running(tmp_path_factory.mktemp("functions") / "store") as node,
        postgres_server() as postgres,
    ):
        yield node.dsn(), postgres


def test_calls_differ_only_for_known_reasons(dsns):
    if postgres_18.BINARIES is None:
        pytest.skip("PostgreSQL 18 has to judge what only one server refuses: make postgres-18")
    with newer_server() as newer:
        report = run_functions(*dsns, 1, Limits(seconds=1e9, count=2000), newer_dsn=newer)
    assert not report.found, report.text()
    assert report.accepted > 1000


def test_each_known_difference_is_still_there(dsns):
    with closing(Side(dsns[0])) as node, closing(Side(dsns[1])) as postgres:
        for known in KNOWN:
            name, _, text = known.example.partition(": ")
            expected, got = postgres.ask(text), node.ask(text)
            assert difference(expected, got), f"{text}: no difference any more"
            assert cause_of(name, text, expected, got) == known, (text, expected, got)


@pytest.mark.parametrize(
    ("hours", "got", "is_known"),
    [
        (2562047788, ("ok", (1083,), ((b"04:00:00",),)), True),
        (15, ("ok", (1083,), ((b"04:00:00",),)), False),
        (2562047788, ("ok", (25,), ((b"04:00:00",),)), False),
        (2562047788, ("error", "XX000", "internal error"), False),
    ],
)
def test_an_entry_excuses_no_other_argument_type_or_error(hours, got, is_known):
    text, expected = f"select '24:00'::time + '{hours} hours'::interval", ((b"15:00:00",),)
    cause = cause_of("+(time, interval)", text, ("ok", (1083,), expected), got)
    assert (cause is not None) == is_known
