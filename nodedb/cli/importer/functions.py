"""Functions of MySQL and SQLite that sqlglot leaves as they are, or whose answer would change.

Each rule gets a node whose arguments are translated already, and returns what stands in its place,
or None. What no rule knows goes to the server, whose refusal is listed.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any, Final

from sqlglot import exp
from sqlglot.errors import ErrorLevel

from nodedb.cli.importer.expression_types import TEXTS
from nodedb.cli.importer.quoting import quoted_name, quoted_text
from nodedb.cli.importer.words import NotUnderstood

if TYPE_CHECKING:
    from nodedb.cli.importer.expression_types import ExpressionKinds

_SECONDS: Final = {"SECOND": 1, "MINUTE": 60, "HOUR": 3600, "DAY": 86_400, "WEEK": 604_800}
_MONTHS: Final = {"MONTH": 1, "QUARTER": 3, "YEAR": 12}
_TIME_PATTERNS: Final = {
    "%Y": "YYYY",
    "%y": "YY",
    "%m": "MM",
    "%-m": "FMMM",
    "%B": "FMMonth",
    "%b": "Mon",
    "%d": "DD",
    "%-d": "FMDD",
    "%j": "DDD",
    "%A": "FMDay",
    "%a": "Dy",
    "%F": "YYYY-MM-DD",
    "%H": "HH24",
    "%-H": "FMHH24",
    "%I": "HH12",
    "%-I": "FMHH12",
    "%p": "AM",
    "%M": "MI",
    "%S": "SS",
    "%T": "HH24:MI:SS",
    "%%": "%",
}
_TIME_FIELDS: Final = {
    **{name: name for name in ("hour", "minute", "second", "quarter")},
    "dayofmonth": "day",
    "dayofyear": "doy",
    "weekday": "isodow",
}
_ONE: Final = re.compile(r"-?\(?1\)?")
_UTC_NOW: Final = "(now() AT TIME ZONE 'UTC')"
_UNIX_JULIAN_DAY: Final = 2440587.5


def rendered(node: Any) -> str:
    """Return a tree as our SQL. Raises sqlglot's UnsupportedError."""
    return str(node.sql("postgres", unsupported_level=ErrorLevel.RAISE, comments=False))


def written(kind: str, template: str, *nodes: Any) -> Any:
    """Return a node that is this SQL, with the nodes in place of ``{0}``, ``{1}``."""
    plain = (exp.Column, exp.Literal, exp.Var, exp.Paren, exp.Cast)
    parts = [rendered(each) if isinstance(each, plain) else f"({rendered(each)})" for each in nodes]
    node = exp.Var(this=re.sub(r"\{(\d+)\}", lambda found: parts[int(found[1])], template))
    node.meta["kind"] = kind
    return node


def as_text(node: Any, kinds: ExpressionKinds) -> Any:
    """Return a value as the source would make a text of it."""
    kind = kinds.of(node)
    if kind in TEXTS:
        return node
    inner = "CAST({0} AS integer)" if kind == "boolean" else "{0}"
    return written("text", f"CAST({inner} AS text)", node)


def _name(node: Any) -> str:
    return str(node.name).lower() if isinstance(node, exp.Anonymous) else ""


def shared_function(node: Any, kinds: ExpressionKinds, dialect: str) -> Any:
    """Translate what both dialects have."""
    if isinstance(node, (exp.JSONExtract, exp.JSONExtractScalar, exp.JSONValue)):
        path = _json_path(node.args.get("path") or node.expression)
        if isinstance(node, exp.JSONExtract):
            return written("json", f"(CAST({{0}} AS jsonb) #> {path})", node.this)
        return written("json text", f"(CAST({{0}} AS jsonb) #>> {path})", node.this)
    if _name(node) == "json_valid" and kinds.of(node.expressions[0]) == "json":
        return written("boolean", "(jsonb_typeof({0}) <> '')", *node.expressions)
    if _name(node) == "json_valid" and node.find_ancestor(exp.Select) is None:
        # In a constraint it is all one whether a bad document is false or an error.
        return written("boolean", "(jsonb_typeof(CAST({0} AS jsonb)) <> '')", *node.expressions)
    if isinstance(node, (exp.Greatest, exp.Least)):
        values = [node.this, *node.expressions]
        marks = [f"{{{number}}}" for number in range(len(values))]
        known = " AND ".join(f"{mark} IS NOT NULL" for mark in marks)
        template = f"CASE WHEN {known} THEN {node.key}({', '.join(marks)}) END"
        return written(kinds.of(node), template, *values)
    if isinstance(node, exp.Round) and kinds.of(node.this) != "integer":
        places = node.args.get("decimals") or exp.Literal.number(0)
        return written("numeric", "round(CAST({0} AS numeric), {1})", node.this, places)
    if isinstance(node, exp.Substring) and isinstance(node.args.get("start"), exp.Neg):
        length = node.args.get("length") or node.args["start"].this
        template = "substr({0}, length({0}) - {1} + 1, {2})"
        if dialect == "mysql":
            template = f"CASE WHEN length({{0}}) < {{1}} THEN '' ELSE {template} END"
        return written("text", template, node.this, node.args["start"].this, length)
    if isinstance(node, exp.Replace) and kinds.of(node.this) == "citext":
        # It minds the case in the source, whatever the collation.
        node.this.replace(written("text", "CAST({0} AS text)", node.this))
    if isinstance(node, exp.TimeToStr):
        if dialect == "sqlite" and node.args["format"].name == "%s":
            return written("integer", _epoch("{0}"), node.this)
        pattern = _time_pattern(node.args["format"], dialect)
        return written("text", "to_char({0}, {1})", node.this, exp.Literal.string(pattern))
    return None


