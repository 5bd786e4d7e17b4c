"""Extensions: those that there are, and one that a database has."""

from __future__ import annotations

from typing import ClassVar, Final, NamedTuple

from sql.catalog.base import DatabaseObject, Need


class AvailableExtension(NamedTuple):
    """What PostgreSQL has in an extension's control file."""

    version: str
    comment: str
    earlier: str = ""
    """Versions, with blanks between, that may be asked for too. They have the same objects."""
    trusted: bool = True
    """Whether every role that may create schemas may create it."""
    requires: tuple[str, ...] = ()
    has_module: bool = True
    """Whether it is in ``sql.extensions``; the others belong to pg_catalog."""

    @property
    def versions(self) -> tuple[str, ...]:
        """All that can be installed, the oldest first."""
        return *self.earlier.split(), self.version


def module_path(name: str) -> str:
    """Return what an extension's module is imported as."""
    return f"sql.extensions.{name.replace('-', '_')}"


EXTENSIONS: Final = {
    "bloom": AvailableExtension(
        "1.0", "bloom access method - signature file based index", trusted=False
    ),
    "btree_gin": AvailableExtension(
        "1.3", "support for indexing common datatypes in GIN", "1.0 1.1 1.2"
    ),
    "btree_gist": AvailableExtension(
        "1.7", "support for indexing common datatypes in GiST", "1.2 1.3 1.4 1.5 1.6"
    ),
    "citext": AvailableExtension(
        "1.6", "data type for case-insensitive character strings", "1.4 1.5"
    ),
    "cube": AvailableExtension("1.5", "data type for multidimensional cubes", "1.2 1.3 1.4"),
    "earthdistance": AvailableExtension(
        "1.1",
        "calculate great-circle distances on the surface of the Earth",
        trusted=False,
        requires=("cube",),
    ),
    "file_fdw": AvailableExtension(
        "1.0", "foreign-data wrapper for flat file access", trusted=False
    ),
    "fuzzystrmatch": AvailableExtension(
        "1.1", "determine similarities and distance between strings"
    ),
    "hstore": AvailableExtension(
        "1.8", "data type for storing sets of (key, value) pairs", "1.4 1.5 1.6 1.7"
    ),
    "intarray": AvailableExtension(
        "1.5", "functions, operators, and index support for 1-D arrays of integers", "1.2 1.3 1.4"
    ),
    "isn": AvailableExtension(
        "1.2", "data types for international product numbering standards", "1.1"
    ),
    "lo": AvailableExtension("1.1", "Large Object maintenance"),
    "ltree": AvailableExtension("1.2", "data type for hierarchical tree-like structures", "1.1"),
    "pg_cron": AvailableExtension(
        "1.6", "Job scheduler for PostgreSQL", trusted=False, has_module=False
    ),
    "pg_stat_statements": AvailableExtension(
        "1.10",
        "track planning and execution statistics of all SQL statements executed",
        "1.4 1.5 1.6 1.7 1.8 1.9",
        trusted=False,
    ),
    "pg_trgm": AvailableExtension(
        "1.6", "text similarity measurement and index searching based on trigrams", "1.3 1.4 1.5"
    ),
    "pgcrypto": AvailableExtension("1.3", "cryptographic functions"),
    "plpython3u": AvailableExtension(
        "1.0", "PL/Python3U untrusted procedural language", trusted=False, has_module=False
    ),
    "postgres_fdw": AvailableExtension(
        "1.1", "foreign-data wrapper for remote PostgreSQL servers", "1.0", trusted=False
    ),
    "tablefunc": AvailableExtension(
        "1.0", "functions that manipulate whole tables, including crosstab"
    ),
    "unaccent": AvailableExtension("1.1", "text search dictionary that removes accents"),
    "uuid-ossp": AvailableExtension("1.1", "generate universally unique identifiers (UUIDs)"),
    "vector": AvailableExtension(
        "0.8.0", "vector data type and ivfflat and hnsw access methods", trusted=False
    ),
}
"""Besides plpgsql, which every database has."""


class Extension(DatabaseObject, frozen=True, kw_only=True):
    """What CREATE EXTENSION has made. pg_dump leaves its members out."""

    NAMES: ClassVar[str] = "extension"

    member_ids: tuple[int, ...] = ()
    home_id: int = 0
    """The schema of its members; 0 stands for pg_catalog."""
    installed_version: str = ""
    """Empty for an extension that has only ever had one."""
    required_ids: tuple[int, ...] = ()

    def needs(self) -> list[Need]:
        """Return its schema, other extensions, and its members, which cannot go by themselves."""
        return [Need(each) for each in (*self.member_ids, self.home_id, *self.required_ids)]
