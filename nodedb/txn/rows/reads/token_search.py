"""Answers token queries (``sql.catalog.tokens``) with sets of pointers, and fetches their rows.

There are no statistics on how common a token is. So the parts of a conjunction are read side by
side until one ends. The part that has advanced farthest in row order is probably the rarest, and
gets most of the reading. The other parts then only filter its rows: by reading on if the rows are
many, and otherwise by looking each one up.

Where the entries are on other nodes, the tokens are read in lanes (``sql.executor.lanes``): first
the beginning of each, and then the lookups in those that are long.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import Counter
from itertools import compress, islice
from math import inf
from typing import TYPE_CHECKING, Final, cast

from nodedb.kv.keys import PREFIX, storage_prefix, vshard_of
from nodedb.storage.codecs.long_values import HasLongValues
from nodedb.txn.encoding.token_entries import (
    has_vshard_in_pointer,
    pointer_reader,
    token_in,
    token_key,
    token_range,
    value_encoder,
)
from nodedb.txn.rows.cursors.scan import BATCH_BYTES, BATCH_ROWS, FIRST_BATCH_ROWS
from nodedb.txn.rows.reads.postings import (
    FIRST_POINTERS,
    Postings,
    SharedPostings,
    SiftedPostings,
    token_postings,
)
from sql.catalog.tokens import AtLeast, Sifted, TokenRange, Without
from sql.executor.lanes import together
from sql.executor.node import row_bytes
from sql.executor.spilling.sliced_sort import RUN_KEYS, in_sorted_chunks
from sql.indexes.classes import is_bounded

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, Iterable, Sequence

    from nodedb.kv.caches.row_cache import CachedScan
    from nodedb.txn.encoding.table_codec import TableCodec
    from nodedb.txn.rows.row_view import RowView
    from sql.catalog.tokens import TokenQuery
    from sql.types.base import Row

POINTERS_PER_ITERATION: Final = 16_384
"""A search yields to the event loop after reading or counting this many pointers."""
_FIRST_POINTERS_OF_ALL: Final = 16_384
"""The tokens of a routed search share this many pointers in their first request."""
_LOOKUPS_MAX: Final = 16_384
_POINTER_BYTES: Final = 120
"""The memory that one pointer takes in a list and a set."""
_LOOKUP_COST: Final = 6
"""Looking up one entry takes as long as reading this many."""
_FETCH_COST: Final = 16
"""Fetching and testing one row takes as long as reading this many entries."""
_BISECTION_COST: Final = 16
_USELESS_MAX: Final = 2
"""After this many consecutive parts that removed few rows, the recheck does the rest."""
_Ranking = tuple[list[bytes], Counter[bytes]]
"""Pointers sorted by how many parts find them, and those counts."""


def _among(rows: set[bytes], ordered: list[bytes]) -> set[bytes]:
    """Return the rows that are in a list; by bisection where they are few."""
    if _BISECTION_COST * len(rows) >= len(ordered):
        return rows.intersection(ordered)
    return {row for row in rows if ordered[bisect_right(ordered, row) - 1] == row}


class TokenSearch:
    """Implements ``sql.executor.store.Searcher`` for one table; it keeps what it has read."""

    encoder = staticmethod(value_encoder)

    def __init__(self, store: RowView, codec: TableCodec) -> None:
        self._store = store
        self._codec = codec
        self._storage = storage_prefix(codec.table.storage_id)
        self._home = codec.home
        self._has_vshard = has_vshard_in_pointer(codec.table)
        self._postings: dict[TokenQuery, Postings] = {}
        self._counts: dict[tuple[TokenQuery, ...], _Ranking | None] = {}
        self._fetches: dict[frozenset[int] | None, CachedScan | None] = {}
        self._unpaused = 0

    async def find(
        self, query: TokenQuery, *, most: float = inf, is_exact: bool = True
    ) -> set[bytes] | None:
        """Return the pointers of a query's rows; without ``is_exact`` possibly others too.

        Return None if that needs all rows, or more than ``most`` entries of some postings. The
        caller must not change the set.
        """
        if not is_bounded(query):
            return None
        if (lanes := self._store.lanes) is not None:
            fresh = [p for p in self._all_postings(query) if not p.is_done and not p.read_count]
            count = max(FIRST_POINTERS, _FIRST_POINTERS_OF_ALL // (len(fresh) + 1))
            await self._work(sum(await together(lanes, (each.begin(count) for each in fresh))))
        return await self._find(query, most, is_exact=is_exact)

    def _all_postings(self, query: TokenQuery) -> dict[Postings, None]:
        """Return the postings that a query is made of, each once."""
        if isinstance(query, Without):
            return self._all_postings(query.kept) | self._all_postings(query.removed)
        if is_bounded(query) and (postings := self._postings_of(query)) is not None:
            return {postings: None}
        parts = query.parts if isinstance(query, AtLeast) else ()
        return {each: None for part in parts for each in self._all_postings(part)}

    async def _look_up_together(
        self, parts: Sequence[TokenQuery], rows: set[bytes]
    ) -> dict[TokenQuery, set[bytes]]:
        """Return for the long tokens among some parts which of few rows have them."""
        lanes = self._store.lanes
        if lanes is None or not 0 < len(rows) <= BATCH_ROWS:
            return {}
        tokens = [
            part
            for part in dict.fromkeys(parts)
            if isinstance(part, bytes) and (own := self._postings_of(part)) and not own.is_done
        ][: _LOOKUPS_MAX // len(rows)]
        pointers = sorted(rows)
        found = await together(lanes, (self._look_up(token, pointers) for token in tokens))
        return dict(zip(tokens, found, strict=True))

    async def extent(self, query: TokenRange) -> tuple[bytes, bytes]:
        """Return the least and the greatest token of a range that is not empty."""
        first, last = [
            await self._store.scan_keys([self._range(query)], reverse=reverse, limit=1).next_batch()
            for reverse in (False, True)
        ]
        return token_in(first[0][0]), token_in(last[0][0])

    async def _find(self, query: TokenQuery, most: float, *, is_exact: bool) -> set[bytes] | None:
        if (postings := self._postings_of(query)) is not None:
            while not postings.is_done and postings.read_count <= most:
                await self._work(await postings.read_some())
            return await self._members(postings) if postings.is_done else None
        if isinstance(query, Without):
            kept = await self._find(query.kept, most, is_exact=is_exact)
            return kept and await self._without(query, kept)
        assert isinstance(query, AtLeast)
        if query.count not in (1, len(query.parts)) and most == inf:
            # Nearest neighbours ask for ever fewer of the same parts.
            if query.parts in self._counts and all(map(is_bounded, query.parts)):
                ranked, counts = await self._count_all(query.parts)
                return await self._as_set(
                    ranked[bisect_left(ranked, query.count, key=counts.__getitem__) :]
                )
            self._counts[query.parts] = None
        return await self._find_among(query, most, is_exact=is_exact)

    async def _count_all(self, parts: tuple[TokenQuery, ...]) -> _Ranking:
        ranking = self._counts[parts]
        if ranking is None:
            counts: Counter[bytes] = Counter()
            for part in parts:
                counts.update(self._as_stored(await self._find(part, inf, is_exact=True) or set()))
                await self._work(len(counts))
            ranking = self._counts[parts] = sorted(counts, key=counts.__getitem__), counts
        return ranking

    async def _find_among(
        self, query: AtLeast, most: float, *, is_exact: bool
    ) -> set[bytes] | None:
        """Read enough parts in full that every matching row is in one of them, then filter."""
        parts, needed = query.parts, len(query.parts) - query.count + 1
        waiting = [number for number, part in enumerate(parts) if is_bounded(part)]
        waiting.sort(key=lambda number: self._known_size(parts[number]))
        found: dict[int, set[bytes]] = {}
        budget = most if needed == len(waiting) else min(most, FIRST_POINTERS - 1)
        while len(found) < needed:
            favoured = waiting[: needed - len(found)]
            for number in waiting:
                share = budget if number in favoured else budget / 8
                pointers = await self._find(parts[number], share, is_exact=is_exact)
                if pointers is not None:
                    found[number] = pointers
                    if len(found) == needed:
                        break
            waiting = [number for number in waiting if number not in found]
            if len(found) < needed and budget >= most:
                return None
            waiting.sort(key=lambda number: self._progress(parts[number]), reverse=True)
            budget = min(most, budget * 4)
        rest = [parts[number] for number in waiting] + [p for p in parts if not is_bounded(p)]
        if needed == 1:
            return await self._keep_all(rest, found.popitem()[1], is_exact=is_exact)
        if not rest:
            return set().union(*found.values())
        counts: Counter[bytes] = Counter()
        for pointers in found.values():
            counts.update(self._as_stored(pointers))
            await self._work(len(pointers))
        return await self._keep_counted(query.count, rest, counts, set(counts), is_exact=is_exact)

    def _known_size(self, query: TokenQuery) -> int:
        """Return how many rows a part is known to find at least."""
        postings = self._postings_of(query) if isinstance(query, bytes) else None
        return 0 if postings is None else len(postings.pointers)

    def _progress(self, query: TokenQuery) -> bytes:
        """Return the last pointer read of a part. The farther it is, the rarer the token."""
        postings = self._postings.get(query) if isinstance(query, bytes) else None
        if postings is None or not postings.pointers:
            return b""
        return postings.pointers[-1]

    async def _keep(self, query: TokenQuery, rows: set[bytes], *, is_exact: bool) -> set[bytes]:
        """Return those of some rows that a query finds."""
        if not rows:
            return rows
        if isinstance(query, bytes):
            return await self._keep_token(query, rows)
        if isinstance(query, Without):
            return await self._without(query, await self._keep(query.kept, rows, is_exact=is_exact))
        if isinstance(query, AtLeast):
            if query.count == len(query.parts):
                return await self._keep_all(query.parts, rows, is_exact=is_exact)
            if not any(isinstance(part, TokenRange) for part in query.parts) or (
                self._postings_of(query) is None
            ):
                parts = query.parts
                return await self._keep_counted(
                    query.count, parts, Counter(), rows, is_exact=is_exact
                )
        most = inf if is_exact else _FETCH_COST * len(rows)
        found = await self._find(query, most, is_exact=is_exact)
        return rows if found is None else rows & found

    async def _without(self, query: Without, rows: set[bytes]) -> set[bytes]:
        return rows - await self._keep(query.removed, rows, is_exact=True)

    async def _keep_all(
        self, parts: Sequence[TokenQuery], rows: set[bytes], *, is_exact: bool
    ) -> set[bytes]:
        useless, known = 0, await self._look_up_together(parts, rows)
        rows = rows.intersection(*known.values()) if known else rows
        for part in parts:
            if known and part in known:
                continue
            if not is_exact and useless == _USELESS_MAX:
                break
            before = len(rows)
            rows = await self._keep(part, rows, is_exact=is_exact)
            useless = useless + 1 if 8 * len(rows) > 7 * before else 0
        return rows

    async def _keep_counted(
        self,
        count: int,
        parts: Sequence[TokenQuery],
        counts: Counter[bytes],
        rows: set[bytes],
        *,
        is_exact: bool,
    ) -> set[bytes]:
        """Return the rows that reach ``count`` with what some more parts add to their counts."""
        known = await self._look_up_together(parts, rows)
        for number, part in enumerate(parts, 1):
            if known and part in known:
                counts.update(known[part] & rows)
            else:
                counts.update(await self._keep(part, rows, is_exact=is_exact))
            least = count - (len(parts) - number)
            if least > 0:
                rows = set(compress(rows, map(least.__le__, map(counts.__getitem__, rows))))
            await self._work(len(rows))
        return rows if parts or count <= 0 else set()

    async def _keep_token(self, token: bytes, rows: set[bytes]) -> set[bytes]:
        postings = self._postings_of(token)
        assert postings is not None
        pointers, left = postings.pointers, None
        while not postings.is_done and len(pointers) < len(rows):
            await self._work(await postings.read_some())
        while not postings.is_done:
            if left is None:
                left = await self._in_order(rows)
            before = len(left)
            if pointers:
                del left[: bisect_right(left, pointers[-1])]
            passed, count = before - len(left), min(len(pointers), BATCH_ROWS)
            if not left or (pointers and min(passed, len(left)) * _LOOKUP_COST < count):
                found = _among(rows, pointers) | await self._look_up(token, left)
                if len(left) >= FIRST_POINTERS:
                    await self._read_ahead(postings, _LOOKUP_COST * len(left))
                return found
            await self._work(await postings.read_some())
        if postings.members is None and not isinstance(postings, SharedPostings):
            await self._work(len(pointers))
            return _among(rows, pointers)
        await self._work(min(len(rows), len(pointers)))
        return rows & await self._members(postings)

    async def _read_ahead(self, postings: Postings, spent: int) -> None:
        """Extend the cache by as much work as the lookups took, so later searches need none."""
        enough = postings.read_count + spent
        while postings.is_kept and not postings.is_done and postings.read_count < enough:
            await self._work(await postings.read_some())

    async def _look_up(self, token: bytes, pointers: list[bytes]) -> set[bytes]:
        head, found = token_range(self._storage, token)[0], set[bytes]()
        for at in range(0, len(pointers), BATCH_ROWS):
            part = pointers[at : at + BATCH_ROWS]
            found.update(compress(part, (await self._read(head, part))[0]))
            await self._work(_LOOKUP_COST * len(part))
        return found

    async def _read(self, head: bytes, pointers: list[bytes]) -> tuple[list[bytes | None], int]:
        """Read the keys that consist of ``head`` and each pointer."""
        vshards: Iterable[int]
        if self._has_vshard:
            vshards = [int.from_bytes(pointer[-2:]) for pointer in pointers]
            pointers = [pointer[:-2] for pointer in pointers]
        else:
            vshards = [self._home] * len(pointers) if self._home else map(vshard_of, pointers)
        return await self._store.read_at([head + pointer for pointer in pointers], vshards)

    def _postings_of(self, query: TokenQuery) -> Postings | None:
        """Return the postings that answer a query by themselves, if there are such."""
        parts = query.parts if isinstance(query, AtLeast) and query.count == 1 else (query,)
        if isinstance(query, AtLeast | Without) and not all(
            isinstance(part, bytes | TokenRange) for part in parts
        ):
            return None
        postings = self._postings.get(query)
        if postings is not None:
            return postings
        if isinstance(query, bytes):
            postings = token_postings(self._store, *token_range(self._storage, query))
        elif isinstance(query, Sifted):
            postings = SiftedPostings(self._store, self._storage, query)
        else:
            postings = Postings(self._store, list(map(self._range, parts)))
        self._postings[query] = postings
        return postings

    def _range(self, query: TokenQuery) -> tuple[bytes, bytes]:
        if isinstance(query, bytes):
            return token_range(self._storage, query)
        assert isinstance(query, TokenRange)
        assert query.end is not None, "it is tagged"
        return token_key(self._storage, query.start), token_key(self._storage, query.end)

    async def _work(self, pointer_count: int) -> None:
        self._unpaused += pointer_count + FIRST_POINTERS
        if self._unpaused >= POINTERS_PER_ITERATION:
            self._store.ensure_memory(self._unpaused * _POINTER_BYTES)
            self._unpaused = 0
            await self._store.let_others_run()

    async def _members(self, postings: Postings) -> set[bytes]:
        members = postings.members
        if members is None:
            members = await self._as_set(postings.pointers)
            postings.take_members(members)
        return members

    async def _as_set(self, pointers: list[bytes]) -> set[bytes]:
        found = set(pointers[:POINTERS_PER_ITERATION])
        for at in range(POINTERS_PER_ITERATION, len(pointers), POINTERS_PER_ITERATION):
            await self._work(POINTERS_PER_ITERATION)
            found.update(pointers[at : at + POINTERS_PER_ITERATION])
        return found

    def _as_stored(self, pointers: set[bytes]) -> set[bytes] | list[bytes]:
        """Return a token's own list in place of its set, since the list is sorted and local."""
        for query, postings in self._postings.items() if len(pointers) > BATCH_ROWS else ():
            if postings.members is pointers and isinstance(query, bytes):
                return postings.pointers
        return pointers

    async def _in_order(self, pointers: set[bytes]) -> list[bytes]:
        if isinstance(stored := self._as_stored(pointers), list):
            return stored.copy()
        if len(pointers) <= RUN_KEYS:
            return sorted(pointers)
        ordered: list[bytes] = []
        for chunk in in_sorted_chunks(pointers):
            ordered += chunk
            await self._work(len(chunk) or RUN_KEYS)
        return ordered

    async def rows(
        self, pointers: set[bytes], columns: frozenset[int] | None, limit: int | None = None
    ) -> AsyncGenerator[list[Row], None]:
        """Yield the rows of pointers in the order of their keys; the rest as in a scan."""
        source = iter(pointers if columns == frozenset() else await self._in_order(pointers))
        reader = None if columns is None else pointer_reader(self._codec.table, columns)
        while reader is not None and (part := list(islice(source, BATCH_ROWS))):
            yield reader(part)
        limit = limit or FIRST_BATCH_ROWS
        kept = self._cached_fetches(columns) if reader is None and len(pointers) > limit else None
        while part := list(islice(source, limit)):
            if kept is not None and all(rows := list(map(kept.by_pointer.get, part))):
                known = cast("list[Row]", rows)
                limit = max(1, min(limit * 4, BATCH_BYTES // row_bytes(known), BATCH_ROWS))
                yield known
                continue
            found, skipped = await self._read(self._codec.rows.prefix, part)
            payloads = list(filter(None, found))
            assert len(payloads) == len(part), "an index entry without its row"
            fitting = BATCH_BYTES * len(part) // sum(map(len, payloads))
            limit = max(1, min(limit * 4, fitting, BATCH_ROWS))
            async for batch in self._decoded(payloads, skipped, columns):
                if kept is not None:
                    kept.add_fetched(part, batch)
                yield batch

    def _cached_fetches(self, columns: frozenset[int] | None) -> CachedScan | None:
        """Ask the cache once only: a nearest-neighbour search fetches often but is one use."""
        if columns not in self._fetches:
            self._fetches[columns] = _cached_rows(self._store, self._codec, columns)
        return self._fetches[columns]

    async def other_rows(
        self, pointers: set[bytes], columns: frozenset[int] | None
    ) -> AsyncGenerator[list[Row], None]:
        """Yield all rows of the table but those of some pointers, in the same way."""
        known = {pointer[:-2] for pointer in pointers} if self._has_vshard else pointers
        scan = self._store.scan_keys([self._codec.rows.whole()])
        while items := await scan.next_batch():
            payloads = [payload for key, payload in items if key[PREFIX.size :] not in known]
            await self._work(len(items))
            async for batch in self._decoded(payloads, 0, columns):
                yield batch

    async def _decoded(
        self, payloads: list[bytes], skipped: int, columns: frozenset[int] | None
    ) -> AsyncGenerator[list[Row], None]:
        if not payloads:
            return
        try:
            rows = self._codec.batch_decoder(columns)(payloads, skipped)
        except HasLongValues as error:
            long = self._store.fetching(self._codec.table, error.rows, columns)
        else:
            yield rows
            return
        while long:
            yield await long.next_batch()


def _cached_rows(
    store: RowView, codec: TableCodec, columns: frozenset[int] | None
) -> CachedScan | None:
    """Return the rows that earlier index searches have cached, if this view can use them."""
    found = None if store.buffer.writes else store.quiet_group(codec.rows.prefix)
    if found is None or found[1] is not None or store.may_meet_chunks(codec):
        return None
    group, cached = found[0], store.cached_scan(codec.rows, None, (codec, columns))
    if cached is None:
        return None
    group.check_range(codec.rows.prefix, store.timestamp)
    cached.newest = cached.newest or max(group.last_timestamp, group.unseen_timestamp)
    return cached if store.timestamp >= cached.newest else None
