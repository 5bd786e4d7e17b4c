"""The effects of setting a variable: they refresh the attributes that hot paths read."""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import TYPE_CHECKING, Final

from cluster.follower_read import ReadLevel, Strong, parse_level
from nodedb.session.variables.variable_values import split_identifiers
from sql.ast.deparse_names import quoting_all
from sql.parser.rules import STANDARD, Rules
from sql.planner.columnar.choice import COLUMNS, ROWS
from sql.planner.partitionwise import WHOLE_GROUPS, WHOLE_JOINS
from sql.types.io import FormatContext, RegNames

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.session.variables.client_socket import SocketVariables

LOG_STATEMENT: Final = ("none", "ddl", "mod", "all")
_ABOVE_ERRORS: Final = ("log", "fatal", "panic")


class EffectiveSettings(ABC):
    """The variables' values in the form in which statements use them; ``EFFECTS`` keeps them."""

    __slots__ = (
        "applies_policies",
        "as_of",
        "avoided_methods",
        "client_min_messages",
        "client_socket",
        "explain_min_duration_ms",
        "format",
        "idle_in_transaction_timeout_ms",
        "idle_session_timeout_ms",
        "injects_errors",
        "is_read_only",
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
        "logs_statements",
        "meaning",
        "on_encoding_change",
        "on_role_change",
        "query_memory_bytes",
        "read_level",
        "reg_resolver",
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
    )

    def __init__(self) -> None:
        self.is_read_only = False
        self.applies_policies = True
        self.is_replica = False
        """``session_replication_role`` is replica: other triggers and rules fire."""
        self.is_standby = False
        """The node takes no writes from its clients (``session.statements.admin.read_only``)."""
        self.is_snapshot = False
        self.is_serializable = False
        self.injects_errors = False
        self.on_role_change: Callable[[], None] = lambda: None
        self.on_encoding_change: Callable[[str], None] = lambda _name: None
        self.format = FormatContext()
        self.reg_resolver: RegNames | None = None
        self.rules = STANDARD
        self.avoided_methods: frozenset[str] = frozenset()
        """The compatibility settings that change what a statement's text means."""
        self.meaning: object = ()
        """The search path and those rules, for the keys of plans."""
        self.search_path: tuple[str, ...] = ()
        self.search_path_version = 0
        self.statement_timeout_ms = 0
        self.lock_timeout_ms = 0
        self.log_waits_ms = 0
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
        self.tracked_functions = ""
        """Empty for none."""
        """As the variables of pg_stat_statements say."""
        self.is_watched = False
        """Tell whether a statement's time, or the time between two, has to be looked at."""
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

    @abstractmethod
    def get(self, name: str) -> str:
        """Return a variable's SHOW text."""

    @abstractmethod
    def refresh(self, key: str) -> None:
        """Follow a variable whose value may be another one."""

    def set_reg_resolver(self, resolver: RegNames) -> None:
        """Give output and input of the reg types the session's catalog."""
        self.reg_resolver = resolver
        if self.rules.quotes_all:
            resolver = _QuotedNames(resolver)
        replace_format(self, reg_resolver=resolver)

    def set_isolation(self, level: str) -> None:
        """Take note of the running transaction's isolation level, or the next one's."""
        self.is_serializable = level == "serializable"
        self.is_snapshot = self.is_serializable or level == "repeatable read"

    def set_standby(self, is_standby: bool) -> None:  # noqa: FBT001  called from a table
        """Take note of whether the node takes no writes from its clients."""
        self.is_standby = is_standby
        self.refresh("transaction_read_only")


class _QuotedNames:
    """The names of objects, all in quotes."""

    def __init__(self, resolver: RegNames) -> None:
        self.input = resolver.input
        self.fields = resolver.fields
        self.output = quoting_all(resolver.output)


def replace_format(settings: EffectiveSettings, **changes: object) -> None:
    """Give the session a new FormatContext.

    Encoders compiled for the old one must not change under their users.
    """
    old = settings.format
    new = FormatContext()
    for name in (
        "abbreviations",
        "array_nulls",
        "date_style",
        "interval_style",
        "time_zone",
        "extra_float_digits",
        "bytea_output",
        "xml_option",
        "clock",
        "reg_resolver",
    ):
        setattr(new, name, changes.get(name, getattr(old, name)))
    settings.format = new


def _set_search_path(settings: EffectiveSettings, value: str) -> None:
    settings.search_path = tuple(split_identifiers(value))
    _renew_meaning(settings)


def _renew_meaning(settings: EffectiveSettings) -> None:
    """Have statements planned again that were planned for another search path, or other rules."""
    rules, avoided = settings.rules, settings.avoided_methods
    path, is_replica = settings.search_path, settings.is_replica
    applies_policies = settings.applies_policies
    is_usual = rules is STANDARD and not avoided and not is_replica and applies_policies
    settings.meaning = path if is_usual else (path, rules, avoided, is_replica, applies_policies)
    settings.search_path_version += 1


def _set_replication_role(settings: EffectiveSettings, value: str) -> None:
    """Have statements planned again: their plans say which triggers and rules fire."""
    settings.is_replica = value == "replica"
    _renew_meaning(settings)


