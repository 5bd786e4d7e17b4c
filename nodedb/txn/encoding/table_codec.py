"""How one version of a table is laid out in keys and values.

Compiled once per descriptor, then called per row.

    clustered row   prefix(storage, 1) | clustering key           the row
    unique entry    prefix(storage, i) | index key                the clustering key's values
    other entry     prefix(storage, i) | index key | clustering   the clustering key's values

A unique entry with a NULL in its key (and NULLs distinct) takes the second form, for it conflicts
with nothing. So do the entries of a deferrable unique constraint, which two rows may share until it
is checked (``nodedb.txn.buffer.unique_checks``). Unique entries are distributed by their own key,
as are those of a deferrable constraint, unless that has the tenant (``sql.catalog.tenants``). All
others live with their row.
``nodedb.txn.encoding.token_entries`` describes the entries of inverted indexes. All keys of a table
at home are in that one vshard.
"""

from __future__ import annotations

from functools import partial
from itertools import chain
from operator import itemgetter
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeVar
from zlib import crc32

from msgspec.structs import replace

from cluster.ids import VSHARD_COUNT
from nodedb.kv.keys import PREFIX, VSHARDS, index_prefix, vshard_of, vshard_of_key, vshards_of_keys
from nodedb.storage.codecs.generated import code_of
from nodedb.storage.codecs.long_values import MARK, HasLongValues
from nodedb.storage.codecs.packed_rows import PLAIN_BYTES_MAX, packed
from nodedb.storage.key_codec import (
    KeyColumn,
    is_decodable,
    key_decoder,
    key_encoder,
    keys_encoder,
    prefix_encoder,
    prefix_end,
    prefix_measure,
)
from nodedb.storage.row_codec import BatchDecoder, missing_datum, row_codec
from nodedb.txn.encoding.clustering import clustering_columns
from nodedb.txn.encoding.outdated_row_keys import encode_unless_outdated
from nodedb.txn.encoding.tenant_entries import tenant_cutter, tenant_encoder
from nodedb.txn.encoding.token_entries import TokenEntries
from sql.catalog.descriptor import PRIMARY_INDEX_ID, Index, IndexKey, Table
from sql.catalog.key_orders import ordered_type
from sql.catalog.key_versions.key_changes import has_outdated_primary_key, outdated_indexes
from sql.catalog.keys import key_index_id, row_identity
from sql.catalog.tenants import is_beside_rows, tenant_key
from sql.errors import SqlError
from sql.functions.long_calls import suspendable
from sql.types.base import Datum, Row, SqlType
from sql.types.catalog import BOOL, LONG_TYPES, type_by_oid
from sql.types.collated import is_collated
from sql.types.compare import has_one_form
from sql.types.stored import stored_type

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.executor.store import KeySpan

_DECODERS_MAX: Final = 128
"""For different sets of one table's columns."""
Values = tuple[Datum, ...]
KeyedRow = tuple[bytes, Row]
_Keys = TypeVar("_Keys", bytes, list[bytes])
_KEYS_MIN: Final = 2
_DATA_EXCEPTION: Final = "22"
_NUMBERS: Final = (["int2"], ["int4"], ["int8"])
_UNCOMPRESSED: Final = ("e", "p")
"""The letters of STORAGE EXTERNAL and STORAGE PLAIN."""
_CACHE_KEY: Final = "_nodedb_codec"
_IDENTITY_KEY: Final = "_nodedb_identity"


def _getter(positions: Sequence[int]) -> Callable[[Row], Values]:
    """Return a function that picks several positions as a tuple."""
    if len(positions) == 1:
        position = positions[0]
        return lambda row: (row[position],)
    return itemgetter(*positions)


class EntryReader(NamedTuple):
    """What makes rows of an index's entries, or of their values alone where those are enough."""

    of_entries: Callable[[Sequence[tuple[bytes, bytes]]], list[Row]]
    of_values: Callable[[list[bytes], int], list[Row]] | None


@suspendable
def _encode_in_turns(encode: Callable[[Any], _Keys], values: Any) -> _Keys:
    return encode(values)


