"""Random predicates of partial indexes, and conditions that may or may not imply them.

Both are drawn over the same few subjects and values, so that near misses are common. A condition is
a *form* with holes. It runs with several sets of values, to catch a plan that is kept for the
wrong ones.
"""

from __future__ import annotations

import random
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Sequence

    import psycopg

ROWS = 90
FORMS_PER_PREDICATE = 10
VALUE_SETS = 2
COMPARISONS = ("=", "=", "<>", "<", "<=", ">", ">=")
_NUMBERS = ("-1", "0", "1", "2", "3", "5")
_WORDS = ("''", "'a'", "'ab'", "'B'", "'b'", "'c'")
_DAYS = ("'2024-01-01'", "'2024-01-02'", "'2024-03-01'", "'infinity'")
_TIMES = (*_DAYS, "'2024-01-01 12:00'")
_TRUTHS = ("true", "false")
COLUMNS = {
    "a": ("int", _NUMBERS),
    "b": ("bigint", _NUMBERS),
    "n": ("numeric", ("0", "1", "1.0", "1.5", "2", "'NaN'")),
    "f": ("float8", ("0", "'-0'", "0.1", "2", "'NaN'", "'Infinity'")),
    "s": ("text", _WORDS),
    "v": ("varchar(5)", _WORDS),
    "c": ("char(3)", (*_WORDS, "'a '")),
    "u": ('text COLLATE "en-x-icu"', _WORDS),
    "d": ("date", _DAYS),
    "ts": ("timestamp", _TIMES),
    "tz": ("timestamptz", _TIMES),
    "e": ("stage", ("'queued'", "'running'", "'done'")),
    "p": ("bool", _TRUTHS),
    "q": ("bool", _TRUTHS),
    "j": ("jsonb", ("""'{"x": "a"}'""", """'{"x": "b", "y": "a"}'""", "'{}'")),
}


class Hole(NamedTuple):
    """The place of a value, or of an array of them."""

    values: Sequence[str]
    is_array: bool = False


Form = list[str | Hole]


class Subject(NamedTuple):
    form: Form
    values: Sequence[str]
    peer: str = ""
    """A column that it can be compared with."""


_PEERS = {"a": "b", "b": "a", "s": "v", "v": "s", "d": "ts", "p": "q"}
_PLAIN = {name: Subject([name], v, _PEERS.get(name, "")) for name, (_, v) in COLUMNS.items()}
FAMILIES = (
    *([each] for each in _PLAIN.values()),
    *([_PLAIN[name]] for name in "aaspq"),
    [_PLAIN["a"], _PLAIN["b"]],
    [_PLAIN["a"], Subject(["(a + ", Hole(("1", "2")), ")"], _NUMBERS)],
    [_PLAIN["a"], Subject(["coalesce(a, ", Hole(("0", "1")), ")"], _NUMBERS)],
    [_PLAIN["s"], Subject(["lower(s)"], _WORDS)],
    [_PLAIN["u"], Subject(['(u COLLATE "C")'], _WORDS)],
    [Subject(["(j ->> ", Hole(("'x'", "'y'")), ")"], _WORDS)],
)


def definitions(rng: random.Random) -> list[str]:
    """Return the statements that make the table ``t``."""
    columns = ", ".join(f"{name} {kind}" for name, (kind, _) in COLUMNS.items())
    rows = (
        f"({k}, {', '.join(rng.choice((*values, 'NULL')) for _, values in COLUMNS.values())})"
        for k in range(ROWS)
    )
    return [
        "SET TimeZone = 'Asia/Tokyo'",
        "SET enable_seqscan = off",
        "SET jit = off",
        "CREATE TYPE stage AS ENUM ('queued', 'running', 'done')",
        f"CREATE TABLE t (k int, {columns})",
        f"INSERT INTO t VALUES {', '.join(rows)}",
    ]


def _atom(rng: random.Random, subject: Subject) -> Form:
    x, values, peer = subject
    hole, sign, maybe = Hole(values), f" {rng.choice(COMPARISONS)} ", rng.choice(("", "", " NOT"))
    forms: list[Form] = [
        *[[*x, sign, hole]] * 5,
        [hole, sign, *x],
        *[[*x, f" IS{rng.choice(('', ' NOT'))} NULL"]] * 2,
        *[[*x, f"{maybe} IN (", *[hole, ", "] * rng.randrange(4), hole, ")"]] * 2,
        [*x, sign, rng.choice(("ANY (", "ALL (")), Hole(values, is_array=True), ")"],
        [*x, f"{maybe} BETWEEN ", hole, " AND ", hole],
        [*x, f" IS{maybe} DISTINCT FROM ", hole],
    ]
    if peer:
        forms += [[*x, sign, peer], [peer, sign, *x]]
    if values is _WORDS:
        forms.append([*x, f"{maybe} LIKE ", Hole(("'a%'", "'%b'"))])
    if values is _TRUTHS:
        tested = [*x, f" IS{maybe} {rng.choice(('TRUE', 'FALSE', 'UNKNOWN'))}"]
        forms += [x, ["NOT ", *x], tested] * 5
    return rng.choice(forms)


