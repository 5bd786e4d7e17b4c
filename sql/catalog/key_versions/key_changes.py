"""The changes that releases have made to how stored keys are computed (ADR 0134).

An index records the cluster version by whose rules all its entries were made, and a table the one
by whose rules its rows were checked and placed. A later entry of ``KEY_CHANGES`` that may concern
its definition makes it *outdated*: no plan relies on it until the cluster has renewed it.

So does a change of an outside input, such as a time zone
(``sql.catalog.key_versions.outside_inputs``).

If you change the result of an immutable function, a cast or an order, add a feature to
``cluster.features``, an entry here, and an index of that kind to ``tests/upgrade/changed_keys.py``.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec.structs import replace

from cluster import features
from sql.catalog.descriptor import NO_INPUTS
from sql.catalog.descriptors.collations import earlier_order
from sql.catalog.key_orders import has_other_library, superseded_collation
from sql.catalog.key_versions.input_usage import computes_keys, computes_rows, usage_of
from sql.catalog.key_versions.key_inputs import (
    ANY_CASE,
    ARRAY_PARSER,
    ROW,
    UNCAST_LIST,
    KeyInputs,
    column_types,
    inputs_of,
)
from sql.catalog.key_versions.outside_inputs import (
    OUTSIDE_INPUTS,
    UNKNOWN,
    input_name,
    installed_releases,
    labels_of,
    present_version,
    unrecorded_version,
)
from sql.types.collated import renewed_ordering
from sql.types.methods import ExtensionType

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from sql.ast.query import Expression
    from sql.catalog.descriptor import Check, Column, Index, IndexKey, Table

UNTRUSTED: Final = -1
"""In place of a ``key_version``: outdated for every node, whatever the definition is."""
_ROWS_IN_PLACE: Final = 1
"""A table's ``key_version`` that means the same as 0, except that its primary keys are today's."""
UNCHECKED: Final = "unchecked"
"""The reason for which an object is outdated whose outside inputs have no recorded version."""
_CACHE_KEY: Final = "outdated_indexes"


class KeyChange(NamedTuple):
    """A change, and what a definition must use to be concerned. It may err towards too much."""

    feature: features.Feature
    """Once it is active, all nodes compute the new way."""
    reason: str
    functions: tuple[str, ...] = ()
    """Parts of their names."""
    operators: tuple[str, ...] = ()
    modules: tuple[str, ...] = ()
    """Extensions, whose operator classes are meant."""
    key_types: tuple[str, ...] = ()
    operand_types: tuple[str, ...] = ()
    order_options: tuple[str, ...] = ()
    collations: Callable[[str], object] = lambda _reference: False
    """Tells those that expressions may not compare by."""

    def concerns(self, inputs: KeyInputs) -> bool:
        """Tell whether a result may differ. A user's function may use anything."""
        return (
            inputs.runs_programs
            or any(part in name for part in self.functions for name in inputs.functions)
            or not inputs.operators.isdisjoint(self.operators)
            or not inputs.modules.isdisjoint(self.modules)
            or not inputs.key_types.isdisjoint(self.key_types)
            or not inputs.operand_types.isdisjoint(self.operand_types)
            or any(part in order for part in self.order_options for order in inputs.orders)
            or any(map(self.collations, inputs.collations))
        )


