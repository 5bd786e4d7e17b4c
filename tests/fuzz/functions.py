"""Functions, operators, aggregates and casts at the edges of their domain, beside PostgreSQL.

What can be called is read from pg_proc and pg_operator: whatever both servers have. Each case is
one call with edge values (``edge_value_table``); result type, rows, SQLSTATE and message must be
the same. A case is made from (seed, number) alone. By hand:

    python -m tests.fuzz.functions --count 100000 [--seed 7] [--only NAME]

``functions_known`` lists the differences that are expected. Any other one fails the run.
"""

import argparse
import re
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field
from pathlib import Path
from random import Random
from typing import Final

import psycopg
from psycopg import pq

from tests.fuzz.edge_value_table import RANGES, STAND_INS, VALUES, has_values, literal
from tests.fuzz.functions_known import KNOWN, Known
from tests.fuzz.sql_servers import newer_server, postgres_server, why_no_postgres
from tests.fuzz.wire_run import Limits, case_random
from tests.lib.node_process import running

SETTINGS: Final = (
    "set client_min_messages = error",
    "set statement_timeout = '5s'",
    "set timezone = 'America/New_York'",
    "set datestyle = 'ISO, MDY'",
)
_CATALOG_FUNCTIONS: Final = """\
select p.oid::int8, p.proname::text, p.prokind::text, p.provariadic::int8, p.pronargdefaults::int4,
       p.proretset, array(select t.typname::text from unnest(p.proargtypes) with ordinality x(id, n)
                          join pg_type t on t.oid = x.id order by n)
from pg_proc p join pg_type r on r.oid = p.prorettype
where p.pronamespace = 11 and p.provolatile in ('i', 's') and p.prokind in ('f', 'a')
  and r.typname not in ('internal', 'cstring', 'trigger', 'event_trigger', 'void')
  and p.oid < 16384
"""
_CATALOG_OPERATORS: Final = """\
select o.oid::int8, o.oprname::text, l.typname::text, r.typname::text
from pg_operator o left join pg_type l on l.oid = o.oprleft join pg_type r on r.oid = o.oprright
where o.oprnamespace = 11 and o.oid < 16384
"""
# What a server says of itself, of its files, of its clock and of other sessions is its own.
_OWN_ANSWERS: Final = re.compile(
    r"pg_(stat|ls|read|get|show|available|control|current|last|wal|is_|config|backup|hba|ident|file"
    r"|lock|blocking|safe|isolation|listening|my_temp|notification|postmaster|conf|cursor|prepared"
    r"|timezone|tablespace|relation|table_size|indexes|total|database|sequence|export|xact|visible"
    r"|snapshot|describe|identify|options|event|extension|partition|replication|collation_actual"
    r"|column_compression|column_size|input_error|encoding_max|import|logical|jit|basetype|filenode"
    r"|trigger_depth|backend_pid|client|nextoid|settings|ddl|mcv|ndistinct|dependencies)"
    r"|^(now|current_|session_user|user|version|inet_(client|server)|txid_|statement_timestamp"
    r"|transaction_timestamp|row_security|amvalidate|obj_description|shobj|col_description"
    r"|database_to_xml|schema_to_xml|table_to_xml|query_to_xml|cursor_to_xml"
    r"|getdatabaseencoding|currtid|age$|acl|makeaclitem|mxid_age|contjoinsel"
    r"|suppress_|ts_|gin_|gist_"
    r"|spg_|brin|hash(in|out)|bthandler|uuid_generate)|(sel|_ops|_sortsupport|_support|recv|send)$"
    # How a hash comes about is nobody's business but the index's.
    r"|^(hash|jsonb_hash|timestamp_hash|time_hash|timetz_hash|interval_hash|uuid_hash|pg_lsn_hash)"
)
# They return what memcmp, strcoll or a subtraction gives, of which only the sign has a meaning.
_OF_A_SIGN: Final = re.compile(
    r"(bit|varbit|bpchar|bytea|uuid_|network_|btoidvector|bt(name|text){1,2}"
    r"|bt(text|bpchar)_pattern_)cmp"
)
_FLOAT: Final = re.compile(rb"-?\d+(?:\.\d+)?(?:e[+-]?\d+)?")
_FLOAT_OIDS: Final = frozenset((700, 701, 1021, 1022))
_CAST_TYPES: Final = (*VALUES, *RANGES, "_int4", "_text", "_numeric", "_date", "_oid", "_int2")
_SET_ROWS_MAX: Final = 50

