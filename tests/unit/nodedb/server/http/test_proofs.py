"""Proofs that one knows a secret."""

import pytest

from nodedb.pgwire.login.auth import make_scram_secret, parse_scram_secret
from nodedb.server.http.proofs import (
    CHALLENGE_SECONDS,
    Challenges,
    is_role_proof,
    message,
    role_proof,
    token_proof,
)

REQUEST = ("POST", "/health/drain", b"")


def test_a_challenge_is_answered_once_and_in_time() -> None:
    clock = [1000.0]
    challenges = Challenges(lambda: clock[0])
    first, second = challenges.new(), challenges.new()
    assert first != second
    assert challenges.is_open(first)
    challenges.spend(first)
    assert not challenges.is_open(first)
    assert challenges.is_open(second)
    clock[0] += CHALLENGE_SECONDS + 1
    assert not challenges.is_open(second)
    later = challenges.new()
    challenges.spend(later)
    assert not challenges.is_open(first)
    for forged in (
        "",
        ".",
        "9999.00.11",
        later.replace(".", "0.", 1),
        Challenges(lambda: 0.0).new(),
    ):
        assert not challenges.is_open(forged)


@pytest.mark.parametrize(
    "other",
    [
        ("GET", "/health/drain", b""),
        ("POST", "/cluster/tokens", b""),
        ("POST", "/health/drain", b"x"),
    ],
)
def test_a_proof_is_good_for_one_request(other: tuple[str, str, bytes]) -> None:
    one = message("challenge", *REQUEST)
    assert one == message("challenge", *REQUEST)
    for changed in (message("challenge", *other), message("another", *REQUEST)):
        assert token_proof("token", one) != token_proof("token", changed)
        assert token_proof("token", one) != token_proof("other", one)


def test_a_password_is_proven_against_what_scram_keeps() -> None:
    secret = parse_scram_secret(make_scram_secret("correct horse"))
    assert secret is not None
    proven = message("challenge", *REQUEST)
    right = role_proof("correct horse", secret.salt, secret.iterations, proven)
    assert is_role_proof(right, secret.stored_key, proven)
    assert not is_role_proof(right, secret.stored_key, proven + b"x")
    wrong = role_proof("wrong", secret.salt, secret.iterations, proven)
    for given in (wrong, "", "zz", right[2:], right + "00", secret.stored_key.hex()):
        assert not is_role_proof(given, secret.stored_key, proven)