KEY_CHANGES: Final = (
    # Letters, cases and stems were the interpreter's (ADR 0101). A few cases are corrected, and so
    # are the classes of regular expressions and the bounds of words.
    KeyChange(
        features.UNICODE_KEYS,
        "unicode",
        functions=(
            *("lower", "upper", "normalize", "iclike", "icnlike", "parse_ident"),
            *("tsvector", "tsquery", "ts_", "regex", "substring", "initcap"),
        ),
        operators=("ilike", "~~*", "!~~*", "@@", "similar", "~", "~*", "!~", "!~*"),
        modules=("citext", "ltree", "pg_trgm"),
        key_types=("citext",),
        operand_types=("citext",),
        order_options=("-kn-true", "-ks-identic", "-co-phonebk"),
    ),
    # ``.datetime()`` reads more zones.
    KeyChange(
        features.UNICODE_KEYS,
        "jsonpath",
        functions=("jsonb_path_", "json_exists", "json_value", "json_query"),
        operators=("@?", "@@"),
    ),
    # The greatest and the least interval are infinite.
    KeyChange(features.UNICODE_KEYS, "interval", operand_types=("interval",)),
    # Some predefined collations are corrected.
    KeyChange(features.UNICODE_KEYS, "order", collations=earlier_order),
    # Before Python 3.11.5, the parser kept the punctuation behind some words.
    KeyChange(
        features.STRICT_PARSERS,
        "text search",
        functions=("to_tsvector", "to_tsquery", "ts_headline"),
    ),
    # Under such a Python, 0.3.0 also took some malformed texts for arrays, such as ``{a,}``.
    KeyChange(
        features.STRICT_PARSERS, "array", functions=(ARRAY_PARSER, "pg_input_", "populate_record")
    ),
    # An inlined function lent its collation to its caller, rows ignored those of their fields, and
    # some functions of PostGIS are corrected. An IN from before 0.6.0 compares by its left type.
    KeyChange(features.CORRECTED_EXPRESSIONS, "expression", functions=(ROW, UNCAST_LIST)),
    # Trigrams took some rare combining marks for letters, and others not, unlike the C library.
    # Under its Turkish locales, a regular expression that ignored case confused the four i's.
    KeyChange(
        features.CORRECTED_EXPRESSIONS,
        "letters",
        functions=(ANY_CASE,),
        operators=("~*", "!~*"),
        modules=("pg_trgm",),
    ),
    # Names beyond ASCII, the spelling of numbers, the sign of zero, the bounds of a state, and
    # transaction ids above 2**31 beside an integer.
    KeyChange(
        features.CORRECTED_EXPRESSIONS,
        "expression",
        functions=("parse_ident", "json_strip_nulls", "cotd", "_avg_accum", "eqint4"),
        operand_types=("xid",),
    ),
)
_NEWEST_FIRST: Final = sorted((each.feature for each in KEY_CHANGES), key=lambda f: -f.version)
KEY_VERSION: Final = max(change.feature.version for change in KEY_CHANGES)


def key_rules() -> str:
    """Return what is equal for two nodes that compute all keys alike."""
    return " ".join([str(KEY_VERSION), *installed_releases().values()])


def computes_alike(rules: str, table: Table) -> bool:
    """Tell whether a node with some ``key_rules`` computes a table's keys as this one does."""
    records = filter(None, (table.outside_inputs, *(x.outside_inputs for x in table.indexes)))
    used = {label for record in records for label, _ in record.versions}
    unused = [each.name for each in OUTSIDE_INPUTS if each.is_optional and each.name not in used]
    ignored = re.compile(rf" \[(?:{'|'.join(unused)}) [^]]*\]")
    return ignored.sub("", rules) == ignored.sub("", key_rules())


def key_version_for(has_feature: Callable[[features.Feature], bool]) -> int:
    """Return the ``key_version`` of a new object, to which the previous release may write too."""
    return next(each.version for each in _NEWEST_FIRST if has_feature(each))


def last_change_of(function: str, type_names: Iterable[str]) -> int:
    """Return the version since which a built-in function has had its results; 0: always."""
    inputs = KeyInputs(functions={function}, operand_types=set(type_names))
    return max((each.feature.version for each in KEY_CHANGES if each.concerns(inputs)), default=0)


def change_since(
    version: int, table: Table, keys: tuple[IndexKey, ...] = (), tree: Expression | None = None
) -> str:
    """Return the reason of a later change that concerns some keys or an expression, or ""."""
    if any(map(has_other_library, keys)):
        return "collation"
    if version == KEY_VERSION:
        return ""
    inputs = inputs_of(table, keys, tree)
    later = (each for each in KEY_CHANGES if not each.feature.is_active(version))
    reasons = (each.reason for each in later if each.concerns(inputs))
    return next(reasons, "" if 0 <= version < KEY_VERSION else "renewal")


def input_change(table: Table, index: Index | None = None) -> str:
    """Return the outside input that outdates an index, or the table's own expressions, or ""."""
    record = (index or table).outside_inputs
    if record is None:
        return _unrecorded_change(table, index)
    for label, version in record.versions:
        if version != present_version(label):
            return UNCHECKED if version == UNKNOWN else input_name(label)
    return "nodes differ" if record.is_mixed else ""


