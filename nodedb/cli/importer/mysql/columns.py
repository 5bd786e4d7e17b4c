"""Maps MySQL's types to nodedb's, and converts their values to fields of COPY."""

from __future__ import annotations

import codecs
import re
from typing import TYPE_CHECKING, Final

from nodedb.cli.importer.findings import Grade, ImportStopped
from nodedb.cli.importer.quoting import bytea_field, text_field
from nodedb.cli.importer.script import ESCAPED_STRING, NUMBER
from nodedb.cli.importer.words import NotUnderstood, mysql_string
from sql.ast.deparse_names import quote_literal, quoted_name

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.cli.importer.choices import ImportChoices
    from nodedb.cli.importer.definitions import SourceColumn, SourceTable
    from nodedb.cli.importer.findings import ImportFindings

DOUBLE_QUOTED: Final = ESCAPED_STRING.replace(b"'", b'"')
CONSTANT: Final = (
    rb"%b|(?:_binary ?)?0x[0-9A-Fa-f]*|%b|NULL|(?:[Nn]|_\w+ ?)%b|[xX]'[0-9A-Fa-f]*'|[bB]'[01]*'|%b"
    rb"|null|Null|(?i:true|false)" % (ESCAPED_STRING, NUMBER, ESCAPED_STRING, DOUBLE_QUOTED)
)
ZERO_DATE: Final = b"0000-00-00"
BEYOND_ONE: Final = re.compile(rb"-?[2-9]|-1|1\d")
"""Matches the beginning of an integer other than 0 and 1."""
_INTEGERS: Final = {
    "tinyint": ("smallint", "smallint"),
    "smallint": ("smallint", "integer"),
    "mediumint": ("integer", "integer"),
    "int": ("integer", "bigint"),
    "integer": ("integer", "bigint"),
    "bigint": ("bigint", "numeric(20)"),
}
"""Signed, and unsigned."""
_PLAIN: Final = {
    **dict.fromkeys(("double", "double precision", "real"), "double precision"),
    **dict.fromkeys(("bool", "boolean"), "boolean"),
    **dict.fromkeys(("binary", "varbinary", "tinyblob", "blob", "mediumblob", "longblob"), "bytea"),
    **dict.fromkeys(("inet4", "inet6"), "inet"),
    "date": "date",
    "year": "smallint",
    "json": "jsonb",
    "uuid": "uuid",
}
_FLOATS: Final = ("float", "real", "double", "double precision")
_TIMES: Final = {"datetime": "timestamp", "timestamp": "timestamptz", "time": "time"}
_SHORT_TEXTS: Final = ("char", "varchar", "nchar", "nvarchar", "character", "character varying")
_LONG_TEXTS: Final = ("tinytext", "text", "mediumtext", "longtext")
_OPAQUE: Final = re.compile(r"(multi)?(point|linestring|polygon)|geom(etry)?(collection)?|vector")
_CHARSETS: Final = {
    **dict.fromkeys(("utf8", "utf8mb3", "utf8mb4", "ascii", "binary"), ""),
    "latin1": "cp1252",
    "latin2": "iso8859-2",
    "latin5": "iso8859-9",
    "latin7": "iso8859-13",
    "greek": "iso8859-7",
    "hebrew": "iso8859-8",
    "koi8r": "koi8-r",
    "koi8u": "koi8-u",
    **{name: name for name in ("cp1250", "cp1251", "cp1256", "cp1257", "cp850", "cp852", "cp866")},
    "ujis": "euc-jp",
    "euckr": "euc-kr",
    "gb2312": "gb2312",
    "tis620": "tis-620",
}


def _as_latin1(error: UnicodeError) -> tuple[str, int]:
    """Do as MySQL's latin1, which gives the five bytes that Windows leaves out their own codes."""
    assert isinstance(error, UnicodeDecodeError)
    return chr(error.object[error.start]), error.start + 1


codecs.register_error("nodedb-as-latin1", _as_latin1)


def codec_of(charset: str) -> str:
    """Return Python's name of a character set; nothing for UTF-8. Raises ImportStopped."""
    if charset not in _CHARSETS:
        raise ImportStopped(
            f"the character set {charset} is not read: "
            "dump again with mysqldump --default-character-set=utf8mb4"
        )
    return _CHARSETS[charset]


def is_read_by_bytes(codec: str) -> bool:
    """Tell whether no character of an encoding has a byte that looks like a quote or backslash."""
    return codec.startswith(("utf-8", "iso8859", "cp125", "koi8", "euc", "mac", "cp85", "cp866"))


