"""Every operator and construct of SQL's expressions, and each of them inside each other.

A construct is a text with holes such as ``<i>``, which take a value of the type with that letter.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final, NamedTuple

from sql.ast.query import And, Or
from sql.ast.walk import strip_spans, transform

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from sql.ast.node import Node

TYPES: Final = {
    "b": "boolean",
    "i": "integer",
    "f": "double precision",
    "s": "text",
    "d": "timestamp",
    "z": "timestamptz",
    "v": "interval",
    "a": "integer[]",
    "j": "jsonb",
    "x": "xml",
    "p": "pair",
}
"""``pair`` has the fields ``l`` and ``r``, both integers."""

_HOLE: Final = re.compile(r"<([a-z])>")
_CONSTRUCTS: Final = {
    "b": """<b> AND <b>; <b> OR <b>; NOT <b>; <b> = <b>; <b> < <b>; <i> <> <i>; <s> >= <s>
        <b> IS NULL; <i> IS NOT NULL; <b> IS TRUE; <b> IS NOT UNKNOWN; <b> IS DISTINCT FROM <b>
        <i> IS NOT DISTINCT FROM <i>; <b> BETWEEN <b> AND <b>; <i> NOT BETWEEN SYMMETRIC <i> AND <i>
        <s> LIKE <s>; <s> NOT ILIKE <s> ESCAPE '!'; <s> SIMILAR TO <s>; <s> ~ <s>; <b> IN (<b>, <b>)
        <i> NOT IN (<i>, 2); <b> = ANY (ARRAY[<b>]); <i> < ALL (<a>); <s> LIKE ANY (ARRAY[<s>])
        <b> IN (SELECT <b>); <i> NOT IN (SELECT <i> AS c); <b> <> ALL (SELECT <b>)
        <i> > ANY (SELECT 1); EXISTS (SELECT WHERE <b>); (SELECT <b>); <s> IS NORMALIZED
        <s> IS NOT NFD NORMALIZED; <x> IS DOCUMENT; <x> IS NOT DOCUMENT; <i>::boolean
        (<d>, <d>) OVERLAPS (<d>, <v>); (<b>, <i>) < (<b>, <i>); (<i>, <b>) = (<i>, <b>)
        (<i>, <b>) IS DISTINCT FROM (1, true); (<i>, <b>) IN (SELECT 1, true); <a> @> <a>
        CASE <b> WHEN <b> THEN <b> ELSE <b> END; NULLIF(<b>, <b>); XMLEXISTS('/a' PASSING (<x>))""",
    "i": """<i> + <i>; <i> - <i>; <i> * <i>; <i> / 2; 50 / <i>; <i> % 5; 50 % <i>; - <i>; + <i>
        ~ <i>; @ <i>; <i> | <i>; <i> << 1; <i> OPERATOR(pg_catalog.*) <i>; <i> +* <i>; *! <i>; -3
        <b>::integer; <f>::integer; (<a>)[<i>]; (<p>).r; POSITION((<s>) IN (<s>)); abs(<i>)
        CASE WHEN <b> THEN <i> ELSE <i> END; COALESCE(<i>, 1); GREATEST(<i>, 1)
        (SELECT <i> AS c)""",
    "f": """<f> ^ 2; 1.5 ^ <f>; - <f>; <f> * <i>; <i>::float8; |/ abs(<f>); -1.5::float8
        date_part('hour', <d>); EXTRACT(hour FROM <z>)::float8; EXTRACT(epoch FROM <v>)::float8""",
    "s": """<s> || <s>; <s> || <i>; <s> COLLATE "C"; <b>::text; <i>::text; <d>::text; <a>::text
        <s>::varchar(3); <j> ->> <s>; SUBSTRING(<s> FROM <i> FOR 2); TRIM(LEADING <s> FROM <s>)
        SUBSTRING(<s> SIMILAR <s> ESCAPE '!'); OVERLAY(<s> PLACING <s> FROM 1); NORMALIZE(<s>, NFD)
        XMLSERIALIZE(CONTENT <x> AS text); COLLATION FOR (<s>); concat(VARIADIC <a>)""",
    "d": "<d> + <v>; <d> - <v>; <z> AT TIME ZONE 'UTC'; <z> AT TIME ZONE <v>; <z>::timestamp",
    "z": """<d> AT TIME ZONE 'UTC'; <d> AT TIME ZONE ('U' || 'TC'); <d> AT TIME ZONE <v>
        <d> AT TIME ZONE ('UTC' COLLATE "C"); <z> + <v>""",
    "v": "<v> + <v>; <v> * 2; - <v>; <v> - interval '1' hour; make_interval(mins => <i>)",
    "a": """<a> || <a>; <a> || <i>; ARRAY[<i>, 1]; (<a>)[<i>:<i>]; ARRAY(SELECT <i> AS c)
        (SELECT <a>)::integer[]; ARRAY[<f>]::integer[]; ARRAY[]::integer[]""",
    "j": "<j> -> <s>; <j> || <j>; <j> - <s>; (<j>)[<s>]; to_jsonb(<b>)",
    "x": "XMLPARSE(CONTENT <s>); <s>::xml; XMLELEMENT(NAME a, <b>); XMLCONCAT(<x>, <x>)",
    "p": "ROW(<i>, <i>)::pair; (SELECT <p>); CASE WHEN <b> THEN <p> END; (ARRAY[<p>])[1]",
}


class Construct(NamedTuple):
    """An expression with holes, and the letter of its type."""

    text: str
    letter: str


CONSTRUCTS: Final = [
    Construct(text.strip(), letter)
    for letter, texts in _CONSTRUCTS.items()
    for text in re.split(r"[;\n]", texts)
]


def filled(text: str, atom: str = "{}{}") -> str:
    """Fill the holes in turn with ``atom``, which is given a type's letter and 1, 2 or 3."""
    turns = iter(range(len(text)))
    return _HOLE.sub(lambda hole: atom.format(hole[1], next(turns) % 3 + 1), text)


def meaning(tree: Node) -> Node:
    """Return a tree without spans, and without the needless nesting of AND in AND or OR in OR."""

    def flattened(node: Node) -> Node:
        if not isinstance(node, And | Or):
            return node
        parts = (each.operands if type(each) is type(node) else (each,) for each in node.operands)
        return type(node)(tuple(each for part in parts for each in part))

    return strip_spans(transform(tree, flattened))


def nestings(constructs: Sequence[Construct] = CONSTRUCTS, *, is_typed: bool) -> Iterator[str]:
    """Yield each construct in each hole of each; ``is_typed``: only where the types agree."""
    for text, _ in constructs:
        for hole in _HOLE.finditer(text):
            for inner in constructs:
                if inner.letter == hole[1] or not is_typed:
                    yield f"{text[: hole.start()]}({inner.text}){text[hole.end() :]}"
