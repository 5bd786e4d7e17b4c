"""Generic traversal of syntax trees: visit, rebuild, compare without places.

Works on every ``Node`` class by its fields, also inside nested tuples. Depth is bounded by what the
parser lets through, so plain recursion is safe.
"""

from collections.abc import Callable, Iterator
from typing import TypeVar

from msgspec.structs import astuple

from sql.ast.node import Node
from sql.span import NO_SPAN, Span

AnyNode = TypeVar("AnyNode", bound=Node)


def walk(node: Node) -> Iterator[Node]:
    """Yield the node and every node below it, parents first, in the order of their fields."""
    pending: list[object] = [node]
    while pending:
        item = pending.pop()
        if isinstance(item, Node):
            yield item
            pending += filter(None, astuple(item)[::-1])
        elif isinstance(item, tuple):
            pending += item[::-1]


def transform(node: Node, function: Callable[[Node], Node]) -> Node:
    """Rebuild the tree bottom-up: ``function`` sees each node after its children were replaced.

    A node none of whose fields changed is passed on as it is, so untouched sub-trees are shared.
    """
    fields = astuple(node)
    changed = _transform_all(fields, function)
    return function(node if changed is fields else type(node)(*changed))


def _transform_all(
    values: tuple[object, ...], function: Callable[[Node], Node]
) -> tuple[object, ...]:
    changed: list[object] = []
    for at, old in enumerate(values):
        if not old:
            continue
        if isinstance(old, Node):
            new: object = transform(old, function)
        elif isinstance(old, tuple):
            new = _transform_all(old, function)
        else:
            continue
        if new is not old:
            changed = changed or list(values)
            changed[at] = new
    return tuple(changed) if changed else values


def strip_spans(node: AnyNode) -> AnyNode:
    """Return the tree with every span NO_SPAN and every list of spans empty."""
    stripped = transform(node, _without_span)
    assert isinstance(stripped, type(node)), "spans do not change a node's class"
    return stripped


def _without_span(node: Node) -> Node:
    fields = []
    is_changed = False
    for name in node.__struct_fields__:
        value = getattr(node, name)
        if isinstance(value, Span) and value != NO_SPAN:
            value, is_changed = NO_SPAN, True
        elif isinstance(value, tuple) and value and isinstance(value[0], Span):
            value, is_changed = (), True
        fields.append(value)
    return type(node)(*fields) if is_changed else node
