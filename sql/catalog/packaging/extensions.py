"""Extensions: those that are bundled, and one that a database has."""

from __future__ import annotations

from typing import ClassVar, Final, NamedTuple

import msgspec

from sql.catalog.base import AclItem, DatabaseObject, Need


class AvailableExtension(NamedTuple):
    """What PostgreSQL has in an extension's control file."""

    version: str
    """The newest that PostgreSQL 15 has."""
    comment: str
    earlier: str = ""
    """Versions, with blanks between, that may be asked for too. They have the same objects."""
    trusted: bool = True
    """Whether every role that may create schemas may create it."""
    requires: tuple[str, ...] = ()
    has_module: bool = True
    """Whether it is in ``sql.extensions``; the others belong to pg_catalog."""
    later: str = ""
    """The versions that came after PostgreSQL 15; see ``modules.Module.update``."""

    @property
    def versions(self) -> tuple[str, ...]:
        """All that can be installed, the oldest first."""
        return *self.earlier.split(), self.version, *self.later.split()


EXTENSIONS: Final = {
    "amcheck": AvailableExtension(
        "1.3",
        "functions for verifying relation integrity",
        "1.0 1.1 1.2",
        trusted=False,
        later="1.4 1.5",
    ),
    "bloom": AvailableExtension(
        "1.0", "bloom access method - signature file based index", trusted=False
    ),
    "btree_gin": AvailableExtension(
        "1.3", "support for indexing common datatypes in GIN", "1.0 1.1 1.2"
    ),
    "btree_gist": AvailableExtension(
        "1.7", "support for indexing common datatypes in GiST", "1.2 1.3 1.4 1.5 1.6", later="1.8"
    ),
    "citext": AvailableExtension(
        "1.6", "data type for case-insensitive character strings", "1.4 1.5", later="1.7 1.8"
    ),
    "cube": AvailableExtension("1.5", "data type for multidimensional cubes", "1.2 1.3 1.4"),
    "earthdistance": AvailableExtension(
        "1.1",
        "calculate great-circle distances on the surface of the Earth",
        trusted=False,
        requires=("cube",),
        later="1.2",
    ),
    "file_fdw": AvailableExtension(
        "1.0", "foreign-data wrapper for flat file access", trusted=False
    ),
    "fuzzystrmatch": AvailableExtension(
        "1.1", "determine similarities and distance between strings", later="1.2"
    ),
    "hstore": AvailableExtension(
        "1.8", "data type for storing sets of (key, value) pairs", "1.4 1.5 1.6 1.7"
    ),
    "intarray": AvailableExtension(
        "1.5", "functions, operators, and index support for 1-D arrays of integers", "1.2 1.3 1.4"
    ),
    "isn": AvailableExtension(
        "1.2", "data types for international product numbering standards", "1.1", later="1.3"
    ),
    "lo": AvailableExtension("1.1", "Large Object maintenance", later="1.2"),
    "ltree": AvailableExtension(
        "1.2", "data type for hierarchical tree-like structures", "1.1", later="1.3"
    ),
    "moddatetime": AvailableExtension(
        "1.0", "functions for tracking last modification time", trusted=False
    ),
    "pg_cron": AvailableExtension(
        "1.6", "Job scheduler for PostgreSQL", trusted=False, has_module=False
    ),
    "pg_stat_statements": AvailableExtension(
        "1.10",
        "track planning and execution statistics of all SQL statements executed",
        "1.4 1.5 1.6 1.7 1.8 1.9",
        later="1.11 1.12",
        trusted=False,
    ),
    "pg_trgm": AvailableExtension(
        "1.6", "text similarity measurement and index searching based on trigrams", "1.3 1.4 1.5"
    ),
    "pgcrypto": AvailableExtension("1.3", "cryptographic functions", later="1.4"),
    "pgstattuple": AvailableExtension("1.5", "show tuple-level statistics", trusted=False),
    "plpython3u": AvailableExtension(
        "1.0", "PL/Python3U untrusted procedural language", trusted=False, has_module=False
    ),
    "postgis": AvailableExtension(
        "3.3.2", "PostGIS geometry and geography spatial types and functions", trusted=False
    ),
    "postgres_fdw": AvailableExtension(
        "1.1",
        "foreign-data wrapper for remote PostgreSQL servers",
        "1.0",
        later="1.2",
        trusted=False,
    ),
    "tablefunc": AvailableExtension(
        "1.0", "functions that manipulate whole tables, including crosstab"
    ),
    "tsm_system_rows": AvailableExtension(
        "1.0", "TABLESAMPLE method which accepts number of rows as a limit"
    ),
    "unaccent": AvailableExtension("1.1", "text search dictionary that removes accents"),
    "uuid-ossp": AvailableExtension("1.1", "generate universally unique identifiers (UUIDs)"),
    "vector": AvailableExtension(
        "0.8.0", "vector data type and ivfflat and hnsw access methods", trusted=False
    ),
}
"""Besides plpgsql, which every database has."""
ALL_EXTENSIONS: Final = {
    "plpgsql": AvailableExtension("1.0", "PL/pgSQL procedural language", has_module=False),
    **EXTENSIONS,
}


class DumpedTable(msgspec.Struct, frozen=True, array_like=True):
    """A member whose rows pg_dump writes, with the WHERE clause that chooses them."""

    table_id: int
    condition: str


class InitialPrivileges(msgspec.Struct, frozen=True, array_like=True):
    """What a script has granted on a member, or on its column. pg_dump writes what differs."""

    object_id: int
    position: int | None
    acl: tuple[AclItem, ...] | None


class Extension(DatabaseObject, frozen=True, kw_only=True):
    """What CREATE EXTENSION has made. pg_dump leaves its members out."""

    NAMES: ClassVar[str] = "extension"

    member_ids: tuple[int, ...] = ()
    home_id: int = 0
    """The schema of its members; 0 stands for pg_catalog."""
    installed_version: str = ""
    """It may be empty for a bundled extension that has only ever had one."""
    required_ids: tuple[int, ...] = ()
    is_fixed: bool = False
    """Whether its control file forbids moving it to another schema."""
    pinned_ids: tuple[int, ...] = ()
    """The required extensions that must stay in their schemas (``no_relocate``)."""
    dumped_tables: tuple[DumpedTable, ...] = ()
    privileges: tuple[InitialPrivileges, ...] = ()

    @property
    def shown_version(self) -> str:
        """The version that the database has."""
        return self.installed_version or ALL_EXTENSIONS[self.name].version

    @property
    def is_relocatable(self) -> bool:
        """Whether SET SCHEMA can move it."""
        return bool(self.home_id) and not self.is_fixed

    def needs(self) -> list[Need]:
        """Return its schema, other extensions, and its members, which cannot go by themselves."""
        return [Need(each) for each in (*self.member_ids, self.home_id, *self.required_ids)]
