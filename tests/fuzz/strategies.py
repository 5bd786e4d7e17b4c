"""Rewrites and strategies beside PostgreSQL 15: ``python -m tests.fuzz.strategies --count 50000``.

The node runs each statement of ``strategy_worlds`` with every value of ``nodedb.strategies``. Each
time it must give PostgreSQL's rows or error, make the same calls, draw as often from a sequence,
write the same rows, and lock the same rows, which a second session probes.

The grammar means to leave nothing open. If calls, locks or an error differ, PostgreSQL is asked
again with other plans, and the statement counts as open if its own answer changes. Rows never do.
"""

import re
import sys
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import accumulate
from typing import Final

from tests.fuzz.joins import QUERIES_OF_A_WORLD, chosen_servers, chosen_worlds, world_parser
from tests.fuzz.reduce import reduce_text
from tests.fuzz.sql_case import Case, Simple
from tests.fuzz.sql_compare import difference
from tests.fuzz.sql_servers import must_run, session_of
from tests.fuzz.sql_session import Answer
from tests.fuzz.strategy_worlds import Statement, StrategyWorld, statement_of

MODES: Final = ("auto", "plain", "eager")
_ROWS_MAX: Final = 1500
_CALLS_MAX: Final = 400
"""A statement with more rows or calls is left out, for speed."""
# With Memoize, PostgreSQL would skip the calls and locks of a LATERAL query for a repeated key.
_POSTGRES_SETTINGS: Final = "set jit = off; set enable_memoize = off; set statement_timeout = '1s'"
_NODE_SECONDS: Final = 120
"""In ``eager``, a correlated sub-query may ask the columnar engine ten thousand times. In ``plain``,
it computes a recursive WITH anew for each outer row."""
_NODE_SETTINGS: Final = f"set statement_timeout = '{_NODE_SECONDS}s'"
_OTHER_METHODS: Final = tuple(
    "; ".join(f"set local enable_{method} = off" for method in methods.split())
    for methods in (
        "hashjoin mergejoin",
        "hashjoin mergejoin material hashagg",
        "nestloop mergejoin",
        "nestloop hashjoin",
        "seqscan sort",
        "indexscan indexonlyscan bitmapscan incremental_sort",
    )
)
_OTHER_PLANS: Final = (
    *_OTHER_METHODS,
    # A LATERAL query's own joins come first, as they do when the outer table is large.
    "set local join_collapse_limit = 1; set local enable_nestloop = off",
)
_LEFT_OUT: Final = ("canceling statement due to statement timeout", "FULL JOIN is only supported")
_CALLS: Final = "select site, count(*), sum(value), sum(value::int8 * value) from calls group by 1"
_EXTREME: Final = re.compile(r"\b(min|max)\(")
_PLAIN_EXTREMES: Final = (
    "create aggregate plain_min(int) (sfunc = int4smaller, stype = int)",
    "create aggregate plain_max(int) (sfunc = int4larger, stype = int)",
)
"""Without a sort operator, PostgreSQL always computes them as aggregates."""
_UNORDERED: Final = Case(())

Outcome = dict[str, Answer]
"""What a statement has answered and done, by topic."""


class _Server:
    """The session that runs statements, and another that holds and probes locks."""

    def __init__(self, dsn: str) -> None:
        self._session, self._other = session_of(dsn), session_of(dsn)
        self._session.answer_seconds += _NODE_SECONDS

    def close(self) -> None:
        self._session.close()
        self._other.close()

    def define(self, definitions: Sequence[str]) -> None:
        for text in definitions:
            must_run(self._session, text)
        must_run(self._other, "set search_path = strategies")

    def outcome(self, statement: Statement, setting: str = "") -> Outcome:
        """Run a statement under a setting, look at what it has done, and undo that."""
        text, tables = statement.text, statement.locked
        steps = {"begin": f"begin; {setting}", "rows": text}
        if statement.executions > 1:
            steps["rows again"] = text
        if "note" in text or "relay" in text:
            steps["calls"] = _CALLS
        if "nextval" in text:
            steps["begin"] += "; select setval('drawn', 1)"
            steps["draws"] = "select currval('drawn') - 1"
        if statement.written:
            steps["written rows"] = f"select * from {statement.written}"
        if tables:
            held = (f"select from {t} where id % 4 = 1 for update" for t in tables)
            must_run(self._other, "; ".join(("begin", *(held if statement.meets_locks else ()))))
        else:
            steps["end"] = "rollback"
        self._session.post(tuple(map(Simple, steps.values())))
        found = dict(zip(steps, self._session.answers(len(steps)), strict=True))
        began = found.pop("begin")
        assert not began.error, began
        if tables:
            for table in () if found["rows"].error else tables:
                found[f"locks of {table}"] = self._locked_rows(table)
            must_run(self._other, "rollback")
            must_run(self._session, "rollback")
        return {"rows": found["rows"]} if found["rows"].error else found

    def _locked_rows(self, table: str) -> Answer:
        free = f"array(select id from {table} for update skip locked)"
        return self._other.ask(
            f"select array(select id from {table} where id <> all ({free}) order by 1)"
        )