def _form(rng: random.Random, subjects: list[Subject], depth: int, seen: list[Form]) -> Form:
    """Draw a form, which may repeat parts in ``seen``, and adds its own."""
    draw = rng.random()
    if seen and draw < 0.2:
        return rng.choice(seen)
    if not depth or draw < 0.45:
        form = _atom(rng, rng.choice(subjects))
    else:
        form = ["(", *_form(rng, subjects, depth - 1, seen), ")"]
        if draw < 0.53:
            form.insert(0, "NOT ")
        elif draw < 0.56:
            form.append(rng.choice((" IS TRUE", " IS NOT TRUE", " IS NOT FALSE")))
        else:
            word = rng.choice((" AND (", " OR ("))
            form += [word, *_form(rng, subjects, depth - 1, seen), ")"]
    seen.append(form)
    return form


def _literal(rng: random.Random, hole: Hole) -> str:
    if rng.random() < 0.03:
        return "NULL"
    if not hole.is_array:
        return rng.choice(hole.values)
    texts = (_text(_literal(rng, Hole(hole.values))) for _ in range(rng.randrange(4)))
    elements = ("NULL" if t is None else '"' + t.replace('"', '\\"') + '"' for t in texts)
    return "'{" + ",".join(elements) + "}'"


def _text(literal: str) -> str | None:
    return None if literal == "NULL" else literal.strip("'")


def _filled(
    rng: random.Random, form: Form, *, has_parameters: bool
) -> tuple[str, list[str | None]]:
    if not has_parameters:
        return "".join(p if isinstance(p, str) else _literal(rng, p) for p in form), []
    values = [_text(_literal(rng, part)) for part in form if isinstance(part, Hole)]
    return "".join(part if isinstance(part, str) else "%s" for part in form), values


@dataclass
class Report:
    """Answers are compared for all sets of values, the use of the index for each form's last."""

    pairs: int = 0
    used: int = 0
    used_by_reference: int = 0
    wrong: list[str] = field(default_factory=list)
    missed: list[str] = field(default_factory=list)

    @property
    def is_good(self) -> bool:
        """One use in a hundred may be missed, rounded up because a short run has fewer uses."""
        return not self.wrong and len(self.missed) <= -(-self.used_by_reference // 100)


def index_scans(node: psycopg.Connection, index: str) -> int:
    """Return how often an index was read. Unlike EXPLAIN, that counts what cached plans do."""
    (count,) = node.execute("SELECT pg_stat_get_numscans(%s::regclass)", [index]).fetchone()
    return count


def compare(
    node: psycopg.Connection,
    reference: psycopg.Connection,
    seed: int,
    count: int,
    *,
    has_index: bool,
) -> Report:
    """Run pairs in two empty schemas; ``has_index`` tells whether the reference gets the index."""
    rng, report = random.Random(seed), Report()
    for statement in definitions(rng):
        node.execute(statement)
        reference.execute(statement)
    while report.pairs < count:
        subjects = [
            each for family in rng.sample(FAMILIES, rng.choice((1, 1, 2))) for each in family
        ]
        parts: list[Form] = []
        form = _form(rng, subjects, rng.randrange(3), parts)
        predicate, _ = _filled(rng, form, has_parameters=False)
        for each in (node, reference) if has_index else (node,):
            each.execute(f"DROP INDEX IF EXISTS part; CREATE INDEX part ON t (k) WHERE {predicate}")
        for _ in range(FORMS_PER_PREDICATE):
            start = f"SELECT {rng.choice(('k', 'k, a', 'count(*)'))} FROM t WHERE "
            form = [start, *_form(rng, subjects, rng.randrange(3), list(parts))]
            has_parameters = rng.random() < 0.5
            for _ in range(VALUE_SETS):
                text, values = _filled(rng, form, has_parameters=has_parameters)
                case, before = f"{predicate}  <=  {text} {values}", index_scans(node, "part")
                rows = node.execute(text, values or None, prepare=has_parameters)
                if sorted(rows) != sorted(reference.execute(text, values or None, prepare=False)):
                    report.wrong.append(case)
                    print("wrong:", case, flush=True)
            is_used = index_scans(node, "part") > before
            report.pairs += 1
            report.used += is_used
            if has_index and _reads_index(reference, text, values):
                report.used_by_reference += 1
                if not is_used:
                    report.missed.append(case)
                    print("missed:", case, flush=True)
    return report


def _reads_index(reference: psycopg.Connection, text: str, values: list[str | None]) -> bool:
    plan = reference.execute(f"EXPLAIN {text}", values or None, prepare=False)
    return any(" part " in line for (line,) in plan)
