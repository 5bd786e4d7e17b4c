"""Text to tokens by PostgreSQL 15's lexical rules.

One compiled expression finds the next token; what it cannot say (nested comments, escapes, the
operator rules) is done by hand after it. Tokens stand in four parallel lists: ``kinds``,
``values``, ``starts``, ``ends`` (character offsets). A kind is

* the key word itself in lower case, for an unquoted key word,
* ``IDENT``, ``ICONST`` (fits int4), ``FCONST``, ``SCONST``, ``BCONST``, ``PARAM``, ``OP``,
* the character or character pair itself for punctuation and the operators the grammar names,
* ``not_la``, ``nulls_la``, ``with_la`` where the following word decides (as in NOT IN, NULLS
  FIRST, WITH TIME), ``EOF`` at the end, ``ERROR`` (its value is the exception) where no token could
  be read.

A lexical error is a token, because PostgreSQL reads lazily: a syntax error to the left of a bad
literal wins. Source: PostgreSQL docs, "Lexical Structure".

With ``standard_conforming_strings`` off (``sql.parser.rules``) plain strings are read as escape
strings; only then are strings looked up in another table of functions.
"""

import re
from functools import lru_cache
from typing import Final

from sql.ast.keywords import KEYWORDS
from sql.errors import FeatureNotSupported, SqlError, SqlSyntaxError
from sql.parser.escapes import check_quotes, decode_escapes, decode_unicode, near
from sql.parser.nesting import NESTING_DEPTH_MAX, too_deep
from sql.parser.rules import STANDARD, Rules, escape_warning
from sql.types.characters.letters import with_non_ascii
from sql.types.numbers.number_syntax import DIGITS, NON_DECIMAL
from sql.types.numbers.numeric import non_decimal_in

IDENTIFIER_BYTES_MAX: Final = 63
OPERATOR_BYTES_MAX: Final = 63
INT4_MAX: Final = 2**31 - 1
FREED_TOKENS: Final = 8192
RECENT_TEXTS: Final = 32
RECENT_LENGTH_MAX: Final = 4096
"""The tokens of the last short texts are kept: normalizing, parsing and counting all read them."""
LOOKAHEAD: Final = 3
"""How far the grammar looks beyond the current token; as many EOF tokens pad the end."""

_LETTER: Final = with_non_ascii("A-Za-z_")
_IN_WORD: Final = with_non_ascii("A-Za-z0-9_$")
_IN_TAG: Final = with_non_ascii("A-Za-z0-9_")
_TOKEN: Final = re.compile(
    rf"""(?:[ \t\n\r\f\v]+|--[^\r\n]*)*
    (?:({_LETTER}{_IN_WORD}*)                                           # 1 word
    |([,()\[\];])                                                       # 2 always alone
    |((?:[0-9]+(?:\.(?!\.)[0-9]*)?|\.[0-9]+)(?:[eE][+-]?[0-9]+)?)       # 3 number
    |('[^']*(?:''[^']*)*')                                              # 4 plain string
    |\$([0-9]+)                                                         # 5 parameter
    |(/\*)                                                              # 6 comment
    |((?:(?!--|/\*)[~!@#^&|`?+\-*/%<>=])+)                              # 7 operator
    |"([^"]*(?:""[^"]*)*)"                                              # 8 quoted identifier
    |(::|:=|\.\.|[.:])                                                  # 9
    |(\$(?:{_LETTER}{_IN_TAG}*)?\$)                                     # 10 dollar quote
    |(.))?                                                              # 11 anything else
    """,
    re.VERBOSE | re.DOTALL,
)
_JUNK: Final = re.compile(rf"{_LETTER}{_IN_WORD}*")
_NUMBER_JUNK: Final = re.compile(rf"[eE][+-]|{_LETTER}{_IN_WORD}*")
_INTEGER_DIGITS_MAX: Final = 1000
"""Further leading zeros are dropped, because ``int`` refuses long texts."""
_NON_DECIMAL: Final = re.compile(NON_DECIMAL)
_GROUPED: Final = re.compile(
    rf"(?:{DIGITS}(?:\.(?!\.)(?:{DIGITS})?)?|\.{DIGITS})(?:[eE][+-]?{DIGITS})?"
)
_BASES: Final = {"0x": "hexadecimal", "0o": "octal", "0b": "binary"}
_CONTINUED: Final = re.compile(
    r"(?:[ \t\f]|--[^\r\n]*)*[\r\n](?:[ \t\n\r\f]|--[^\r\n]*[\r\n])*'((?:[^']|'')*)('?)"
)
_CONTINUED_START: Final = re.compile(
    r"(?:[ \t\f]|--[^\r\n]*)*[\r\n](?:[ \t\n\r\f]|--[^\r\n]*[\r\n])*'"
)
_QUOTED: Final = re.compile(r"'([^']*(?:''[^']*)*)'")
_E_QUOTED: Final = re.compile(r"'([^'\\]*(?:(?:\\.|'')[^'\\]*)*)'", re.DOTALL)
_E_REST: Final = re.compile(r"([^'\\]*(?:(?:\\.|'')[^'\\]*)*)'", re.DOTALL)
_DOUBLE_QUOTED: Final = re.compile(r'"([^"]*(?:""[^"]*)*)"')
_COMMENT_EDGE: Final = re.compile(r"/\*|\*/")
_UPPER_TO_LOWER: Final = {upper: upper + 32 for upper in range(ord("A"), ord("Z") + 1)}