def _differs(expected: Outcome, got: Outcome) -> str:
    """Return the first topic in which two outcomes differ, or ""."""
    errors = [each["rows"].error.get("C", "none") for each in (expected, got)]
    if errors[0] != errors[1]:
        return "error {}, not {}".format(*errors)
    if errors[0] != "none":
        return ""
    topics = (t for t in expected if difference(_UNORDERED, [expected[t]], [got[t]]))
    return next(topics, "")


@dataclass(frozen=True)
class Finding:
    """How the node's outcome in one mode differs from PostgreSQL's."""

    mode: str
    topic: str
    expected: Outcome
    got: Outcome

    def __str__(self) -> str:
        topic = self.topic if self.topic in self.expected else "rows"
        one, other = self.expected[topic], self.got[topic]
        if len(one.rows) + len(other.rows) > 12 and not (one.error or other.error):
            only = Counter(one.rows) - Counter(other.rows), Counter(other.rows) - Counter(one.rows)
            one, other = (
                replace(answer, rows=sorted(rows.elements(), key=repr), tag=f"{answer.tag}, alone:")
                for answer, rows in zip((one, other), only, strict=True)
            )
        return f"-- PostgreSQL: {one}\n-- {self.mode}: {other}"


class _Comparison:
    """Both servers, in one world."""

    def __init__(self, node: _Server, postgres: _Server) -> None:
        self._node, self._postgres = node, postgres

    def judge(self, statement: Statement, modes: Sequence[str]) -> tuple[str, list[Finding]]:
        """Return how a statement has ended, and the modes in which it differs."""
        expected = self._postgres.outcome(statement)
        if end := _why_left_out(statement, expected):
            return end, []
        found = []
        for mode in modes:
            setting = "" if mode == "auto" else f"set local nodedb.strategies = {mode}"
            got = self._node.outcome(statement, setting)
            if _is_refused_rightly(statement, got):
                return "refused for ctid or xmin", found
            if (topic := _differs(expected, got)) and not self._is_as_written(statement, got):
                found.append(Finding(mode, topic, expected, got))
        if any("rows" not in each.topic for each in found) and self._is_open(statement, expected):
            return "open", [each for each in found if "rows" in each.topic]
        answer = expected["rows"]
        return answer.error.get("C") or ("no rows" if answer.tag.endswith(" 0") else "rows"), found

    def _is_as_written(self, statement: Statement, got: Outcome) -> bool:
        """Tell whether the node has done what PostgreSQL does under a plan that no setting forces.

        PostgreSQL merges nested LATERALs, and then picks the join order by cost. So the inner one
        runs either for the rows that the outer joins keep, or for all rows. It also decides by cost
        whether ``min`` and ``max`` become a query with LIMIT 1, which tests a constant argument for
        NULL, and so computes it, even if there is no row.
        """
        texts = {_fenced(statement.text), _EXTREME.sub(r"plain_\1(", statement.text)}
        return any(
            not _differs(self._postgres.outcome(replace(statement, text=text)), got)
            for text in texts - {statement.text}
        )

    def _is_open(self, statement: Statement, expected: Outcome) -> bool:
        """Tell whether PostgreSQL's outcome depends on its plan, or its planner raises the error."""
        explained = replace(statement, text=f"explain {statement.text}")
        if expected["rows"].error and self._postgres.outcome(explained)["rows"].error:
            return True
        return any(_differs(expected, self._postgres.outcome(statement, s)) for s in _OTHER_PLANS)

    def reduced(
        self, make: Callable[[frozenset[str]], Statement], finding: Finding
    ) -> Iterator[tuple[Statement, Finding]]:
        """Yield the smallest statement of the grammar that differs alike, then its fewest words.

        Fewer words may leave open what the grammar did not.
        """
        kind = finding.topic.split(" of ")[0]

        def shows(candidate: Statement) -> bool:
            nonlocal finding
            found = self.judge(candidate, (finding.mode,))[1]
            if is_alike := bool(found) and found[0].topic.split(" of ")[0] == kind:
                finding = found[0]
            return is_alike

        undone: frozenset[str] = frozenset()
        statement, tried = make(undone), set()
        while left := [each for each in statement.decisions if each not in tried]:
            tried.add(decision := min(left, key=lambda each: each.count("/")))
            smaller = make(undone | {decision})
            is_same = replace(smaller, decisions=statement.decisions) == statement
            if is_same or (len(smaller.text) <= len(statement.text) and shows(smaller)):
                statement, undone = smaller, undone | {decision}
        yield statement, finding
        text = reduce_text(statement.text, lambda text: shows(replace(statement, text=text)))
        yield replace(statement, text=text), finding


