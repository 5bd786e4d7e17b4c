"""Which options a server, a user mapping, a table and a column may have."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final

from sql.catalog.descriptors.foreign import (
    COLUMN_CATALOG_OID,
    FOREIGN_TABLE_CATALOG_OID,
    SERVER_CATALOG_OID,
    USER_MAPPING_CATALOG_OID,
)
from sql.errors import (
    FdwInvalidOptionName,
    FeatureNotSupported,
    InsufficientPrivilege,
    InvalidParameterValue,
    SqlSyntaxError,
)
from sql.executor.wrappers import server_of
from sql.functions.near_names import invalid_option

if TYPE_CHECKING:
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Table

_SHARED: Final = "updatable truncatable fetch_size batch_size async_capable"
_SAMPLINGS: Final = ("off", "auto", "random", "system", "bernoulli")
_CONNECTION: Final = (
    "connect_timeout dbname host hostaddr port options application_name keepalives keepalives_idle"
    " keepalives_interval keepalives_count tcp_user_timeout sslmode sslcert sslkey sslrootcert"
    " sslcrl ssl_min_protocol_version ssl_max_protocol_version"
)
_PLANNING: Final = "use_remote_estimate fdw_startup_cost fdw_tuple_cost extensions"
_VALID: Final = {
    SERVER_CATALOG_OID: f"{_CONNECTION} {_PLANNING} {_SHARED} parallel_commit keep_connections",
    USER_MAPPING_CATALOG_OID: "user password sslpassword password_required sslcert sslkey",
    FOREIGN_TABLE_CATALOG_OID: f"schema_name table_name use_remote_estimate {_SHARED}",
    COLUMN_CATALOG_OID: "column_name",
}
_SINCE_16: Final = {
    SERVER_CATALOG_OID: ("parallel_abort", "analyze_sampling", "use_scram_passthrough"),
    USER_MAPPING_CATALOG_OID: ("use_scram_passthrough",),
    FOREIGN_TABLE_CATALOG_OID: ("analyze_sampling",),
}
"""Valid too, but not listed in the hint, which is that of PostgreSQL 15."""
_OF_LIBPQ_ALONE: Final = (
    "service passfile channel_binding sslcompression sslcrldir sslsni requirepeer gssencmode"
    " krbsrvname gsslib target_session_attrs require_auth sslcertmode sslnegotiation"
    " gssdelegation load_balance_hosts min_protocol_version max_protocol_version"
)
_BOOLEANS: Final = (
    "use_remote_estimate updatable truncatable async_capable parallel_commit keep_connections"
    " password_required parallel_abort"
)


def validate(name: str, value: str, catalog_oid: int, *, is_superuser: bool) -> None:
    """Raise unless an object of a catalog may have an option."""
    valid = _VALID.get(catalog_oid, "").split()
    if catalog_oid == SERVER_CATALOG_OID and name in _OF_LIBPQ_ALONE.split():
        raise FeatureNotSupported(f'option "{name}" is not supported by postgres_fdw')
    if name not in (*valid, *_SINCE_16.get(catalog_oid, ())):
        raise invalid_option(FdwInvalidOptionName, name, valid)
    if name in _BOOLEANS.split():
        as_boolean(name, value)
    elif name in {"fdw_startup_cost", "fdw_tuple_cost"}:
        as_cost(name, value)
    elif name in {"fetch_size", "batch_size"}:
        as_count(name, value)
    elif name == "analyze_sampling" and value not in _SAMPLINGS:
        raise InvalidParameterValue(f'invalid value for string option "{name}": {value}')
    elif name == "use_scram_passthrough" and as_boolean(name, value):
        raise FeatureNotSupported(
            f'option "{name}" is not supported by postgres_fdw',
            hint="Give the user mapping a password.",
        )
    if is_superuser or catalog_oid != USER_MAPPING_CATALOG_OID:
        return
    if name == "password_required" and not as_boolean(name, value):
        raise _for_superusers("password_required=false is", "password_required option set to false")
    if name in {"sslcert", "sslkey"}:
        raise _for_superusers("sslcert and sslkey are", "sslcert or sslkey options set")


def _for_superusers(subject: str, setting: str) -> InsufficientPrivilege:
    return InsufficientPrivilege(
        f"{subject} superuser-only",
        hint=f"User mappings with the {setting} may only be created or modified by the superuser.",
    )


def as_boolean(name: str, value: str) -> bool:
    """Read an option's truth value; 42601."""
    if value.lower() not in {"true", "on", "false", "off"}:
        raise SqlSyntaxError(f"{name} requires a Boolean value")
    return value.lower() in {"true", "on"}


def as_cost(name: str, value: str) -> float:
    """Read a cost; 22023."""
    try:
        cost = float(value)
    except ValueError:
        cost = math.nan
    if not math.isfinite(cost):
        raise InvalidParameterValue(f'invalid value for floating point option "{name}": {value}')
    if cost < 0:
        raise InvalidParameterValue(
            f'"{name}" must be a floating point value greater than or equal to zero'
        )
    return cost


def as_count(name: str, value: str) -> int:
    """Read a number of rows; 22023."""
    try:
        count = round(float(value))
    except (ValueError, OverflowError):
        count = 1 << 31
    if abs(count) >= 1 << 31:
        raise InvalidParameterValue(f'invalid value for integer option "{name}": {value}')
    if count <= 0:
        raise InvalidParameterValue(f'"{name}" must be an integer value greater than zero')
    return count


def table_options(catalog: Catalog, table: Table) -> dict[str, str]:
    """Return a table's options over those of its server."""
    assert table.foreign is not None
    return dict(server_of(catalog, table).options) | dict(table.foreign.options)