def decoded(text: bytes, codec: str) -> str:
    """Return bytes of one of the character sets as a text. Raises UnicodeDecodeError."""
    return text.decode(codec or "utf-8", "nodedb-as-latin1" if codec == "cp1252" else "strict")


def choose_types(table: SourceTable, choices: ImportChoices, findings: ImportFindings) -> None:
    """Give each column its type here. Raises NotUnderstood."""
    for column in table.columns:
        # MariaDB's json is a text with this check.
        is_valid = f"json_valid(`{column.source_name}`)".lower()
        checks = [check for check in table.checks if check.condition.lower() != is_valid]
        if column.base == "longtext" and len(checks) < len(table.checks):
            column.base = column.declared = "json"
            table.checks = checks
        declared = declared_type(column)
        column.type = choices.type_for(f"{table.name}.{column.source_name}", declared, column.base)
        if not column.type and _OPAQUE.fullmatch(column.base):
            column.type = "bytea"
            reason = f"{column.base} becomes bytea, with MySQL's own bytes"
            findings.add(Grade.CHANGED, column.place, f"{table.name}.{column.source_name}", reason)
        if not column.type:
            _choose_type(table, column, is_case_sensitive=choices.is_case_sensitive)
        _take_constant_default(column)


def declared_type(column: SourceColumn) -> str:
    """Return a column's type as ``--type`` names it."""
    return column.declared.lower() + " unsigned" * column.is_unsigned


def _unknown_type(table: SourceTable, column: SourceColumn) -> NotUnderstood:
    return NotUnderstood(
        f"column {column.name}: the type {column.declared or 'nothing'} is not known: "
        f"choose one, as with --type {table.name}.{column.source_name}=text",
        column.place,
    )


def _choose_type(table: SourceTable, column: SourceColumn, *, is_case_sensitive: bool) -> None:
    base, sizes, name = column.base, column.arguments, quoted_name(column.name)
    if base not in ("enum", "set") and not all(size.isdigit() for size in sizes):
        raise _unknown_type(table, column)
    if base == "serial":
        base, column.is_counter, column.is_unsigned = "bigint", True, True
    is_number = column.is_counter or BEYOND_ONE.match(column.default.strip("'").encode())
    if (base, sizes) in (("tinyint", ["1"]), ("bit", ["1"]), ("bit", [])) and not is_number:
        column.type = "boolean"
        return
    if column.is_unsigned:
        column.check_sql = f"{name} >= 0"
    if base in _INTEGERS:
        is_key = column.is_counter or any(column.name in key.columns for key in table.references)
        column.type = _INTEGERS[base][column.is_unsigned and not (base == "bigint" and is_key)]
    elif base in _PLAIN:
        column.type = _PLAIN[base]
    elif base in ("decimal", "numeric", "dec", "fixed"):
        column.type = f"numeric({','.join(sizes) or 10})"
    elif base == "float":
        column.type = "double precision" if len(sizes) == 1 and int(sizes[0]) > 24 else "real"
    elif base in _TIMES:
        column.type = f"{_TIMES[base]}({sizes[0] if sizes else 0})"
    elif base == "bit":
        column.type = f"bit({sizes[0]})"
    elif base == "enum":
        column.type, column.labels = "text", sizes
        if any(len(label.encode()) > 63 for label in sizes):  # too long for a label here
            column.labels = []
            column.check_sql = f"{name} IN ({', '.join(map(quote_literal, sizes))})"
    elif base == "set":
        column.type = "text"
        labels = ", ".join(map(quote_literal, sizes))
        column.check_sql = f"string_to_array({name}, ',') <@ ARRAY[{labels}]"
    elif base in _SHORT_TEXTS or base in _LONG_TEXTS:
        _choose_text_type(table, column, is_case_sensitive=is_case_sensitive)
    else:
        raise _unknown_type(table, column)


def _choose_text_type(table: SourceTable, column: SourceColumn, *, is_case_sensitive: bool) -> None:
    # The default collation of every character set but "binary" ignores case.
    options = table.options
    collation = column.collation or column.charset or options.get("COLLATE", "").lower()
    collation = collation or options.get("CHARSET", "").lower()
    length = max(int((column.arguments or ["1"])[0]), 1) if column.base in _SHORT_TEXTS else 0
    if collation == "binary":
        column.type = "bytea"
    elif is_case_sensitive or collation.endswith(("_bin", "_cs", "_cs_ks")):
        # Not char(n), which would give its values the blanks that MySQL takes away.
        column.type = f"varchar({length})" if length else "text"
    else:
        column.type = "citext"
        column.check_sql = f"char_length({quoted_name(column.name)}) <= {length}" if length else ""


