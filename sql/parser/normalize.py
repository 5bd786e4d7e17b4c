"""Literals out of a statement's text, so that texts that differ in them only share a cached plan.

``SELECT a FROM t WHERE k = 12`` becomes ``SELECT a FROM t WHERE k = $1`` and ``(("int4", "12"),)``.
A literal's type is part of the statement's meaning, hence the cache key must be the text *and* the
kinds: ``(text, *kinds)``. Kinds: int4, int8 and numeric have that type; a string is ``unknown``, as
the constant was. A minus sign stays in the text.

Conservative: the answer is None (plan the text as it is) for all but one query, INSERT, UPDATE or
DELETE, for parameters, dollar quotes and escapes other than a backslash's, and wherever a literal's
value shapes the plan or its types: ORDER BY and GROUP BY, type modifiers, typed constants,
patterns, intervals, clauses whose grammar wants a constant. Positions in errors of the new text are
not those of the old one: on an error the caller parses the original again.

``VaryingLiterals`` gives such texts a second chance, and leaves the unchanging literals in them. It
also accepts a search term in ORDER BY.

One regex pass cuts the literals out; the verdict on what remains is memoised, because it is the
same for every statement of one shape.
"""

import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import lru_cache
from itertools import compress
from operator import ne
from struct import Struct
from typing import Final, Literal

from sql.ast.keywords import NEWER_KEYWORDS
from sql.parser.lexer import tokenize
from sql.parser.type_names import SPECIAL_TYPES
from sql.types.characters.letters import with_non_ascii

LiteralKind = Literal["int4", "int8", "numeric", "string"]
Normalized = tuple[str, tuple[tuple[LiteralKind, str], ...]]
ShapeKey = tuple[str, tuple[LiteralKind, ...]]
"""A text with parameters for its literals, and their kinds."""

LITERALS_MAX: Final = 64
"""More literals than this come from bulk loads, each with a shape of its own."""
TEXT_CHARACTERS_MAX: Final = 16 * 1024
SHAPE_CHARACTERS_MAX: Final = 8 * 1024
VERDICTS_MAX: Final = 1024
_DIGITS_MAX: Final = 1000
_TEXTS_MAX: Final = 32
"""The last texts are remembered: the fast path asks first, and then the general path."""

_BEFORE_NO_NUMBER: Final = with_non_ascii("A-Za-z0-9_$.")
_CUT: Final = re.compile(
    rf"""(['"0-9./-](?:
    (?<=')[^']*(?:''[^']*)*'
    |(?<=")[^"]*"(?:[^'"0-9/-]*+"[^"]*+")*  # With the next names, up to what may be a literal.
    |(?<=[0-9])(?<!{_BEFORE_NO_NUMBER}[0-9])[0-9]*(?:\.[0-9]*)?(?:[eE][+-]?[0-9]+)?
    |(?<=\.)(?<!{_BEFORE_NO_NUMBER}\.)[0-9]+(?:[eE][+-]?[0-9]+)?
    |(?<=-)-[^\r\n]*
    |(?<=/)\*(?s:.*?)(?:\*/|\Z)
    ))""",
    re.VERBOSE,
)
"""Begins with a set of characters, which ``re`` finds without trying the pattern at each place."""
_NO_LITERALS: Final = '"-/'
"""What quoted names and comments begin with."""
_DIGITS_ALIKE: Final = bytes.maketrans(b"123456789", b"0" * 9)
_MARKERS: Final = tuple(f"${number}" for number in range(1, LITERALS_MAX + 2))
_VERBS: Final = frozenset(("select", "insert", "update", "delete", "with", "("))
_BEGINS_WITH_VERB: Final = re.compile(
    rf"\s*(?:{'|'.join(map(re.escape, sorted(_VERBS)))})", re.IGNORECASE
).match
_MAY_PRECEDE: Final = frozenset(
    (
        "=",
        "<",
        ">",
        "<=",
        ">=",
        "<>",
        "+",
        "-",
        "*",
        "/",
        "%",
        "(",
        ",",
        "OP",
        "and",
        "or",
        "not",
        "where",
        "select",
        "when",
        "then",
        "else",
        "between",
        "limit",
        "offset",
        "on",
        "having",
    )
)
_FORBIDDEN: Final = frozenset(
    (
        "interval",
        "extract",
        "overlay",
        "position",
        "trim",
        "substring",
        "normalize",
        "similar",
        "rows",
        "range",
        "groups",
        "fetch",
        "within",
        "grouping",
        "rollup",
        "cube",
        "tablesample",
        "merge",
        "collate",
        "row",
        "ERROR",
        *("xmlconcat", "xmlelement", "xmlexists", "xmlforest", "xmlparse", "xmlpi", "xmlroot"),
        *("xmlserialize", "xmltable", "json_table"),
    )
)
_WITH_CONSTANTS: Final = frozenset(
    ("like", "ilike", "escape", "SCONST", "ICONST", "FCONST", "BCONST")
)
"""Forbidden too, unless some literals stay."""
_CLOCKS: Final = frozenset(("current_time", "current_timestamp", "localtime", "localtimestamp"))
_ENDS_SORTING: Final = frozenset(
    ("limit", "offset", "having", "returning", "union", "intersect", "except")
)
_CONSTANT_ARGUMENTS: Final = frozenset(("PARAM", "SCONST", "ICONST", "FCONST", ","))
_MATCHING: Final = frozenset(("distinct", "group", "over"))
# With its minus sign, a literal of just this size is of the smaller type.
_EDGES: Final = frozenset(("2147483648", "9223372036854775808"))