class KeySpace:
    """One index's keys: ``key`` encodes all columns; spans of values become ranges of bytes.

    A collation's keys can take seconds, so others may run meanwhile, as amid an index expression.
    """

    __slots__ = (
        "_end",
        "_of_rows",
        "_of_values",
        "_outdated_name",
        "_prefixes",
        "columns",
        "is_collated",
        "key",
        "prefix",
    )

    def __init__(
        self, prefix: bytes, columns: Sequence[KeyColumn], outdated_name: str = ""
    ) -> None:
        """``outdated_name`` is the name of the table, if these are its outdated primary keys."""
        self._outdated_name = outdated_name
        self.prefix = prefix
        self._end = prefix_end(prefix)
        self.columns = tuple(columns)
        self.is_collated = any(is_collated(column.type) for column in columns)
        self.key = self._paced(key_encoder(self.columns, prefix))
        self._prefixes = {len(self.columns): self.key}
        self._of_rows: Callable[[Sequence[Row]], list[bytes]] | None = None
        self._of_values: Callable[[Sequence[Values]], list[bytes]] | None = None

    def _paced(self, encode: Callable[[Any], _Keys]) -> Callable[[Any], _Keys]:
        if self._outdated_name:
            encode = partial(encode_unless_outdated, self._outdated_name, encode)
        return partial(_encode_in_turns, encode) if self.is_collated else encode

    def keys(self, values: Sequence[Values]) -> list[bytes]:
        """Do as ``key`` for many."""
        if self._of_values is None:
            self._of_values = self._paced(
                keys_encoder(self.columns, range(len(self.columns)), self.prefix)
            )
        return self._of_values(values)

    def keys_of(self, rows: Sequence[Row], positions: Sequence[int]) -> list[bytes]:
        """Encode the keys of many rows, whose key columns always stand at these positions."""
        if self._of_rows is None:
            self._of_rows = self._paced(keys_encoder(self.columns, positions, self.prefix))
        return self._of_rows(rows)

    def partial(self, values: Values) -> bytes:
        """Encode the first ``len(values)`` key columns."""
        encode = self._prefixes.get(len(values))
        if encode is None:
            count = len(values)
            encode = self._prefixes[count] = self._paced(
                prefix_encoder(self.columns, count, self.prefix)
            )
        return encode(values)

    def whole(self) -> tuple[bytes, bytes]:
        """Return the range of every key."""
        return self.prefix, self._end

    def range_of(self, span: KeySpan) -> tuple[bytes, bytes]:
        """Return the half-open byte range of a span."""
        first, last, has_first, has_last = span
        if first is last and first and has_first and has_last:  # All keys that begin so.
            start = self.partial(first)
            return start, prefix_end(start)
        start, end = self.prefix, self._end
        if first:
            start = self.partial(first)
            if not has_first:
                start = prefix_end(start)
        if last:
            end = self.partial(last)
            if has_last:
                end = prefix_end(end)
        return start, end

    def whole_keys(self, spans: Sequence[KeySpan]) -> list[bytes] | None:
        """Return the keys of several spans that are one key each, once each; None for others."""
        count = len(self.columns)
        if len(spans) < _KEYS_MIN:
            return None
        for start, end, _, _ in spans:
            if start is not end or len(start) != count or None in start:
                return None
        return list(dict.fromkeys(self.keys([span[0] for span in spans])))

    def ranges(self, spans: Sequence[KeySpan] | None) -> list[tuple[bytes, bytes]]:
        """Return the byte ranges of some spans, None for all keys: in order, each key in one."""
        if spans is None:
            return [self.whole()]
        if len(spans) == 1:
            return [self.range_of(spans[0])]
        found: list[tuple[bytes, bytes]] = []
        for start, end in sorted(map(self.range_of, spans)):
            if start >= end:
                continue
            if found and start <= found[-1][1]:
                found[-1] = found[-1][0], max(end, found[-1][1])
            else:
                found.append((start, end))
        return found or [self.range_of(spans[0])]