Outcome = tuple[str, object, object]


@dataclass(frozen=True)
class Call:
    """Something to call: an operator if ``operator``, else a function or an aggregate."""

    name: str
    arguments: tuple[str, ...]
    kind: str = "f"
    is_variadic: bool = False
    defaults: int = 0
    returns_set: bool = False
    is_at_node: bool = True

    @property
    def signature(self) -> str:
        """Name it in reports."""
        return f"{self.name}({', '.join(self.arguments)})"


class Side:
    """One of the two servers: runs one statement at a time and keeps no state between them."""

    def __init__(self, dsn: str) -> None:
        self._dsn = dsn
        self._connection = psycopg.connect(dsn, autocommit=True)
        for setting in SETTINGS:
            self._connection.execute(setting)

    def rows(self, query: str) -> list[tuple[object, ...]]:
        """Return the rows of a catalog query."""
        return self._connection.execute(query.encode()).fetchall()

    def ask(self, text: str) -> Outcome:
        """Return ("ok", types, rows) or ("error", SQLSTATE, message)."""
        if self._connection.closed:
            self._connection = psycopg.connect(self._dsn, autocommit=True)
            for setting in SETTINGS:
                self._connection.execute(setting)
        result = self._connection.pgconn.exec_(text.encode())
        if result.status != pq.ExecStatus.TUPLES_OK:
            state = result.error_field(pq.DiagnosticField.SQLSTATE) or b"?"
            message = result.error_field(pq.DiagnosticField.MESSAGE_PRIMARY) or b""
            return "error", state.decode(), message.decode(errors="replace")
        types = tuple(result.ftype(column) for column in range(result.nfields))
        rows = tuple(
            tuple(_value(result, row, column) for column in range(result.nfields))
            for row in range(result.ntuples)
        )
        return "ok", types, rows

    def close(self) -> None:
        """Let go of the connection."""
        self._connection.close()


def _value(result: "pq.abc.PGresult", row: int, column: int) -> bytes | None:
    """Return a value; floats to 12 digits, for the two do not share a library of mathematics."""
    value = result.get_value(row, column)
    if value is None or result.ftype(column) not in _FLOAT_OIDS:
        return value
    digits = 6 if result.ftype(column) in (700, 1021) else 12
    return _FLOAT.sub(lambda match: f"{float(match[0]):.{digits}g}".encode(), value)


def calls_of(postgres: Side, node: Side) -> list[Call]:
    """Return what can be compared, in a fixed order.

    What the node lacks keeps its place, so that a new function changes no other case.
    """
    here = {row[0] for row in node.rows(_CATALOG_FUNCTIONS)}
    operators_here = {row[0] for row in node.rows(_CATALOG_OPERATORS)}
    found: list[Call] = []
    for oid, name, kind, variadic, defaults, returns_set, arguments in postgres.rows(
        _CATALOG_FUNCTIONS
    ):
        if not _OWN_ANSWERS.search(str(name)) and _is_known(arguments):
            traits = str(kind), variadic != 0, defaults, returns_set
            found.append(Call(str(name), tuple(arguments), *traits, is_at_node=oid in here))
    for oid, name, left, right in postgres.rows(_CATALOG_OPERATORS):
        arguments = [part for part in (left, right) if part is not None]
        if _is_known(arguments):
            is_here = oid in operators_here
            found.append(
                Call(str(name), tuple(map(str, arguments)), "operator", is_at_node=is_here)
            )
    return sorted(found, key=lambda call: (call.kind, call.signature))


def _is_known(arguments: Iterable[object]) -> bool:
    return all(_stand_in(Random(0), str(name), {}) is not None for name in arguments)


