r"""Storage parameters in WITH (...): which exist, and their ranges.

PostgreSQL's parameters are checked and kept, so that dumps restore and \\d+ shows them; none
changes how rows are kept. ``distribute_by`` and ``writer_node`` are nodedb's own. Source:
PostgreSQL docs, "CREATE TABLE" (Storage Parameters), "CREATE INDEX", "CREATE VIEW".
"""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, Final

from sql.errors import (
    FeatureNotSupported,
    InvalidParameterValue,
    WrongObjectType,
)

if TYPE_CHECKING:
    from collections.abc import Mapping

    from sql.ast.indexes import OptionValue, StorageOption
    from sql.catalog.catalog import Catalog
    from sql.catalog.operator_classes import AccessMethod, Option

DISTRIBUTE_BY: Final = "distribute_by"
DISTRIBUTION: Final = "distribution"
"""It is kept out of a table's stored options, so that PostgreSQL can load a dump."""
REPLICATED: Final = "replicated"
DISTRIBUTIONS: Final = ("auto", "hash", "home", REPLICATED)
WRITER_NODE: Final = "writer_node"
"""Only clients of this node write the table's rows."""
CHECK_OPTION: Final = "check_option"
_INTEGERS: Final = {
    "table": {
        "fillfactor": (10, 100),
        "parallel_workers": (0, 1024),
        "toast_tuple_target": (128, 8160),
        "autovacuum_vacuum_threshold": (0, 2147483647),
        "autovacuum_vacuum_max_threshold": (-1, 2147483647),
        "autovacuum_vacuum_insert_threshold": (-1, 2147483647),
        "autovacuum_analyze_threshold": (0, 2147483647),
        "autovacuum_vacuum_cost_limit": (1, 10000),
        "autovacuum_freeze_min_age": (0, 1000000000),
        "autovacuum_freeze_max_age": (100000, 2000000000),
        "autovacuum_freeze_table_age": (0, 2000000000),
        "autovacuum_multixact_freeze_min_age": (0, 1000000000),
        "autovacuum_multixact_freeze_max_age": (10000, 2000000000),
        "autovacuum_multixact_freeze_table_age": (0, 2000000000),
        "log_autovacuum_min_duration": (-1, 2147483647),
        WRITER_NODE: (1, 2147483647),
    },
    "index": {"fillfactor": (10, 100)},
    "view": {},
}
_BOOLEANS: Final = {
    "table": {"autovacuum_enabled", "vacuum_truncate", "user_catalog_table"},
    "index": {"deduplicate_items", "global"},
    "view": {"security_barrier", "security_invoker"},
}
_REALS: Final[dict[str, dict[str, tuple[float, float]]]] = {
    "table": {
        "autovacuum_vacuum_scale_factor": (0.0, 100.0),
        "autovacuum_vacuum_insert_scale_factor": (0.0, 100.0),
        "autovacuum_analyze_scale_factor": (0.0, 100.0),
        "autovacuum_vacuum_cost_delay": (0.0, 100.0),
        "vacuum_max_eager_freeze_failure_rate": (0.0, 1.0),
    },
    "index": {},
    "view": {},
}
_ENUMS: Final[dict[str, dict[str, tuple[str, ...]]]] = {
    "table": {"vacuum_index_cleanup": ("on", "off", "auto")},
    "index": {},
    "view": {CHECK_OPTION: ("local", "cascaded")},
}
_INDEX_BOOLEANS: Final = {
    "btree": _BOOLEANS["index"],
    "hash": _BOOLEANS["index"],
    "gin": {"fastupdate"},
    "brin": {"autosummarize"},
}
_BOOLEAN_WORDS: Final = frozenset(
    "true tru tr t yes ye y on 1 false fals fal fa f no n off of 0".split()  # noqa: SIM905 - short
)


def option_text(value: OptionValue) -> str:
    """Return an option's value as pg_class.reloptions has it."""
    if value is None or value is True:
        return "true"
    return "false" if value is False else str(value)


def check_options(kind: str, options: tuple[StorageOption, ...]) -> tuple[tuple[str, str], ...]:
    """Return options as (name, text) pairs.

    InvalidParameterValue (22023) for unknown or bad ones.
    """
    result: dict[str, str] = {}
    for option in options:
        name = option.name.removeprefix("toast.")
        text = option_text(option.value)
        if name == "oids":
            if text in ("false", "off", "0"):
                continue
            raise FeatureNotSupported("tables declared WITH OIDS are not supported")
        if name in _INTEGERS[kind]:
            _check_integer(name, text, _INTEGERS[kind][name])
        elif name in _REALS[kind]:
            _check_real(name, text, _REALS[kind][name])
        elif name in _ENUMS[kind]:
            _check_enum(name, text, _ENUMS[kind][name])
        elif name in _BOOLEANS[kind]:
            _check_boolean(name, text)
        elif name == DISTRIBUTION and kind == "table":
            _check_distribution(text)
        elif name != DISTRIBUTE_BY or kind != "table":
            raise InvalidParameterValue(f'unrecognized parameter "{name}"')
        if option.name in result:
            raise InvalidParameterValue(f'parameter "{name}" specified more than once')
        result[option.name] = text
    return tuple(result.items())


