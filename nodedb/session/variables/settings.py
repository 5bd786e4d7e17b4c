"""A session's variables: validated, transactional, reported to the client when they change.

A value set in a transaction goes back when it is rolled back, to a savepoint too; SET LOCAL goes
back at the end either way (PostgreSQL docs, "SET"). Hot readers do not look up names: what
statements need on every execution stands in attributes (``format``, ``statement_timeout_ms``...),
refreshed when its variable changes (``EFFECTS``).
"""

from __future__ import annotations

import re
from contextlib import contextmanager
from functools import lru_cache
from typing import TYPE_CHECKING, Final, NamedTuple

from cluster.follower_read import ReadLevel, Strong, parse_level
from nodedb.session.peers.message import SettingsState
from nodedb.session.variables.since_16 import ADDED_VARIABLES, CHANGED_VARIABLES, REMOVED_VARIABLES
from nodedb.session.variables.variable_table import VARIABLES
from nodedb.session.variables.variable_values import (
    Variable,
    canonical,
    date_style,
    escaped_name,
    shown,
)
from sql.ast.deparse_names import quoting_all, split_identifiers
from sql.catalog.options.ceilings import (
    DATABASE_SIZE,
    QUERY_MEMORY,
    ROLE_CEILINGS,
    STATEMENT_TIME,
    TEMP_FILES,
)
from sql.catalog.options.localities import LOCALITY_SETTINGS
from sql.catalog.options.shares import SHARE_SETTINGS
from sql.catalog.packaging.extension_variables import EXTENSION_VARIABLES
from sql.errors import (
    CantChangeRuntimeParam,
    InsufficientPrivilege,
    InvalidName,
    UndefinedObject,
)
from sql.parser.rules import STANDARD, Rules
from sql.planner.access_paths.predicates import REFUTED_SCANS
from sql.planner.columnar.choice import COLUMNS, ROWS
from sql.planner.rules.partitionwise import WHOLE_GROUPS, WHOLE_JOINS
from sql.planner.strategies import POINT_PLANS, SHORTCUTS, WAITING
from sql.types.io import FormatContext, RegNames
from sql.versions import POSTGRES_15, VERSIONS, Change, PostgresVersion

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from nodedb.session.variables.client_socket import SocketVariables


LOG_STATEMENT: Final = ("none", "ddl", "mod", "all")
_ABOVE_ERRORS: Final = ("log", "fatal", "panic")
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
_REPORTED_BY_18: Final = (*REPORTED, "scram_iterations", "search_path")

_OF_15: Final = {row[0].lower(): Variable(*row) for row in (*VARIABLES, *EXTENSION_VARIABLES)}
BY_NAME: Final = _OF_15 | {row[0]: Variable(*row) for row in ADDED_VARIABLES}
"""The variables of all versions."""
_OF_18: Final = {
    key: variable._replace(**CHANGED_VARIABLES[key]) if key in CHANGED_VARIABLES else variable
    for key, variable in BY_NAME.items()
    if key not in REMOVED_VARIABLES
}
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
_OF_VERSION: Final = frozenset(("server_version", "server_version_num"))
"""They are attributes of the version of PostgreSQL that the session speaks."""
_SEEDS: Final = ("seed", "random_seed")
"""Setting these is an act: nothing takes it back."""
_FIXED_BY_DEFAULTS: Final = {f"default_{name}": name for name in CHARACTERISTICS}
_ALIASES: Final = {"default_read_consistency": "nodedb.read_consistency"}
"""Names under which nothing is stored: what they stand for has the value."""
OF_DATABASES: Final = (*LOCALITY_SETTINGS, *SHARE_SETTINGS, DATABASE_SIZE)
"""Only ALTER DATABASE sets these."""
ONLY_IN_CATALOG: Final = (*OF_DATABASES, *ROLE_CEILINGS)
"""Neither a session nor a node has a value of its own for these."""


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


