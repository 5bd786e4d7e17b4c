"""The start of a node as a pure automaton: restart, bootstrap a cluster, or join one.

::

    saved record complete ------------------------------------------> Restart   (no network)
    saved record of an interrupted bootstrap -----------------------> Bootstrap (same cluster id)
    no --join at all -----------------------------------------------> Bootstrap
    rows of a standalone node, no cluster at the seeds -------------> Bootstrap (its own id)
    otherwise, attempt after attempt:
        greet every seed
          a seed names a cluster --> ask its members, in order, to join
                 success -------------------------------------------> Join
                 "not leader; retry at A" --> ask A next, three times at most
          nobody does, this node is the smallest seed, and a majority of
          the seeds, itself counted, said "empty store" in this start -> Bootstrap
        wait: 0, 0.25, 0.5, 1, 2, 4, 8, 16 s, then 32 s each
    120 s spent, or a refusal that will not change -----------------> GiveUp

A greeting that tells something new about a seed (its start, or that it is a member now) begins the
back-off anew. Only news do, and a start makes at most two of them, so nodes that wait together do
not keep each other awake.

Why this is safe. The bootstrap node has the votes of a majority of its seeds
(``greeting.Greeter``), none of which had heard of a cluster; and as soon as one seed has named a
cluster, in whatever order the answers came, this start never bootstraps. So a smallest seed that
lost its disk finds its cluster again as long as a majority of the seeds belong to it or one that
answers does.

A store with rows of its own never joins: they cannot be merged with the cluster's. It becomes the
first member of the cluster that it has been alone in, which needs no votes, for its id exists
already; the seeds are asked so that a wrong ``--join`` is refused before anything is changed. It
presents itself as a member from the beginning, and the others join it.

Votes cannot tell new disks from lost ones: if most seeds are empty and the others are down, they
bootstrap a second cluster. ``StartSettings.pinned_cluster_id`` prevents that (docs/adr/0140).

The driver (``driver``) carries out ``effects``, reports results, wakes the core at ``due_at``, and
stops at a ``decision``. Reasons: docs/adr/0018.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Literal, NamedTuple

import msgspec

from cluster.membership.address import sort_key
from cluster.membership.advice import HOW_TO_UNPIN, KEEP_THE_STORE
from cluster.membership.alone import own_rows_sentence
from cluster.membership.catalog import (
    Identity,
    RoutingSnapshot,
    SavedMembership,
    Topology,
    fault_of_response,
)
from cluster.membership.config import REDIRECTS_MAX
from cluster.membership.message import parse_leader_redirect
from cluster.membership.walk import Walk

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from cluster.membership.config import StartSettings
    from cluster.membership.greeting import Greeter, LocalNode
    from cluster.membership.message import Greet, Greeting, JoinRequest, JoinResponse

BOOTSTRAP_NODE_ID: Final = 1
ALONE_ATTEMPTS: Final = 3
"""So often a store with rows asks seeds that do not answer, before it does without them."""


class SendGreet(NamedTuple):
    """Ask a seed who it is; report ``on_greet_reply`` or ``on_greet_failed``."""

    seed: str
    greet: Greet


class SendJoin(NamedTuple):
    """Ask a member to join; report ``on_join_response`` or ``on_join_failed``."""

    address: str
    request: JoinRequest
    timeout_seconds: float


Effect = SendGreet | SendJoin


class Restart(NamedTuple):
    """Go on with what the store holds."""

    identity: Identity
    topology: Topology
    routing: RoutingSnapshot


class Bootstrap(NamedTuple):
    """Bootstrap a cluster of this node alone, or finish doing so."""

    identity: Identity


class Join(NamedTuple):
    """The cluster took this node in."""

    response: JoinResponse


class GiveUp(NamedTuple):
    """The start has failed; a sentence for each reason or seed."""

    sentences: tuple[str, ...]


Decision = Restart | Bootstrap | Join | GiveUp


class Started(NamedTuple):
    """A membership that is on disk. The bootstrap node makes the first catalog, if it has not yet.

    ``topology`` and ``routing`` are what to start the groups with where the node's own replica of
    the metadata group has applied nothing yet.
    """

    kind: Literal["restart", "found", "join"]
    identity: Identity
    topology: Topology
    routing: RoutingSnapshot


class StartFailed(Exception):
    """The node is no member and will not become one by waiting. An operator acts; exit status 1."""

    def __init__(self, sentences: tuple[str, ...]) -> None:
        super().__init__("\n".join(sentences))
        self.sentences = sentences


class StartCore:
    """One start of one node. Invariant: the first decision is the only one."""

    def __init__(
        self,
        *,
        settings: StartSettings,
        local: LocalNode,
        greeter: Greeter,
        request: JoinRequest,
        saved: SavedMembership,
        new_cluster_id: str,
        is_clustered: bool,
        now: float,
        alone: Identity | None = None,
    ) -> None:
        """Begin. ``request`` is what to send to a leader; the core fills in what the store knows.

        ``new_cluster_id`` is a fresh random one, used if this node bootstraps a cluster. ``alone``:
        the store has the rows of a standalone node, under this identity.
        """
        self._settings = settings
        self._local = local
        self._greeter = greeter
        self._saved = saved
        self._alone = alone
        self._new_cluster_id = new_cluster_id
        self._ends_at = now + settings.budget_seconds
        self._seeds: tuple[str, ...] = ()
        self._seeds_may_bootstrap = False
        self._seeds_are_static = True
        self._lookup_errors: dict[str, str] = {}
        self._errors: dict[str, str] = {}
        # By store id, for one node may be known under several names.
        self._known: dict[str, Greeting] = {}
        self._answered: dict[str, str] = {}
        # Never forgotten: once there was a cluster, this start bootstraps none.
        self._clusters_named: set[str] = set()
        self._outstanding: set[str] = set()
        self._walk: Walk | None = None
        self._is_last_attempt = False
        self._has_news = False
        self._effects: list[Effect] = []
        self.attempt = 0
        self.due_at: float | None = None
        """When to call ``on_timer``; None while answers are outstanding."""
        self.decision: Decision | None = None
        identity = saved.identity
        self._request = msgspec.structs.replace(request, cluster_id=settings.pinned_cluster_id)
        if identity is not None:
            self._request = msgspec.structs.replace(
                request, cluster_id=identity.cluster_id, node_id=identity.node_id
            )
        self._begin(is_clustered, now)

    def _begin(self, is_clustered: bool, now: float) -> None:  # noqa: FBT001
        identity, topology, routing = self._saved
        if self._alone is not None:
            assert is_clustered, "a node that stays standalone has no start of this kind"
            self.due_at = now
        elif identity is not None and topology is not None and routing is not None:
            self.decision = Restart(identity, topology, routing)
        elif identity is not None and identity.is_bootstrap_node:
            self.decision = Bootstrap(identity)
        elif not is_clustered and identity is None:
            self.decision = Bootstrap(self._bootstrap_identity())
        elif not is_clustered:
            assert identity is not None
            self.decision = GiveUp(
                (f"this node was joining cluster {identity.cluster_id}: give --join again",)
            )
        else:
            self.due_at = now

    def _bootstrap_identity(self) -> Identity:
        node_id = self._local.node_id or BOOTSTRAP_NODE_ID
        return Identity(self._new_cluster_id, node_id, is_bootstrap_node=True)

    def effects(self) -> list[Effect]:
        """Drain what is to be sent."""
        effects, self._effects = self._effects, []
        return effects if self.decision is None else []

    # Inputs

    def on_seeds(
        self,
        seeds: Sequence[str],
        lookup_errors: Mapping[str, str],
        *,
        may_bootstrap: bool,
        is_static: bool = True,
    ) -> None:
        """Take the seed list, sorted ascending; a change counts from the next attempt on.

        ``is_static``: no name service may add to it.
        """
        may_bootstrap = may_bootstrap and not self._settings.pinned_cluster_id
        self._seeds = tuple(seeds)
        self._seeds_are_static = is_static
        self._seeds_may_bootstrap = may_bootstrap
        self._lookup_errors = dict(lookup_errors)
        self._greeter.on_seeds(seeds, may_bootstrap=may_bootstrap)

    def on_timer(self, now: float) -> None:
        """Begin the attempt that is due."""
        if self.decision is not None or self.due_at is None or now < self.due_at:
            return
        self.due_at = None
        self._is_last_attempt = now >= self._ends_at
        self._outstanding = {seed for seed in self._seeds if seed not in self._greeter.own_names}
        for seed in self._seeds:
            if seed in self._outstanding:
                self._effects.append(SendGreet(seed, self._greeter.greet()))
        self._conclude_greetings(now)

    def on_greeting(self, greeting: Greeting, now: float) -> None:
        """Take a greeting that another node sent unasked."""
        if self.decision is not None or greeting.store_id == self._local.store_id:
            return
        if greeting.address in self._seeds:
            self._answered[greeting.address] = greeting.store_id
        elif greeting.store != "member":
            return
        if not self._note(greeting):
            return
        if self.due_at is not None:
            self.attempt, self.due_at = 0, now
            return
        self._has_news = True
        if self._outstanding:
            self._conclude_greetings(now)

    def on_greet_reply(self, seed: str, reply: Greeting, now: float) -> None:
        """Take a seed's answer."""
        if self.decision is not None:
            return
        self._errors.pop(seed, None)
        if reply.store_id == self._local.store_id:
            if reply.address != self._local.address:
                self.decision = GiveUp(
                    (f"{seed} runs on a copy of this store: stop one of the two. {KEEP_THE_STORE}",)
                )
                return
            # The seed is another name of this node.
            self._greeter.own_names.add(seed)
        else:
            self._answered[seed] = reply.store_id
            self._note(reply)
        self._greeting_is_over(seed, now)

    def on_greet_failed(self, seed: str, error: str, now: float) -> None:
        """Take that a seed gave no answer."""
        if self.decision is not None:
            return
        self._errors[seed] = error
        self._greeting_is_over(seed, now)

    def on_join_response(self, address: str, response: JoinResponse, now: float) -> None:
        """Take a member's verdict."""
        if self.decision is not None or self._walk is None:
            return
        if response.success:
            fault = self._fault_of(response)
            if not fault:
                self.decision = Join(response)
                return
            self._errors[address] = fault
        elif (leader := parse_leader_redirect(response.error)) is not None:
            self._errors[address] = self._follow(self._walk, leader)
        elif response.is_final:
            self.decision = GiveUp((f"{address} refused this node: {response.error}",))
            return
        else:
            self._errors[address] = response.error or "refused without a reason"
        self._ask_next(now)

    def on_join_failed(self, address: str, error: str, now: float) -> None:
        """Take that a member gave no verdict."""
        if self.decision is not None or self._walk is None:
            return
        self._errors[address] = error
        self._ask_next(now)

    # The attempt

    def _note(self, greeting: Greeting) -> bool:
        """Remember what a node says of itself; tell whether it is news."""
        known = self._known.get(greeting.store_id)
        if known is not None:
            if greeting.incarnation < known.incarnation:
                return False
            is_same_start = greeting.incarnation == known.incarnation
            if is_same_start and known.store == "member" != greeting.store:
                return False  # An answer from before it joined, overtaken by its greeting.
        # The node that had this address has lost its store, or was another node.
        for store_id in [s for s, each in self._known.items() if each.address == greeting.address]:
            del self._known[store_id]
        self._known[greeting.store_id] = greeting
        if greeting.cluster_id:
            self._clusters_named.add(greeting.cluster_id)
        return known is None or (known.incarnation, known.store, known.cluster_id) != (
            greeting.incarnation,
            greeting.store,
            greeting.cluster_id,
        )

    def _greeting_is_over(self, seed: str, now: float) -> None:
        if seed in self._outstanding:
            self._outstanding.discard(seed)
            self._conclude_greetings(now)

    def _conclude_greetings(self, now: float) -> None:
        """Join as soon as a seed names a cluster; bootstrap only after the last answer."""
        if self._walk is not None:
            return
        if self._alone is not None:
            self._conclude_alone(self._alone, now)
            return
        if any(greeting.store == "member" for greeting in self._known.values()):
            self._outstanding.clear()
            self._walk = Walk()
            self._ask_next(now)
        elif self._outstanding:
            return
        elif self._may_bootstrap():
            self._greeter.bind_vote()
            self.decision = Bootstrap(self._bootstrap_identity())
        else:
            self._attempt_failed(now)

    def _conclude_alone(self, alone: Identity, now: float) -> None:
        """Make a cluster of a store with rows, unless one of the seeds is in a cluster."""
        if any(greeting.store == "member" for greeting in self._known.values()):
            self.decision = GiveUp((self._own_rows_sentence(alone),))
            return
        if self._outstanding:
            return
        is_listed = not self._greeter.own_names.isdisjoint(self._seeds)
        is_answered = not self._errors or self.attempt + 1 >= ALONE_ATTEMPTS
        if is_listed and is_answered:
            self.decision = Bootstrap(alone)
        elif is_answered and self._seeds_are_static:
            self.decision = GiveUp((self._own_rows_sentence(alone),))
        else:
            self._attempt_failed(now)

    def _is_torn(self) -> bool:
        """Tell whether members of several clusters are known, this node's own counted."""
        clusters = {each.cluster_id for each in self._known.values() if each.store == "member"}
        return len((clusters | {self._request.cluster_id}) - {""}) > 1

    def _member_addresses(self) -> list[str]:
        """Return whom to ask, ascending: members as the seed that named them, or as advertised."""
        named = {store_id: seed for seed, store_id in reversed(self._answered.items())}
        members = {
            named.get(store_id, greeting.address)
            for store_id, greeting in self._known.items()
            if greeting.store == "member"
        }
        return sorted(members - self._greeter.own_names, key=sort_key)

    def _votes(self) -> int:
        """Count the seeds that said "empty store" and wait for this node, itself among them."""
        stores = set(self._answered.values())
        return 1 + sum(
            greeting.store == "empty"
            and greeting.bootstrapper in self._greeter.own_names
            and greeting.store_id in stores
            for greeting in self._known.values()
        )

    def _votes_needed(self) -> int:
        others = sum(seed not in self._greeter.own_names for seed in self._seeds)
        return (others + 1) // 2 + 1

    def _may_bootstrap(self) -> bool:
        return (
            self._local.role == "voter"
            and self._saved.identity is None
            and self._seeds_may_bootstrap
            and self._greeter.is_own_vote
            and not self._clusters_named
            and self._votes() >= self._votes_needed()
        )

    def _ask_next(self, now: float) -> None:
        assert self._walk is not None
        if self._is_torn():
            self.decision = GiveUp((self._conflict_sentence(),))
            return
        address = self._walk.following(self._member_addresses())
        if address is None:
            self._walk = None
            self._attempt_failed(now)
        else:
            timeout_seconds = self._settings.join_timeout_seconds(self.attempt)
            self._effects.append(SendJoin(address, self._request, timeout_seconds))

    def _follow(self, walk: Walk, leader: str) -> str:
        """Go to the leader next if that is allowed; returns what to remember of this answer."""
        if leader in self._greeter.own_names:
            return "it takes this node for the leader: has this node lost its disk?"
        if walk.redirect(leader):
            return f"not leader; sent on to {leader}"
        return f"not leader; {leader} was asked already or {REDIRECTS_MAX} redirects were followed"

    def _fault_of(self, response: JoinResponse) -> str:
        own = self._request.cluster_id
        if own and response.cluster_id != own:
            return f"it took this node into cluster {response.cluster_id}, not {own}"
        return fault_of_response(response)

    def _attempt_failed(self, now: float) -> None:
        if self._is_last_attempt:
            self.decision = GiveUp(self.sentences())
            return
        self.attempt = 0 if self._has_news else self.attempt + 1
        self._has_news = False
        self.due_at = min(now + self._settings.delay_seconds(self.attempt), self._ends_at)

    # For people

    def sentences(self) -> tuple[str, ...]:
        """Say how things stand: a sentence on the whole, then one per seed and look-up."""
        lines = [self._summary()]
        lines.extend(f"{seed}: {self._state_of(seed)}" for seed in self._seeds)
        others = self._errors.keys() - set(self._seeds)
        lines.extend(f"{address}: {self._errors[address]}" for address in sorted(others))
        lines.extend(f"{name}: {error}" for name, error in sorted(self._lookup_errors.items()))
        return tuple(lines)

    def _summary(self) -> str:
        if self._alone is not None:
            return self._own_rows_sentence(self._alone)
        if self._clusters_named:
            return f"could not join cluster {min(self._clusters_named)}"
        if pinned := self._settings.pinned_cluster_id:
            return (
                f"this node is pinned to cluster {pinned}, and no member of it has answered: "
                f"start the nodes that still have their stores. {HOW_TO_UNPIN}"
            )
        if not self._seeds:
            return "no seed address is known"
        if not self._greeter.is_own_vote:
            vote = self._greeter.vote
            waits = f"waited for {vote} to found one" if vote else "too few seeds to found one"
            return f"no seed named a cluster; {waits}"
        if self._local.role != "voter":
            return "no seed named a cluster, and a replica starts none: put a voter first in --join"
        return (
            f"no seed named a cluster, and {self._votes()} of {self._votes_needed()} seeds needed "
            "to found one (this node counted) answered with an empty store"
        )

    def _state_of(self, seed: str) -> str:
        if seed in self._greeter.own_names:
            return "this node"
        if seed in self._errors:
            return self._errors[seed]
        greeting = self._known.get(self._answered.get(seed, ""))
        if greeting is None:
            return "not asked yet"
        if greeting.store == "member":
            return f"node {greeting.node_id} of cluster {greeting.cluster_id}"
        waits = greeting.bootstrapper or "more seeds, or for the cluster that it is pinned to"
        return f"empty store, waiting for {waits}"

    def _own_rows_sentence(self, alone: Identity) -> str:
        return own_rows_sentence(alone, self._local.address, self._known.values())

    def _conflict_sentence(self) -> str:
        own = self._saved.identity
        members = sorted(
            (f"{greeting.address} of {greeting.cluster_id}")
            for greeting in self._known.values()
            if greeting.cluster_id
        )
        named = ", ".join(members)
        if own is not None:
            return (
                f"this store belongs to cluster {own.cluster_id}, but seeds are members of another "
                f"one ({named}): give --join of its own cluster. {KEEP_THE_STORE}"
            )
        if pinned := self._settings.pinned_cluster_id:
            return (
                f"this node is pinned to cluster {pinned}, but seeds are members of another one "
                f"({named}): correct --join or the pin"
            )
        return f"the seeds belong to different clusters ({named}): correct --join"