def _set_row_security(settings: EffectiveSettings, value: str) -> None:
    settings.applies_policies = value == "on"
    _renew_meaning(settings)


def _set_methods(settings: EffectiveSettings, _value: str) -> None:
    """Have statements planned without the methods that are off, where there are others."""
    off = [name for name in _METHODS if settings.get(name) == "off"]
    off += {"off": [COLUMNS], "always": [ROWS]}.get(settings.get("nodedb.columns"), [])
    off += [method for name, method in _PARTITIONWISE.items() if settings.get(name) == "on"]
    settings.avoided_methods = frozenset(name.removeprefix("enable_") for name in off)
    _renew_meaning(settings)


def _set_rules(settings: EffectiveSettings, _value: str) -> None:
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


def _set_encoding(settings: EffectiveSettings, value: str) -> None:
    settings.on_encoding_change(value)
    _set_rules(settings, value)


def _set_milliseconds(attribute: str) -> Callable[[EffectiveSettings, str], None]:
    def change(settings: EffectiveSettings, value: str) -> None:
        setattr(settings, attribute, int(value))
        _watch(settings)

    return change


def _set_log(settings: EffectiveSettings, attribute: str, value: int) -> None:
    setattr(settings, attribute, value)
    _watch(settings)


def _watch(settings: EffectiveSettings) -> None:
    """Note whether statements have to be looked at."""
    settings.logs_statements = bool(
        settings.log_min_duration_ms >= 0
        or settings.explain_min_duration_ms >= 0
        or settings.log_duration
        or settings.log_statement
    )
    settings.is_watched = bool(
        settings.statement_timeout_ms
        or settings.idle_in_transaction_timeout_ms
        or settings.idle_session_timeout_ms
        or settings.logs_statements
        or settings.tracks_planning
        or settings.injects_errors
        or settings.as_of
        or settings.rules is not STANDARD
    )


def _set_tracking(settings: EffectiveSettings, attribute: str, value: object) -> None:
    if value != getattr(settings, attribute):
        setattr(settings, attribute, value)
        settings.search_path_version += 1  # Fast paths keep where they count.
        _watch(settings)


def _set_injection(settings: EffectiveSettings, value: str) -> None:
    settings.injects_errors = value == "on"
    settings.is_watched |= settings.injects_errors


def _set_as_of(settings: EffectiveSettings, value: str) -> None:
    settings.as_of = value
    settings.is_watched |= bool(value)


def _set_client_socket(settings: EffectiveSettings, _value: str) -> None:
    if settings.client_socket is not None:
        settings.client_socket.follow()


def _set_log_waits(settings: EffectiveSettings) -> None:
    is_logged = settings.get("log_lock_waits") == "on"
    settings.log_waits_ms = int(settings.get("deadlock_timeout")) if is_logged else 0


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
EFFECTS: Final[dict[str, Callable[[EffectiveSettings, str], None]]] = {
    **dict.fromkeys(RULES, _set_rules),
    **dict.fromkeys((*_METHODS, *_PARTITIONWISE, "nodedb.columns"), _set_methods),
    "client_encoding": _set_encoding,
    "array_nulls": lambda s, v: replace_format(s, array_nulls=v == "on"),
    "datestyle": lambda s, v: replace_format(s, date_style=v),
    "intervalstyle": lambda s, v: replace_format(s, interval_style=v),
    "timezone": lambda s, v: replace_format(s, time_zone=v),
    "extra_float_digits": lambda s, v: replace_format(s, extra_float_digits=int(v)),
    "xmloption": lambda s, v: replace_format(s, xml_option=v),
    "bytea_output": lambda s, v: replace_format(s, bytea_output=v),
    "search_path": _set_search_path,
    "statement_timeout": _set_milliseconds("statement_timeout_ms"),
    "lock_timeout": _set_milliseconds("lock_timeout_ms"),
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
    "query_memory_limit": lambda s, v: setattr(s, "query_memory_bytes", int(v) * 1024),
    "temp_file_limit": lambda s, v: setattr(
        s, "temporary_bytes_max", -1 if v == "-1" else int(v) * 1024
    ),
    "max_transaction_bytes": lambda s, v: setattr(s, "transaction_bytes_max", int(v) * 1024),
    "client_min_messages": lambda s, v: setattr(
        s, "client_min_messages", "notice" if v == "info" else v
    ),
    "nodedb.inject_retry_errors": _set_injection,
    "nodedb.as_of_system_time": _set_as_of,
    "nodedb.read_consistency": lambda s, v: setattr(s, "read_level", parse_level(v)),
    "role": lambda s, _: s.on_role_change(),
    "session_authorization": lambda s, _: s.on_role_change(),
    "row_security": _set_row_security,
    "session_replication_role": _set_replication_role,
    "transaction_read_only": lambda s, v: setattr(s, "is_read_only", v == "on"),
    "in_hot_standby": lambda s, v: s.set_standby(v == "on"),
    "transaction_isolation": lambda s, v: s.set_isolation(v),
    "default_transaction_read_only": lambda s, _: s.refresh("transaction_read_only"),
    "default_transaction_isolation": lambda s, _: s.refresh("transaction_isolation"),
}
