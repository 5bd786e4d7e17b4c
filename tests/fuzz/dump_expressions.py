"""Random expressions whose meaning depends on which operators, functions and casts are found."""

import random
from typing import Final

PATH: Final = "public, ext, lib"
VALUES: Final = {
    "int4": ("1", "2", "-1", "12"),
    "numeric": ("1", "1.5", "2.0", "-1"),
    "text": ("m", "M", "a", "Z"),
    "varchar": ("m", "M", "a", "Z"),
    "date": ("2020-01-01", "2020-01-02", "2021-06-30"),
    "_int4": ("{1,2}", "{2,1}", "{1}"),
    "citext": ("m", "M", "a", "Z"),
    "word": ("m", "M", "a", "Z"),
    "ltree": ("a", "a.b", "b"),
    "hstore": ("a=>1", "a=>2", "b=>1"),
    "mood": ("sad", "ok", "glad"),
    "pair": ("(1,a)", "(1,b)", "(2,a)", "(,)"),
    "json": ("1", "2", "[1]"),
}
"""Each type has two columns in the table ``samples``, such as ``text_1`` and ``text_2``."""
_STRINGS: Final = ("text", "varchar", "citext", "word")
_KIN: Final = (_STRINGS, ("int4", "numeric"))
_ORDERS: Final = ("<", "<=", ">", ">=")
_OWN_EQUALITY: Final = ("mood", "pair", "json")
_FORMS: Final = {
    "int4": (
        *("({int4} + {int4})", "(- {int4})", "abs({int4})", "length({text})", "nlevel({ltree})"),
        *("strpos({citext}, {citext})", "({pair}).n", "({mood})::int4", "weight({citext})"),
        *("(# {_int4})", "({_int4})[1]", "position({citext} IN {text})", "abs({mood})"),
    ),
    "numeric": ("twice({int4})", "twice(x => {numeric})", "({numeric} * {int4})", "({int4} ### 2)"),
    "text": (
        *("lower({varchar})", "upper({citext})", "({text} || {varchar})", "({hstore} -> 'a')"),
        *("replace({citext}, 'm', 'a')", "trim({word})", "({citext})::text", "({hstore})['a']"),
        "substring({citext} FROM 1 FOR 1)",
    ),
    "citext": ("({text})::citext", "citext({varchar})", "greatest({citext}, {word})"),
    "word": ("({text})::word",),
    "date": ("({date} + {int4})",),
    "ltree": ("({ltree} || {ltree})", "least({ltree}, 'a.a')"),
    "hstore": ("hstore('a', {text})",),
    "_int4": ("sort({_int4})", "({_int4} | {_int4})"),
    "pair": ("ROW({int4}, {text})::pair",),
}
_TESTS: Final = (
    *("{_int4} @> {_int4}", "{ltree} <@ {ltree}", "{ltree} ~ 'a.*'", "{hstore} ? 'a'"),
    *("{citext} ~ 'M'", "{text} COLLATE bytes < {text}", "{text} COLLATE \"POSIX\" < 'b'"),
    *("to_tsvector('plain', {text}) @@ 'a'", "span(1, 3) @> {int4}", "{citext} = ANY ('{{M,z}}')"),
)


def _function(name: str, result: str, body: str) -> str:
    return f"CREATE FUNCTION {name} RETURNS {result} IMMUTABLE STRICT LANGUAGE sql RETURN {body}"


def _operator(name: str, left: str, right: str, body: str, result: str = "bool") -> str:
    function = f'lib."{name}"'
    return (
        f"{_function(f'{function}({left}, {right})', result, body)};"
        f" CREATE OPERATOR {name} (LEFTARG = {left}, RIGHTARG = {right}, FUNCTION = {function})"
    )