class Settings:
    """The variables of one session."""

    __slots__ = (
        "_ceilings",
        "_custom",
        "_defaults",
        "_is_superuser",
        "_local",
        "_reported",
        "_session",
        "_undo",
        "_versions",
        "applies_policies",
        "as_of",
        "avoided_methods",
        "client_min_messages",
        "client_socket",
        "committed_version",
        "compiled_plans",
        "explain_min_duration_ms",
        "format",
        "given_at_start",
        "has_changes",
        "idle_in_transaction_timeout_ms",
        "idle_session_timeout_ms",
        "injects_errors",
        "is_only_timed",
        "is_read_only",
        "is_replaying",
        "is_replica",
        "is_serializable",
        "is_snapshot",
        "is_standby",
        "is_watched",
        "lock_timeout_ms",
        "log_duration",
        "log_errors",
        "log_min_duration_ms",
        "log_statement",
        "log_waits_ms",
        "logs_lock_failures",
        "logs_statements",
        "may_forward",
        "meaning",
        "new_defaults",
        "on_encoding_change",
        "on_meaning_return",
        "on_role_change",
        "on_seed",
        "on_transaction_timeout",
        "query_memory_bytes",
        "read_level",
        "reads_at_replicas",
        "reg_resolver",
        "repeats_block",
        "restricted_kinds",
        "rules",
        "search_path",
        "search_path_version",
        "statement_timeout_ms",
        "temporary_bytes_max",
        "tracked_functions",
        "tracked_statements",
        "tracks_planning",
        "tracks_utility",
        "transaction_bytes_max",
        "transaction_timeout_ms",
        "version",
    )

    def __init__(self, defaults: dict[str, str], *, is_superuser: Callable[[], bool]) -> None:
        """Start from the built-in defaults overridden by ``defaults``.

        Node, database, role, start-up packet.
        """
        # The values in the form in which statements use them; ``EFFECTS`` keeps them current.
        self.is_read_only = False
        self.applies_policies = True
        self.restricted_kinds: frozenset[str] = frozenset()
        self.is_replica = False
        """``session_replication_role`` is replica: other triggers and rules fire."""
        self.is_standby = False
        """The node takes no writes from its clients (``session.statements.admin.read_only``)."""
        self.is_snapshot = False
        self.is_serializable = False
        self.injects_errors = False
        self.compiled_plans = "auto"
        self.repeats_block = False
        self.may_forward = True
        self.reads_at_replicas = True
        self.on_meaning_return: Callable[[], None] = lambda: None
        self.on_role_change: Callable[[], None] = lambda: None
        self.on_encoding_change: Callable[[str], None] = lambda _name: None
        self.format = FormatContext()
        self.reg_resolver: RegNames | None = None
        self.rules = STANDARD
        """The compatibility settings that change what a statement's text means."""
        self.avoided_methods: frozenset[str] = frozenset()
        self.meaning: object = ()
        """The search path and those rules, for the keys of plans."""
        self.search_path: tuple[str, ...] = ()
        self._versions: dict[object, int] = {}
        """By ``meaning``, the versions that may come back, in rising order."""
        self.search_path_version = 0
        self.statement_timeout_ms = 0
        self.transaction_timeout_ms = 0
        self.on_transaction_timeout: Callable[[], None] = lambda: None
        self.lock_timeout_ms = 0
        self.log_waits_ms = 0
        self.logs_lock_failures = False
        self.idle_in_transaction_timeout_ms = 0
        self.idle_session_timeout_ms = 0
        self.log_min_duration_ms = -1
        self.explain_min_duration_ms = -1
        """Of what takes so long the plan is logged; -1: of nothing."""
        self.logs_statements = False
        """Tell whether statements are logged, or those that take long."""
        self.log_duration = False
        self.log_errors = False
        self.log_statement = 0
        """Which statements are logged, by their place in ``LOG_STATEMENT``."""
        self.tracked_statements = "top"
        self.tracks_planning = False
        self.tracks_utility = True
        """As the variables of pg_stat_statements say."""
        self.tracked_functions = ""
        """Empty for none."""
        self.is_replaying = False
        """Whether commits move a replication origin on, which no fast path does."""
        self.is_watched = False
        """Tell whether a statement's time, or the time between two, has to be looked at."""
        self.is_only_timed = False
        """It is watched for nothing but time limits that the fast path can keep."""
        self.query_memory_bytes = 0
        self.temporary_bytes_max = -1
        """Of the session's temporary files; -1: no limit."""
        self.transaction_bytes_max = 0
        self.client_min_messages = "notice"
        self.client_socket: SocketVariables | None = None
        """Where settings about the client's socket go, if it is this node's."""
        self.as_of = ""
        """Where all transactions read, as AS OF SYSTEM TIME says it; "" for the present."""
        self.read_level: ReadLevel = Strong()
        """How old reads may be."""

        # The values by name, and what a rollback needs.
        self._ceilings: dict[str, int] = {}
        self._defaults: dict[str, str] = {}
        self._session: dict[str, str] = {}
        self._local: dict[str, str] = {}
        self._undo: list[_Undo] = []
        self._is_superuser = is_superuser
        self._custom: dict[str, None] = {}
        self._reported: dict[str, str] = {}
        self.given_at_start: dict[str, None] = {}
        """The variables whose default comes from the database, the role or the client."""
        self.new_defaults: dict[str, str] = {}
        """The defaults that have changed since another process was last given the variables."""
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
        self.new_defaults.clear()
        for name in _FOLLOWED_AT_START:
            self.refresh(name)
        self._reported = dict(self.reported())

    def copy_for(self, is_superuser: Callable[[], bool]) -> Settings:
        """Return the same variables for another session. None may have used these yet."""
        result = object.__new__(Settings)
        for name in self.__slots__:
            value = getattr(self, name)
            setattr(result, name, value.copy() if type(value) in (dict, list) else value)
        result.format, result._is_superuser = self.format.changed(), is_superuser
        return result

    def set_default(self, name: str, value: str) -> None:
        """Change what RESET goes back to."""
        variable = self._variable(name)
        key = _key(name)
        self._defaults[key] = self.new_defaults[key] = self._checked(variable, value, variable.name)
        self.version += 1
        self.refresh(key)

    # Reading

    def get(self, name: str) -> str:
        """Return a variable's SHOW text. UndefinedObject (42704) when unknown."""
        key = _key(name)
        if key == "transaction_read_only" and self.is_standby:
            return "on"
        if key in _OF_VERSION:
            return str(getattr(self.format.postgres, key))
        value = self._local.get(key)
        if value is None:
            value = self._session.get(key)
        if value is None and key in CHARACTERISTICS:
            return self.get(f"default_{key}")
        if value is None:
            value = self._defaults.get(key)
        if value is None and key in BY_NAME:
            value = self._built_in(key)
        if value is None:
            if key in self._custom:
                return ""
            raise UndefinedObject(f'unrecognized configuration parameter "{name}"')
        return value

    def show(self, name: str) -> str:
        """Return the value as SHOW prints it, with its unit."""
        self._refuse_removed(name)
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

    def custom(self) -> dict[str, str]:
        """Return the variables that the session has made by setting them."""
        return {key: self.get(key) for key in self._custom}

    def is_chosen(self, key: str) -> bool:
        """Tell whether a variable was given a value when the session began, or since."""
        return key in self._local or key in self._session or key in self.given_at_start

    def is_set_to(self, key: str, value: str | None) -> bool:
        """Tell whether SET would change nothing. ``value`` is ``checked``, or None for DEFAULT."""
        return self._session.get(key) == value and key not in self._local

    def rows(self) -> list[tuple[str, str, str]]:
        """Return (name, setting, description) of every variable, for SHOW ALL."""
        return [
            (variable.name, self.show(variable.name), variable.description)
            for variable in self.listed()
        ]

    def listed(self) -> list[Variable]:
        """Return the variables that the session's version lists, in the order of their names."""
        return [variable for _, variable in sorted(self._of_version.items()) if variable.category]

    @property
    def _of_version(self) -> dict[str, Variable]:
        return _OF_18 if Change.VARIABLES in self.format.postgres.changes else _OF_15

    def _built_in(self, key: str) -> str:
        if key in self._ceilings:
            return str(self._ceilings[key])
        return (self._of_version if key in CHANGED_VARIABLES else BY_NAME)[key].default

    def _refuse_removed(self, name: str) -> None:
        if name.lower() in REMOVED_VARIABLES and name.lower() not in self._of_version:
            raise UndefinedObject(f'unrecognized configuration parameter "{name}"')

    def reported(self) -> list[tuple[str, str]]:
        """Return the variables that ParameterStatus reports."""
        has_more = Change.REPORTED_VARIABLES in self.format.postgres.changes
        return [(name, self.get(name)) for name in (_REPORTED_BY_18 if has_more else REPORTED)]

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

    def set_replaying(self, *, is_replaying: bool) -> None:
        """Keep statements off the fast paths, or let them take those again."""
        self.is_replaying = is_replaying
        _watch(self)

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
        if variable.context == "internal" or variable.name in ONLY_IN_CATALOG:
            self._check_context(variable)
        self._checked(variable, value, name)

    def _checked(self, variable: Variable, value: str, name: str) -> str:
        if variable.name == "DateStyle":
            return date_style(variable.name, value, self.get("DateStyle"))
        changes = self.format.postgres.changes
        if variable.name == "application_name" and Change.ESCAPED_APPLICATION_NAME in changes:
            return escaped_name(value)
        if Change.REWORDED_ERRORS in changes:
            name = variable.name
        return canonical(_OF_18.get(variable.name, variable), value, name)

    def reset_all(self) -> None:
        """RESET ALL."""
        for key in {**self._session, **self._local}:
            variable = BY_NAME.get(key)
            if key in _NOT_RESET:
                continue
            if variable is None or variable.context in ("user", "superuser"):
                self.set(key, None, local=False, internal=True)

    def _default_of(self, key: str) -> str:
        built_in = self._built_in(key) if key in BY_NAME else ""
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
        self._refuse_removed(name)
        if name in OF_DATABASES:
            raise CantChangeRuntimeParam(
                f'parameter "{name}" can be set only for a database',
                hint=f"Use ALTER DATABASE ... SET {name}.",
            )
        if name in ROLE_CEILINGS:
            raise CantChangeRuntimeParam(
                f'parameter "{name}" can be set only for a role or a database',
                hint=f"A superuser can use ALTER ROLE or ALTER DATABASE ... SET {name}.",
            )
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

    def is_set_in_transaction(self, key: str) -> bool:
        """Tell whether the running transaction has set a variable."""
        return any(entry.name == key for entry in self._undo)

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

    @contextmanager
    def speaking(self, postgres: PostgresVersion) -> Iterator[None]:
        """Have a routine run under another version, without an effect on the transaction."""
        outer = self.format.postgres
        _speak(self, postgres)
        try:
            yield
        finally:
            _speak(self, outer)

    def end_clauses(self, start: int, end: int) -> None:
        """Take back a routine's SET clauses, made between two marks; a plain SET in it stays."""
        for entry in reversed(self._undo[start:end]):
            if entry.name in self._local:
                self.version += 1
                _restore(self._local, entry.name, entry.local)
                self.refresh(entry.name)
        if len(self._undo) == end:
            del self._undo[start:]

    @property
    def has_local_values(self) -> bool:
        """Whether some values end with the transaction."""
        return bool(self._local)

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

    def restore(self, state: SettingsState, *, is_told: bool = True) -> None:
        """Take over what another node's ``export`` gave. ``is_told``: the client knows of it."""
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
        if is_told:
            self.take_changes()

    # What hot paths read

    def set_reg_resolver(self, resolver: RegNames) -> None:
        """Give output and input of the reg types the session's catalog."""
        self.reg_resolver = resolver
        if self.rules.quotes_all:
            resolver = _QuotedNames(resolver)
        replace_format(self, reg_resolver=resolver)

    def set_ceilings(self, values: dict[str, int]) -> None:
        """Cap the limits that statements read. The variables keep what the session has set."""
        self._ceilings = values
        for key in ("statement_timeout", "query_memory_limit", "temp_file_limit"):
            self.refresh(key)

    def capped(self, key: str, ceiling_name: str) -> int:
        """Return the lower of a limit and its ceiling, which write "none" in the same way."""
        value, ceiling = self.get(key), self._ceilings.get(ceiling_name)
        if ceiling is None:
            return int(value)
        return ceiling if value == BY_NAME[ceiling_name].default else min(int(value), ceiling)

    def set_meaning(self, meaning: tuple[object, ...]) -> None:
        """Change what texts mean. After a SET LOCAL, the earlier fast paths are good again."""
        versions = self._versions
        self.meaning = meaning
        if meaning in versions:
            self.search_path_version = versions[meaning]
            self.on_meaning_return()
        elif len(versions) < _MEANINGS_MAX:
            self.search_path_version = versions[meaning] = self._new_version()
        else:
            self.outdate_plans()

    @contextmanager
    def searching(self, path: tuple[str, ...]) -> Iterator[None]:
        """Have names looked up along another path, without changing the variable."""
        before, self.search_path = self.search_path, path
        _renew_meaning(self)
        try:
            yield
        finally:
            self.search_path = before
            _renew_meaning(self)

    def outdate_plans(self) -> None:
        """Have all statements look for their plans again."""
        self.search_path_version = self._new_version()
        self._versions = {self.meaning: self.search_path_version}

    def _new_version(self) -> int:
        return next(reversed(self._versions.values()), 0) + 1

    def set_isolation(self, level: str) -> None:
        """Take note of the running transaction's isolation level, or the next one's."""
        self.is_serializable = level == "serializable"
        self.is_snapshot = self.is_serializable or level == "repeatable read"

    def set_standby(self, is_standby: bool) -> None:  # noqa: FBT001  called from a table
        """Take note of whether the node takes no writes from its clients."""
        self.is_standby = is_standby
        self.refresh("transaction_read_only")

    def refresh(self, key: str) -> None:
        """Follow a variable whose value may be another one."""
        self.has_changes |= key in _REPORTED_KEYS
        follow = EFFECTS.get(key)
        if follow is not None:
            follow(self, self.get(key))