_KEYWORD_KINDS: Final = {word: word for word in KEYWORDS}
_LOOKBACK: Final = {
    "between": "not",
    "in": "not",
    "like": "not",
    "ilike": "not",
    "similar": "not",
    "first": "nulls",
    "last": "nulls",
    "time": "with",
    "ordinality": "with",
}
_NESTING: Final = {"(": 1, "[": 1, ")": -1, "]": -1, ",": 0, ";": 0}
_ALONE: Final = frozenset("+-*/%^<>=")
_PAIRS: Final = {"<=": "<=", ">=": ">=", "<>": "<>", "!=": "<>", "=>": "=>"}
_MAY_END_IN_SIGN: Final = frozenset("~!@#^&|`?%")
_UESCAPE_INVALID: Final = frozenset("0123456789abcdefABCDEF+'\" \t\n\r\f\v")


class Tokens:
    """The tokens of one text, padded with ``EOF`` after the end or an ``ERROR``."""

    __slots__ = ("ends", "kinds", "rules", "starts", "text", "values")

    def __init__(self, text: str, rules: Rules = STANDARD) -> None:
        self.text = text
        self.rules = rules
        self.kinds: list[str] = []
        self.values: list[str | SqlError] = []
        self.starts: list[int] = []
        self.ends: list[int] = []

    def free(self) -> None:
        """Forget the tokens some at a time, so that the caller can be suspended in between."""
        while self.kinds:
            for each in (self.kinds, self.values, self.starts, self.ends):
                del each[-FREED_TOKENS:]


def tokenize(text: str, rules: Rules = STANDARD) -> Tokens:
    """Read the whole text. Never raises: a lexical error becomes the last token, kind ``ERROR``."""
    if len(text) > RECENT_LENGTH_MAX or (kept := _recent_tokens(text, rules)) is None:
        return _read_tokens(text, rules)
    tokens = Tokens(text, rules)  # A copy, because parsers change their tokens.
    tokens.kinds, tokens.values = kept.kinds.copy(), kept.values.copy()
    tokens.starts, tokens.ends = kept.starts.copy(), kept.ends.copy()
    return tokens


@lru_cache(RECENT_TEXTS)
def _recent_tokens(text: str, rules: Rules) -> Tokens | None:
    """Return None for a text with an error, whose exception must not be shared."""
    tokens = _read_tokens(text, rules)
    return None if tokens.kinds[-LOOKAHEAD - 1] == "ERROR" else tokens


def _read_tokens(text: str, rules: Rules) -> Tokens:
    tokens = Tokens(text, rules)
    try:
        _scan(text, tokens)
    except SqlError as error:
        tokens.kinds.append("ERROR")
        tokens.values.append(error)
        tokens.starts.append(
            error.position - 1 if error.position else max(tokens.ends[-1:], default=0)
        )
        tokens.ends.append(len(text))
    for _ in range(LOOKAHEAD):
        tokens.kinds.append("EOF")
        tokens.values.append("")
        tokens.starts.append(len(text))
        tokens.ends.append(len(text))
    return tokens