SETUP: Final = (
    f"CREATE SCHEMA ext; CREATE SCHEMA lib; CREATE SCHEMA rival; SET search_path = {PATH}",
    "GRANT USAGE ON SCHEMA ext, lib TO PUBLIC",
    *(f"CREATE EXTENSION {name} SCHEMA ext" for name in ("citext", "ltree", "hstore", "intarray")),
    "CREATE DOMAIN lib.word AS citext",
    "CREATE TYPE lib.mood AS ENUM ('sad', 'ok', 'glad')",
    "CREATE TYPE lib.pair AS (n int, s text)",
    "CREATE TYPE lib.span AS RANGE (subtype = int4)",
    'CREATE COLLATION lib.bytes FROM "C"',
    "CREATE TEXT SEARCH CONFIGURATION lib.plain (COPY = simple)",
    _function("lib.twice(x numeric)", "numeric", "x * 2"),
    _function("lib.weight(text)", "int", "ascii($1) % 3"),
    _function("lib.level(mood)", "int", "CASE WHEN $1 = 'sad' THEN 2 ELSE 1 END"),
    "CREATE CAST (mood AS int) WITH FUNCTION level AS IMPLICIT",
    *(
        _operator(f"lib.{o}", "mood", "mood", f"level($1) {o} level($2)")
        for o in ("=", "<>", *_ORDERS)
    ),
    *(_operator(f"lib.{o}", "pair", "pair", f"($1).s {o} ($2).s") for o in ("=", "<>")),
    *(
        _operator(f"lib.{o}", "json", "json", f"json_typeof($1) {o} json_typeof($2)")
        for o in ("=", "<>")
    ),
    _operator("lib.###", "numeric", "numeric", "$1 - $2", "numeric"),
)
RIVALS: Final = (
    _function("lib.twice(x int)", "numeric", "7"),
    _function("lib.weight(citext)", "int", "7"),
    _function("public.lower(varchar)", "text", "'rival'"),
    _function("rival.abs(int)", "int", "7"),
    _function("rival.length(text)", "int", "7"),
    _function("rival.like_escape(text, text)", "text", "'rival'"),
    _operator("lib.###", "int", "int", "7", "numeric"),
    _operator("rival.+", "int", "int", "7", "int"),
    *(
        _operator(f"{schema}.{name}", kind, kind, "false")
        for schema, kind in (("rival", "int"), ("rival", "text"), ("public", "varchar"))
        for name in ("=", "<", ">=", "~~")
    ),
    "CREATE DOMAIN rival.date AS int",
    "CREATE COLLATION rival.\"POSIX\" (provider = icu, locale = 'en')",
    "DROP CAST (mood AS int)",
)
"""These come after the definitions, which must not change their meaning."""


