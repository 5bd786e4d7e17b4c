# ruff: noqa: E501
"""The variables that extensions read, by ``context.session.get_setting``.

Sessions know them whether or not a database has the extension, as if its library were preloaded:
SET checks a value at once, and no module is imported for that.

Rows are as in ``nodedb.session.variables.variable_table``: name, kind, default, unit, minimum, maximum,
values, context, category, description.
"""

from typing import Final

_CUSTOM: Final = "Customized Options"

# fmt: off
EXTENSION_VARIABLES: Final = (
    ("hnsw.ef_search", "integer", "40", "", "1", "1000", "", "user", _CUSTOM, "Sets the size of the dynamic candidate list for search."),
    ("hnsw.iterative_scan", "enum", "off", "", "", "", "off/relaxed_order/strict_order", "user", _CUSTOM, "Sets the mode for iterative scans."),
    ("hnsw.max_scan_tuples", "integer", "20000", "", "1", "2147483647", "", "user", _CUSTOM, "Sets the max number of tuples to visit for iterative scans."),
    ("hnsw.scan_mem_multiplier", "real", "1", "", "1", "1000", "", "user", _CUSTOM, "Sets the multiple of work_mem to use for iterative scans."),
    ("isn.weak", "bool", "off", "", "", "", "", "user", _CUSTOM, "Accept input with invalid ISN check digits."),
    ("ivfflat.iterative_scan", "enum", "off", "", "", "", "off/relaxed_order", "user", _CUSTOM, "Sets the mode for iterative scans."),
    ("ivfflat.max_probes", "integer", "32768", "", "1", "32768", "", "user", _CUSTOM, "Sets the max number of probes for iterative scans."),
    ("ivfflat.probes", "integer", "1", "", "1", "32768", "", "user", _CUSTOM, "Sets the number of probes."),
    ("pg_stat_statements.max", "integer", "5000", "", "100", "1073741823", "", "postmaster", _CUSTOM, "Sets the maximum number of statements tracked by pg_stat_statements."),
    ("pg_stat_statements.save", "bool", "on", "", "", "", "", "sighup", _CUSTOM, "Save pg_stat_statements statistics across server shutdowns."),
    ("pg_stat_statements.track", "enum", "top", "", "", "", "none/top/all", "superuser", _CUSTOM, "Selects which statements are tracked by pg_stat_statements."),
    ("pg_stat_statements.track_planning", "bool", "off", "", "", "", "", "superuser", _CUSTOM, "Selects whether planning duration is tracked by pg_stat_statements."),
    ("pg_stat_statements.track_utility", "bool", "on", "", "", "", "", "superuser", _CUSTOM, "Selects whether utility commands are tracked by pg_stat_statements."),
    ("pg_trgm.similarity_threshold", "real", "0.3", "", "0", "1", "", "user", _CUSTOM, "Sets the threshold used by the % operator."),
    ("pg_trgm.strict_word_similarity_threshold", "real", "0.5", "", "0", "1", "", "user", _CUSTOM, "Sets the threshold used by the <<% operator."),
    ("pg_trgm.word_similarity_threshold", "real", "0.6", "", "0", "1", "", "user", _CUSTOM, "Sets the threshold used by the <% operator."),
    ("pgcrypto.builtin_crypto_enabled", "enum", "on", "", "", "", "on/off/fips", "superuser", _CUSTOM, "Allows crypt() and gen_salt(), which do not use OpenSSL."),
)
# fmt: on
