"""Decides which stored trees need respelling, and takes them through its steps."""

from __future__ import annotations

from contextlib import suppress
from functools import cache, partial
from itertools import count
from typing import TYPE_CHECKING, Any, Final

from msgspec.structs import replace

from sql.ast import query as q
from sql.ast.deparse_names import quote_identifier
from sql.ast.pins import split_pins, with_older_operators
from sql.ast.walk import strip_spans, transform, walk
from sql.binder.clauses.sampling import handler_of
from sql.binder.expressions.comparison import may_be_list
from sql.binder.printing.comparisons import spelled_out
from sql.binder.printing.joins import lost_in, with_named_entries, without_lost_using
from sql.binder.printing.names import unhidden, with_exact_name, with_own_cast
from sql.binder.printing.reader import DefinitionReader
from sql.binder.state import Recorder
from sql.binder.stored.stored_trees import TreeSite, with_trees
from sql.binder.trace import Trace
from sql.catalog.base import FIRST_USER_ID
from sql.catalog.derived import derived, derived_from_surroundings
from sql.catalog.descriptor import PG_CATALOG_ID
from sql.catalog.descriptors.routines import UserCast, UserOperator
from sql.catalog.trees import PINNED_REG_TYPES
from sql.errors import SqlError
from sql.functions.builtin import REGISTRY
from sql.functions.naming.reg import RegResolver
from sql.span import NO_SPAN, Span

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.ast.node import Node
    from sql.catalog.base import Descriptor
    from sql.catalog.catalog import Catalog
    from sql.catalog.snapshot import CatalogSnapshot

_BEYOND_TEXTS: Final = 1 << 40
_ROUNDS_MAX: Final = 8
"""A bound on the rounds of respelling. The longest chain is IN, ANY, boxed fields, NULLIF, CASE."""
_IMPLYING: Final = frozenset(
    (q.Between, q.Like, q.InList, q.InSubquery, q.IsDistinctFrom, q.NullIf, q.Case, q.JoinRef)
)


def printable(catalog: Catalog, owner: Descriptor, tree: Node, views: Iterator[Catalog]) -> Any:
    """Return a tree of a descriptor as a session has to print it; FeatureNotSupported (0A000).

    ``views`` gives the session's catalog with all privileges, and then those in which to bind the
    stored tree until one succeeds. A tree that the descriptor lacks is taken for one over its row.
    """
    made, pins = split_pins(tree)
    if pins.casts or _may_be_misread(catalog, made):
        site = next(
            (s for s, each in sites_of(catalog.snapshot, owner) if each is tree), TreeSite(owner)
        )
        pins = with_older_operators(pins) if site.has_used_path else pins
        reader = DefinitionReader(next(views), owner)
        for each in views:
            respelling = _Respelling(reader, site, pins, each)
            try:
                traced = respelling.traced(made)
            except SqlError:  # A tree that cannot be bound at all has no meaning to lose.
                continue
            made = respelling.finish(traced)
            break
    if catalog.search_path_ids()[0] != PG_CATALOG_ID:
        made = transform(made, partial(unhidden, catalog))
    return made


def sites_of(snapshot: CatalogSnapshot, owner: Descriptor) -> list[tuple[TreeSite, Node]]:
    """Return the stored trees of a descriptor."""

    def collect(_: CatalogSnapshot) -> list[tuple[TreeSite, Node]]:
        found: list[tuple[TreeSite, Node]] = []

        def note(site: TreeSite, tree: Node) -> Node:
            found.append((site, tree))
            return tree

        with_trees(owner, note)
        return found

    is_current = snapshot.get(owner.id) is owner
    return derived(snapshot, ("sites", owner.id), collect) if is_current else collect(snapshot)


def _rivals(snapshot: CatalogSnapshot) -> tuple[frozenset[str], bool]:
    """Return the names of users' operators, and whether there is a cast that trees may not see."""
    names = frozenset(each.name for each in snapshot.all(UserOperator))
    return names, any(each.needs_pin for each in snapshot.all(UserCast))