class Expressions:
    """Makes one condition. With ``row``, the prefix of columns, it reads a row of ``samples``."""

    def __init__(
        self, chance: random.Random, row: str | None, *, has_queries: bool, constants: float
    ) -> None:
        self._chance = chance
        self._row = row
        self._has_queries = has_queries
        self._constants = constants
        self._depth = 0

    def _pick(self, *choices: str) -> str:
        return self._chance.choice(choices)

    def _type(self) -> str:
        return self._pick(*VALUES, "citext", "citext", "int4", "text")

    def _kin(self, kind: str) -> str:
        return self._pick(kind, self._pick(*next((k for k in _KIN if kind in k), (kind,))))

    def __getitem__(self, kind: str) -> str:
        """Return a value of a type."""
        if self._chance.random() < 0.7 + self._depth * 0.15:
            if self._row is not None and self._chance.random() >= self._constants:
                return f"{self._row}{kind}_{self._pick('1', '2')}"
            return f"'{self._pick(*VALUES[kind])}'::{kind}"
        self._depth += 1
        match self._chance.randrange(8 if kind in _FORMS else 4):
            case 0:
                text = f"NULLIF({self[kind]}, {self[kind]})"
            case 1:
                text = f"COALESCE({self[kind]}, {self[kind]})"
            case 2:
                by = self._type()
                whens = " ".join(f"WHEN {self._other(by)} THEN {self[kind]}" for _ in range(2))
                text = f"(CASE {self[by]} {whens} END)"
            case 3:
                text = f"(CASE WHEN {self.condition()} THEN {self[kind]} ELSE {self[kind]} END)"
            case _:
                text = self._pick(*_FORMS[kind]).format_map(self)
        self._depth -= 1
        return text

    def _other(self, kind: str) -> str:
        """Return what a value of a type is compared with."""
        if kind != "pair" and self._chance.random() < 0.4:
            return f"'{self._pick(*VALUES[kind])}'"
        return self[self._kin(kind)]

    def _operator(self, *kinds: str) -> str:
        has_order = {"hstore", "json", "pair"}.isdisjoint(kinds)
        return self._pick("=", "=", "<>", *_ORDERS * has_order)

    def condition(self) -> str:
        """Return a boolean expression."""
        kind, no = self._type(), self._pick("", "NOT ")
        match self._chance.randrange(13 if self._has_queries else 10):
            case 0:
                text = f"{self[kind]} {self._operator(kind)} {self._other(kind)}"
            case 1:
                kind = self._pick(*_STRINGS, "int4", "ltree", "mood", "date")
                limits = (
                    f"{self._pick('', 'SYMMETRIC ')}{self._other(kind)} AND {self._other(kind)}"
                )
                text = f"{self[kind]} {no}BETWEEN {limits}"
            case 2:
                items = ", ".join(self._other(kind) for _ in range(self._chance.randint(1, 3)))
                text = f"{self[kind]} {no}IN ({items})"
            case 3:
                text = f"{self[kind]} IS {no}DISTINCT FROM {self._other(kind)}"
            case 4:
                kind, word = self._pick(*_STRINGS), self._pick("LIKE", "ILIKE", "SIMILAR TO")
                text = f"{self[kind]} {no}{word} {self._other(kind)}" + self._pick(
                    "", " ESCAPE '!'"
                )
            case 5:
                kind = "citext" if kind == "_int4" else kind
                array = f"{self._pick('ANY', 'ALL')} (ARRAY[{self[kind]}, {self[kind]}])"
                text = f"{self[kind]} {self._operator(kind)} {array}"
            case 6 | 7:
                text = self._rows(no)
            case 8:
                text = self._pick(*_TESTS).format_map(self)
            case 9:
                text = f"{no}{self.condition()} {self._pick('AND', 'OR')} {self.condition()}"
            case 10 | 11:
                text = self._subquery(no)
            case _:
                text = self._join(kind)
        return f"({text})"

    def _row_types(self, size: int) -> list[str]:
        """PostgreSQL compares longer rows only by the operators of B-tree classes."""
        kinds = [self._type() for _ in range(size)]
        return ["citext" if size > 1 and each in _OWN_EQUALITY else each for each in kinds]

    def _rows(self, no: str) -> str:
        kinds = self._row_types(self._chance.randint(2, 3))
        left = ", ".join(self[each] for each in kinds)
        one, two = (", ".join(map(self._other, kinds)) for _ in range(2))
        forms = [f"{self._operator(*kinds)} ({one})"] * 3
        forms += f"{no}IN (({one}), ({two}))", f"IS {no}DISTINCT FROM ({one})"
        if "hstore" not in kinds:
            forms.append(f"{no}BETWEEN ({one}) AND ({two})")
        return f"({left}) {self._pick(*forms)}"

    def _subquery(self, no: str) -> str:
        kinds = self._row_types(self._chance.randint(1, 2))
        left, name = ", ".join(self[each] for each in kinds), self._operator(*kinds)
        query = f"SELECT {', '.join(f's.{self._kin(each)}_1' for each in kinds)} FROM samples s"
        how = self._pick(f"{no}IN", f"{no}IN", f"{name} ANY", f"{name} ALL", name)
        return f"({left}) {how} ({query} WHERE s.id < {1 if how == name else 3})"

    def _join(self, kind: str) -> str:
        a, b, c = (
            f"(SELECT id AS {name}, {self._kin(kind)}_1 AS k FROM samples WHERE id % 3 = {n}) {name}"
            for n, name in enumerate("abc")
        )
        how = self._pick("", "LEFT", "RIGHT", *["FULL"] * (kind not in _OWN_EQUALITY))
        join = self._pick(f"{a} {how} JOIN {b} USING (k)", f"{a} NATURAL {how} JOIN {b}")
        join = self._pick(join, f"({join}) j") + self._pick("", f" LEFT JOIN {c} USING (k)")
        return f"(SELECT count(a + b) + count(k) FROM {join} WHERE k = {self[kind]}) % 3 = 1"
