"""XMLSERIALIZE with INDENT.

Source: PostgreSQL docs, "Creating XML Values".
"""

from typing import Any

from sql.types.scalars.xml import (
    BEFORE_DOCTYPE,
    XmlDeclaration,
    declaration_of,
    escaped,
    etree,
    parsed,
    with_encoding,
)


def _laid_out(tree: Any) -> str:
    text: str = etree().tostring(tree, encoding="unicode", pretty_print=True, with_tail=False)
    return text


def indented(value: str, *, is_document: bool) -> str:
    """Return a well-formed value with each element on a line of its own, unless it is amid text."""
    start = (declaration_of(value) or XmlDeclaration()).length
    content = value[start:]
    if is_document or BEFORE_DOCTYPE.match(content):
        head = with_encoding(value[:start], "UTF-8") + "\n" if start else ""
        text = head + _laid_out(parsed(value, is_strict=False, keeps_blanks=False)[0])
        return text.rstrip("\n") if is_document else text
    root = parsed(f"<_>{content}</_>", is_strict=False, keeps_blanks=False)[0].getroot()
    lines = [escaped(root.text)] if root.text else []
    lines += (_laid_out(node).rstrip("\n") + escaped(node.tail or "") for node in root)
    return "\n".join(lines)