def refuse_for_partitioned(options: tuple[StorageOption, ...], allowed: str = "") -> None:
    """Refuse the options that are about rows, which a partitioned table has not."""
    for name in (option.name for option in options):
        if name not in (DISTRIBUTE_BY, DISTRIBUTION, "oids", allowed) and not name.startswith(
            "toast."
        ):
            raise InvalidParameterValue(f'unrecognized parameter "{name}"').in_18(
                sqlstate=WrongObjectType.sqlstate,
                message="cannot specify storage parameters for a partitioned table",
                hint="Specify storage parameters for its leaf partitions instead.",
            )


def check_column_options(options: tuple[StorageOption, ...]) -> tuple[tuple[str, str], ...]:
    """Do the same for a column."""
    for option in options:
        if option.name not in ("n_distinct", "n_distinct_inherited"):
            raise InvalidParameterValue(f'unrecognized parameter "{option.name}"')
        _check_real(option.name, option_text(option.value), (-1.0, sys.float_info.max))
    return _each_once(options)


def check_index_options(
    method: AccessMethod, options: tuple[StorageOption, ...]
) -> tuple[tuple[str, str], ...]:
    """Do the same for an index of any method."""
    numbers = []
    for option in options:
        if option.name in _INDEX_BOOLEANS.get(method.name, ()):
            _check_boolean(option.name, option_text(option.value))
        elif (method.name, option.name) == ("gist", "buffering"):
            _check_enum(option.name, option_text(option.value), ("on", "off", "auto"))
        else:
            numbers.append(option)
    check_given_options(method.options, tuple(numbers))
    return _each_once(options)


def check_given_options(
    known: Mapping[str, Option], options: tuple[StorageOption, ...]
) -> tuple[tuple[str, str], ...]:
    """Do the same for numbers that an access method or an operator class knows."""
    for option in options:
        name, text = option.name, option_text(option.value)
        if name not in known:
            raise InvalidParameterValue(f'unrecognized parameter "{name}"')
        default, least, most, step = known[name]
        if isinstance(default, int):
            _check_integer(name, text, (int(least), int(most)))
            if int(text) % step:
                raise InvalidParameterValue(f"{name} value must be a multiple of {step}")
        else:
            _check_real(name, text, (least, most))
    return _each_once(options)


def _each_once(options: tuple[StorageOption, ...]) -> tuple[tuple[str, str], ...]:
    result: dict[str, str] = {}
    for option in options:
        if option.name in result:
            raise InvalidParameterValue(f'parameter "{option.name}" specified more than once')
        result[option.name] = option_text(option.value)
    return tuple(result.items())


def _check_distribution(text: str) -> None:
    if text.lower() not in DISTRIBUTIONS:
        raise InvalidParameterValue(
            f'invalid value for enum option "{DISTRIBUTION}": {text}',
            hint=f"Available values: {', '.join(DISTRIBUTIONS)}.",
        )


def _check_boolean(name: str, text: str) -> None:
    if text.lower() not in _BOOLEAN_WORDS:
        raise InvalidParameterValue(f'invalid value for boolean option "{name}": {text}')


def _check_enum(name: str, text: str, known: tuple[str, ...]) -> None:
    is_synonym = "on" in known and text.lower() in ("true", "false", "yes", "no", "1", "0")
    if text.lower() not in known and not is_synonym:
        shown = [f'"{value}"' for value in known]
        raise InvalidParameterValue(
            f'invalid value for enum option "{name}": {text}',
            detail=f"Valid values are {', '.join(shown[:-1])}"
            f"{',' if len(shown) > 2 else ''} and {shown[-1]}.",
        )


def _check_real(name: str, text: str, bounds: tuple[float, float]) -> None:
    low, high = bounds
    try:
        value = float(text)
    except ValueError:
        raise InvalidParameterValue(
            f'invalid value for floating point option "{name}": {text}'
        ) from None
    if not low <= value <= high:
        raise InvalidParameterValue(
            f'value {text} out of bounds for option "{name}"',
            detail=f'Valid values are between "{low:f}" and "{high:f}".',
        )


def _check_integer(name: str, text: str, bounds: tuple[int, int]) -> None:
    low, high = bounds
    try:
        value = int(text)
    except ValueError:
        raise InvalidParameterValue(f'invalid value for integer option "{name}": {text}') from None
    if not low <= value <= high:
        raise InvalidParameterValue(
            f'value {text} out of bounds for option "{name}"',
            detail=f'Valid values are between "{low}" and "{high}".',
        )


def is_loading_dump(catalog: Catalog) -> bool:
    """Tell whether the session has ``row_security`` off, as dumps and subscriptions set it."""
    return not catalog.applies_policies