def starting_settings(defaults: dict[str, str], *, is_superuser: Callable[[], bool]) -> Settings:
    """Do as ``Settings``, but check and follow the same defaults only once."""
    return _unused_settings(tuple(defaults.items())).copy_for(is_superuser)


@lru_cache(maxsize=16)
def _unused_settings(defaults: tuple[tuple[str, str], ...]) -> Settings:
    return Settings(dict(defaults), is_superuser=lambda: False)


_MEANINGS_MAX: Final = 16
_REPORTED_KEYS: Final = frozenset(name.lower() for name in _REPORTED_BY_18)


def is_plain_variable(key: str) -> bool:
    """Tell whether anybody may set a variable at any time, to values that always mean the same."""
    variable = BY_NAME.get(key)
    return (
        variable is not None
        and variable.context == "user"
        and variable.kind in ("bool", "integer", "enum")
        and key
        not in (*CHARACTERISTICS, *_ALIASES, *_SEEDS, *REMOVED_VARIABLES, "transaction_timeout")
    )


def _key(name: str) -> str:
    """Return the name under which a variable's value is stored."""
    key = name.lower()
    return _ALIASES.get(key, key)


def _restore(values: dict[str, str], key: str, old: str | None) -> None:
    if old is None:
        values.pop(key, None)
    else:
        values[key] = old