def _may_be_misread(catalog: Catalog, tree: Node) -> bool:
    """Tell without binding a tree whether something that users have made competes in it."""
    operators, has_casts = derived_from_surroundings(catalog.snapshot, "rivals", _rivals)
    if has_casts:
        return True
    for node in walk(tree):
        if type(node) is q.FunctionCall:
            own = catalog.snapshot.routine(node.routine_id)
            name = node.name[-1] if own is None else own.name
            if own is not None or catalog.routines_named(name):
                return True
            if name in _taking_names() and node.args and type(node.args[0]) is q.StringLiteral:
                return True
        elif (
            (type(node) is q.QuantifiedComparison and may_be_list(node))
            or (type(node) is q.TableSample and handler_of(catalog, node.method))
            or (
                operators
                and (
                    node.name in operators
                    if type(node) is q.OperatorName
                    else type(node) in _IMPLYING
                )
            )
        ):
            return True
    return False


@cache
def _taking_names() -> frozenset[str]:
    """Return the built-in functions whose first argument may be the name of an object."""
    return frozenset(
        name
        for name, forms in REGISTRY.functions.items()
        if any(each.arg_types and each.arg_types[0].name in PINNED_REG_TYPES for each in forms)
    )


def _apart_from_null_if(node: Node) -> Node:
    """NULLIF may become an array's element, and a subscript of it must not become a dimension."""
    is_of_null_if = isinstance(node, q.Subscript) and isinstance(node.operand, q.NullIf)
    return replace(node, begins_anew=True) if is_of_null_if else node


class _Respelling:
    """Respells one tree. After each change it binds the tree again, with its pins."""

    def __init__(
        self, reader: DefinitionReader, site: TreeSite, pins: q.Pins, catalog: Catalog
    ) -> None:
        self._reader = reader
        self._site = site
        self._pins = pins
        self._catalog = catalog

    def traced(self, tree: Node) -> Node:
        """Bind a tree for the reader; returns it with the spans by which the trace knows it."""
        spans = (Span(at, at) for at in count(_BEYOND_TEXTS))
        tree = transform(tree, lambda n: replace(n, span=next(spans)) if hasattr(n, "span") else n)
        trace = self._reader.trace = Trace()
        self._site.bind(self._catalog, tree, self._pins, Recorder(trace=trace))
        return tree

    def finish(self, tree: Node) -> Node:
        """Respell a traced tree."""
        reader, tree = self._reader, transform(tree, _apart_from_null_if)
        if any(lost_in(reader, node) for node in walk(tree)):
            tree = self.traced(without_lost_using(reader, self.traced(with_named_entries(tree))))
        for _ in range(_ROUNDS_MAX):
            if (changed := transform(tree, self._spelled_out)) is tree:
                break
            tree = self.traced(changed)
        return strip_spans(transform(tree, self._named))

    def _spelled_out(self, node: Any) -> Any:
        made: Any = spelled_out(self._reader, node)
        return node if made is node else replace(made, span=node.span)

    def _named(self, node: Any) -> Any:
        if type(node) is q.TableSample and (handler := handler_of(self._catalog, node.method)):
            catalog = self._reader.catalog
            if handler.schema_id not in catalog.search_path_ids():
                schema = quote_identifier(catalog.schema_name(handler.schema_id))
                return replace(node, method=f"{schema}.{quote_identifier(node.method)}")
        made: Any = with_exact_name(self._reader, self._with_object(node))
        conversion = self._reader.trace.conversions.get(getattr(node, "span", NO_SPAN))
        return made if conversion is None else with_own_cast(self._reader, made, conversion)

    def _with_object(self, node: Node) -> Node:
        """Give ``to_tsvector('mine', x)`` the OID that earlier releases did not always store."""
        match node:
            case q.FunctionCall(args=(q.StringLiteral(text), *rest)):
                _, chosen = self._reader.trace.calls.get(node.span, (None, None))
                if isinstance(chosen, tuple) and (kind := chosen.types[0]).name in PINNED_REG_TYPES:
                    with suppress(SqlError):
                        if (oid := RegResolver(self._catalog).input(kind, text)) >= FIRST_USER_ID:
                            first = q.TypeCast(q.StringLiteral(str(oid)), q.TypeName(kind.name))
                            return replace(node, args=(first, *rest))
            case _:
                pass
        return node