def _time_pattern(given: Any, dialect: str) -> str:
    """Translate a format of strftime. Its other text is quoted, lest it be taken for patterns."""
    if not given.is_string:
        raise NotUnderstood("only constant formats of dates are translated")
    patterns = _TIME_PATTERNS | {"%f": "US" if dialect == "mysql" else "SS.MS"}
    parts = []
    for code, text in re.findall(r"(%-?.)(?:strict)?|([^%]+)", given.name):
        if code and code not in patterns:
            raise NotUnderstood(f"the format {code} of a date is not translated")
        quoted = '"' + re.sub(r'["\\]', r"\\\g<0>", text) + '"'
        parts.append(patterns[code] if code else quoted if re.search(r'[\w"]', text) else text)
    return "".join(parts)


def _json_path(path: Any) -> str:
    steps = path.expressions[1:] if isinstance(path, exp.JSONPath) else [path]
    if not all(
        isinstance(step, (exp.JSONPathKey, exp.JSONPathSubscript))
        and isinstance(step.this, (str, int))
        for step in steps
    ):
        raise NotUnderstood("only JSON paths of constant keys and positions are translated")
    return f"ARRAY[{', '.join(quoted_text(str(step.this)) for step in steps)}]::text[]"


def _epoch(moment: str) -> str:
    return f"CAST(floor(extract(epoch FROM {moment})) AS bigint)"


def mysql_function(node: Any, kinds: ExpressionKinds) -> Any:
    """Translate what only MySQL has."""
    name, given = _name(node), node.expressions
    if name in ("now", "sysdate"):
        return written("timestamp", "now()")
    if name == "json_unquote":
        return written("json text", "({0} #>> '{}')", *given)
    if name == "unix_timestamp":
        return written("integer", _epoch("{0}" if given else "now()"), *given)
    if name == "nextval":
        return written("integer", f"nextval({quoted_text(quoted_name(given[0].name))})")
    if name == "octet_length" or (isinstance(node, exp.Length) and node.args.get("binary")):
        return written("integer", "octet_length({0})", *(given or [node.this]))
    if isinstance(node, exp.UtcTimestamp):
        return written("timestamp", _UTC_NOW)
    if field := _TIME_FIELDS.get(name or node.key):
        template = f"CAST(floor(extract({field} FROM {{0}})) AS integer)"
        template = f"({template} - 1)" if field == "isodow" else template
        return written("integer", template, *(given or [node.this]))
    if isinstance(node, exp.StrPosition) and kinds.of(node.this) == "citext":
        if node.args.get("position") is None:
            template = "strpos(lower({0}), lower({1}::text))"
            return written("integer", template, node.this, node.args["substr"])
        raise NotUnderstood("LOCATE from a position is not translated")
    if isinstance(node, exp.Interval) and not isinstance(node.this, exp.Literal):
        unit = node.text("unit").upper()
        if unit not in _SECONDS | _MONTHS:
            raise NotUnderstood(f"an interval in {unit} is not translated")
        one = f"{_MONTHS[unit]} month" if unit in _MONTHS else f"1 {unit}"
        found = written("", f"({{0}} * INTERVAL '{one}')", node.this)
        found.set("unit", node.args["unit"].copy())
        return found
    if isinstance(node, exp.DateDiff) and node.expression.name == "0000-01-01":
        return written("integer", "(CAST({0} AS date) - DATE '0001-01-01' + 365)", node.this)
    if isinstance(node, exp.TimestampDiff):
        return _timestamp_difference(node)
    if isinstance(node, (exp.Add, exp.Sub, exp.DateAdd, exp.DateSub)):
        unit = (node.args.get("unit") or node.expression.args.get("unit") or exp.Null()).name
        if kinds.of(node.this) == "date" and unit.upper() in ("DAY", "WEEK", *_MONTHS):
            return written("date", "CAST({0} AS date)", node)
    if node.key == "findinset":
        found = "coalesce(array_position(string_to_array({1}::text, ','), {0}::text), 0)"
        template = f"CASE WHEN {{0}}::text || {{1}}::text IS NOT NULL THEN {found} END"
        return written("integer", template, node.this, node.expression)
    if isinstance(node, exp.SubstringIndex) and _ONE.fullmatch(rendered(node.args["count"])):
        arguments = (node.this, node.args["delimiter"], node.args["count"])
        return written("text", "split_part({0}::text, {1}, {2})", *arguments)
    return None