def normalize_literals(text: str) -> Normalized | None:
    """Replace the literals by ``$1``, ``$2``...; None when that could change the meaning.

    Each literal is (kind, value): digits as written, or the string with its quotes undone. A
    trailing semicolon is dropped.
    """
    if len(text) > TEXT_CHARACTERS_MAX or not _BEGINS_WITH_VERB(text):
        return None
    return _cut_literals(text)


@lru_cache(maxsize=_TEXTS_MAX)
def _cut_literals(text: str) -> Normalized | None:
    parts = _CUT.split(text)
    return _marked(parts, range(1, len(parts), 2), _WITH_CONSTANTS)


def _marked(
    parts: list[str], places: Iterable[int], forbidden: frozenset[str]
) -> Normalized | None:
    """Replace the literals at some places of a text that ``_CUT`` has split."""
    literals: list[tuple[LiteralKind, str]] = []
    for index in places:
        literal = parts[index]
        if literal.isdigit() and len(literal) < 10:
            literals.append(("int4", literal))
        elif literal[0] == "'":
            value = literal[1:-1]
            if "\\" in value and parts[index - 1].endswith(" E"):  # As drivers write backslashes.
                if "\\" in value.replace(r"\\", ""):
                    return None
                value, parts[index - 1] = value.replace(r"\\", "\\"), parts[index - 1][:-1]
            literals.append(("string", value.replace("''", "'") if "'" in value else value))
        elif literal[0] in _NO_LITERALS:
            continue
        else:
            if literal in _EDGES or len(literal) > _DIGITS_MAX:
                return None
            literals.append((_number_kind(literal), literal))
        if len(literals) > LITERALS_MAX:
            return None
        parts[index] = _MARKERS[len(literals) - 1]
    marked = "".join(parts)
    is_plain = len(marked) <= SHAPE_CHARACTERS_MAX and marked.count("$") == len(literals)
    shape = _shape(marked, forbidden) if is_plain else None
    return None if shape is None else (shape, tuple(literals))


class VaryingLiterals:
    """Learns in which literals the texts of one shape differ, and makes only those parameters.

    An ORM's ``ORDER BY 1``, ``::varchar(50)`` or ``LIKE 'a%'`` so stays beside changing keys.
    """

    def __init__(self) -> None:
        self._seen: dict[int, tuple[list[int], set[int]]] = {}
        """By a shape's hash: the hashes of its first text's literals, and where others differed."""

    def normalize(self, text: str) -> Normalized | None:
        """Do as ``normalize_literals``; None also for the first text of a shape."""
        if len(text) > TEXT_CHARACTERS_MAX or not _BEGINS_WITH_VERB(text):
            return None
        parts = _CUT.split(text)
        places = [at for at in range(1, len(parts), 2) if parts[at][0] not in _NO_LITERALS]
        if len(places) > LITERALS_MAX:
            return None
        skeleton = parts.copy()
        for at in places:
            skeleton[at] = ""
        if len(self._seen) >= VERDICTS_MAX:
            self._seen.clear()
        hashes = [hash(parts[at]) for at in places]
        first, varying = self._seen.setdefault(hash(tuple(skeleton)), (hashes, set()))
        varying.update(compress(places, map(ne, first, hashes)))
        chosen = [at for at in places if at in varying]
        return _marked(parts, chosen, frozenset()) if chosen else None


class NumberShapes:
    """Does as ``normalize_literals`` for texts whose literals are all small whole numbers, quicker.

    Texts that differ in nothing but digits have their literals at the same places.
    """

    def __init__(self) -> None:
        self._known: dict[
            bytes, tuple[Callable[[bytes], tuple[bytes, ...]], tuple[bytes, ...], ShapeKey]
        ] = {}

    def find(self, text: str) -> tuple[ShapeKey, tuple[int, ...]] | None:
        """Return the shape and the numbers of a text like one that was learned."""
        data = text.encode()
        known = self._known.get(data.translate(_DIGITS_ALIKE))
        if known is None:
            return None
        cut, between, key = known
        parts = cut(data)
        # Names have digits too.
        return (key, tuple(map(int, parts[1::2]))) if parts[::2] == between else None

    def learn(self, text: str, key: ShapeKey) -> None:
        """Take note of a text that ``normalize_literals`` has made this of."""
        if set(key[1]) != {"int4"} or text.encode().translate(_DIGITS_ALIKE) in self._known:
            return
        parts = [b""]
        for index, part in enumerate(_CUT.split(text)):
            if index % 2 == 0 or part[0] in _NO_LITERALS:
                parts[-1] += part.encode()
            elif len(part) < 10:
                parts += [part.encode(), b""]
            else:
                return  # Other digits in its place may be another type.
        if len(self._known) >= VERDICTS_MAX:
            self._known.clear()
        cut = Struct("".join(f"{len(part)}s" for part in parts)).unpack
        self._known[text.encode().translate(_DIGITS_ALIKE)] = cut, tuple(parts[::2]), key