def escape_warnings(tokens: Tokens) -> list[tuple[str, str]]:
    """Return (message, hint) for each plain string that was read with escapes."""
    found = [
        escape_warning(tokens.text, start, end)
        for kind, start, end in zip(tokens.kinds, tokens.starts, tokens.ends, strict=True)
        if kind == "SCONST" and tokens.text[start] == "'"
    ]
    return [warning for warning in found if warning is not None]


def fold(word: str) -> str:
    """Fold ASCII letters to lower case, as PostgreSQL does with an unquoted identifier."""
    return word.lower() if word.isascii() else word.translate(_UPPER_TO_LOWER)


def truncate_identifier(name: str) -> str:
    """Cut a name to 63 bytes of UTF-8, never inside a character."""
    if len(name) <= IDENTIFIER_BYTES_MAX and name.isascii():
        return name
    return name.encode()[:IDENTIFIER_BYTES_MAX].decode(errors="ignore")


def _scan(text: str, tokens: Tokens) -> None:
    match_token = _TOKEN.match
    keyword_kinds = _KEYWORD_KINDS
    lookback = _LOOKBACK
    slow = _SLOW if tokens.rules.conforming else _SLOW_WITH_ESCAPES
    kinds, values, starts, ends = tokens.kinds, tokens.values, tokens.starts, tokens.ends
    position = depth = 0
    is_ascii = text.isascii()
    while True:
        match = match_token(text, position)
        assert match is not None, "every alternative is optional"
        group = match.lastindex
        if group is None:
            kinds.append("EOF")
            values.append("")
            starts.append(len(text))
            ends.append(len(text))
            return
        start, position = match.span(group)
        if group == 1:
            word = match[1]
            if position - start == 1 and text[position : position + 1] in ("'", "&"):
                after = _prefixed(text, start, tokens)
                if after:
                    position = after
                    continue
            value = word.lower() if word.isascii() else fold(word)
            kind = keyword_kinds.get(value)
            if kind is None:
                kind = "IDENT"
                if position - start > 15:
                    value = truncate_identifier(value)
            elif kind in lookback and kinds and kinds[-1] == lookback[kind]:
                kinds[-1] += "_la"
        elif group == 2:
            kind = value = match[2]
            depth += _NESTING[kind]
            if depth > NESTING_DEPTH_MAX:
                raise too_deep()  # The parser gets no further, however much follows.
        elif group == 3:
            kind, value = "ICONST", match[3]
            if len(value) > 9 or not value.isdigit() or text[position : position + 1] not in ", )":
                kind, value, position = _number(text, start, position)
        elif group == 9:
            kind = value = match[9]
        elif group == 8 and 0 < position - start <= IDENTIFIER_BYTES_MAX and is_ascii:
            kind, value = "IDENT", match[8].replace('""', '"')
            start, position = start - 1, position + 1
        else:
            position = slow[group](text, match.start(group), position, tokens)
            continue
        kinds.append(kind)
        values.append(value)
        starts.append(start)
        ends.append(position)


def _number(text: str, start: int, end: int) -> tuple[str, str, int]:
    value = text[start:end]
    if junk := _NUMBER_JUNK.match(text, end):
        value, end = _rare_number(text, start, junk.end())
    if value.isdigit() and (len(value) < 10 or float(value) <= INT4_MAX):
        return "ICONST", value[-_INTEGER_DIGITS_MAX:], end
    return "FCONST", value, end


def _rare_number(text: str, start: int, end: int) -> tuple[str, int]:
    """Read a number with underscores or of another base; return it in plain digits, and its end.

    ``end`` is that of the word which follows its first digits.
    """
    written = text[start:end]
    if _NON_DECIMAL.fullmatch(written):
        return str(non_decimal_in(written)), end
    if base := _BASES.get(written.lower().removesuffix("_")):
        raise near(f"invalid {base} integer", text, start, end)
    grouped = _GROUPED.match(text, start)
    assert grouped is not None, "it begins as a number"
    if junk := _NUMBER_JUNK.match(text, grouped.end()):
        raise near("trailing junk after numeric literal", text, start, junk.end())
    return grouped[0].replace("_", ""), grouped.end()


