"""The versions of PostgreSQL that a session can speak, and all that differs between them.

``nodedb.postgres_version`` chooses one. Whatever 15 answers only with an error works as in 18 under
both, and is not listed here. Code never compares version numbers: it asks whether the session's
version has a ``Change``, as in ``Change.REPORTED_VERSION in catalog.postgres.changes``. The
version is at hand as ``Catalog.postgres`` and as ``FormatContext.postgres``, and plans are cached
for each version apart. Errors that only changed their text or code are in ``sql.rewording``.
"""

from dataclasses import dataclass
from enum import Enum, unique
from typing import Final

from sql.release import RELEASE


@unique
class Change(Enum):
    """An answer that differs: what it is about, what 15 says, and what 18 says."""

    # The server and its settings

    REPORTED_VERSION = "`server_version_num`", "150000", "180000"
    VARIABLES = "`pg_settings`, `SHOW ALL`, `SHOW lc_collate`", "15's settings", "18's settings"
    REPORTED_VARIABLES = "ParameterStatus of `search_path` and `scram_iterations`", "none", "sent"
    ESCAPED_APPLICATION_NAME = "`SET application_name = 'é'`", "`??`", r"`\xc3\xa9`"
    NO_RESET = "`RESET transaction_isolation`, `RESET seed`", "allowed", "0A000"
    REWORDED_ERRORS = "texts, positions and some codes of errors", "those of 15", "those of 18"
    PIPELINE_BLOCKS = (
        "after a pipeline's first statement: a CALL that commits; LOCK and DECLARE",
        "allowed; 25P01",
        "2D000; allowed",
    )

    # Catalogs, and definitions as they are printed

    CATALOG_SHAPES = (
        "the relations and columns that the catalogs list",
        "those of 15",
        "those of 18",
    )
    BARE_VIEW_COLUMNS = "a column in `pg_get_viewdef` of a view of one table", "`item.id`", "`id`"
    VIEW_RULE_DEPENDENCY = "rows of `pg_depend` from a view's rule to the view", "two", "one"
    WAIT_EVENT_NAMES = "the wait event of a commit", "`WALSync`", "`WalSync`"
    DEFAULT_STATISTICS_TARGET = (
        "`attstattarget` and `stxstattarget` where none is set",
        "-1",
        "NULL",
    )

    # Roles and privileges

    LIMITED_CREATEROLE = "whom CREATEROLE manages", "all but superusers", "roles held with ADMIN"
    MEMBERSHIP_GRANTORS = "a role granted by two grantors", "one membership", "two"
    INHERIT_PER_MEMBERSHIP = "`ALTER ROLE ... NOINHERIT` affects", "all grants", "later grants"
    MAINTAIN = "`ALL` privileges of a table", "`arwdDxt`", "`arwdDxtm`"
    SUPERUSER_FIRST = "a superuser's `has_schema_privilege` on an unknown OID", "NULL", "true"
    PREDEFINED_ROLES = "`pg_maintain` and the other new roles", "listed once granted", "listed"
    SAFE_MAINTENANCE_PATH = "`search_path` in maintenance", "the session's", "`pg_catalog, pg_temp`"
    MAINTAINED_CHILDREN = "`VACUUM` and `ANALYZE` of a parent table", "itself", "its children too"
    REINDEX_EVENTS = "event triggers without `WHEN TAG` on `REINDEX`", "do not fire", "fire"

    # Tables and constraints

    GENERATED_AS_PARENT = (
        "a stored generated column below a plain one; a partition's default for a generated column",
        "allowed",
        "42611 or 42804",
    )
    PARTITION_IDENTITY = (
        "an identity column of a partitioned table, in its partitions",
        "a plain column, which may get an identity of its own",
        "the same identity column",
    )
    NOT_NULL_CONSTRAINTS = "`pg_constraint` for a NOT NULL column or domain", "no row", "a row"
    INHERITED_NOT_NULL = "a child table without the NOT NULL of its parent", "allowed", "42P16"
    ALTER_CONSTRAINT = "ALTER CONSTRAINT without attributes", "NOT DEFERRABLE", "no change"
    DERIVED_KEY_NAMES = "a foreign key's name for a partition", "`t_a_fkey1`", "`t_a_fkey_1`"
    ADOPTS_NOT_VALID_KEYS = (
        "a new partition's NOT VALID foreign key that equals its parent's",
        "gets a twin",
        "is validated",
    )
    DISTINCT_PRIMARY_KEYS = "a primary key USING INDEX with NULLS NOT DISTINCT", "allowed", "42P16"
    PARTITIONED_STORAGE = "UNLOGGED or SET (...) for a partitioned table", "allowed", "an error"
    EXCLUSIVE_OPERATOR_LINKS = "a commutator or negator that is another's", "allowed", "42P13"
    UNENFORCED_KEY_TRIGGERS = "`relhastriggers` for a NOT ENFORCED foreign key", "true", "false"
    CHECK_CLAUSES = "`check_constraints.check_clause`", "`((a > 0))`", "`(a > 0)`"

    # Queries, writes and COPY

    RETURNING_RIVALS_VARIABLES = "`RETURNING new.a` in a trigger function", "the variable", "42702"
    TRIGGERS_KEEP_ROLE = "the role of an AFTER trigger", "that when it fires", "that of its event"
    TABLES_STAY_TABLES = "a rule ON SELECT to an empty table", "makes it a view", "42809"
    COPY_MARKER_ALONE = "`\\.` in COPY's data", "ends it", "is data in CSV; stands alone in text"
    COPY_FREEZE_REFUSED = "FREEZE in COPY TO, or into a foreign table", "ignored", "an error"
    EXPLAIN_FRACTIONAL_ROWS = "actual rows in EXPLAIN ANALYZE", "`rows=3`", "`rows=3.00`"
    EXPLAIN_BARE_INIT_PLANS = "EXPLAIN of a sub-query", "`InitPlan 1 (returns $0)`", "`InitPlan 1`"
    EXPLAIN_DISABLED = "the property `Disabled` of EXPLAIN's nodes", "absent", "false"
    EXPLAIN_BUFFERS = "`BUFFERS` in EXPLAIN ANALYZE, unless it is given", "off", "on"
    EXPLAIN_IO_PLACES = "EXPLAIN's time of reads", "`I/O Read Time`", "`Shared I/O Read Time`"

    # Types and functions

    BUILT_IN_FUNCTIONS = (
        "a function or cast that is new since 15, such as `uuidv7()`",
        "not in the catalogs; a user's routine of its name comes first",
        "in the catalogs, and comes first",
    )
    KEY_WORDS = "`pg_get_keywords()`, and `quote_ident('json')`", "`json`", '`"json"`'
    COLLATION_NAMES = (
        "`COLLATE unicode` where a user has a collation of that name",
        "the user's",
        "the predefined one",
    )
    ICU_LOCALES = (
        "an ICU locale such as `de_DE`",
        "stored as written",
        "checked, and stored as `de-DE`",
    )
    KEY_COLLATIONS = (
        "a foreign key between two collations, one of them nondeterministic",
        "allowed",
        "42P21",
    )
    STRICT_INPUT = (
        "`'x'::xid`, `date 'today epoch'`, `interval '1 day ago ago'`",
        "a value",
        "an error",
    )
    ZONE_ABBREVIATIONS = "`IST` in a timestamp, with `TimeZone` Asia/Kolkata", "Israel's", "India's"
    POWER_SCALE = "`10.0 ^ 20`", "16 digits after the point", "at least 16 significant digits"
    NEGATIVE_QUARTERS = "`extract(quarter from interval '-4 months')`", "0", "-2"
    SEEDED_RANDOM = "`random()` after `setseed`", "a series of nodedb's own", "PostgreSQL's series"
    ESTONIAN = "the text search configuration `estonian`", "not in the catalogs", "in the catalogs"
    UNACCENT_RULES = (
        "`unaccent('½')`, by the version that made the dictionary",
        "`'1/2'`",
        "`' 1/2'`",
    )
    NO_INDENT = "XMLSERIALIZE in a printed definition", "as written", "with `NO INDENT`"
    MULTIRANGE_RIGHTS = (
        "OWNER TO, GRANT and REVOKE of a range type",
        "the range alone",
        "its multirange too, which takes none itself",
    )

    # JSON

    JSON_CALL = "`json(x)`", "a cast", "the constructor `JSON()`"
    JSON_NULL_CAST = "`'null'::jsonb::int` outside of stored definitions", "22023", "NULL"

    # Routines and extensions

    EXTENSION_VERSIONS = "the default version of a bundled extension, such as ltree", "1.2", "1.3"
    IMPLIED_MEMBERS = "the array and row types of an extension's members", "no members", "members"
    NUMBER_INPUT = "`'1_000'::int` in an IMMUTABLE function of PL/pgSQL", "22P02", "1000"
    UNNAMED_CURSORS = "a bound cursor of PL/pgSQL", "has its variable's name", "gets a new name"
    CROSSTAB_MODIFIERS = "`crosstab` into a type with another modifier", "converts", "42804"
    PUBLISHED_COLUMNS = (
        "`pg_publication_tables.attnames`",
        "has generated columns",
        "has those that are sent",
    )
    GENERATED_IDENTITY = (
        "UPDATE or DELETE where the replica identity has an unpublished generated column",
        "allowed",
        "42P10",
    )
    MISSING_PUBLICATION = "pgoutput meets a publication that is not there", "42704", "a warning"
    SUBSCRIPTION_DEFAULTS = "`streaming` of a new subscription", "`off`", "`parallel`"
    SUBSCRIPTION_OWNERS = (
        "who may be given a subscription",
        "superusers and members of `pg_create_subscription`",
        "any role",
    )
    LOG_FILE_BOUNDARY = (
        "`pg_walfile_name` of a file's first position",
        "the file before",
        "that file",
    )


@dataclass(frozen=True, slots=True, eq=False)
class PostgresVersion:
    """A major version of PostgreSQL, with the changes that it has since 15."""

    major: int
    changes: frozenset[Change]

    @property
    def server_version(self) -> str:
        """What the variable of that name says."""
        return f"{self.major}.0 (nodedb {RELEASE})"

    @property
    def server_version_num(self) -> int:
        """What the variable of that name says."""
        return self.major * 10_000


POSTGRES_15: Final = PostgresVersion(15, frozenset())
POSTGRES_18: Final = PostgresVersion(18, frozenset(Change))
VERSIONS: Final = {str(version.major): version for version in (POSTGRES_15, POSTGRES_18)}
"""By the value of ``nodedb.postgres_version``."""
