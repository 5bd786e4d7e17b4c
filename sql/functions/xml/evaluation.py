"""XPath 1.0 over one document, by lxml. Questions and answers are bytes: another process may do it.

lxml takes only elements as the context, and leaves the document's node out of results. So where the
context is another node its path is put before all relative paths, and that node is looked for.

Source: XPath 1.0, section 3.7.
"""

from __future__ import annotations

import re
from copy import deepcopy
from typing import Any, Final, Literal

import msgspec

from sql.functions.xml.cdata import OPENING, CdataSection, mark_sections
from sql.types.scalars.xml import declaration_of, escaped, etree, parsed
from sql.types.text_cache import text_cache

_TOKEN: Final = re.compile(
    r"""\s*("[^"]*"|'[^']*'|\d+\.?\d*|\.\d+|\.\.|//|::|[<>!]=|\$?[^\W\d][\w.-]*(?::(?:\*|[^\W\d][\w.-]*))?|\S)"""
)
_BEFORE_OPERANDS: Final = frozenset(("(", "[", ",", "|", "+", "-", "=", "!=", "<", "<=", ">", ">="))
_INSIDE_PATHS: Final = frozenset(("/", "//", "::", "@"))
_NODE_TYPES: Final = frozenset(("node", "text", "comment", "processing-instruction"))
_MAY_BE_DOCUMENT: Final = re.compile(r"\.|node\s*\(|/\s*($|[|)])")

XPathItem = str | float | bool
"""A node or a string as its text, or what a path has computed."""


class XPathColumn(msgspec.Struct, frozen=True, array_like=True):
    """A path from each node that was found; its nodes are wanted as markup, or as their texts."""

    path: str
    is_xml: bool


class XPathQuestion(msgspec.Struct, frozen=True, array_like=True):
    """Without ``columns`` the result itself is wanted, or with ``is_test`` whether it has any."""

    document: str
    namespaces: tuple[tuple[str, str], ...]
    path: str
    columns: tuple[XPathColumn, ...] | None = None
    is_test: bool = False

    @property
    def may_show_cdata(self) -> bool:
        """Whether the answer may have the markup of a CDATA section."""
        is_markup = self.columns is None or any(each.is_xml for each in self.columns)
        return is_markup and not self.is_test and OPENING in self.document


class XPathAnswer(msgspec.Struct, frozen=True, array_like=True):
    """For each row and column the items; without columns there is one of each."""

    rows: list[list[list[XPathItem]]]
    fault: Literal["", "document", "syntax", "evaluation"] = ""
    detail: str = ""


@text_cache(maxsize=256)
def _anchored(path: str, anchor: str) -> str:
    """Put something before each relative location path that is not inside a predicate."""
    tokens = list(_TOKEN.finditer(path))
    parts: list[str] = []
    depth, expects, end = 0, "operand", 0
    for at, found in enumerate(tokens):
        lexeme = found[1]
        is_name = lexeme == "*" or lexeme[0].isalpha() or lexeme[0] == "_"
        is_call = is_name and at + 1 < len(tokens) and tokens[at + 1][1] == "("
        is_step = lexeme in (".", "..", "@") or (is_name and (not is_call or lexeme in _NODE_TYPES))
        if is_step and expects == "operand" and not depth:
            parts += (path[end : found.start(1)], anchor)
            end = found.start(1)
        depth += (lexeme == "[") - (lexeme == "]")
        if lexeme in _INSIDE_PATHS:
            expects = "step"
        elif lexeme in _BEFORE_OPERANDS or (is_name and expects == "operator"):
            expects = "operand"
        else:
            expects = "operator"
    return "".join((*parts, path[end:]))


@text_cache(maxsize=256)
def _compiled(path: str, namespaces: tuple[tuple[str, str], ...], is_smart: bool = False) -> Any:  # noqa: FBT001, FBT002  a key of the cache
    return etree().XPath(path, namespaces=dict(namespaces), regexp=False, smart_strings=is_smart)