# The effects of setting a variable


class _QuotedNames:
    """The names of objects, all in quotes."""

    def __init__(self, resolver: RegNames) -> None:
        self.input = resolver.input
        self.fields = resolver.fields
        self.output = quoting_all(resolver.output)


def replace_format(settings: Settings, **changes: object) -> None:
    """Give the session a new FormatContext.

    Encoders compiled for the old one must not change under their users.
    """
    settings.format = settings.format.changed(**changes)


def _set_search_path(settings: Settings, value: str) -> None:
    settings.search_path = tuple(split_identifiers(value))
    _renew_meaning(settings)


def _renew_meaning(settings: Settings) -> None:
    """Have statements planned again that were planned for another search path, or other rules."""
    rules, avoided = settings.rules, settings.avoided_methods
    path, is_replica = settings.search_path, settings.is_replica
    applies_policies = settings.applies_policies
    is_usual = rules is STANDARD and not avoided and not is_replica and applies_policies
    meaning: tuple[object, ...] = (
        path if is_usual else (path, rules, avoided, is_replica, applies_policies)
    )
    if settings.restricted_kinds or settings.format.reads_weakly:
        meaning = meaning, settings.restricted_kinds, settings.format.reads_weakly
    postgres = settings.format.postgres
    settings.set_meaning(meaning if postgres is POSTGRES_15 else (meaning, postgres.major))