def _number_kind(text: str) -> LiteralKind:
    if not text.isdigit():
        return "numeric"
    value = int(text)
    return "int4" if value < 2**31 else "int8" if value < 2**63 else "numeric"


@lru_cache(maxsize=VERDICTS_MAX)
def _shape(text: str, forbidden: frozenset[str]) -> str | None:
    """Return the text without its semicolon if every parameter in it may stand for its literal."""
    if "&$" in text:  # It may have been U&'x'.
        return None
    tokens = tokenize(text)
    kinds = tokens.kinds
    if text.count("$") != kinds.count("PARAM"):
        # A literal stood against a word, as in E'x': the marker became part of the word.
        return None
    end = kinds.index("EOF")
    if end and kinds[end - 1] == ";":
        end -= 1
    if (
        kinds[0] not in _VERBS
        or ";" in kinds[:end]
        or not (_FORBIDDEN | forbidden).isdisjoint(kinds)
    ):
        return None
    if kinds.count("into") > kinds.count("insert") or _has_array_operand(kinds):
        return None
    if kinds.count("with_la") > kinds.count("ordinality"):
        return None
    if "of" in kinds and "system" in kinds:  # AS OF SYSTEM TIME plans for its own storages.
        return None
    is_sorting = False
    openers: list[tuple[int, bool]] = []
    for index in range(end):
        kind = kinds[index]
        if kind == "(":
            openers.append((index, is_sorting))
        elif kind == ")" and openers:
            is_sorting = openers.pop()[1]
        elif kind == "by":
            is_sorting = True
        elif kind in _ENDS_SORTING and kinds[index - 1] != ".":  # ``t.offset`` is a column.
            is_sorting = False
        elif kind == "PARAM" and (
            (is_sorting and (forbidden or not _is_search_term(kinds, tokens.values, index)))
            or not (kinds[index - 1] in _MAY_PRECEDE or _follows_bracket(kinds, index))
            or kinds[index + 1] == "."
            or (openers and not _may_hold_literals(kinds, openers[-1][0]))
        ):
            return None
    return text[: tokens.ends[end - 1]]


def _is_search_term(kinds: list[str], words: Sequence[object], index: int) -> bool:
    """Tell whether a literal of ORDER BY is in a call of constants, as in ``to_tsquery('cat')``.

    No index has such a key. The sort key must not have to match another expression either, as it
    would with DISTINCT or GROUP BY, or if a select list called the same function.
    """
    first = last = index
    while kinds[first] in _CONSTANT_ARGUMENTS:
        first -= 1
    while kinds[last] in _CONSTANT_ARGUMENTS:
        last += 1
    return (
        (kinds[first - 1], kinds[first], kinds[last]) == ("IDENT", "(", ")")
        and _MATCHING.isdisjoint(kinds)
        and all(words[at] != words[first - 1] for at in _in_select_lists(kinds))
    )


def _in_select_lists(kinds: list[str]) -> Iterator[int]:
    """Yield the places of the tokens that are in a select list, at any depth."""
    is_in_list = [False]
    for at, kind in enumerate(kinds):
        if kind == "(":
            is_in_list.append(False)
        elif kind == ")" and len(is_in_list) > 1:
            is_in_list.pop()
        elif kind in ("select", "from") and kinds[at - 1] not in (".", "as"):
            is_in_list[-1] = kind == "select"
        elif any(is_in_list):
            yield at


def _has_array_operand(kinds: list[str]) -> bool:
    """Tell whether ``ARRAY[`` stands outside a list. There it is better folded to a constant."""
    return "array" in kinds and any(
        kind == "array" and kinds[at + 1] != "(" and kinds[at - 1] not in ("(", ",")
        for at, kind in enumerate(kinds)
    )


def _follows_bracket(kinds: list[str], index: int) -> bool:
    """Tell whether a literal begins an array, or is a column's only subscript: ``conkey[1]``."""
    if kinds[index - 2 : index] == ["array", "["]:
        return True
    return kinds[index - 1 : index + 2] == ["[", "PARAM", "]"] and (
        kinds[index - 2] == "IDENT" or kinds[index - 2] in NEWER_KEYWORDS
    )


def _may_hold_literals(kinds: list[str], opener: int) -> bool:
    """Tell arguments and value lists from type modifiers, precisions and DISTINCT ON."""
    before = kinds[opener - 1]
    if before in SPECIAL_TYPES or before in _CLOCKS:
        return False
    if before == "on" and kinds[opener - 2] == "distinct":
        return False
    name = opener - 1
    while kinds[name - 1] == ".":
        name -= 2
    return kinds[name - 1] not in ("::", "as")
