"""Who may show a password over HTTP."""

import pytest

from nodedb.runtime.config.hba import parse_rules
from nodedb.server.console.rules import refusal


@pytest.mark.parametrize(
    ("rules", "address", "expected"),
    [
        ([], "10.0.0.1", ""),
        (["host all all 10.0.0.0/8 scram-sha-256"], "10.0.0.1", ""),
        (["host all all 10.0.0.0/8 scram-sha-256"], "11.0.0.1", "no pg_hba.conf entry"),
        (["host all ada all reject", "host all all all scram-sha-256"], "10.0.0.1", "rejects"),
        (["host all eve all reject", "host all all all scram-sha-256"], "10.0.0.1", ""),
        (["hostssl all all all scram-sha-256"], "10.0.0.1", "no pg_hba.conf entry"),
        (["hostssl all all all scram-sha-256"], "127.0.0.1", ""),
        (["hostssl all all all scram-sha-256"], "::1", ""),
        (["hostssl all all all cert"], "127.0.0.1", "requires a valid client certificate"),
        (["hostnossl all all all reject"], "127.0.0.1", "rejects"),
    ],
)
def test_the_rules_of_sql_hold(rules: list[str], address: str, expected: str) -> None:
    found = refusal(parse_rules(rules), user="ada", database="nodedb", address=address)
    assert (expected in found) if expected else found == ""
