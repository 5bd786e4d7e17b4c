"""A session's variables: validated, transactional, reported to the client when they change.

A value set in a transaction goes back when it is rolled back, to a savepoint too; SET LOCAL goes
back at the end either way (PostgreSQL docs, "SET"). Hot readers do not look up names: what
statements need on every execution stands in attributes (``format``, ``statement_timeout_ms``...),
refreshed when its variable changes (``nodedb.session.variables.variable_effects``).
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.session.peers.message import SettingsState
from nodedb.session.variables.variable_effects import EFFECTS, RULES, EffectiveSettings
from nodedb.session.variables.variable_table import VARIABLES
from nodedb.session.variables.variable_values import (
    Variable,
    canonical,
    date_style,
    shown,
)
from sql.catalog.extension_variables import EXTENSION_VARIABLES
from sql.errors import (
    CantChangeRuntimeParam,
    InsufficientPrivilege,
    InvalidName,
    UndefinedObject,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable


REPORTED: Final = (
    "application_name",
    "client_encoding",
    "DateStyle",
    "default_transaction_read_only",
    "in_hot_standby",
    "integer_datetimes",
    "IntervalStyle",
    "is_superuser",
    "server_encoding",
    "server_version",
    "session_authorization",
    "standard_conforming_strings",
    "TimeZone",
)


BY_NAME: Final = {row[0].lower(): Variable(*row) for row in (*VARIABLES, *EXTENSION_VARIABLES)}
_CUSTOM_NAME: Final = re.compile(r"[A-Za-z_][\w$]*(\.[A-Za-z_][\w$]*)+\Z")
CHARACTERISTICS: Final = (
    "transaction_isolation",
    "transaction_read_only",
    "transaction_deferrable",
)
"""Their defaults are the variables ``default_`` + name.

A transaction's own values live in ``_local``.
"""
_NOT_RESET: Final = frozenset((*CHARACTERISTICS, "role", "session_authorization", "is_superuser"))
"""What RESET ALL leaves alone."""
_IDENTITY: Final = frozenset(("role", "session_authorization"))
"""Variables whose value is a right."""
_FOLLOWED_AT_START: Final = tuple(
    name for name in EFFECTS if name not in (*RULES, "session_replication_role")
)
"""Of the others, the built-in defaults are what ``EffectiveSettings`` begins with."""
_SEEDS: Final = ("seed", "random_seed")
"""Setting these is an act: nothing takes it back."""
_FIXED_BY_DEFAULTS: Final = {f"default_{name}": name for name in CHARACTERISTICS}
_ALIASES: Final = {"default_read_consistency": "nodedb.read_consistency"}
"""Names under which nothing is stored: what they stand for has the value."""


def node_setting(values: dict[str, str], name: str) -> int:
    """Return a whole number that is the node's alone, in its own unit; 22023 for a bad value."""
    return int(node_setting_text(values, name))


def node_setting_text(values: dict[str, str], name: str) -> str:
    """Return any setting that is the node's alone, in its own unit; 22023 for a bad value."""
    variable = BY_NAME[name]
    assert variable.context in ("sighup", "postmaster"), "sessions may not set it"
    given = {key.lower(): value for key, value in values.items()}
    return canonical(variable, given.get(name, variable.default), name)


class _Undo(NamedTuple):
    name: str
    session: str | None
    local: str | None


