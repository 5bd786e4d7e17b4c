"""xpath, xpath_exists, XMLEXISTS and XMLTABLE.

Source: PostgreSQL docs, "Processing XML".
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

import msgspec

from sql.errors import (
    CardinalityViolation,
    DataException,
    InternalError,
    InvalidXmlDocument,
    NullValueNotAllowed,
)
from sql.functions.containers.domains import check_value, has_domains
from sql.functions.implementation import implements
from sql.functions.long_calls import computed_out_of_process
from sql.functions.xml import evaluation
from sql.functions.xml.evaluation import XPathAnswer, XPathColumn, XPathItem, XPathQuestion
from sql.types.array import ArrayValue
from sql.types.catalog import FLOAT8, XML
from sql.types.io import text_input, text_output

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.functions.context import ExecutionContext
    from sql.functions.programs import RowFields
    from sql.types.base import Datum, Row

COLUMN_ARGUMENTS: Final = 5
"""Of XMLTABLE: name, flags, a NULL of the type, path and default (``sql.parser.xml``)."""
_MULTIPLIES: Final = re.compile(r"\[|//|::|\.\.")
"""Each may have a path look at all nodes once more for each node."""
_STEPS_HERE: Final = 10**7
_LENGTH_HERE: Final = 1 << 19
_DEGREE_MAX: Final = 32


def _ask(question: XPathQuestion) -> list[list[list[XPathItem]]]:
    """Evaluate here what is surely quick; else where the statement can be cancelled meanwhile."""
    own = max((len(_MULTIPLIES.findall(c.path)) + 1 for c in question.columns or ()), default=0)
    own += question.may_show_cdata  # The path may be evaluated again for each section.
    degree = min(1 + len(_MULTIPLIES.findall(question.path)) + own, _DEGREE_MAX)
    document = question.document
    nodes = document.count("<") + document.count("=") + 1
    if len(document) < _LENGTH_HERE and nodes**degree < _STEPS_HERE and "<!ENTITY" not in document:
        answer = evaluation.evaluate(question)
    else:
        packed = msgspec.msgpack.encode(question)
        data = computed_out_of_process(evaluation.__name__, "evaluate_packed", packed)
        answer = msgspec.msgpack.decode(data, type=XPathAnswer)
    if answer.fault == "document":
        raise InvalidXmlDocument("could not parse XML document", detail=answer.detail)
    if answer.fault == "syntax":
        kind = InternalError if question.columns is None else DataException
        raise kind("invalid XPath expression", detail=answer.detail)
    if answer.fault:
        raise InternalError("could not create XPath object", detail=answer.detail)
    return answer.rows


def _namespaces(array: ArrayValue | None) -> tuple[tuple[str, str], ...]:
    if array is None or not array.elements:
        return ()
    if len(array.dims) != 2 or array.dims[1] != 2:
        raise DataException(
            "invalid array for XML namespace mapping",
            detail="The array must be two-dimensional with length of the second axis equal to 2.",
        )
    if None in array.elements:
        raise NullValueNotAllowed("neither namespace name nor URI may be null")
    pairs = tuple(zip(array.elements[::2], array.elements[1::2], strict=True))
    for name, uri in pairs:
        if not name:
            raise InternalError(f'could not register XML namespace with name "" and URI "{uri}"')
    return pairs


def _items(path: str, document: str, array: ArrayValue | None, *, is_test: bool) -> list[XPathItem]:
    namespaces = _namespaces(array)
    if not path:
        raise DataException("empty XPath expression")
    return _ask(XPathQuestion(document, namespaces, path, is_test=is_test))[0][0]


def _text(item: XPathItem) -> str:
    if isinstance(item, bool):
        return "true" if item else "false"
    return item if isinstance(item, str) else text_output(FLOAT8)(item)


@implements("xpath(text,xml)", "xpath(text,xml,_text)")
def _xpath(path: str, document: str, namespaces: ArrayValue | None = None) -> ArrayValue:
    found = tuple(map(_text, _items(path, document, namespaces, is_test=False)))
    return ArrayValue(found, (len(found),), (1,)) if found else ArrayValue((), (), ())


@implements("xpath_exists(text,xml)", "xpath_exists(text,xml,_text)", "xmlexists(text,xml)")
def _exists(path: str, document: str, namespaces: ArrayValue | None = None) -> bool:
    return bool(_items(path, document, namespaces, is_test=True)[0])


def _question(fields: RowFields, args: tuple[Datum, ...]) -> XPathQuestion:
    start = 1 + 2 * args[0]
    namespaces = tuple(zip(args[1:start:2], args[2:start:2], strict=True))
    if any(uri is None for _, uri in namespaces):
        raise NullValueNotAllowed("namespace URI must not be null")
    path, document = args[start : start + 2]
    if path is None:
        raise NullValueNotAllowed("row filter expression must not be null")
    if not path:
        raise DataException("row path filter must not be empty string")
    columns = []
    for at, (name, sql_type, _) in enumerate(fields):
        _, flags, _, own, _ = args[start + 2 + at * COLUMN_ARGUMENTS :][:COLUMN_ARGUMENTS]
        own = "1" if "o" in flags else own if "p" in flags else name
        if own is None:
            raise NullValueNotAllowed(
                "column filter expression must not be null",
                detail=f'Filter for column "{name}" is null.',
            )
        if not own:
            raise DataException("column path filter must not be empty string")
        columns.append(XPathColumn(own, sql_type is XML))
    return XPathQuestion(document, namespaces, path, tuple(columns))


def _cell(items: list[XPathItem], category: str, *, is_xml: bool) -> str | None:
    if len(items) > 1 and not is_xml:
        raise CardinalityViolation("more than one value returned by column XPath expression")
    if len(items) == 1 and isinstance(items[0], bool) and category == "N":
        return str(int(items[0]))
    return "".join(map(_text, items)) if items else None


def table_rows(fields: RowFields, context: ExecutionContext, *args: Datum) -> Iterator[Row]:
    """Yield the rows of XMLTABLE."""
    start = 3 + 2 * args[0]
    if args[start - 1] is None:
        return
    flags, defaults = args[start + 1 :: COLUMN_ARGUMENTS], args[start + 4 :: COLUMN_ARGUMENTS]
    readers = [text_input(sql_type, context.format) for _, sql_type, _ in fields]
    checked = [has_domains(context.catalog, sql_type) for _, sql_type, _ in fields]
    for number, cells in enumerate(_ask(_question(fields, args)), 1):
        row = []
        for at, (name, sql_type, typmod) in enumerate(fields):
            text = _cell(cells[at], sql_type.base.category, is_xml=sql_type is XML)
            value = defaults[at] if text is None else readers[at](text, typmod)
            if value is None and "n" in flags[at]:
                raise NullValueNotAllowed(f'null is not allowed in column "{name}"')
            if checked[at] and text is not None:
                check_value(context, sql_type, value)
            row.append(number if "o" in flags[at] else value)
        yield tuple(row)
