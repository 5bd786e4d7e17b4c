"""Signing in without a node: limits, ages, and that nothing grows."""

import pytest
from scramp import ScramClient

from nodedb.pgwire.login.auth import make_scram_secret
from nodedb.server.console import sign_in
from nodedb.server.console.sign_in import SignInRefused, SignIns, TooManyAttempts
from nodedb.session.context.api import Credential

ADDRESS = "10.0.0.1"


class Clock:
    """Time that a test moves."""

    def __init__(self) -> None:
        self.now = 1000.0

    def monotonic(self) -> float:
        return self.now

    def wall_us(self) -> int:
        return 0


class Roles:
    """A session factory that knows roles and opens nothing."""

    def __init__(self) -> None:
        self.found = {"ada": Credential("ada", make_scram_secret("secret"), may_login=True)}

    def credential(self, role: str) -> Credential | None:
        return self.found.get(role)


class World:
    """The sign-ins of a node, and a client that can do SCRAM."""

    def __init__(self) -> None:
        self.clock = Clock()
        self.roles = Roles()
        self.sign_ins = SignIns(self.roles, self.clock, b"mock")  # type: ignore[arg-type]

    def enter(self, password: str = "secret", address: str = ADDRESS, wait: float = 0.0) -> str:
        """Sign in; returns the cookie."""
        client = ScramClient(["SCRAM-SHA-256"], "ada", password)
        name, challenge = self.sign_ins.begin(address, "ada", client.get_client_first())
        client.set_server_first(challenge)
        self.clock.now += wait
        token, signature = self.sign_ins.finish(address, name, client.get_client_final())
        client.set_server_final(signature)
        return token


@pytest.fixture
def world() -> World:
    return World()


def test_a_visit_ends_when_nobody_looks(world: World) -> None:
    token = world.enter()
    for _ in range(5):
        world.clock.now += sign_in.IDLE_SECONDS - 1
        assert world.sign_ins.find(token) is not None
    world.clock.now += sign_in.IDLE_SECONDS + 1
    assert world.sign_ins.find(token) is None


def test_a_visit_ends_however_busy_it_is(world: World) -> None:
    token = world.enter()
    began = world.clock.now
    while world.clock.now - began <= sign_in.LIFETIME_SECONDS - 600:
        assert world.sign_ins.find(token) is not None
        world.clock.now += 600
    world.clock.now += 601
    assert world.sign_ins.find(token) is None


@pytest.mark.parametrize("change", [{"scram_secret": "other"}, {"may_login": False}, None])
def test_a_visit_ends_with_what_it_was_let_in_for(
    world: World, change: dict[str, object] | None
) -> None:
    token = world.enter()
    if change is None:
        del world.roles.found["ada"]
    else:
        world.roles.found["ada"] = world.roles.found["ada"]._replace(**change)  # type: ignore[arg-type]
    assert world.sign_ins.find(token) is None


def test_an_exchange_is_of_one_address_and_short(world: World) -> None:
    with pytest.raises(SignInRefused, match="too long"):
        world.enter(wait=sign_in.EXCHANGE_SECONDS + 1)
    name, _ = world.sign_ins.begin(ADDRESS, "ada", "n,,n=,r=nonce")
    with pytest.raises(SignInRefused, match="too long"):
        world.sign_ins.finish("10.0.0.2", name, "c=biws,r=nonce,p=")


def test_attempts_are_counted_by_address_until_one_succeeds(world: World) -> None:
    for _ in range(3 * sign_in.ATTEMPTS_MAX):
        world.enter()
    for _ in range(sign_in.ATTEMPTS_MAX):
        with pytest.raises(SignInRefused):
            world.enter("wrong")
    with pytest.raises(TooManyAttempts) as refused:
        world.enter()
    world.enter(address="10.0.0.2")
    world.clock.now += refused.value.seconds
    world.enter()


def test_an_ipv6_network_is_one_party(world: World) -> None:
    for host in range(sign_in.ATTEMPTS_MAX):
        world.sign_ins.begin(f"2001:db8::{host:x}", "ada", "n,,n=,r=nonce")
    with pytest.raises(TooManyAttempts):
        world.sign_ins.begin("2001:db8::ffff", "ada", "n,,n=,r=nonce")
    world.sign_ins.begin("2001:db8:0:1::1", "ada", "n,,n=,r=nonce")


@pytest.mark.thorough
def test_nothing_grows_without_bound(world: World) -> None:
    first = world.enter()
    for number in range(sign_in.VISITORS_MAX):
        world.enter(address=f"10.1.{number // 250}.{number % 250}")
    assert world.sign_ins.find(first) is None
    for number in range(2 * sign_in.ADDRESSES_MAX):
        world.sign_ins.begin(f"10.2.{number // 250}.{number % 250}", "ghost", "n,,n=,r=nonce")
    assert len(world.sign_ins._exchanges) <= sign_in.EXCHANGES_MAX
    assert len(world.sign_ins._attempts) <= sign_in.ADDRESSES_MAX
    assert len(world.sign_ins._visitors) <= sign_in.VISITORS_MAX