def _put(tokens: Tokens, kind: str, value: str, start: int, end: int) -> int:
    tokens.kinds.append(kind)
    tokens.values.append(value)
    tokens.starts.append(start)
    tokens.ends.append(end)
    return end


def _plain_string(text: str, start: int, end: int, tokens: Tokens) -> int:
    value = text[start + 1 : end - 1]
    while True:
        match = _CONTINUED.match(text, end)
        if match is None:
            break
        if not match[2]:
            raise near("unterminated quoted string", text, start, len(text))
        value += match[1]
        end = match.end()
    if "'" in value:
        value = value.replace("''", "'")
    return _put(tokens, "SCONST", value, start, end)


def _parameter(text: str, start: int, end: int, tokens: Tokens) -> int:
    junk = _JUNK.match(text, end)
    if junk is not None:
        raise near("trailing junk after parameter", text, start - 1, junk.end())
    if end - start > 9 and float(text[start:end]) > INT4_MAX:
        raise near("parameter number too large", text, start - 1, end)
    return _put(tokens, "PARAM", text[start:end], start - 1, end)


def _comment(text: str, start: int, end: int, _tokens: Tokens) -> int:
    depth = 1
    while depth:
        edge = _COMMENT_EDGE.search(text, end)
        if edge is None:
            raise near("unterminated /* comment", text, start, len(text))
        depth += 1 if edge[0] == "/*" else -1
        end = edge.end()
    return end


def _operator(text: str, start: int, end: int, tokens: Tokens) -> int:
    name = text[start:end]
    if len(name) == 1:
        return _put(tokens, name if name in _ALONE else "OP", name, start, end)
    if name[-1] in "+-" and _MAY_END_IN_SIGN.isdisjoint(name[:-1]):
        name = name[0] + name[1:].rstrip("+-")
        end = start + len(name)
    if name in _ALONE:
        return _put(tokens, name, name, start, end)
    kind = _PAIRS.get(name)
    if kind is not None:
        return _put(tokens, kind, kind, start, end)
    if len(name) > OPERATOR_BYTES_MAX:
        raise near("operator too long", text, start, end)
    return _put(tokens, "OP", name, start, end)


def _quoted_identifier(text: str, start: int, end: int, tokens: Tokens) -> int:
    name = text[start:end]
    if not name:
        raise near("zero-length delimited identifier", text, start - 1, end + 1)
    name = truncate_identifier(name.replace('""', '"'))
    _put(tokens, "IDENT", name, start - 1, end + 1)
    return end + 1


def _dollar_quote(text: str, start: int, end: int, tokens: Tokens) -> int:
    tag = text[start:end]
    close = text.find(tag, end)
    if close < 0:
        raise near("unterminated dollar-quoted string", text, start, len(text))
    return _put(tokens, "SCONST", text[end:close], start, close + len(tag))


def _other(text: str, start: int, end: int, tokens: Tokens) -> int:
    """Refuse a quote that never closes; take any other character as a token of its own."""
    if text[start] == "'":
        raise near("unterminated quoted string", text, start, len(text))
    if text[start] == '"':
        raise near("unterminated quoted identifier", text, start, len(text))
    return _put(tokens, text[start:end], text[start:end], start, end)


def _string_with_escapes(text: str, start: int, _end: int, tokens: Tokens) -> int:
    """Read '...' as an escape string; ``_end`` may be that of an escaped quote."""
    return _escape_string(text, start, start, tokens)


_SLOW: Final = {
    4: _plain_string,
    5: _parameter,
    6: _comment,
    7: _operator,
    8: _quoted_identifier,
    10: _dollar_quote,
    11: _other,
}
_SLOW_WITH_ESCAPES: Final = {**_SLOW, 4: _string_with_escapes}


def _prefixed(text: str, start: int, tokens: Tokens) -> int:
    """Read E'..', B'..', X'..', N'..', U&'..' or U&".." at ``start``; 0 when it is none of them."""
    letter = text[start].lower()
    if text[start + 1] == "&":
        quote = text[start + 2 : start + 3]
        if letter != "u" or quote not in ("'", '"'):
            return 0
        return _unicode_quoted(text, start, quote, tokens)
    if letter == "e":
        return _escape_string(text, start, start + 1, tokens)
    if letter in "bx":
        return _bit_string(text, start, letter, tokens)
    if letter == "n":
        # N'..' is the type name NCHAR followed by an ordinary string.
        return _put(tokens, "nchar", "nchar", start, start + 1)
    return 0