def _set_postgres_version(settings: Settings, value: str) -> None:
    if VERSIONS[value] is not settings.format.postgres:
        _speak(settings, VERSIONS[value])
        settings.has_changes = True  # ``server_version`` is reported.


def _speak(settings: Settings, postgres: PostgresVersion) -> None:
    replace_format(settings, postgres=postgres)
    _renew_meaning(settings)


def _set_replication_role(settings: Settings, value: str) -> None:
    """Have statements planned again: their plans say which triggers and rules fire."""
    settings.is_replica = value == "replica"
    _renew_meaning(settings)


def _set_row_security(settings: Settings, value: str) -> None:
    settings.applies_policies = value == "on"
    _renew_meaning(settings)


def _set_restricted_kinds(settings: Settings, value: str) -> None:
    settings.restricted_kinds = frozenset(split_identifiers(value.lower()))
    _renew_meaning(settings)


def _set_weak_input(settings: Settings, value: str) -> None:
    replace_format(settings, reads_weakly=value == "on")
    _renew_meaning(settings)


def _set_methods(settings: Settings, _value: str) -> None:
    """Have statements planned without the methods that are off, where there are others."""
    off = [name for name in _METHODS if settings.get(name) == "off"]
    strategies, columns = settings.get("nodedb.strategies"), settings.get("nodedb.columns")
    off += {"plain": [SHORTCUTS], "eager": [WAITING]}.get(strategies, [])
    off += [POINT_PLANS] if settings.repeats_block else []
    settings.compiled_plans = settings.get("nodedb.compiled_plans")
    if strategies == "eager":  # It turns on nothing that is off.
        columns = "always" if columns == "on" else columns
        settings.compiled_plans = "never" if settings.compiled_plans == "never" else "always"
    off += {"off": [COLUMNS], "always": [ROWS]}.get(columns, [])
    off += [method for name, method in _PARTITIONWISE.items() if settings.get(name) == "on"]
    off += [REFUTED_SCANS] if settings.get("constraint_exclusion") == "on" else []
    settings.avoided_methods = frozenset(name.removeprefix("enable_") for name in off)
    _renew_meaning(settings)