class IndexCodec:
    """One secondary index of a table."""

    __slots__ = (
        "__weakref__",
        "_home",
        "_readers",
        "_unique_space",
        "columns",
        "entries",
        "index",
        "index_id",
        "is_beside_rows",
        "is_deferrable",
        "is_filled",
        "is_public",
        "is_unique",
        "nulls_distinct",
        "own_columns",
        "positions",
        "tenant_in",
        "tokens",
    )

    def __init__(self, table: Table, index: Index) -> None:
        self.index = index
        self.index_id = index.index_id
        # While an index is being built (``nodedb.derived.index_build``): the first state of the two
        # takes no new entries, and in both a unique entry may be missing, or be that of another
        # row. That holds for an outdated index too.
        self.is_filled = index.state != "delete_only"
        is_outdated = index.index_id in outdated_indexes(table)
        self.is_public = index.state in ("public", "invisible") and not is_outdated
        self.is_unique = index.unique and not index.deferrable
        self.is_deferrable = index.unique and index.deferrable
        self.nulls_distinct = not index.nulls_not_distinct
        positions = [key.position for key in index.keys]
        self.columns = (
            None if -1 in positions or index.predicate is not None else _getter(positions)
        )
        self.positions = (*positions, *table.clustering_key)
        """The positions in a row of the columns of ``entries``; -1 for an expression."""
        self.tokens = None if index.is_ordered else TokenEntries(table, index)
        """What makes the entries of an inverted index; nothing below is for those."""
        own = [
            KeyColumn(ordered_type(key, _key_type(table, key)), key.descending, key.nulls_first)
            for key in (index.keys if index.is_ordered else ())
        ]
        prefix = index_prefix(table.storage_id, index.index_id)
        self.entries = KeySpace(prefix, (*own, *clustering_columns(table)))
        self._unique_space = KeySpace(prefix, own) if index.unique else self.entries
        self.own_columns = own
        self._readers: dict[frozenset[int] | None, EntryReader | None] = {}
        self._home = table.home
        self.is_beside_rows = is_beside_rows(table, index)
        is_by_tenant = self.is_beside_rows and index.unique and not table.home
        self.tenant_in = tenant_cutter(table, index, own) if is_by_tenant else None
        """From a unique key to its distribution key, where that is not all of it."""

    def vshard_of(self, key: bytes) -> int:
        """Return the vshard of a unique entry, or of the shared key of deferrable ones."""
        return self._home or vshard_of(key[6:] if self.tenant_in is None else self.tenant_in(key))

    def vshards_of(self, keys: Sequence[bytes]) -> list[int]:
        """Like ``vshard_of``, for many."""
        if self.tenant_in is None:
            return vshards_of_keys(keys, self._home)
        return list(map(vshard_of, map(self.tenant_in, keys)))

    def reader(self, table: TableCodec, columns: frozenset[int] | None) -> EntryReader | None:
        """Return what makes rows of entries alone, with these columns; None: they are not there.

        What stands at other positions must not be looked at.
        """
        if columns not in self._readers:
            self._readers[columns] = entry_reader(table, self, columns)
        return self._readers[columns]

    def entry_key(self, values: Values, clustering: Values) -> tuple[bytes, bool]:
        """Return an entry's key, and whether it must be the only one of its kind."""
        if self.is_unique and not (self.nulls_distinct and None in values):
            return self._unique_space.key(values), True
        return self.entries.key(values + clustering), False

    def keys_of(self, rows: Sequence[Row]) -> list[bytes] | None:
        """Return the keys of many rows' entries; None if a unique one conflicts with nothing."""
        assert self.columns is not None
        if not self.is_unique:
            return self.entries.keys_of(rows, self.positions)
        if self.nulls_distinct and None in chain.from_iterable(map(self.columns, rows)):
            return None
        return self._unique_space.keys_of(rows, self.positions[: len(self.own_columns)])

    def shared_key(self, values: Values) -> bytes | None:
        """Return what all entries of one deferrable unique key start with; None: no conflict."""
        if self.nulls_distinct and None in values:
            return None
        return self._unique_space.key(values)


def entry_reader(
    table: TableCodec, index: IndexCodec, columns: frozenset[int] | None
) -> EntryReader | None:
    """Compile the reader of an index's entries for some of the table's columns."""
    if columns is None:
        return None
    places = {at: f"c[{number}]" for number, at in enumerate(table.table.clustering_key)}
    count = 0
    for number, key in enumerate(index.index.keys):
        column = index.own_columns[number]
        if not is_decodable(column.type):
            break  # What is behind it cannot be found either.
        if key.position in columns and key.position not in places and has_one_form(column.type):
            places[key.position] = f"k[{number}]"
            count = number + 1
    if not columns <= places.keys():
        return None
    codes = [places[at] if at in columns else "None" for at in range(len(table.table.columns))]
    row = f"({', '.join(codes)},)"
    names = {
        "key": key_decoder(index.own_columns[:count], PREFIX.size),
        "clustering": table.decode_clustering,
        "clusterings": table.decode_clusterings,
    }
    in_values = " for c in (clustering(p),)" if "c[" in row else ""
    if count:
        source = f"lambda entries: [{row} for e, p in entries for k in (key(e),){in_values}]"
        return EntryReader(eval(code_of(source, "eval"), names), None)  # noqa: S307  built from positions only
    source = f"lambda entries: [{row} for _, p in entries{in_values}]"
    of_entries = eval(code_of(source, "eval"), names)  # noqa: S307
    if in_values:
        source = f"lambda values, skipped: [{row} for c in clusterings(values, skipped)]"
    else:
        source = f"lambda values, skipped: [{row}] * len(values)"
    return EntryReader(of_entries, eval(code_of(source, "eval"), names))  # noqa: S307