class Settings(EffectiveSettings):
    """The variables of one session."""

    __slots__ = (
        "_custom",
        "_defaults",
        "_is_superuser",
        "_local",
        "_reported",
        "_session",
        "_undo",
        "committed_version",
        "given_at_start",
        "has_changes",
        "on_seed",
        "version",
    )

    def __init__(self, defaults: dict[str, str], *, is_superuser: Callable[[], bool]) -> None:
        """Start from the built-in defaults overridden by ``defaults``.

        Node, database, role, start-up packet.
        """
        super().__init__()
        self._defaults: dict[str, str] = {}
        self._session: dict[str, str] = {}
        self._local: dict[str, str] = {}
        self._undo: list[_Undo] = []
        self._is_superuser = is_superuser
        self._custom: dict[str, None] = {}
        self._reported: dict[str, str] = {}
        self.given_at_start: dict[str, None] = {}
        """The variables whose default comes from the database, the role or the client."""
        self.has_changes = False
        """Something was set since the last ``take_changes``; it may still be the same values."""
        self.version = 0
        """Grows whenever anything was set, undone or forgotten."""
        self.committed_version = 0
        """The version at the end of the last transaction that set anything."""
        self.on_seed: Callable[[float], None] = lambda _: None
        """Called with the new seed of random()."""
        for name, value in defaults.items():
            self.set_default(name, value)
        for name in _FOLLOWED_AT_START:
            self.refresh(name)
        self._reported = dict(self.reported())

    def set_default(self, name: str, value: str) -> None:
        """Change what RESET goes back to."""
        variable = self._variable(name)
        key = _key(name)
        self._defaults[key] = self._checked(variable, value, variable.name)
        self.version += 1
        self.refresh(key)

    # Reading

    def get(self, name: str) -> str:
        """Return a variable's SHOW text. UndefinedObject (42704) when unknown."""
        key = _key(name)
        if key == "transaction_read_only" and self.is_standby:
            return "on"
        value = self._local.get(key)
        if value is None:
            value = self._session.get(key)
        if value is None and key in CHARACTERISTICS:
            return self.get(f"default_{key}")
        if value is None:
            value = self._defaults.get(key)
        if value is None and key in BY_NAME:
            value = BY_NAME[key].default
        if value is None:
            if key in self._custom:
                return ""
            raise UndefinedObject(f'unrecognized configuration parameter "{name}"')
        return value

    def show(self, name: str) -> str:
        """Return the value as SHOW prints it, with its unit."""
        if self.client_socket is not None:
            held = self.client_socket.shown(name.lower())
            if held is not None:
                return held
        if name.lower() == "seed":
            return "unavailable"  # Random numbers have been drawn since.
        return shown(BY_NAME.get(name.lower()), self.get(name))

    def find(self, name: str) -> str | None:
        """Return the SHOW text, None when unknown."""
        try:
            return self.show(name)
        except UndefinedObject:
            return None

    def rows(self) -> list[tuple[str, str, str]]:
        """Return (name, setting, description) of every variable, for SHOW ALL."""
        return [
            (variable.name, self.show(variable.name), variable.description)
            for _, variable in sorted(BY_NAME.items())
            if variable.category
        ]

    def reported(self) -> list[tuple[str, str]]:
        """Return the variables that ParameterStatus reports."""
        return [(name, self.get(name)) for name in REPORTED]

    def take_changes(self) -> list[tuple[str, str]]:
        """Return the reported variables that changed since the last call."""
        self.has_changes = False
        changes = [
            (name, value) for name, value in self.reported() if self._reported.get(name) != value
        ]
        self._reported.update(changes)
        return changes

    # Writing

    def set(self, name: str, value: str | None, *, local: bool, internal: bool = False) -> None:
        """SET or, with None, SET ... TO DEFAULT.

        ``internal``: no questions asked; who may act as whom ``nodedb.session.context.roles`` has
        checked. Errors: 42704 unknown, 22023 bad value, 55P02 fixed, 42501.
        """
        key = _key(name)
        variable = self._variable(name)
        assert internal or key not in _IDENTITY, "set by nodedb.session.context.assignment.assign"
        if not internal:
            self._check_context(variable)
        text = self._default_of(key) if value is None else self._checked(variable, value, name)
        fixed = _FIXED_BY_DEFAULTS.get(key)
        if fixed is not None and fixed not in self._local:
            # A new default is for the transactions to come, not for the running one.
            self.set(fixed, self.get(fixed), local=True, internal=True)
        if key not in BY_NAME:
            self._custom[key] = None
        self._undo.append(_Undo(key, self._session.get(key), self._local.get(key)))
        self.version += 1
        if local:
            self._local[key] = text
        else:
            self._local.pop(key, None)
            if value is None:
                self._session.pop(key, None)
            else:
                self._session[key] = text
        self.refresh(key)
        if key in _SEEDS and value is not None:
            self.on_seed(float(text))

    def check_stored(self, name: str, value: str) -> None:
        """Raise what SET would: 42704 unknown, 22023 bad value, 55P02 fixed, 42501.

        A custom variable only superusers store: what it will be by then, nobody knows.
        """
        variable = self._variable(name)
        self._check_context(variable)
        if not self.may_store(name):
            raise InsufficientPrivilege(f'permission denied to set parameter "{name}"')
        self._checked(variable, value, name)

    def may_store(self, name: str) -> bool:
        """Tell whether the role may store a variable's value, and take a stored one away."""
        variable = BY_NAME.get(name.lower())
        return (variable is not None and variable.context == "user") or self._is_superuser()

    def check_startup(self, name: str) -> None:
        """Raise what a start-up packet's setting earns that may not be set there.

        42704, 55P02, 42501.
        """
        variable = self._variable(name)
        if variable.context == "superuser-backend" and not self._is_superuser():
            raise InsufficientPrivilege(f'permission denied to set parameter "{variable.name}"')
        if variable.context not in ("backend", "superuser-backend"):
            self._check_context(variable)

    def checked(self, name: str, value: str) -> str:
        """Return a value in the form in which it is stored. Errors: 42704 unknown, 22023 bad."""
        return self._checked(self._variable(name), value, name)

    def check_node_default(self, name: str, value: str) -> None:
        """Raise what is wrong with a default that the node gets by ``--set``.

        42704, 22023, 55P02 for what nobody sets.
        """
        variable = self._variable(name)
        if variable.context == "internal":
            self._check_context(variable)
        self._checked(variable, value, name)

    def _checked(self, variable: Variable, value: str, name: str) -> str:
        if variable.name == "DateStyle":
            return date_style(variable.name, value, self.get("DateStyle"))
        return canonical(variable, value, name)

    def reset_all(self) -> None:
        """RESET ALL."""
        for key in {**self._session, **self._local}:
            variable = BY_NAME.get(key)
            if key in _NOT_RESET:
                continue
            if variable is None or variable.context in ("user", "superuser"):
                self.set(key, None, local=False, internal=True)

    def _default_of(self, key: str) -> str:
        built_in = BY_NAME[key].default if key in BY_NAME else ""
        return self._defaults.get(key, built_in)

    def _variable(self, name: str) -> Variable:
        found = BY_NAME.get(name.lower())
        if found is not None:
            return found
        if "." in name:
            if not _CUSTOM_NAME.match(name):
                raise InvalidName(
                    f'invalid configuration parameter name "{name}"',
                    detail="Custom parameter names must be two or more simple identifiers "
                    "separated by dots.",
                )
            if name.lower().startswith("nodedb."):
                raise UndefinedObject(f'unrecognized configuration parameter "{name}"')
            return Variable(name, "string", "", "", "", "", "", "user", "Customized Options", "")
        raise UndefinedObject(f'unrecognized configuration parameter "{name}"')

    def _check_context(self, variable: Variable) -> None:
        name = variable.name
        if variable.context in ("internal", "postmaster", "sighup"):
            why = {
                "internal": "cannot be changed",
                "postmaster": "cannot be changed without restarting the server",
                "sighup": "cannot be changed now",
            }[variable.context]
            raise CantChangeRuntimeParam(f'parameter "{name}" {why}')
        if variable.context in ("backend", "superuser-backend"):
            raise CantChangeRuntimeParam(f'parameter "{name}" cannot be set after connection start')
        if variable.context == "superuser" and not self._is_superuser():
            raise InsufficientPrivilege(f'permission denied to set parameter "{name}"')

    # Transactions

    def held_bytes(self, entry_bytes: int) -> int:
        """Return the size of the values that were set, and of those that a rollback brings back."""
        texts = [*self._session.values(), *self._local.values(), *self._custom]
        texts += (entry.local or entry.session or "" for entry in self._undo)
        return sum(map(len, texts)) + len(texts) * entry_bytes // 2

    def mark(self) -> int:
        """Return the present point, for a savepoint."""
        return len(self._undo)

    def rollback_to(self, mark: int) -> None:
        """Undo what was set since the mark."""
        while len(self._undo) > mark:
            self.version += 1
            entry = self._undo.pop()
            _restore(self._session, entry.name, entry.session)
            _restore(self._local, entry.name, entry.local)
            self.refresh(entry.name)

    def release(self, mark: int) -> None:
        """Let read only go back to what it was at the mark: it ends with a savepoint either way."""
        for entry in self._undo[mark:]:
            if entry.name == "transaction_read_only":
                self.version += 1
                _restore(self._local, entry.name, entry.local)
                self.refresh(entry.name)
                return

    def end_clauses(self, start: int, end: int) -> None:
        """Take back a routine's SET clauses, made between two marks; a plain SET in it stays."""
        for entry in reversed(self._undo[start:end]):
            if entry.name in self._local:
                self.version += 1
                _restore(self._local, entry.name, entry.local)
                self.refresh(entry.name)
        if len(self._undo) == end:
            del self._undo[start:]

    def end_transaction(self, *, committed: bool) -> None:
        """Forget SET LOCAL, and on rollback everything the transaction set."""
        if not self._undo and not self._local:
            return
        if not committed:
            self.rollback_to(0)
        self._undo.clear()
        local = list(self._local)
        self._local.clear()
        self.version += 1
        self.committed_version = self.version
        for key in local:
            self.refresh(key)

    def characteristics(self) -> tuple[str, str, str]:
        """Return the running transaction's isolation level, read only and deferrable."""
        isolation, read_only, deferrable = [self.get(name) for name in CHARACTERISTICS]
        return isolation, read_only, deferrable

    def set_characteristics(self, values: Iterable[str]) -> None:
        """Give the running transaction its characteristics, until it ends."""
        for name, value in zip(CHARACTERISTICS, values, strict=True):
            if self.get(name) != value:
                # Without undo: not even a rollback changes what the next block of a chain began
                # with.
                self._local[name] = value
                self.version += 1
                self.refresh(name)

    # Moving to another node

    def export(self) -> SettingsState:
        """Return all of it, the running transaction's part included."""
        return SettingsState(
            self._defaults.copy(),
            self._session.copy(),
            self._local.copy(),
            tuple((entry.name, entry.session, entry.local) for entry in self._undo),
            tuple(self._custom),
        )

    def export_committed(self) -> SettingsState:
        """Return what would be left if the running transaction were rolled back."""
        session = self._session.copy()
        for entry in reversed(self._undo):
            _restore(session, entry.name, entry.session)
        return SettingsState(self._defaults.copy(), session, {}, (), tuple(self._custom))

    def restore(self, state: SettingsState) -> None:
        """Take over what another node's ``export`` gave, which has told the client of it."""
        before = {**self._defaults, **self._session, **self._local}
        self._defaults = state.defaults
        self._session = state.session
        self._local = state.local
        self._undo = [_Undo(*entry) for entry in state.undo]
        self._custom = dict.fromkeys(state.custom)
        self.version += 1
        after = {**self._defaults, **self._session, **self._local}
        for name in dict.fromkeys((*before, *after)):
            if before.get(name) != after.get(name):
                self.refresh(name)
        if after.get("role", "none") != "none":
            # A session that starts as another role has the same value before and after.
            self.refresh("role")
        self.take_changes()

    # What hot paths read

    def refresh(self, key: str) -> None:
        """Follow a variable whose value may be another one."""
        self.has_changes |= key in _REPORTED_KEYS
        follow = EFFECTS.get(key)
        if follow is not None:
            follow(self, self.get(key))


_REPORTED_KEYS: Final = frozenset(name.lower() for name in REPORTED)


def _key(name: str) -> str:
    """Return the name under which a variable's value is stored."""
    key = name.lower()
    return _ALIASES.get(key, key)


def _restore(values: dict[str, str], key: str, old: str | None) -> None:
    if old is None:
        values.pop(key, None)
    else:
        values[key] = old