def _stand_in(rng: Random, type_name: str, chosen: dict[str, str]) -> str | None:
    """Return the type an argument is given, None where there are no values for it.

    ``chosen`` holds the element type of the call's polymorphic arguments.
    """
    if has_values(type_name):
        return type_name
    if type_name == "any":
        return rng.choice(STAND_INS["any"])
    if type_name in ("anyarray", "anycompatiblearray"):
        family = "anycompatible" if "compatible" in type_name else "anynonarray"
        element = chosen.setdefault(family[:5], rng.choice(STAND_INS[family]))
        return element if element.startswith("_") else f"_{element}"
    if type_name in ("anycompatiblerange", "anyrange", "anymultirange", "anycompatiblemultirange"):
        member = chosen.setdefault("range", rng.choice(STAND_INS["anyrange"]))
        return member.replace("range", "multirange") if "multi" in type_name else member
    if type_name in STAND_INS:
        if "range" in chosen:
            return {"int4range": "int4", "numrange": "numeric", "daterange": "date"}[
                chosen["range"]
            ]
        return chosen.setdefault(type_name[:5], rng.choice(STAND_INS[type_name]))
    return None


def statement_of(rng: Random, call: Call) -> str:
    """Return one call with edge values, constants or columns of a row."""
    # The range decides what an element beside it is.
    ordered = sorted(range(len(call.arguments)), key=lambda at: "range" not in call.arguments[at])
    chosen: dict[str, str] = {}
    types = [""] * len(call.arguments)
    for at in ordered:
        types[at] = _stand_in(rng, call.arguments[at], chosen) or ""
    if call.defaults and rng.random() < 0.4:
        types = types[: len(types) - rng.randint(1, call.defaults)]
    if call.kind == "a":
        return _aggregate(rng, call, types)
    values = [literal(rng, name) for name in types]
    limit = f" limit {_SET_ROWS_MAX}" if call.returns_set else ""
    if call.is_variadic and call.arguments[-1] != "any" and len(types) == len(call.arguments):
        values[-1] = "variadic " + values[-1]
    elif rng.random() < 0.4 and values:
        names = [f"c{at}" for at in range(len(values))]
        source = f" from (values ({', '.join(values)})) v({', '.join(names)})"
        return f"select {_written(call, names)}{source}{limit}"
    return f"select {_written(call, values)}{limit}"


def _written(call: Call, values: list[str]) -> str:
    if call.kind != "operator":
        text = f'pg_catalog."{call.name}"({", ".join(values)})'
        return f"sign({text})" if _OF_A_SIGN.fullmatch(call.name) else text
    if len(values) == 1:
        return f"{call.name} {values[0]}"
    return f"{values[0]} {call.name} {values[1]}"


def _aggregate(rng: Random, call: Call, types: list[str]) -> str:
    names = [f"c{at}" for at in range(len(types))]
    rows = [
        "(" + ", ".join([str(number), *(literal(rng, name) for name in types)]) + ")"
        for number in range(rng.randrange(1, 5))
    ]
    source = f"(values {', '.join(rows)}) v({', '.join(['n', *names])})"
    order = " order by n" if names else ""
    return f'select pg_catalog."{call.name}"({", ".join(names) or "*"}{order}) from {source}'


def cast_of(rng: Random) -> tuple[str, str]:
    """Return a cast between two types and its name."""
    source, target = rng.choice(_CAST_TYPES), rng.choice(_CAST_TYPES)
    shown = '"char"' if target == "char" else target
    value = literal(rng, source)
    if rng.random() < 0.3:
        return f"select c::{shown} from (values ({value})) v(c)", f"{source}::{target}"
    return f"select {value}::{shown}", f"{source}::{target}"


def difference(expected: Outcome, got: Outcome) -> str:
    """Name what differs, "" if nothing does."""
    if expected == got:
        return ""
    if got[0] == "error" and got[1] == "XX000" != expected[1]:
        return "internal error"
    if expected[0] != got[0]:
        return "refused" if got[0] == "error" else "accepted"
    if expected[0] == "error":
        return "another SQLSTATE" if expected[1] != got[1] else "another message"
    return "another type" if expected[1] != got[1] else "another value"


def cause_of(name: str, text: str, expected: Outcome, got: Outcome) -> Known | None:
    """Return the known cause of a difference. An internal error or another type has none."""
    if difference(expected, got) in ("internal error", "another type"):
        return None
    words = f"{name}: {text}", _in_words(expected), _in_words(got)
    return next((known for known in KNOWN if known.explains(*words)), None)