def follow_replay(settings: Settings, *, repeats_block: bool) -> None:
    """Have only operators run statements while a lost block is repeated: they read at snapshots."""
    settings.repeats_block = repeats_block
    _set_methods(settings, "")


def _set_rules(settings: Settings, _value: str) -> None:
    get = settings.get
    quote = get("backslash_quote")
    is_safe = get("client_encoding") not in _CLIENT_ONLY_ENCODINGS
    rules = Rules(
        conforming=get("standard_conforming_strings") == "on",
        backslash_quote=quote == "on" or (quote == "safe_encoding" and is_safe),
        null_equals=get("transform_null_equals") == "on",
        quotes_all=get("quote_all_identifiers") == "on",
        abbreviations=get("timezone_abbreviations"),
    )
    if rules == settings.rules:
        return
    settings.rules = STANDARD if rules == STANDARD else rules
    replace_format(settings, abbreviations=rules.abbreviations)
    if settings.reg_resolver is not None:
        settings.set_reg_resolver(settings.reg_resolver)
    _renew_meaning(settings)
    _watch(settings)


def _set_encoding(settings: Settings, value: str) -> None:
    settings.on_encoding_change(value)
    _set_rules(settings, value)


def _set_milliseconds(attribute: str) -> Callable[[Settings, str], None]:
    def change(settings: Settings, value: str) -> None:
        setattr(settings, attribute, int(value))
        _watch(settings)

    return change


