"""ts_rewrite: parts of a query replaced by others, whatever the order around ``&`` and ``|``.

Source: PostgreSQL docs, "Query Rewriting".
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, NamedTuple

from sql.types.text_search.tsquery import (
    AND,
    NOT,
    OR,
    Connective,
    Item,
    Operand,
    items_of,
    operand_key,
    operator_key,
    query_of,
)

if TYPE_CHECKING:
    from collections.abc import Iterable


class _Node(NamedTuple):
    item: Item
    children: list[_Node]
    """The rightmost first."""
    key: bytes


def _node(item: Item, children: list[_Node]) -> _Node:
    if isinstance(item, Operand):
        return _Node(item, children, operand_key(item))
    return _Node(item, children, operator_key(item, [child.key for child in children]))


def _tree(query: str) -> _Node | None:
    stack: list[_Node] = []
    for item in items_of(query):
        count = 0 if isinstance(item, Operand) else 1 if item == NOT else 2
        stack.append(_node(item, [stack.pop() for _ in range(count)]))
    return stack[0] if stack else None


def _sorted(nodes: Iterable[_Node]) -> list[_Node]:
    return sorted(nodes, key=lambda node: node.key)


def _is_chain(item: Item) -> bool:
    return isinstance(item, Connective) and item in (AND, OR)


def _normal(node: _Node) -> _Node:
    """Return a tree in which each chain of ``&`` or ``|`` is one node, with sorted children."""
    if not _is_chain(node.item):
        return _node(node.item, [_normal(child) for child in node.children])
    found, waiting = [], [node]
    while waiting:
        each = waiting.pop()
        if each.item == node.item:
            waiting += reversed(each.children)
        else:
            found.append(_normal(each))
    return _node(node.item, _sorted(found))


def _in_order(node: _Node) -> _Node:
    children = [_in_order(child) for child in node.children]
    return _node(node.item, _sorted(children) if _is_chain(node.item) else children)


def _replaced(node: _Node, target: _Node, substitute: _Node | None) -> _Node | None:
    if node.key == target.key:
        return substitute
    if not node.children:
        return node
    children, placed = node.children, None
    if _is_chain(node.item) and node.item == target.item:
        wanted = Counter(child.key for child in target.children)
        others = []
        for child in children:
            wanted[child.key] -= 1
            if wanted[child.key] < 0:
                others.append(child)
        if max(wanted.values()) <= 0:
            placed = substitute and _in_order(substitute)
            children = _sorted(filter(None, (*others, placed)))
    found = (each if each is placed else _replaced(each, target, substitute) for each in children)
    children = list(filter(None, found))
    if len(children) > 1 or (children and node.item == NOT):
        return _node(node.item, children)
    return children[0] if children else None


def _postfix(node: _Node) -> list[Item]:
    items: list[Item] = []
    children = node.children
    # A chain becomes pairs as in PostgreSQL: the first two, then the others from the last one on.
    for child in (*children[2:], *children[1::-1]):
        items += _postfix(child)
    return items + [node.item] * max(len(children) - 1, 1)


def rewritten(query: str, rules: Iterable[tuple[str, str]], *, is_sorted: bool) -> str:
    """Apply targets and their substitutes in turn; ``is_sorted``: the substitutes are too."""
    tree = _tree(query)
    tree = tree and _normal(tree)
    for target, substitute in rules:
        wanted = _tree(target)
        if tree is not None and wanted is not None:
            tree = _replaced(tree, _normal(wanted), _tree(substitute))
            tree = _normal(tree) if tree is not None and is_sorted else tree
    return "" if tree is None else query_of(_postfix(tree))