def _in_words(outcome: Outcome) -> str:
    status, head, body = outcome
    if status == "error":
        return f"{head} {body}"
    values = (b"NULL" if value is None else value for row in body for value in row)
    return "rows: " + b"|".join(values).decode(errors="backslashreplace")


def _may_18_overrule(expected: Outcome, got: Outcome) -> bool:
    """Tell whether 15 has an error, or the node refuses a value as 18 may have learnt to."""
    return expected[0] == "error" or (got[0] == "error" and str(got[1]).startswith("22"))


@dataclass
class Report:
    """What a run found: for every function and kind of difference its first statement."""

    done: int = 0
    accepted: int = 0
    known: Counter[Known] = field(default_factory=Counter)
    found: dict[tuple[str, str], str] = field(default_factory=dict)

    def text(self) -> str:
        """Return the findings to read."""
        head = (
            f"{self.done} calls, {self.accepted} accepted by PostgreSQL,"
            f" {self.known.total()} expected differences, {len(self.found)} unexplained"
        )
        known = (f"* {count} times: {each.reason}" for each, count in self.known.most_common())
        return "\n".join([head, *known, *(text for _, text in sorted(self.found.items()))])


def run_functions(
    node_dsn: str, postgres_dsn: str, seed: int, limits: Limits, only: str = "", newer_dsn: str = ""
) -> Report:
    """Compare calls; each is named by its seed and number."""
    newer = Side(newer_dsn) if newer_dsn else None
    postgres, node = Side(postgres_dsn), Side(node_dsn)
    report = Report()
    try:
        calls = [call for call in calls_of(postgres, node) if re.search(only, call.signature)]
        for number in limits.cases():
            rng = case_random(seed, number)
            if not calls or (not only and rng.random() < 0.25):
                text, name = cast_of(rng)
            else:
                call = rng.choice(calls)
                if not call.is_at_node:
                    continue
                text, name = statement_of(rng, call), call.signature
            expected = postgres.ask(text)
            got = node.ask(text)
            report.done += 1
            report.accepted += expected[0] == "ok"
            kind = difference(expected, got)
            if not kind or (newer and _may_18_overrule(expected, got) and got == newer.ask(text)):
                continue
            if known := cause_of(name, text, expected, got):
                report.known[known] += 1
            else:
                shown = f"{name}: {kind} (seed {seed}, case {number})\n    {text}"
                shown += f"\n    PostgreSQL {expected!r:.400}\n    node       {got!r:.400}"
                report.found.setdefault((name, kind), shown)
    finally:
        for side in filter(None, (postgres, node, newer)):
            side.close()
    return report


def main(arguments: list[str] | None = None) -> int:
    """Run against a node of our own; returns the exit status."""
    parser = argparse.ArgumentParser(prog="tests.fuzz.functions", description=__doc__)
    parser.add_argument("--seed", type=int, default=None, help="default: from the clock")
    parser.add_argument("--count", type=int, default=10_000)
    parser.add_argument("--from", type=int, default=0, dest="first", help="the first case")
    parser.add_argument("--seconds", type=float, default=1e9)
    parser.add_argument("--only", default="", help="a regular expression for signatures")
    parser.add_argument("--findings", type=Path, default=Path("build/fuzz-functions.txt"))
    parsed = parser.parse_args(arguments)
    if why := why_no_postgres():
        parser.error(why)
    seed = time.time_ns() % (1 << 32) if parsed.seed is None else parsed.seed
    print(f"seed {seed}", flush=True)
    limits = Limits(seconds=parsed.seconds, count=parsed.count, first=parsed.first)
    with (
        tempfile.TemporaryDirectory() as folder,
        running(Path(folder) / "store") as node,
        postgres_server() as postgres,
        newer_server() as newer,
    ):
        report = run_functions(node.dsn(), postgres, seed, limits, parsed.only, newer)
    parsed.findings.parent.mkdir(parents=True, exist_ok=True)
    parsed.findings.write_text(report.text() + "\n", encoding="utf-8")
    print(f"{report.text().splitlines()[0]}: {parsed.findings}")
    return 1 if report.found else 0


if __name__ == "__main__":
    sys.exit(main())
