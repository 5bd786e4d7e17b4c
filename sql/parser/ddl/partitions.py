"""PARTITION BY, and the bound of a partition.

Source: PostgreSQL docs, "CREATE TABLE".
"""

from collections.abc import Callable
from typing import Literal

from sql.ast.indexes import IndexElement
from sql.ast.partitions import AttachPartition, BoundSpec, DetachPartition, PartitionBy
from sql.ast.query import Expression, QualifiedName
from sql.errors import DuplicateObject, SqlSyntaxError
from sql.parser.cursor import COL_ID
from sql.parser.session import SessionParser
from sql.span import Span


def parse_partition_by(
    parser: SessionParser, parse_key: Callable[[], Expression]
) -> PartitionBy | None:
    """``[PARTITION BY strategy (key [COLLATE name] [class], ...)]``."""

    def element() -> IndexElement:
        start, key = parser.pos, parse_key()
        collation = parser.parse_any_name() if parser.accept("collate") else ()
        name = ".".join(parser.parse_any_name()) if parser.kinds[parser.pos] in COL_ID else ""
        return IndexElement(key, collation=collation, operator_class=name, span=parser.span(start))

    if not parser.accept("partition"):
        return None
    parser.expect("by")
    span = parser.token_span(parser.pos)
    strategy = parser.parse_name()
    parser.expect("(")
    keys = parser.parse_list(element)
    parser.expect(")")
    return PartitionBy(strategy, keys, span)


def parse_attachment(
    parser: SessionParser, table: QualifiedName, start: int, *, if_exists: bool
) -> AttachPartition | DetachPartition:
    """``ATTACH PARTITION name bound | DETACH PARTITION name [CONCURRENTLY | FINALIZE]``."""
    word = parser.expect_any(("attach", "detach"))
    parser.expect("partition")
    name = parser.parse_qualified_name()
    if word == "attach":
        return AttachPartition(table, name, parse_bound(parser), if_exists, parser.span(start))
    mode: Literal["", "concurrently", "finalize"] = ""
    if parser.accept("concurrently"):
        mode = "concurrently"
    elif parser.accept("finalize"):
        mode = "finalize"
    return DetachPartition(table, name, mode, if_exists, parser.span(start))


def parse_bound(parser: SessionParser) -> BoundSpec:
    """``FOR VALUES {IN (...) | FROM (...) TO (...) | WITH (MODULUS m, REMAINDER r)} | DEFAULT``."""
    if parser.accept("default"):
        return BoundSpec("default", span=parser.token_span(parser.pos - 1))
    parser.expect("for")
    parser.expect("values")
    span = parser.token_span(parser.pos)
    word = parser.expect_any(("in", "from", "with"))
    if word == "with":
        return _hash_bound(parser, span)
    first = _expressions(parser)
    if word == "in":
        return BoundSpec("list", values=first, span=span)
    parser.expect("to")
    return BoundSpec("range", lower=first, upper=_expressions(parser), span=span)


def _expressions(parser: SessionParser) -> tuple[Expression, ...]:
    parser.expect("(")
    found = parser.parse_list(parser.parse_expression)
    parser.expect(")")
    return found


def _hash_bound(parser: SessionParser, span: Span) -> BoundSpec:
    def item() -> tuple[Span, str, int]:
        at, name = parser.token_span(parser.pos), parser.parse_name()
        if parser.kinds[parser.pos] != "ICONST":
            raise parser.unexpected()
        return at, name, int(parser.parse_number())

    parser.expect("(")
    items = parser.parse_list(item)
    parser.expect(")")
    given: dict[str, int] = {}
    for at, name, number in items:
        if name not in ("modulus", "remainder"):
            message = f'unrecognized hash partition bound specification "{name}"'
            raise SqlSyntaxError(message, span=at)
        if name in given:
            raise DuplicateObject(f"{name} for hash partition provided more than once", span=at)
        given[name] = number
    for name in ("modulus", "remainder"):
        if name not in given:
            raise SqlSyntaxError(f"{name} for hash partition must be specified").in_18(span)
    return BoundSpec("hash", modulus=given["modulus"], remainder=given["remainder"], span=span)
