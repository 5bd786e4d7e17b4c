"""XML made of SQL values, and tests of it. Forms with a grammar of their own: ``FORMS``.

Source: PostgreSQL docs, "Producing XML Content", "XML Predicates"; SQL/XML, 9.8.
"""

from __future__ import annotations

import base64
import re
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final

from sql.errors import (
    DatetimeFieldOverflow,
    FeatureNotSupported,
    InvalidXmlComment,
    InvalidXmlContent,
    InvalidXmlDocument,
    InvalidXmlProcessingInstruction,
    NotAnXmlDocument,
    SqlSyntaxError,
)
from sql.functions.implementation import (
    AggregateImplementation,
    implements,
    register,
    register_aggregate,
)
from sql.functions.registry import Function
from sql.functions.xml.indenting import indented
from sql.types.catalog import ANY, BOOL, BYTEA, DATE, TEXT, TIMESTAMP, TIMESTAMPTZ, XML
from sql.types.io import FormatContext, text_output
from sql.types.scalars.xml import XmlDeclaration, check_xml, declaration_of, document_fault, escaped

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum, SqlType

_IN_ATTRIBUTES: Final = str.maketrans(
    {"&": "&amp;", "<": "&lt;", ">": "&gt;", '"': "&quot;"}
    | {"\n": "&#10;", "\r": "&#13;", "\t": "&#9;"}
)
_BEYOND_ASCII: Final = re.compile(r"[^\0-\x7f]")
_WHOLE_HOURS: Final = re.compile(r"(T.*[+-]\d\d)(?= BC$|$)")
_BASE64_LINE: Final = 72


@lru_cache(maxsize=16)
def _iso(time_zone: str) -> FormatContext:
    return FormatContext(time_zone=time_zone)


def xml_value(
    context: ExecutionContext, value: Datum, sql_type: SqlType, *, is_escaped: bool = True
) -> str:
    """Return a value, not NULL, as content, in the forms of XML Schema where it has any."""
    base = sql_type.base
    if base.is_array:
        assert base.element is not None
        items = (xml_value(context, v, base.element) for v in value.elements if v is not None)
        return "".join(f"<element>{item}</element>" for item in items)
    if base is BOOL:
        return "true" if value else "false"
    if base in (DATE, TIMESTAMP, TIMESTAMPTZ):
        return _moment(text_output(base, _iso(context.format.time_zone))(value), base)
    if base is BYTEA:
        if context.session.get_setting("xmlbinary") == "hex":
            return bytes(value).hex().upper()
        text = base64.b64encode(value).decode()
        return "\r\n".join(text[at : at + _BASE64_LINE] for at in range(0, len(text), _BASE64_LINE))
    text = text_output(base, context.format)(value)
    return escaped(text) if is_escaped and base is not XML else text


def _moment(text: str, sql_type: SqlType) -> str:
    if text.endswith("infinity"):
        noun = "date" if sql_type is DATE else "timestamp"
        raise DatetimeFieldOverflow(
            f"{noun} out of range", detail=f"XML does not support infinite {noun} values."
        )
    return text if sql_type is DATE else _WHOLE_HOURS.sub(r"\1:00", text.replace(" ", "T", 1))


def _attribute(text: str) -> str:
    return _BEYOND_ASCII.sub(lambda found: f"&#x{ord(found[0]):X};", text.translate(_IN_ATTRIBUTES))


def _element(context: ExecutionContext, *args: Datum, types: tuple[SqlType, ...]) -> str:
    """Take the name, the count of attributes, a name and a value for each, and the content."""
    name, end = args[0], 2 + 2 * args[1]
    head = name + "".join(
        f' {args[at - 1]}="{_attribute(xml_value(context, args[at], types[at], is_escaped=False))}"'
        for at in range(3, end, 2)
        if args[at] is not None
    )
    given = zip(args[end:], types[end:], strict=True)
    content = [
        xml_value(context, value, sql_type) for value, sql_type in given if value is not None
    ]
    return f"<{head}>{''.join(content)}</{name}>" if content else f"<{head}/>"


def _forest(context: ExecutionContext, *args: Datum, types: tuple[SqlType, ...]) -> str | None:
    """Take a name and a value for each element."""
    elements = [
        f"<{name}>{xml_value(context, value, sql_type)}</{name}>"
        for name, value, sql_type in zip(args[::2], args[1::2], types[1::2], strict=True)
        if value is not None
    ]
    return "".join(elements) if elements else None