def _fenced(text: str) -> str:
    """Put OFFSET 0 on each LATERAL query that has another one inside."""
    before, keyword, rest = text.partition("lateral (")
    depths = accumulate((each == "(") - (each == ")") for each in rest)
    end = next((at for at, depth in enumerate(depths) if depth < 0), None)
    if end is None:
        return text
    query = rest[:end]
    if keyword in query:
        query = f"select * from ({_fenced(query)}) fenced offset 0"
    return f"{before}{keyword}{query}{_fenced(rest[end:])}"


def _why_left_out(statement: Statement, expected: Outcome) -> str:
    answer = expected["rows"]
    if answer.error.get("M", "").startswith(_LEFT_OUT):
        return "left out"
    if answer.error.get("C", "").startswith(("42", "0A")):
        return "invalid"
    if answer.error and statement.has_guards:
        return "open"  # PostgreSQL has computed something before its guard.
    calls = sum(int(row[1] or 0) for row in expected.get("calls", Answer()).rows)
    return "left out" if calls > _CALLS_MAX or len(answer.rows) > _ROWS_MAX else ""


def _is_refused_rightly(statement: Statement, got: Outcome) -> bool:
    error = got["rows"].error
    return error.get("C") == "0A000" and any(
        name in statement.text and name in error["M"] for name in ("ctid", "xmin")
    )


@dataclass
class StrategyReport:
    """How the statements ended, and the differences."""

    ends: Counter[str] = field(default_factory=Counter)
    found: list[str] = field(default_factory=list)


def run_strategies(
    dsns: tuple[str, str],
    seed: int,
    worlds: range,
    *,
    modes: Sequence[str] = MODES,
    numbers: Sequence[int] = range(QUERIES_OF_A_WORLD),
    reductions: int = 3,
) -> StrategyReport:
    """Compare a node and a PostgreSQL in some worlds, and print each difference at once."""
    report = StrategyReport()
    with closing(_Server(dsns[0])) as node, closing(_Server(dsns[1])) as postgres:
        comparison = _Comparison(node, postgres)
        for world in worlds:
            definitions = StrategyWorld(seed, world).definitions()
            node.define([*definitions, _NODE_SETTINGS])
            postgres.define([*definitions, *_PLAIN_EXTREMES, _POSTGRES_SETTINGS])
            for number in numbers:
                make = partial(statement_of, seed, f"{world}/{number}")
                end, found = comparison.judge(statement := make(), modes)
                report.ends[end] += 1
                if not found:
                    continue
                shown = [(statement, found[0])]
                if len(report.found) < reductions:
                    shown = list(comparison.reduced(make, found[0]))
                lines = [
                    f"--seed {seed} --from {world} --count 1 --only {number}",
                    f"-- {'; '.join(f'{each.mode}: {each.topic}' for each in found)}",
                    *(f"{each}\n{finding}" for each, finding in shown),
                ]
                report.found.append("\n".join(lines))
                print(report.found[-1], end="\n\n", flush=True)
    return report


def main(arguments: list[str] | None = None) -> int:
    """Compare a node of our own with a PostgreSQL; returns the exit status."""
    parser = world_parser("tests.fuzz.strategies", __doc__)
    parser.add_argument(
        "--modes", nargs="+", choices=MODES, help="default: all; of a release, auto"
    )
    parser.add_argument("--only", type=int, nargs="+", help="these statements of each world")
    parser.add_argument("--reduce", type=int, default=3, help="so many of the first differences")
    parsed = parser.parse_args(arguments)
    print(f"-- seed {parsed.seed}", flush=True)
    numbers = parsed.only or range(QUERIES_OF_A_WORLD)
    if parsed.print:
        print(*StrategyWorld(parsed.seed, parsed.first).definitions(), "", sep=";\n")
        print(*(statement_of(parsed.seed, f"{parsed.first}/{n}") for n in numbers), sep="\n")
        return 0
    modes = parsed.modes or (MODES[:1] if parsed.release else MODES)
    with chosen_servers(parsed) as dsns:
        report = run_strategies(
            *(dsns, parsed.seed, chosen_worlds(parsed)),
            modes=modes,
            numbers=numbers,
            reductions=parsed.reduce,
        )
    print(f"{report.ends.total()} statements, {len(report.found)} differences: {dict(report.ends)}")
    return 1 if report.found else 0


if __name__ == "__main__":
    sys.exit(main())