def _key_type(table: Table, key: IndexKey) -> SqlType:
    if key.position >= 0:
        return stored_type(table.columns[key.position].type)
    found = type_by_oid(key.type_oid)
    assert found is not None, key
    return stored_type(found)


class TableCodec:
    """A table's rows and indexes in bytes."""

    __slots__ = (
        "_batch_decoders",
        "_decoders",
        "_encode_tenant",
        "_row_codec",
        "clustering_of",
        "decode",
        "decode_clustering",
        "decode_clusterings",
        "distributions",
        "encode",
        "encode_clustering",
        "filled_indexes",
        "has_numbers",
        "has_one_form",
        "has_packed_rows",
        "has_settled_indexes",
        "home",
        "index_by_id",
        "indexes",
        "key_index_id",
        "long_positions",
        "may_have_references",
        "outdated_indexes",
        "rowid_position",
        "rows",
        "storage_prefix",
        "table",
        "uncompressed",
        "vshard_positions",
    )

    def __init__(self, table: Table) -> None:
        self.table = table
        self.home = table.home
        types = [BOOL if column.dropped else column.stored_type for column in table.columns]
        codec = row_codec(types, [_missing(column) for column in table.columns])
        self.encode = codec.encode
        self.decode = codec.decode
        self._decoders: dict[frozenset[int] | None, Callable[[bytes], Row]] = {None: codec.decode}
        self._row_codec = codec
        self.uncompressed = frozenset(
            column.position for column in table.columns if column.storage in _UNCOMPRESSED
        )
        """The positions of the columns whose values are never compressed."""
        self.has_packed_rows = False
        """A hint: a scan in this process has met one."""
        self.long_positions = tuple(
            position
            for position, kind in enumerate(types)
            if kind in LONG_TYPES and position not in table.clustering_key
        )
        """The positions of the columns that may have long values."""
        # A column of a former storage may have had another type.
        self.may_have_references = bool(table.former_storages) or any(
            kind in LONG_TYPES or column.dropped
            for kind, column in zip(types, table.columns, strict=True)
        )
        self._batch_decoders: dict[frozenset[int] | None, BatchDecoder] = {}
        clustering = [table.columns[p] for p in table.clustering_key]
        self.rows = KeySpace(
            index_prefix(table.storage_id, PRIMARY_INDEX_ID),
            clustering_columns(table),
            table.name if has_outdated_primary_key(table) else "",
        )
        self.storage_prefix = self.rows.prefix[:4]
        self.clustering_of = _getter(table.clustering_key)
        self.has_one_form = all(has_one_form(column.type) for column in clustering)
        self.has_numbers = [column.type.base.name for column in clustering] in _NUMBERS
        """Rows are found by one whole number each."""
        key_codec = row_codec(
            [column.stored_type for column in clustering], [None] * len(clustering)
        )
        self.encode_clustering = key_codec.encode
        self.decode_clustering = key_codec.decode
        self.decode_clusterings = key_codec.batch_decoder(None)
        self.indexes = tuple(
            _index_codec(table, index) for index in table.indexes if not index.is_unbuilt
        )
        self.filled_indexes = tuple(index for index in self.indexes if index.is_filled)
        self.has_settled_indexes = all(
            index.is_public and not index.is_deferrable for index in self.indexes
        )
        """No index is being built or needs a deferred check."""
        self.index_by_id = {index.index_id: index for index in self.indexes}
        self.outdated_indexes = tuple(self.index_by_id[each] for each in outdated_indexes(table))
        hidden = [column.position for column in clustering if column.hidden]
        self.rowid_position = hidden[0] if hidden else -1
        self.key_index_id = key_index_id(table)
        """The index whose constraint two rows with one clustering key would violate."""
        self.distributions = {i.entries.prefix: i.tenant_in for i in self.indexes if i.tenant_in}
        """By prefix, from a key that may be locked to its distribution key, if that is shorter."""
        count = 0 if self.home else len(table.distribute_by)
        is_partial = count < len(clustering) or self.distributions or table.nullable_tenant
        self.vshard_positions = count if is_partial else 0
        """How many columns the tenant has; 0 if all keys that may be locked are hashed whole."""
        tenant = self.rows.columns[:count]
        self._encode_tenant = encode = tenant_encoder(tenant) if table.nullable_tenant else None
        if self.vshard_positions and all(is_decodable(column.type) for column in tenant):
            self.distributions[self.rows.prefix] = _row_cutter(tenant, encode)

    def batch_decoder(self, columns: frozenset[int] | None) -> BatchDecoder:
        """Return the decoder of many rows; columns other than these positions are left as they are.

        What stands in those must not be looked at. None: all columns.
        """
        found = self._batch_decoders.get(columns)
        if found is None:
            if len(self._batch_decoders) >= _DECODERS_MAX:
                self._batch_decoders.clear()
            found = self._batch_decoders[columns] = self._row_codec.batch_decoder(columns)
        return found

    def decoder(self, columns: frozenset[int] | None) -> Callable[[bytes], Row]:
        """Like ``batch_decoder``, for one row."""
        found = self._decoders.get(columns)
        if found is None:
            if len(self._decoders) >= _DECODERS_MAX:
                self._decoders.clear()
            found = self._decoders[columns] = self._row_codec.decoder(columns)
        return found

    def payload_of(self, row: Row) -> bytes:
        """Return a row as it is to be stored."""
        plain = self.encode(row)
        return plain if len(plain) <= PLAIN_BYTES_MAX else self.pack(plain)

    def payloads_of(self, rows: Sequence[Row]) -> list[bytes]:
        """Like ``payload_of``, for many."""
        plain = list(map(self.encode, rows))
        if not plain or max(map(len, plain)) <= PLAIN_BYTES_MAX:
            return plain
        return [self.pack(each) for each in plain]

    def pack(self, plain: bytes) -> bytes:
        """Return an encoded row as it is to be stored (PROTOCOL rule 184)."""
        return packed(plain, self.uncompressed)

    def decode_unfetched(self, payload: bytes) -> Row:
        """Return a row with an ``Ext`` for each value that lies outside it."""
        try:
            if MARK not in payload:
                return self.decode(payload)
            return self.batch_decoder(None)((payload,), 0)[0]
        except HasLongValues as long:
            return long.rows[0]

    def key_of(self, row: Row) -> bytes:
        """Return the storage key of a row."""
        return self.rows.key(self.clustering_of(row))

    def keys_of(self, rows: Sequence[Row]) -> list[bytes]:
        """Return the storage keys of many rows."""
        return self.rows.keys_of(rows, self.table.clustering_key)

    def pointers_of(self, rows: Sequence[Row]) -> list[bytes]:
        """Return what the index entries of many rows hold."""
        columns = [map(itemgetter(position), rows) for position in self.table.clustering_key]
        return list(map(self.encode_clustering, zip(*columns, strict=True)))

    def vshards_of(self, keys: Sequence[bytes], rows: Sequence[Row]) -> list[int]:
        """Return the vshards of many rows, which have these keys."""
        if self.vshard_positions:
            return list(map(self.vshard, keys, map(self.clustering_of, rows)))
        return vshards_of_keys(keys, self.home)

    def is_respelled(self, old: Row, new: Row) -> bool:
        """Tell whether an equal clustering key is written otherwise: entries hold it as written."""
        encode, pick = self.encode_clustering, self.clustering_of
        return encode(pick(old)) != encode(pick(new))

    def clustering_in(self, key: bytes) -> Values | None:
        """Return the clustering key that a row's storage key was made of, None if it hides it."""
        if not all(is_decodable(column.type) for column in self.rows.columns):
            return None
        return key_decoder(self.rows.columns, PREFIX.size)(key)

    def vshard(self, key: bytes, clustering: Values) -> int:
        """Return the vshard of a row's key."""
        if self.vshard_positions:
            if self._encode_tenant is not None:
                return vshard_of(self._encode_tenant(clustering[: self.vshard_positions]))
            return vshard_of_key(self.rows.partial(clustering[: self.vshard_positions]), 0)
        # This is ``vshard_of_key``, without a call for every row written.
        return self.home or VSHARDS[crc32(key[6:]) % VSHARD_COUNT]

    def tenant_vshard(self, tenant: Values) -> int:
        """Return the vshard of the rows with these values in ``distribute_by``."""
        if self._encode_tenant is not None:
            return self.vshard(b"", tenant)
        return self.home or vshard_of_key(self.rows.partial(tenant), 0)

    def entry_vshard(self, index: IndexCodec, unique_key: bytes | None, clustering: Values) -> int:
        """Return the vshard of an index entry: its unique key's, or without one its row's."""
        if unique_key is not None:
            return index.vshard_of(unique_key)
        return self.home or self.vshard(self.rows.key(clustering), clustering)


