"""Decides what may be computed ahead of a statement, to route it, plan it or give advice on it.

Such a computation may happen under another role than the statement's, outside its transaction,
several times, or for a branch that never runs. So it must have no effect, and must never run a
user's code (ADR 0161).

The predicates here choose the functions that are worth trying. They cannot see everything:
``to_json`` may find a user's cast, and ``json_populate_record`` a domain's check. A function gets
at such code only through its context, so ``call_sealed`` gives it a context that refuses.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, cast

from sql.errors import FeatureNotSupported
from sql.functions.context import ExecutionContext

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.functions.context import SessionServices
    from sql.functions.registry import Function

_SESSION_FUNCTIONS: Final = frozenset(("current_setting", "current_user", "session_user"))
_TIME_CATEGORIES: Final = frozenset("DT")
_SESSION_FACTS: Final = frozenset(
    (
        *("client_address", "client_port", "server_address", "process_id", "get_setting"),
        *("user_name", "session_user_name", "system_user", "custom_settings"),
    )
)


def is_pure(function: Function) -> bool:
    """Tell whether a function needs only its arguments, so that a call of constants is one too."""
    return function.volatility == "immutable" and not (
        function.needs_context or function.is_async or function.returns_set
    )


def may_plan_by(function: Function) -> bool:
    """Tell whether the planner may try a function: a built-in one that is at least stable."""
    return not (function.volatility == "volatile" or function.is_async or function.call)


def _is_of_session(function: Function) -> bool:
    # The function of a cast to a user's type has no OID, and whatever name the user has chosen.
    return bool(function.oid) and function.name in _SESSION_FUNCTIONS


def may_route_by(function: Function) -> bool:
    """Tell whether a function may give a tenant, before the statement has a time or a process."""
    is_known = function.volatility == "immutable" or _is_of_session(function)
    return is_known and may_plan_by(function) and not function.returns_set


def needs_seal(function: Function) -> bool:
    """Tell whether a function may want more of its context than settings and the time."""
    if not function.needs_context or _is_of_session(function):
        return False
    types = function.arg_types or (function.return_type,)
    is_of_times = all(each.category in _TIME_CATEGORIES for each in types)
    has_own_types = any(each.descriptor_id for each in (*types, function.return_type))
    return has_own_types or not (is_of_times and may_plan_by(function))


class _Refusal(Exception):
    """It is no ``SqlError``, which ``pg_input_is_valid`` or ON ERROR would turn into a value."""


class _SealedSession:
    """Shows the facts of a session, and refuses its services. It is also its own ``programs``."""

    __slots__ = ("_session",)

    def __init__(self, session: SessionServices) -> None:
        self._session = session

    @property
    def programs(self) -> _SealedSession:
        return self

    @property
    def ignores_version(self) -> bool:
        return self._session.programs.ignores_version

    def __getattr__(self, name: str) -> Any:
        if name not in _SESSION_FACTS:
            raise _Refusal
        return getattr(self._session, name)


def refuse_if_sealed(context: ExecutionContext) -> None:
    """End a computation ahead of its statement. Call it before an effect that needs no session."""
    if type(cast("object", context.session)) is _SealedSession:
        raise _Refusal


def call_sealed(compute: Callable[[ExecutionContext], Any], context: ExecutionContext) -> Any:
    """Compute a value without effects. Raises 0A000 if only the statement itself may compute it."""
    refusing: Any = _SealedSession(context.session)
    sealed = ExecutionContext(
        parameters=context.parameters,
        catalog=context.catalog,
        format_context=context.format,
        session=refusing,
        store=refusing,
        memory=context.memory,
        clock=context.clock,
        statement_timestamp=context.statement_timestamp,
        transaction_timestamp=context.transaction_timestamp,
        rng=refusing,
        checkpoint=context.checkpoint,
    )
    try:
        return compute(sealed)
    except _Refusal:
        raise FeatureNotSupported("the value cannot be computed ahead of its statement") from None