def _bit_string(text: str, start: int, letter: str, tokens: Tokens) -> int:
    body = re.compile("[^']*").match(text, start + 2)
    assert body is not None, "a star always matches"
    value, end = body[0], body.end() + 1
    while end <= len(text):
        more = _CONTINUED_START.match(text, end)
        if more is None:
            return _put(tokens, "BCONST", letter + value, start, end)
        close = text.find("'", more.end())
        if close < 0:
            break
        value, end = value + text[more.end() : close], close + 1
    kind = "bit string literal" if letter == "b" else "hexadecimal string literal"
    raise near(f"unterminated {kind}", text, start, len(text))


def _escape_string(text: str, start: int, quote: int, tokens: Tokens) -> int:
    match = _E_QUOTED.match(text, quote)
    if match is None:
        raise near("unterminated quoted string", text, start, len(text))
    value, end = "", 0
    while True:
        if not tokens.rules.backslash_quote:
            check_quotes(text, *match.span(1), start)
        value += decode_escapes(text, *match.span(1))
        end = match.end()
        more = _CONTINUED_START.match(text, end)
        if more is None:
            return _put(tokens, "SCONST", value, start, end)
        match = _E_REST.match(text, more.end())
        if match is None:
            raise near("unterminated quoted string", text, start, len(text))


def _unicode_quoted(text: str, start: int, quote: str, tokens: Tokens) -> int:
    is_name = quote == '"'
    if not (is_name or tokens.rules.conforming):
        raise FeatureNotSupported(
            "unsafe use of string constant with Unicode escapes",
            detail="String constants with Unicode escapes cannot be used when "
            "standard_conforming_strings is off.",
            position=start + 1,
        )
    match = (_DOUBLE_QUOTED if is_name else _QUOTED).match(text, start + 2)
    if match is None:
        what = "quoted identifier" if is_name else "quoted string"
        raise near(f"unterminated {what}", text, start, len(text))
    body, end = match[1], match.end()
    while not is_name and (more := _CONTINUED.match(text, end)) is not None:
        if not more[2]:
            raise near("unterminated quoted string", text, start, len(text))
        body, end = body + more[1], more.end()
    body = body.replace(quote * 2, quote)
    if is_name and not body:
        raise near("zero-length delimited identifier", text, start, end)
    escape, end = _uescape(text, end)
    value = decode_unicode(body, start + 3, escape)
    if is_name:
        return _put(tokens, "IDENT", truncate_identifier(value), start, end)
    return _put(tokens, "SCONST", value, start, end)


def _uescape(text: str, end: int) -> tuple[str, int]:
    """Read an optional ``UESCAPE 'c'`` after ``end``; returns the escape and the new end."""
    ahead = _TOKEN.match(text, end)
    assert ahead is not None, "every alternative is optional"
    if ahead.lastindex != 1 or ahead[1].lower() != "uescape":
        return "\\", end
    operand = _TOKEN.match(text, ahead.end())
    assert operand is not None, "every alternative is optional"
    if operand.lastindex is None:
        raise near(
            "UESCAPE must be followed by a simple string literal", text, len(text), len(text)
        )
    at, stop = operand.span(operand.lastindex)
    if operand.lastindex != 4:
        raise near("UESCAPE must be followed by a simple string literal", text, at, stop)
    escape = text[at + 1 : stop - 1].replace("''", "'")
    if len(escape) != 1 or escape in _UESCAPE_INVALID:
        raise near("invalid Unicode escape character", text, at, stop)
    return escape, stop


def syntax_error(tokens: Tokens, index: int) -> SqlError:
    """Return the error of an unexpected token, or the token's own lexical error."""
    kind = tokens.kinds[index]
    if kind == "ERROR":
        error = tokens.values[index]
        assert isinstance(error, SqlError), "an ERROR token holds its exception"
        return error
    start = tokens.starts[index]
    if kind == "EOF":
        return SqlSyntaxError("syntax error at end of input", position=start + 1)
    return near("syntax error", tokens.text, start, tokens.ends[index])
