"""The variables that a user's function needs when an index is built outside its client's session.

A function that is declared IMMUTABLE often depends on one all the same, as a wrapper of
``at::date`` depends on TimeZone. Its index is right as long as all sessions agree on the value,
so the session that builds or checks the index has to agree too.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.session.variables.settings import BY_NAME
from sql.catalog.descriptor import Database

if TYPE_CHECKING:
    from nodedb.session.variables.settings import Settings
    from sql.catalog.descriptor import Table
    from sql.catalog.snapshot import CatalogSnapshot

_OF_VALUES: Final = frozenset(
    (
        *("timezone", "timezone_abbreviations", "datestyle", "intervalstyle", "array_nulls"),
        *("extra_float_digits", "bytea_output", "xmlbinary", "xmloption", "backslash_quote"),
        *("standard_conforming_strings", "transform_null_equals", "quote_all_identifiers"),
        *("default_text_search_config", "plpgsql.variable_conflict"),
    )
)
_OF_EFFECTS: Final = "client_min_messages", "application_name", "session_replication_role"


def stored_inputs(snapshot: CatalogSnapshot, table: Table) -> dict[str, str]:
    """Return the values with which a table's owner would log in to its database."""
    database, owner = snapshot.get(snapshot.database_of(table)), snapshot.role_by_id(table.owner)
    if not isinstance(database, Database) or owner is None:
        return {}
    stored = list(database.settings)
    for place in (0, database.id):
        stored += ((name, value) for at, name, value in owner.settings if at == place)
    return {name.lower(): value for name, value in stored if _is_input(name.lower())}


def session_inputs(settings: Settings) -> dict[str, str]:
    """Return the values of a client's session."""
    state = settings.export()
    chosen = state.defaults | state.session | state.local
    return {key: value for key, value in chosen.items() if _is_input(key) or key in _OF_EFFECTS}


def _is_input(key: str) -> bool:
    is_custom = "." in key and not key.startswith("nodedb.")
    return key in _OF_VALUES or (
        is_custom and (key not in BY_NAME or BY_NAME[key].context == "user")
    )
