"""Noding of both arguments of an overlay at once, which GEOS leaves undone for collections.

GEOS first dissolves each collection by itself. That cuts an edge where another member crosses it,
at a rounded place, and so bends it a little. An edge or a point that the other argument has there
then no longer lies on it, and an intersection would lose the whole edge. If both arguments already
have a vertex at every such place, GEOS has nothing to round.
"""

from __future__ import annotations

from collections import defaultdict
from itertools import pairwise
from math import dist
from typing import TYPE_CHECKING

from sql.extensions.postgis.ewkb import LINE
from sql.extensions.postgis.libraries import shapely

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from sql.extensions.postgis.shape import Shape, Vertex

    _Edge = tuple[Vertex, Vertex]
    _Nodes = dict[_Edge, set[Vertex]]


def _edge(a: Vertex, b: Vertex) -> _Edge:
    """Return an edge in the plane, the same for both directions."""
    return min(a[:2], b[:2]), max(a[:2], b[:2])


def _nodes_of(shapes: Sequence[Shape]) -> _Nodes:
    """Return for each edge the places where another one crosses it, or a vertex lies on it."""
    lines = [each.vertices for shape in shapes for each in shape.walk()]
    edges = sorted({_edge(a, b) for line in lines for a, b in pairwise(line) if a[:2] != b[:2]})
    nodes: _Nodes = defaultdict(set)
    if not edges:
        return nodes
    library, places = shapely(), [*{vertex[:2] for line in lines for vertex in line}]
    segments = library.linestrings(edges)
    tree = library.STRtree(segments)
    for place, edge in tree.query(library.points(places), "within").T.tolist():
        nodes[edges[edge]].add(places[place])
    pairs = tree.query(segments)
    pairs = pairs[:, pairs[0] < pairs[1]]
    pairs = pairs[:, library.crosses(*segments[pairs])]
    crossings, at = library.get_coordinates(
        library.intersection(*segments[pairs]), return_index=True
    )
    for crossing, pair in zip(crossings.tolist(), pairs.T[at].tolist(), strict=True):
        for edge in pair:
            nodes[edges[edge]].add(tuple(crossing))
    return nodes


def _vertices(line: list[Vertex], nodes: _Nodes) -> Iterator[Vertex]:
    """Yield a line's vertices with the nodes between them, whose heights are interpolated."""
    yield from line[:1]
    for start, end in pairwise(line):
        edge = _edge(start, end)
        if edge in nodes:
            low, high = edge
            inner = sorted(nodes[edge] - {low, high}, key=lambda node: (dist(low, node), node))
            for node in inner if start[:2] == low else reversed(inner):
                share = dist(start[:2], node) / dist(low, high)
                yield *node, *(a + share * (b - a) for a, b in zip(start[2:], end[2:], strict=True))
        yield end


def _with_nodes(shape: Shape, nodes: _Nodes) -> Shape:
    if shape.kind == LINE:
        return shape.of_vertices(LINE, _vertices(shape.vertices, nodes))
    return shape._replace(parts=[_with_nodes(each, nodes) for each in shape.parts])


def noded_together(shapes: Sequence[Shape]) -> list[Shape]:
    """Return straight shapes with finite ordinates, with a vertex wherever any of them meet."""
    nodes = _nodes_of(shapes)
    return [_with_nodes(each, nodes) for each in shapes]
