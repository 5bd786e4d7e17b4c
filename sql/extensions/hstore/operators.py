"""Looking into an hstore, taking from it and adding to it."""

from typing import Final

from sql.extensions.hstore.value import MODULE, Hstore, as_dict, fetch, merged
from sql.types.array import ArrayValue

_MATCHING: Final = "RESTRICT = matchingsel, JOIN = matchingjoinsel"

MODULE.function("fetchval(hstore, text) RETURNS text")(fetch)


def _only(found: dict[str, str | None]) -> Hstore:
    """Return the datum of pairs that are in order."""
    return tuple(found), tuple(found.values())


@MODULE.function("slice_array(hstore, text[]) RETURNS text[]")
def _values_of(store: Hstore, keys: ArrayValue) -> ArrayValue:
    return ArrayValue(tuple(map(as_dict(store).get, keys.elements)), keys.dims, keys.lower_bounds)


@MODULE.function("slice(hstore, text[]) RETURNS hstore")
def _slice(store: Hstore, keys: ArrayValue) -> Hstore:
    wanted = set(keys.elements)
    return _only({key: value for key, value in zip(*store, strict=True) if key in wanted})


@MODULE.function("isexists(hstore, text) RETURNS boolean", "exist(hstore, text) RETURNS boolean")
def _has(store: Hstore, key: str) -> bool:
    return key in store[0]


@MODULE.function("exists_any(hstore, text[]) RETURNS boolean")
def _has_any(store: Hstore, keys: ArrayValue) -> bool:
    return not set(store[0]).isdisjoint(keys.elements)


@MODULE.function("exists_all(hstore, text[]) RETURNS boolean")
def _has_all(store: Hstore, keys: ArrayValue) -> bool:
    return {*store[0], None}.issuperset(keys.elements)


@MODULE.function("isdefined(hstore, text) RETURNS boolean", "defined(hstore, text) RETURNS boolean")
def _is_defined(store: Hstore, key: str) -> bool:
    return fetch(store, key) is not None


@MODULE.function("delete(hstore, text) RETURNS hstore")
def _without_key(store: Hstore, key: str) -> Hstore:
    return _without_keys(store, ArrayValue((key,)))


@MODULE.function("delete(hstore, text[]) RETURNS hstore")
def _without_keys(store: Hstore, keys: ArrayValue) -> Hstore:
    gone = set(keys.elements)
    return _only({key: value for key, value in zip(*store, strict=True) if key not in gone})


@MODULE.function("delete(hstore, hstore) RETURNS hstore")
def _without_pairs(store: Hstore, other: Hstore) -> Hstore:
    gone = as_dict(other).items()
    return _only(dict(pair for pair in zip(*store, strict=True) if pair not in gone))


@MODULE.function("hs_concat(hstore, hstore) RETURNS hstore")
def _joined(left: Hstore, right: Hstore) -> Hstore:
    return merged(left, right)


@MODULE.function("hs_contains(hstore, hstore) RETURNS boolean")
def _contains(store: Hstore, part: Hstore) -> bool:
    return as_dict(part).items() <= as_dict(store).items()


@MODULE.function("hs_contained(hstore, hstore) RETURNS boolean")
def _is_contained(part: Hstore, store: Hstore) -> bool:
    return _contains(store, part)


for _operator in (
    ("->", "text", "fetchval"),
    ("->", "text[]", "slice_array"),
    ("?", "text", "exist", _MATCHING),
    ("?|", "text[]", "exists_any", _MATCHING),
    ("?&", "text[]", "exists_all", _MATCHING),
    ("-", "text", "delete"),
    ("-", "text[]", "delete"),
    ("-", "hstore", "delete"),
    ("||", "hstore", "hs_concat"),
    ("@>", "hstore", "hs_contains", f"COMMUTATOR = <@, {_MATCHING}"),
    ("<@", "hstore", "hs_contained", f"COMMUTATOR = @>, {_MATCHING}"),
):
    MODULE.operator("hstore", *_operator)