def _concatenated(values: Sequence[str | None]) -> str | None:
    """Join values under what their declarations agree on."""
    given = [(v, declaration_of(v) or XmlDeclaration()) for v in values if v is not None]
    if not given:
        return None
    versions = {declaration.version for _, declaration in given}
    standalones = {declaration.standalone for _, declaration in given}
    standalone = None if None in standalones else "no" if "no" in standalones else "yes"
    head = XmlDeclaration(versions.pop() if len(versions) == 1 else None, standalone).text()
    return head + "".join(value[declaration.length :] for value, declaration in given)


def _instruction(target: str, *content: str | None) -> str | None:
    if target.lower() == "xml":
        raise SqlSyntaxError(
            "invalid XML processing instruction",
            detail=f'XML processing instruction target name cannot be "{target}".',
        )
    if not content:
        return f"<?{target}?>"
    if content[0] is None:
        return None
    if "?>" in content[0]:
        raise InvalidXmlProcessingInstruction(
            "invalid XML processing instruction",
            detail='XML processing instruction cannot contain "?>".',
        )
    return f"<?{target} {content[0].lstrip(' ')}?>"


def _root(value: str | None, version: str | None, standalone: str) -> str | None:
    """Take "" for a STANDALONE that is not said."""
    if value is None:
        return None
    old = declaration_of(value) or XmlDeclaration()
    wanted = None if standalone == "no value" else standalone or old.standalone
    return XmlDeclaration(version, wanted).text() + value[old.length :]


def _serialized(kind: str, value: str | None, _type: None) -> str | None:
    if value is None:
        return None
    is_document = kind.startswith("document")
    if is_document and document_fault(value):
        raise NotAnXmlDocument("not an XML document")
    return indented(value, is_document=is_document) if kind.endswith("indent") else value


def _parse(kind: str, text: str, _whitespace: str) -> str:
    return check_xml(text, is_document=kind == "document")


def _form(name: str, code: Callable[..., Any], result: SqlType = XML, **more: Any) -> Function:
    more.setdefault("strict", False)
    return Function(0, name, (ANY,), result, code, **more)


_OF_VALUES: Final[dict[str, Any]] = {"needs_context": True, "needs_types": True}
FORMS: Final = {
    function.name: function
    for function in (
        _form("xmlelement", _element, volatility="stable", **_OF_VALUES),
        _form("xmlforest", _forest, volatility="stable", **_OF_VALUES),
        _form("xmlconcat", lambda *values: _concatenated(values)),
        _form("xmlpi", _instruction),
        _form("xmlroot", _root),
        _form("xmlparse", _parse, strict=True),
        _form("xmlserialize", _serialized, TEXT),
        _form("is_document", lambda value: not document_fault(value), BOOL, strict=True),
    )
}


@implements("xmlcomment(text)")
def _comment(text: str) -> str:
    if "--" in text or text.endswith("-"):
        raise InvalidXmlComment("invalid XML comment")
    return f"<!--{text}-->"


@implements("xmltext(text)")
def _text_node(text: str) -> str:
    return escaped(text).replace('"', "&quot;").replace("&#x0d;", "&#13;")


@implements("xml(text)", context=True)
def _from_text(context: ExecutionContext, text: str) -> str:
    return check_xml(text, is_document=context.format.xml_option == "document")


def _is_well_formed(text: str, *, is_document: bool) -> bool:
    try:
        check_xml(text, is_document=is_document)
    except (InvalidXmlContent, InvalidXmlDocument):
        return False
    return True


@implements("xml_is_well_formed(text)", context=True)
def _is_as_option_says(context: ExecutionContext, text: str) -> bool:
    return _is_well_formed(text, is_document=context.format.xml_option == "document")


@implements("xmlvalidate(xml,text)")
def _validate(_value: str, _dtd: str) -> bool:
    raise FeatureNotSupported("xmlvalidate is not implemented")


def _collect(state: list[str], value: str) -> list[str]:
    state.append(value)
    return state


def _joined(values: Sequence[str | None]) -> str | None:
    """Join values; one that is alone stays as it is."""
    given = [value for value in values if value is not None]
    return given[0] if len(given) == 1 else _concatenated(given)


register("xml_is_well_formed_document(text)", lambda text: _is_well_formed(text, is_document=True))
register("xml_is_well_formed_content(text)", lambda text: _is_well_formed(text, is_document=False))
register("text(xml)", lambda value: value)
register("xmlconcat2(xml,xml)", lambda *values: _joined(values))
register_aggregate("xmlagg(xml)", AggregateImplementation(list, _collect, _joined, grows=True))
