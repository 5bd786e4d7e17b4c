"""Messages between the supervisor and its processes. Both ends run the same release."""

import msgspec


class _Note(msgspec.Struct, frozen=True, array_like=True, tag=True):
    pass


# To a process


class Knock(_Note, frozen=True):
    """Clients wait: answer ``Present``."""


class TakeClient(_Note, frozen=True):
    """Serve the connection whose file descriptor comes with this."""

    is_sql: bool


class AdmissionOrder(_Note, frozen=True, tag="Staffing"):
    """To the first process: the others' stores, and which of them are to join or to retire."""

    stores: tuple[str, ...]
    joining: tuple[str, ...]
    surplus: tuple[str, ...]


# To the supervisor


class Present(_Note, frozen=True):
    """The process's loop turns."""


class ReachedPhase(_Note, frozen=True):
    """How far its start has come."""

    phase: str


class BeganServing(_Note, frozen=True):
    """It takes clients."""

    ready_line: str


class BeganDrain(_Note, frozen=True):
    """It drains: because the node is to stop, or alone, because it is no member any more."""

    is_alone: bool


class StoppedListening(_Note, frozen=True):
    """Its drain takes no more SQL clients."""


class Invitation(_Note, frozen=True):
    """From the first process: a store may join now."""

    store_id: str
    machine_id: int
    join_token: str


class JoinsPostponed(_Note, frozen=True):
    """From the first process: none can join for now, and the node serves without them."""


class StoreRetired(_Note, frozen=True):
    """From the first process: the cluster has no use for a store any more, and never will."""

    store_id: str


SupervisorMessage = (
    Knock
    | TakeClient
    | AdmissionOrder
    | Present
    | ReachedPhase
    | BeganServing
    | BeganDrain
    | StoppedListening
    | Invitation
    | JoinsPostponed
    | StoreRetired
)