def _take_constant_default(column: SourceColumn) -> None:
    written = column.default.encode()
    if not written or not re.fullmatch(CONSTANT, written, re.S):
        return
    column.default, value = "", constant_reader(column)(written)
    if value is None:
        return
    if is_date(column) and value.startswith(ZERO_DATE):
        column.is_not_null = False
    elif column.type == "bytea":
        column.default_sql = quote_literal("\\x" + value.hex())
    elif column.base == "bit":
        column.default_sql = quote_literal(field_writer(column, "")(value).decode())
    else:
        column.default_sql = quote_literal(value.decode(errors="replace"))


def is_date(column: SourceColumn) -> bool:
    """Tell whether a column may have MySQL's zero date, which ours cannot."""
    return column.type.startswith(("date", "timestamp"))


def constant_reader(column: SourceColumn) -> Callable[[bytes], bytes | None]:
    """Return what turns a constant into the value as MySQL's server would send it."""
    is_bits = column.base == "bit"
    is_number = column.base in _INTEGERS or column.type.startswith(("numeric", "boolean"))

    def read(written: bytes) -> bytes | None:
        first = written[0]
        if first == 39:  # a quote
            value = mysql_string(written)
            return _without_padding(column, value) if written[-2] == 32 else value
        if 48 < first < 58 and not is_bits:
            return written
        if written == b"NULL":
            return None
        if first in b"Nn" and written[1] == 39:
            return read(written[1:])
        if first == 95:  # _binary, or the name of another character set
            written = re.sub(rb"^_(?:binary|\w+) ?", b"", written)
        if written[0] in b"'\"":
            return _without_padding(column, mysql_string(written))
        word = written.lower()
        if word.startswith((b"0x", b"x'")):
            digits = word[2:].rstrip(b"'").decode()
            value = bytes.fromhex("0" * (len(digits) % 2) + digits)
        elif word.startswith(b"b'"):
            value = int(b"0" + word[2:-1], 2).to_bytes((len(word) + 4) // 8)
        elif word == b"null":
            return None
        else:
            word = {b"true": b"1", b"false": b"0"}.get(word, word)
            return int(word).to_bytes(16) if is_bits and word.isdigit() else word
        return b"%d" % int.from_bytes(value) if is_number and not is_bits else value

    if (
        column.type in ("real", "double precision")
        and column.base in _FLOATS
        and column.arguments[1:]
    ):
        return lambda written: _rounded(read(written), column.arguments[1])
    return _label_reader(column, read) if column.base == "enum" else read


def _without_padding(column: SourceColumn, value: bytes) -> bytes:
    """Cut trailing blanks as MySQL does: all from a char, and a varchar's beyond its length."""
    if column.base not in _SHORT_TEXTS or column.type == "bytea":
        return value
    text = value.rstrip(b" ")
    if "var" not in column.base:
        return text
    if not "".join(column.arguments).isdigit():
        return value
    room = int(column.arguments[0]) - len(text.decode(errors="surrogateescape"))
    return value[: len(text) + max(room, 0)]


def _rounded(value: bytes | None, digits: str) -> bytes | None:
    """Round as ``double(M, D)`` does, which takes the fraction by itself."""
    try:
        if value is None or len(value.partition(b".")[2]) <= int(digits):
            return value
        whole, fraction = divmod(float(value), 1)
        scale = 10 ** int(digits)
        return b"%.*f" % (int(digits), whole + round(fraction * scale) / scale)
    except ValueError:
        return value  # The server says what is wrong with it.


def _label_reader(
    column: SourceColumn, read: Callable[[bytes], bytes | None]
) -> Callable[[bytes], bytes | None]:
    """Read an enum's value as MySQL does: a number is a position, and case does not matter."""
    labels = [label.encode() for label in column.arguments]
    by_position = {b"%d" % at: label for at, label in enumerate([b"", *labels])}
    by_text = {label.lower(): label for label in labels} | {label: label for label in labels}

    def read_label(written: bytes) -> bytes | None:
        if written in by_position:
            return by_position[written]
        value = read(written)
        return value and (by_text.get(value) or by_text.get(value.lower(), value))

    return read_label


def field_writer(column: SourceColumn, codec: str) -> Callable[[bytes], bytes]:
    """Return what turns a value as MySQL's server sends it into a field of COPY."""
    if column.type == "bytea":
        return bytea_field
    if column.base == "bit":
        width = int(column.arguments[0]) if column.type.startswith("bit(") else 0
        pattern = f"0{width}b" if width else "d"
        return lambda value: format(int.from_bytes(value), pattern).encode()
    if codec:
        return lambda value: text_field(decoded(value, codec).encode())
    return text_field