class _Document:
    """A parsed one, and the prefixes of its paths."""

    def __init__(
        self, tree: Any, namespaces: tuple[tuple[str, str], ...], *, has_cdata: bool
    ) -> None:
        self._tree = tree
        self._has_cdata = has_cdata
        self._namespaces = namespaces

    def find(self, path: str, element: Any = None) -> Any:
        """Return a list of nodes, the document's own as the tree, or a number, text or truth."""
        context = self._tree if element is None else element
        found = _compiled(path, self._namespaces, self._has_cdata)(context)
        if (
            isinstance(found, list)
            and _MAY_BE_DOCUMENT.search(path)
            and _compiled(f"boolean(({path})[1][not(..)])", self._namespaces)(context)
        ):
            found.insert(0, self._tree)
        if self._has_cdata and isinstance(found, list):
            mark_sections(found, path, lambda other: _compiled(other, self._namespaces)(context))
        return found

    def items(self, found: Any, *, is_xml: bool) -> list[XPathItem]:
        """Return what was found as markup, or as plain texts."""
        if isinstance(found, bool | float):
            return [found]
        write = self._markup if is_xml else self._text
        return [write(node) for node in found] if isinstance(found, list) else [write(found)]

    def _markup(self, node: Any) -> str:
        if isinstance(node, CdataSection):
            return node.markup()
        if isinstance(node, str | tuple):
            return escaped(self._text(node))
        if node is self._tree:
            version = node.docinfo.xml_version
            return f'<?xml version="{version}"?>\n{etree().tostring(node, encoding="unicode")}\n'
        # A copy declares only the namespaces that it uses.
        return str(etree().tostring(deepcopy(node), encoding="unicode", with_tail=False))

    def _text(self, node: Any) -> str:
        if isinstance(node, str | tuple):
            return str(node if isinstance(node, str) else node[1])
        if node is not self._tree and not isinstance(node.tag, str):
            return node.text or ""
        return str(_compiled("string()", ())(node))

    def rows(self, path: str, columns: tuple[XPathColumn, ...]) -> list[list[list[XPathItem]]]:
        """Return the items of some columns for each node that a path finds."""
        for column in columns:
            _compiled(column.path, self._namespaces)
        found, rows = self.find(path), []
        for number, node in enumerate(found if isinstance(found, list) else (), 1):
            if isinstance(getattr(node, "tag", None), str):
                cells = [self.find(column.path, node) for column in columns]
            else:
                cells = [self.find(_anchored(c.path, f"({path})[{number}]/")) for c in columns]
            pairs = zip(cells, columns, strict=True)
            rows.append([self.items(cell, is_xml=column.is_xml) for cell, column in pairs])
        return rows


def evaluate(question: XPathQuestion) -> XPathAnswer:
    """Answer a question; what is wrong with it is part of the answer."""
    declaration = declaration_of(question.document)
    text = question.document[0 if declaration is None else declaration.length :]
    tree, fault = parsed(text, is_strict=True)
    if tree is None:
        return XPathAnswer([], "document", fault)
    document = _Document(tree, question.namespaces, has_cdata=question.may_show_cdata)
    path = _anchored(question.path, "/")
    try:
        if question.columns is not None:
            return XPathAnswer(document.rows(path, question.columns))
        found = document.find(path)
        if question.is_test:
            return XPathAnswer([[[found != []]]])
        return XPathAnswer([[document.items(found, is_xml=True)]])
    except etree().XPathSyntaxError as error:
        return XPathAnswer([], "syntax", str(error))
    except (etree().XPathError, ValueError, TypeError) as error:
        return XPathAnswer([], "evaluation", str(error))


def evaluate_packed(question: bytes) -> bytes:
    """Do the same of MessagePack."""
    return msgspec.msgpack.encode(evaluate(msgspec.msgpack.decode(question, type=XPathQuestion)))
