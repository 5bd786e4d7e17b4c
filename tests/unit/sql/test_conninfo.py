"""Connection strings are read as libpq reads them."""

import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict

from sql.catalog.options.conninfo import options_by_host, parse_conninfo
from sql.errors import SqlSyntaxError


@pytest.mark.parametrize(
    "text",
    [
        "",
        " host = a,b  port=1,2 host=c ",
        r"password='it\'s a \\' user=a\ b options='-c x=y'dbname=d",
        "user= port=1",
        "postgres://",
        "postgresql://u:p%40:ss@a:1,[::1]:2,c/d%20b?sslmode=require&user=other",
        "postgresql://%2Fsome%2Ffolder/d?ssl=true",
    ],
)
def test_options_are_those_of_libpq(text):
    assert parse_conninfo(text) == conninfo_to_dict(text)


@pytest.mark.parametrize(
    "text", ["word", "a=b", "=", "user='x", "postgres://[::1", "postgres://a?b", "postgres://a/%z"]
)
def test_what_libpq_refuses_is_refused(text):
    with pytest.raises(psycopg.ProgrammingError):
        conninfo_to_dict(text)
    with pytest.raises(SqlSyntaxError, match="invalid connection string syntax"):
        parse_conninfo(text)


def test_there_is_one_port_for_all_hosts_or_one_for_each():
    hosts = options_by_host({"host": "a,b", "port": "1"})
    assert [(each["host"], each["port"]) for each in hosts] == [("a", "1"), ("b", "1")]
    with pytest.raises(SqlSyntaxError, match="3 port numbers to 2 hosts"):
        options_by_host({"host": "a,b", "port": "1,2,3"})