def _timestamp_difference(node: Any) -> Any:
    unit = node.args["unit"].name.upper()
    late, early = "CAST({0} AS timestamp)", "CAST({1} AS timestamp)"
    if unit in _SECONDS:
        amount = f"extract(epoch FROM {late} - {early}) / {_SECONDS[unit]}"
    elif unit in _MONTHS:
        age = f"age({late}, {early})"
        amount = f"(extract(year FROM {age}) * 12 + extract(month FROM {age})) / {_MONTHS[unit]}"
    else:
        raise NotUnderstood(f"TIMESTAMPDIFF in {unit} is not translated")
    return written("integer", f"CAST(trunc({amount}) AS bigint)", node.this, node.expression)


def sqlite_function(node: Any, kinds: ExpressionKinds) -> Any:
    """Translate what only SQLite has."""
    name, given = _name(node), node.expressions
    if isinstance(node, exp.CurrentTimestamp) and not isinstance(node.parent, exp.AtTimeZone):
        name, given = "datetime", []
    elif isinstance(node, exp.Date):
        name, given = "date", [node.this] if node.this else []
    elif isinstance(node, exp.TsOrDsToTimestamp):
        return _moment([node.this], kinds)
    if template := {
        "date": "CAST({0} AS date)",
        "time": "CAST(date_trunc('second', {0}) AS time)",
        "datetime": "date_trunc('second', {0})",
        "unixepoch": _epoch("{0}"),
        "julianday": f"(extract(epoch FROM {{0}}) / 86400 + {_UNIX_JULIAN_DAY})",
    }.get(name):
        kind = {"datetime": "timestamp", "unixepoch": "integer", "julianday": "numeric"}
        return written(kind.get(name, name), template, _moment(given, kinds))
    if isinstance(node, exp.Mod) and kinds.of(node) in ("numeric", "float"):
        template = "(trunc({0})::bigint % NULLIF(trunc({1})::bigint, 0))"
        return written("integer", template, node.this, node.expression)
    if isinstance(node, exp.StrPosition):
        return written("integer", "strpos({0}::text, {1}::text)", node.this, node.args["substr"])
    if name == "total":
        return written("numeric", "coalesce(sum({0}), 0)", *given)
    if isinstance(node, exp.Hex) and _name(node.this) == "randomblob":
        digits = "md5(gen_random_uuid()::text) || md5(gen_random_uuid()::text)"
        case = "lower" if isinstance(node, exp.LowerHex) else "upper"
        return written("text", f"{case}(left({digits}, 2 * {{0}}))", *node.this.expressions)
    if isinstance(node, exp.Glob) and node.expression.is_string:
        pattern = re.sub(r"\[[^\]]+\]|\W", _glob_part, node.expression.name)
        return written(
            "boolean", "({0}::text ~ {1})", node.this, exp.Literal.string(f"^{pattern}$")
        )
    return None


def _glob_part(found: re.Match[str]) -> str:
    text = found[0]
    if len(text) > 1:
        return text.replace("\\", "\\\\")
    return {"*": ".*", "?": "."}.get(text, "\\" + text if text.isascii() else text)


def _moment(given: list[Any], kinds: ExpressionKinds) -> Any:
    """Translate the time value and the modifiers that SQLite's functions of dates take."""
    modifiers = [each.name.lower().strip() if each.is_string else "?" for each in given[1:]]
    is_unix = modifiers[:1] == ["unixepoch"]
    if not given or (given[0].is_string and given[0].name.lower() == "now"):
        sql = _UTC_NOW
    elif kinds.of(given[0]) in ("integer", "numeric", "float"):
        seconds = "{0}" if is_unix else f"({{0}} - {_UNIX_JULIAN_DAY}) * 86400"
        sql = f"(to_timestamp({seconds}) AT TIME ZONE 'UTC')"
    else:
        sql = "CAST({0} AS timestamp)"
    for modifier in modifiers[is_unix:]:
        if re.fullmatch(r"[-+]?[\d.]+ (?:second|minute|hour|day)s?", modifier):
            sql = f"({sql} + INTERVAL '{modifier}')"
        elif re.fullmatch(r"[-+]?\d+ (?:month|year)s?", modifier):
            # Days that the new month lacks run over into the next.
            first = f"date_trunc('month', {sql})"
            sql = f"({first} + INTERVAL '{modifier}' + ({sql} - {first}))"
        elif start := re.fullmatch(r"start of (day|month|year)", modifier):
            sql = f"date_trunc('{start[1]}', {sql})"
        elif modifier == "localtime":
            sql = f"CAST({sql} AT TIME ZONE 'UTC' AS timestamp)"
        else:
            raise NotUnderstood(f"the modifier of a date '{modifier}' is not translated")
    return written("timestamp", sql, *given[:1])