def _row_cutter(
    tenant: Sequence[KeyColumn], encode: Callable[[Values], bytes] | None
) -> Callable[[bytes], bytes]:
    """Return the function from a row's key to its distribution key."""
    if encode is not None:
        decode = key_decoder(tenant, PREFIX.size)
        return lambda key: encode(decode(key))
    end = prefix_measure(tenant, len(tenant), PREFIX.size)
    assert end is not None, tenant
    return lambda key: key[6 : end(key)]


def _missing(column: Any) -> Datum:
    """Return the value of a column in rows older than it."""
    return None if column.dropped else missing_datum(column.stored_type, column.missing_value)


def _index_codec(table: Table, index: Index) -> IndexCodec:
    """Return an index's codec, which outlasts changes of its table that leave the rows alone."""
    if not index.is_ordered:
        return IndexCodec(table, index)
    is_outdated = index.index_id in outdated_indexes(table)
    place = table.storage_id, table.clustering_key, table.home, tenant_key(table), is_outdated
    known: tuple[object, object, IndexCodec] | None = index.__dict__.get(_CACHE_KEY)
    if known is None or known[0] is not table.columns or known[1] != place:
        known = index.__dict__[_CACHE_KEY] = table.columns, place, IndexCodec(table, index)
    return known[2]