def _set_statement_timeout(settings: Settings, _value: str) -> None:
    settings.statement_timeout_ms = settings.capped("statement_timeout", STATEMENT_TIME)
    _watch(settings)


def _set_query_memory(settings: Settings, _value: str) -> None:
    settings.query_memory_bytes = settings.capped("query_memory_limit", QUERY_MEMORY) * 1024


def _set_temp_file_limit(settings: Settings, _value: str) -> None:
    settings.temporary_bytes_max = max(settings.capped("temp_file_limit", TEMP_FILES) * 1024, -1)


def _set_transaction_timeout(settings: Settings, value: str) -> None:
    settings.transaction_timeout_ms = int(value)
    _watch(settings)
    settings.on_transaction_timeout()


def _set_log(settings: Settings, attribute: str, value: int) -> None:
    setattr(settings, attribute, value)
    _watch(settings)


def _watch(settings: Settings) -> None:
    """Note whether statements have to be looked at."""
    settings.logs_statements = bool(
        settings.log_min_duration_ms >= 0
        or settings.explain_min_duration_ms >= 0
        or settings.log_duration
        or settings.log_statement
    )
    is_timed = bool(
        settings.statement_timeout_ms
        or settings.idle_in_transaction_timeout_ms
        or settings.idle_session_timeout_ms
    )
    needs_general_path = bool(
        settings.transaction_timeout_ms
        or settings.logs_statements
        or settings.tracks_planning
        or settings.injects_errors
        or settings.is_replaying
        or settings.as_of
        or settings.rules is not STANDARD
    )
    settings.is_watched = is_timed or needs_general_path
    settings.is_only_timed = is_timed and not needs_general_path


def _set_tracking(settings: Settings, attribute: str, value: object) -> None:
    if value != getattr(settings, attribute):
        setattr(settings, attribute, value)
        settings.outdate_plans()  # Fast paths keep where they count.
        _watch(settings)


def _set_injection(settings: Settings, value: str) -> None:
    settings.injects_errors = value == "on"
    _watch(settings)


def _set_as_of(settings: Settings, value: str) -> None:
    settings.as_of = value
    _watch(settings)


def _set_client_socket(settings: Settings, _value: str) -> None:
    if settings.client_socket is not None:
        settings.client_socket.follow()


def _set_log_waits(settings: Settings) -> None:
    is_logged = settings.get("log_lock_waits") == "on"
    settings.log_waits_ms = int(settings.get("deadlock_timeout")) if is_logged else 0
    settings.logs_lock_failures = settings.get("log_lock_failures") == "on"


