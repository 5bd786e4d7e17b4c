"""Rules in the words of pg_hba.conf: the first that fits decides."""

import pytest

from nodedb.runtime.config.hba import DEFAULT_RULES, find_rule, parse_rule, parse_rules, rule_faults

RULES = parse_rules(
    [
        "hostssl all   nodedb 10.1.0.0/16  cert",
        "host    all   nodedb all          reject",
        "hostssl audit all    all          scram-sha-256 clientcert=verify-full",
        "hostnossl all all    fd00::/8     scram-sha-256",
        "hostssl all   all    192.0.2.7    scram-sha-256",
    ]
)


@pytest.mark.parametrize(
    ("kind", "database", "user", "address", "place"),
    [
        ("tls", "shop", "nodedb", "10.1.2.3", 0),
        ("tls", "shop", "nodedb", "::ffff:10.1.2.3", 0),
        ("plain", "shop", "nodedb", "10.1.2.3", 1),
        ("tls", "shop", "nodedb", "10.2.0.1", 1),
        ("tls", "audit", "ada", "10.2.0.1", 2),
        ("plain", "audit", "ada", "10.2.0.1", None),
        ("plain", "shop", "ada", "fd00::1", 3),
        ("tls", "shop", "ada", "fd00::1", None),
        ("tls", "shop", "ada", "192.0.2.7", 4),
        ("tls", "shop", "ada", "192.0.2.8", None),
        ("tls", "shop", "ada", "", None),
    ],
)
def test_the_first_that_fits(
    kind: str, database: str, user: str, address: str, place: int | None
) -> None:
    found = find_rule(RULES, is_tls=kind == "tls", database=database, user=user, address=address)
    assert found == (None if place is None else RULES[place])


def test_without_rules_everybody_may_try_a_password() -> None:
    assert parse_rules([]) == DEFAULT_RULES
    found = find_rule(DEFAULT_RULES, is_tls=False, database="d", user="u", address="192.0.2.1")
    assert found is not None
    assert (found.method, found.client_certificate) == ("scram-sha-256", "")


@pytest.mark.parametrize(
    ("text", "sentence"),
    [
        ("hostssl all all all", "expected TYPE DATABASE USER ADDRESS METHOD"),
        ("local all all all scram-sha-256", 'type "local": expected host, hostssl or hostnossl'),
        ("host all all all md5", 'method "md5": expected scram-sha-256, cert or reject'),
        ("host all all localhost reject", 'address "localhost": expected all or a network'),
        ("host all all all cert", "client certificates need the type hostssl"),
        ("host all all all scram-sha-256 clientcert=verify-full", "need the type hostssl"),
        ("hostssl all all all scram-sha-256 clientcert=1", "expected clientcert=verify-ca"),
        ("hostssl all all all cert clientcert=verify-ca", 'only accepts "verify-full"'),
    ],
)
def test_what_cannot_be_read_is_named(text: str, sentence: str) -> None:
    with pytest.raises(ValueError, match=r".") as refused:
        parse_rule(text)
    assert sentence in str(refused.value)
    (fault,) = rule_faults([text], has_certificates=True, is_insecure=False)
    assert fault == f"--hba '{text}': {refused.value}"


def test_what_contradicts_other_settings() -> None:
    rule = "hostssl all all all scram-sha-256"
    assert rule_faults([rule], has_certificates=True, is_insecure=False) == []
    assert rule_faults([rule], has_certificates=False, is_insecure=True) == [
        f"--hba '{rule}': hostssl needs --certs-dir",
        f"--hba '{rule}': --insecure trusts clients whatever the rules say",
    ]
