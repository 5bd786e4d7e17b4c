"""The type xml. A datum is the text as it was given; libxml2 says whether that is well-formed.

Nothing outside a text is ever read: no DTD, no external entity. The library bounds depth, and how
far entities may expand.

Source: PostgreSQL docs, "XML Type"; XML 1.0, sections 2.3 and 2.8; SQL/XML, 9.1.
"""

from __future__ import annotations

import importlib
import re
from functools import cache
from typing import Any, Final, NamedTuple

from sql.errors import InvalidParameterValue, InvalidXmlContent, InvalidXmlDocument
from sql.types.characters import unicode
from sql.types.encodings.encoding import encoding_named
from sql.types.memory_check import ask_for_parts

_BLANK: Final = r"[ \t\r\n]"
_VALUE: Final = rf"""{_BLANK}*={_BLANK}*(?:"([^"]*)"|'([^']*)')"""
_BEGINS_DECLARATION: Final = re.compile(r"<\?xml(?![\w.:-])")
_DECLARATION: Final = re.compile(
    rf"<\?xml{_BLANK}+version{_VALUE}(?:{_BLANK}+encoding{_VALUE})?"
    rf"(?:{_BLANK}+standalone{_VALUE})?{_BLANK}*\?>"
)
BEFORE_DOCTYPE: Final = re.compile(
    rf"(?>{_BLANK}++|(?><!--.*?-->|<\?.*?\?>))*+<!DOCTYPE", re.DOTALL
)
_ESCAPES: Final = str.maketrans({"&": "&amp;", "<": "&lt;", ">": "&gt;", "\r": "&#x0d;"})
_ESCAPED_NAME: Final = re.compile(r"_x([0-9A-F]{4,6})_")
_TAG_BYTES: Final = 120
"""A node of libxml2: an element, or the text before an end tag."""
_FAULTS_SHOWN: Final = 4


class XmlDeclaration(NamedTuple):
    """What a value's ``<?xml ...?>`` says; None for what it does not."""

    version: str | None = None
    standalone: str | None = None
    length: int = 0

    def text(self) -> str:
        """Write it; nothing if it says no more than goes without saying."""
        if self.version in (None, "1.0") and self.standalone is None:
            return ""
        standalone = "" if self.standalone is None else f' standalone="{self.standalone}"'
        return f'<?xml version="{self.version or "1.0"}"{standalone}?>'


def declaration_of(text: str) -> XmlDeclaration | None:
    """Return what a text begins with; None if that is malformed."""
    if _BEGINS_DECLARATION.match(text) is None:
        return XmlDeclaration()
    found = _DECLARATION.match(text)
    if found is None:
        return None
    standalone = found[5] if found[6] is None else found[6]
    if standalone not in (None, "yes", "no"):
        return None
    return XmlDeclaration(found[1] or found[2] or "", standalone, found.end())


@cache
def etree() -> Any:
    """Return lxml's module, which most nodes never need."""
    return importlib.import_module("lxml.etree")


@cache
def _no_resolver() -> Any:
    """Return what answers every request for something outside with nothing."""

    def resolve(resolver: Any, _url: object, _public_id: object, context: object) -> Any:
        return resolver.resolve_string("", context)

    return type("NoResolver", (etree().Resolver,), {"resolve": resolve})()


def parsed(text: str, *, is_strict: bool, keeps_blanks: bool = True) -> tuple[Any, str]:
    """Return a document's tree, or None and what is wrong with it.

    Only a strict reading replaces entities, and minds faults of namespaces.
    """
    ask_for_parts(text, "<", _TAG_BYTES)
    library = etree()
    parser = library.XMLParser(
        encoding="utf-8",
        resolve_entities="internal" if is_strict else False,
        load_dtd=False,
        no_network=True,
        huge_tree=False,
        remove_blank_text=not keeps_blanks,
        strip_cdata=False,
        recover=not is_strict,
    )
    parser.resolvers.add(_no_resolver())
    root, fault = None, "Document is empty"
    try:
        root = library.fromstring(text.encode(), parser)
    except library.XMLSyntaxError as error:
        fault = error.msg or fault
    least = library.ErrorLevels.ERROR if is_strict else library.ErrorLevels.FATAL
    faults = [each for each in parser.error_log if each.level >= least][:_FAULTS_SHOWN]
    if root is not None and not faults:
        return root.getroottree(), ""
    return None, "\n".join(f"line {each.line}: {each.message.strip()}" for each in faults) or fault


def document_fault(text: str) -> str:
    """Say why a text is no document; "" if it is one."""
    return parsed(text, is_strict=False)[1]


def check_xml(text: str, *, is_document: bool) -> str:
    """Return a text that is a document (else 2200M), or content (else 2200N)."""
    if is_document:
        if fault := document_fault(text):
            raise InvalidXmlDocument("invalid XML document", detail=fault)
        return text
    declaration = declaration_of(text)
    if declaration is None:
        raise InvalidXmlContent("invalid XML content: invalid XML declaration")
    content = text[declaration.length :]
    if fault := document_fault(text if BEFORE_DOCTYPE.match(content) else f"<_>{content}</_>"):
        raise InvalidXmlContent("invalid XML content", detail=fault)
    return text


def xml_out(value: str) -> str:
    """Write a value; its declaration loses the encoding, which is the client's."""
    declaration = declaration_of(value)
    if declaration is None:
        return value
    head, rest = declaration.text(), value[declaration.length :]
    return head + rest if head else rest.removeprefix("\n")


def with_encoding(value: str, encoding: str) -> str:
    """Return a value with a declaration that names an encoding."""
    declaration = declaration_of(value)
    if declaration is None:
        return value
    standalone = "" if declaration.standalone is None else f' standalone="{declaration.standalone}"'
    head = f'<?xml version="{declaration.version or "1.0"}" encoding="{encoding}"{standalone}?>'
    return head + value[declaration.length :]


def received_xml(data: bytes) -> str:
    """Read the binary form in the encoding that it declares, else as UTF-8; 22021, 22023."""
    found = _DECLARATION.match(data[: data.find(b"?>") + 2].decode("latin-1"))
    name = (found and (found[3] or found[4])) or "UTF8"
    encoding = encoding_named(name)
    if encoding is None:
        raise InvalidParameterValue(f'invalid encoding name "{name}"')
    return encoding.decode(data)


def escaped(text: str) -> str:
    """Return a text as character data."""
    return text.translate(_ESCAPES)


def xml_name(identifier: str, *, is_full: bool = False, escapes_period: bool = False) -> str:
    """Map an identifier to a name; ``is_full``: colons and a leading "xml" are escaped too."""
    parts = []
    for at, letter in enumerate(identifier):
        category = unicode.category(letter)
        is_kept = category in ("Ll", "Lu", "Lo", "Lt", "Nl") or letter == "_"
        if at:
            is_kept = is_kept or category in ("Nd", "Mn", "Mc", "Me", "Lm") or letter in "-·"
            is_kept = is_kept or (letter == "." and not escapes_period)
            is_kept = is_kept or (letter == ":" and not is_full)
        elif is_full and identifier[:3].lower() == "xml":
            is_kept = False
        if identifier.startswith("_x", at):
            is_kept = False
        parts.append(letter if is_kept else f"_x{ord(letter):04X}_")
    return "".join(parts)


def sql_identifier(name: str) -> str:
    """Map a name back."""
    return _ESCAPED_NAME.sub(lambda found: chr(int(found[1], 16)), name)