RULES: Final = (
    "standard_conforming_strings",
    "backslash_quote",
    "transform_null_equals",
    "quote_all_identifiers",
    "timezone_abbreviations",
)
_METHODS: Final = (
    "enable_seqscan",
    "enable_indexscan",
    "enable_indexonlyscan",
    "enable_bitmapscan",
    "enable_hashjoin",
    "enable_nestloop",
    "enable_sort",
    "enable_incremental_sort",
    "enable_partition_pruning",
    "constraint_exclusion",
)
_PARTITIONWISE: Final = {
    "enable_partitionwise_join": WHOLE_JOINS,
    "enable_partitionwise_aggregate": WHOLE_GROUPS,
}
_CLIENT_ONLY_ENCODINGS: Final = frozenset(
    ("BIG5", "GB18030", "GBK", "JOHAB", "SHIFT_JIS_2004", "SJIS", "UHC")
)
"""In these a backslash may be a part of another character."""
EFFECTS: Final[dict[str, Callable[[Settings, str], None]]] = {
    **dict.fromkeys(RULES, _set_rules),
    **dict.fromkeys((*_METHODS, *_PARTITIONWISE, "nodedb.columns"), _set_methods),
    **dict.fromkeys(("nodedb.compiled_plans", "nodedb.strategies"), _set_methods),
    "client_encoding": _set_encoding,
    "array_nulls": lambda s, v: replace_format(s, array_nulls=v == "on"),
    "datestyle": lambda s, v: replace_format(s, date_style=v),
    "intervalstyle": lambda s, v: replace_format(s, interval_style=v),
    "timezone": lambda s, v: replace_format(s, time_zone=v),
    "extra_float_digits": lambda s, v: replace_format(s, extra_float_digits=int(v)),
    "xmloption": lambda s, v: replace_format(s, xml_option=v),
    "bytea_output": lambda s, v: replace_format(s, bytea_output=v),
    "search_path": _set_search_path,
    "statement_timeout": _set_statement_timeout,
    "transaction_timeout": _set_transaction_timeout,
    "lock_timeout": _set_milliseconds("lock_timeout_ms"),
    "log_lock_failures": lambda s, _: _set_log_waits(s),
    "log_lock_waits": lambda s, _: _set_log_waits(s),
    "deadlock_timeout": lambda s, _: _set_log_waits(s),
    "idle_in_transaction_session_timeout": _set_milliseconds("idle_in_transaction_timeout_ms"),
    "idle_session_timeout": _set_milliseconds("idle_session_timeout_ms"),
    "log_min_duration_statement": _set_milliseconds("log_min_duration_ms"),
    "auto_explain.log_min_duration": _set_milliseconds("explain_min_duration_ms"),
    "pg_stat_statements.track": lambda s, v: _set_tracking(s, "tracked_statements", v),
    "pg_stat_statements.track_planning": lambda s, v: _set_tracking(
        s, "tracks_planning", v == "on"
    ),
    "pg_stat_statements.track_utility": lambda s, v: _set_tracking(s, "tracks_utility", v == "on"),
    "track_functions": lambda s, v: setattr(s, "tracked_functions", "" if v == "none" else v),
    "log_duration": lambda s, v: _set_log(s, "log_duration", v == "on"),
    "log_statement": lambda s, v: _set_log(s, "log_statement", LOG_STATEMENT.index(v)),
    "log_min_error_statement": lambda s, v: setattr(s, "log_errors", v not in _ABOVE_ERRORS),
    "client_connection_check_interval": _set_client_socket,
    "tcp_keepalives_idle": _set_client_socket,
    "tcp_keepalives_interval": _set_client_socket,
    "tcp_keepalives_count": _set_client_socket,
    "tcp_user_timeout": _set_client_socket,
    "query_memory_limit": _set_query_memory,
    "temp_file_limit": _set_temp_file_limit,
    "max_transaction_bytes": lambda s, v: setattr(s, "transaction_bytes_max", int(v) * 1024),
    "client_min_messages": lambda s, v: setattr(
        s, "client_min_messages", "notice" if v == "info" else v
    ),
    "nodedb.forwarding": lambda s, v: setattr(s, "may_forward", v == "on"),
    "nodedb.postgres_version": _set_postgres_version,
    "nodedb.inject_retry_errors": _set_injection,
    "nodedb.as_of_system_time": _set_as_of,
    "nodedb.read_consistency": lambda s, v: setattr(s, "read_level", parse_level(v)),
    "nodedb.replica_reads": lambda s, v: setattr(s, "reads_at_replicas", v == "on"),
    "role": lambda s, _: s.on_role_change(),
    "session_authorization": lambda s, _: s.on_role_change(),
    "row_security": _set_row_security,
    "restrict_nonsystem_relation_kind": _set_restricted_kinds,
    "isn.weak": _set_weak_input,
    "session_replication_role": _set_replication_role,
    "transaction_read_only": lambda s, v: setattr(s, "is_read_only", v == "on"),
    "in_hot_standby": lambda s, v: s.set_standby(v == "on"),
    "transaction_isolation": lambda s, v: s.set_isolation(v),
    "default_transaction_read_only": lambda s, _: s.refresh("transaction_read_only"),
    "default_transaction_isolation": lambda s, _: s.refresh("transaction_isolation"),
}
_FOLLOWED_AT_START: Final = tuple(
    name for name in EFFECTS if name not in (*RULES, "session_replication_role")
)
"""Of the others, the built-in defaults are what ``Settings`` begins with."""
