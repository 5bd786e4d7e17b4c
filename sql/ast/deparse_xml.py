"""The forms of SQL/XML as text; their arguments are described in ``sql.parser.xml``."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from sql.ast import query as q
from sql.ast.deparse_names import printed_version, quote_identifier, type_name_text
from sql.types.scalars.xml import sql_identifier
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    Show = Callable[[q.Expression], str]


def _bare(node: q.Expression) -> q.Expression:
    """Return a literal without the type that a stored query has given it."""
    return _bare(node.operand) if isinstance(node, q.TypeCast) else node


def _word(node: q.Expression) -> Any:
    literal = _bare(node)
    assert isinstance(literal, q.StringLiteral | q.IntegerLiteral), "the parser makes it one"
    return literal.value


def _name(node: q.Expression) -> str:
    return quote_identifier(sql_identifier(_word(node)))


def _type(node: q.Expression) -> str:
    assert isinstance(node, q.TypeCast), "the parser makes it one"
    return type_name_text(node.type_name)


def _named(show: Show, args: Sequence[q.Expression]) -> str:
    pairs = zip(args[::2], args[1::2], strict=True)
    return ", ".join(f"{show(value)} AS {_name(name)}" for name, value in pairs)


def passing_text(show: Show, args: Sequence[q.Expression]) -> str:
    """Write a path and the document that it is for."""
    return f"({show(args[0])}) PASSING ({show(args[1])})"


def xml_text(show: Show, node: q.FunctionCall) -> str:
    """Write any form but IS DOCUMENT, and XMLEXISTS, whose arguments are a function's."""
    form, args = node.name[-1], node.args
    match form:
        case "xmlelement":
            end = 2 + 2 * _word(args[1])
            attributes = [f"XMLATTRIBUTES({_named(show, args[2:end])})"] if args[2:end] else []
            text = ", ".join((f"NAME {_name(args[0])}", *attributes, *map(show, args[end:])))
        case "xmlforest":
            text = _named(show, args)
        case "xmlparse":
            text = f"{_word(args[0]).upper()} {show(args[1])} {_word(args[2]).upper()} WHITESPACE"
        case "xmlpi":
            text = ", ".join((f"NAME {_name(args[0])}", *map(show, args[1:])))
        case "xmlroot":
            version = "NO VALUE" if isinstance(_bare(args[1]), q.NullLiteral) else show(args[1])
            standalone = _word(args[2]) and f", STANDALONE {_word(args[2]).upper()}"
            text = f"{show(args[0])}, VERSION {version}{standalone}"
        case "xmlserialize":
            kind, _, indent = _word(args[0]).upper().partition(" ")
            if Change.NO_INDENT in printed_version().changes:
                indent = indent or "NO INDENT"
            text = f"{kind} {show(args[1])} AS {_type(args[2])} {indent}".rstrip()
        case "xmltable":
            text = _table(show, args)
        case _:
            text = ", ".join(map(show, args))
    return f"{form.upper()}({text})"


def _table(show: Show, args: Sequence[q.Expression]) -> str:
    start = 1 + 2 * _word(args[0])
    pairs = zip(args[1:start:2], args[2:start:2], strict=True)
    namespaces = ", ".join(f"{show(uri)} AS {quote_identifier(_word(name))}" for name, uri in pairs)
    columns = []
    for name, flags, null, path, default in zip(*[iter(args[start + 2 :])] * 5, strict=True):
        has = _word(flags)
        text = "FOR ORDINALITY" if "o" in has else _type(null)
        text += f" DEFAULT ({show(default)})" if "d" in has else ""
        text += f" PATH ({show(path)})" if "p" in has else ""
        columns.append(f"{quote_identifier(_word(name))} {text}{' NOT NULL' * ('n' in has)}")
    head = namespaces and f"XMLNAMESPACES ({namespaces}), "
    return f"{head}{passing_text(show, args[start:])} COLUMNS {', '.join(columns)}"