def codec_of(table: Table) -> TableCodec:
    """Return the table's codec, kept on the descriptor itself.

    Both are immutable and die together.
    """
    found = table.__dict__.get(_CACHE_KEY)
    if found is None:
        found = table.__dict__[_CACHE_KEY] = TableCodec(table)
    return found


def identity_codec(table: Table) -> TableCodec:
    """Return a codec whose clustering key is a table's ``row_identity``."""
    if table.distribute_by and _IDENTITY_KEY not in table.__dict__:
        plain = replace(
            table,
            clustering_key=row_identity(table),
            distribute_by=(),
            nullable_tenant=(),
            indexes=(),
        )
        table.__dict__[_IDENTITY_KEY] = plain
    return codec_of(table.__dict__.get(_IDENTITY_KEY, table))


@suspendable
def index_values(index: IndexCodec, makers: dict[int, Any], row: Row) -> Values | None:
    """Return the index's key values for a row, None when a partial index leaves it out."""
    if index.columns is not None:
        return index.columns(row)
    values: Values | None = makers[index.index_id](row)
    return values


@suspendable
def former_values(index: IndexCodec, makers: dict[int, Any], row: Row) -> Values | None:
    """Return the same for a stored row; one on which the index's build fails has no entry."""
    try:
        return index_values(index, makers, row)
    except SqlError as error:
        if index.is_public or not error.sqlstate.startswith(_DATA_EXCEPTION):
            raise
        return None


def token_changes(
    index: IndexCodec, makers: dict[int, Any], old: KeyedRow | None, new: KeyedRow | None
) -> tuple[set[bytes], set[bytes]]:
    """Return the keys of an inverted index that go, and those that come, as a row changes."""
    tokens = index.tokens
    assert tokens is not None
    if old and new and old[0] == new[0] and tokens.is_untouched(old[1], new[1]):
        return set(), set()
    before = tokens.keys(former_values(index, makers, old[1]), old[0]) if old else set()
    after = tokens.keys(index_values(index, makers, new[1]), new[0]) if new else set()
    return before - after, after - before if index.is_filled else set()