def _unrecorded_change(table: Table, index: Index | None) -> str:
    """Do without the catalog, so that a user's routine may use anything."""
    if not (computes_rows(table) if index is None else computes_keys(table, index)):
        return ""
    if index is not None:
        parts = [(index.keys, index.predicate)]
    elif table.partitioning is not None:
        parts = [(table.partitioning.keys, None)]
    else:
        trees = [*(c.expression for c in table.checks), *(c.generated for c in table.columns)]
        parts = [((), each) for each in trees if each is not None]
    if any(inputs_of(table, *each).runs_programs for each in parts):
        return UNCHECKED
    labels = labels_of(usage_of(None, table, index))
    return UNCHECKED * any(unrecorded_version(each) != present_version(each) for each in labels)


def _index_change(table: Table, index: Index) -> str:
    declared = change_since(index.key_version, table, index.keys, index.predicate)
    if declared and index.key_version != UNTRUSTED:
        return declared
    return input_change(table, index) or declared


def word_columns(table: Table) -> list[Column]:
    """Return the columns that a trigger or a program may have filled by an earlier parser."""
    if table.partitioning is not None or table.foreign is not None:
        return []
    filled = (each for each in table.visible_columns if each.generated is None)
    return [each for each in filled if each.type.base.name in ("tsvector", "tsquery")]


def outdated_indexes(table: Table) -> dict[int, str]:
    """Return the finished indexes whose entries may be wrong, by ``index_id``, with the reason."""
    found: dict[int, str] | None = table.__dict__.get(_CACHE_KEY)
    if found is None:
        found = table.__dict__[_CACHE_KEY] = {
            index.index_id: reason
            for index in table.indexes
            if has_entries(table, index)
            if (reason := _index_change(table, index))
        }
    return found


def has_entries(table: Table, index: Index) -> bool:
    """Tell whether an index is finished, and keeps its entries among the rows."""
    is_stored = table.partitioning is None and index.method not in ("hnsw", "ivfflat")
    return is_stored and index.state in ("public", "invisible")


def is_readable(table: Table, index: Index) -> bool:
    """Tell whether rows may be looked up in an index."""
    return index.state == "public" and index.index_id not in outdated_indexes(table)


def rebuild_reason(table: Table, index: Index) -> str:
    """Return why an index is to be rebuilt. One in a superseded order is right, but does less."""
    is_superseded = any(superseded_collation(table, key) for key in index.keys)
    otherwise = "order" if is_superseded and has_entries(table, index) else ""
    return outdated_indexes(table).get(index.index_id, otherwise)


def _rows_change(table: Table) -> str:
    found: str | None = table.__dict__.get("input_change")
    if found is None:
        found = table.__dict__["input_change"] = input_change(table)
    return found


def reliable_checks(table: Table) -> list[Check]:
    """Return the checks that all rows of a table are known to pass."""
    if not table.checks or _rows_change(table):
        return []
    valid = (check for check in table.checks if check.validated)
    return [c for c in valid if not change_since(table.key_version, table, (), c.expression)]


def has_outdated_placement(table: Table) -> bool:
    """Tell whether a row may lie in another partition than the one that would take it now."""
    how = table.partitioning
    return how is not None and bool(
        change_since(table.key_version, table, how.keys) or _rows_change(table)
    )


def has_outdated_primary_key(table: Table) -> bool:
    """Tell whether a row with one of ``LATER_CASES`` may be stored under another key."""
    if table.key_version or table.partitioning is not None:
        return False
    columns = (table.columns[at] for at in table.clustering_key)
    types = (each for column in columns for each in column_types(column))
    # A type has another name during a restore, or if a user has renamed it.
    return any(isinstance(t, ExtensionType) and t.methods.prefix == "citext" for t in types)


def with_trusted_primary_key(table: Table) -> Table:
    """Return a table whose rows are known to be stored under today's keys."""
    return replace(table, key_version=_ROWS_IN_PLACE) if has_outdated_primary_key(table) else table


def with_trusted_indexes(table: Table) -> Table:
    """Return a table as a process may use it that makes all entries itself, as in a rewrite."""

    def trusted(index: Index) -> Index:
        keys = tuple(replace(key, ordering=renewed_ordering(key.ordering)) for key in index.keys)
        return replace(index, keys=keys, key_version=KEY_VERSION, outside_inputs=NO_INPUTS)

    table = with_trusted_primary_key(table)
    if not outdated_indexes(table):
        return table
    return replace(table, indexes=tuple(map(trusted, table.indexes)))


def untrusted_if_outdated(table: Table, index: Index) -> Index:
    """Return an index to fill from rows that were accepted earlier, duplicates included."""
    return replace(index, key_version=UNTRUSTED) if _index_change(table, index) else index
