"""Searches in documents beside PostgreSQL 15: text, trigrams, jsonb, arrays and trees.

Both servers get the same generated documents, whose words are as unevenly frequent as a language's.
Each index is built, measured and dropped in turn, so that no query has another to choose. Its
queries ask for a rare term, which one document in some thousands has, and a common one, which one
in ten or twenty has. The figures are the client's time and the servers' own CPU time per execution;
PostgreSQL's backend may not use others. "first" is the ratio of the first executions, which
plan the statement and find nothing kept of its tokens.

A line is marked where the answers differ, or where it takes over ``RATIO_MAX`` times PostgreSQL's
time. Only the former makes the exit code 1.

Usage: ``python -m bench.search [--rows 100000] [--name TEXT] [--seconds 0.5]``
"""

import argparse
import contextlib
import json
import random
import shutil
import statistics
import sys
import tempfile
import time
from collections.abc import Iterator
from itertools import accumulate
from pathlib import Path
from typing import Any, Final, NamedTuple

import psycopg

from bench.queries import Side, cpu_ns
from bench.servers import Server, nodedb, postgresql
from bench.side_by_side import ROOT

RATIO_MAX: Final = 3.0
RUNS_MIN: Final = 5
SEED: Final = 23
WORDS: Final = 30_000
TITLE_WORDS: Final = 3
BODY_WORDS: Final = 30
TAGS: Final = 5
CHUNK_ROWS: Final = 10_000
_LETTER_WEIGHTS: Final = {
    "e": 127, "t": 91, "a": 82, "o": 75, "i": 70, "n": 67, "s": 63, "h": 61, "r": 60, "d": 43,
    "l": 40, "c": 28, "u": 28, "m": 24, "w": 24, "f": 22, "g": 20, "y": 20, "p": 19, "b": 15,
    "v": 10, "k": 8, "j": 2, "x": 2, "q": 1, "z": 1,
}  # fmt: skip
"""Per thousand letters of English."""
TABLE: Final = """CREATE TABLE documents (
    id int PRIMARY KEY, title text, body text, tags int[], data jsonb, path text)"""


class Subject(NamedTuple):
    """An index and its queries, in which ``{word}``, ``{typo}`` and ``{number}`` are the term."""

    name: str
    index: str
    ranks: tuple[int, int]
    """Of the rare term and the common one among the words, the most frequent first."""
    queries: dict[str, str]
    extension: str = ""


_COUNT: Final = "SELECT count(*), sum(id) FROM documents WHERE "
_VECTOR: Final = "to_tsvector('english', body)"
SUBJECTS: Final = (
    Subject(
        "text",
        f"gin ({_VECTOR})",
        (8000, 30),
        {
            "word": _COUNT + _VECTOR + " @@ to_tsquery('english', '{word}')",
            "two words": _COUNT + _VECTOR + " @@ to_tsquery('english', '{word} & {frequent}')",
            "prefix": _COUNT + _VECTOR + " @@ to_tsquery('english', '{word:.4}:*')",
            "phrase": _COUNT + _VECTOR + " @@ phraseto_tsquery('english', '{frequent} {word}')",
            "best ten": "SELECT id FROM documents, to_tsquery('english', '{word}') q"
            f" WHERE {_VECTOR} @@ q ORDER BY ts_rank({_VECTOR}, q) DESC, id LIMIT 10",
        },
    ),
    Subject(
        "trigrams of titles",
        "gin (title gin_trgm_ops)",
        (1000, 4),
        {
            "LIKE": _COUNT + "title LIKE '%{word}%'",
            "ILIKE": _COUNT + "title ILIKE '{word}%'",
            "regex": _COUNT + "title ~ '{word} [a-m]'",
            "%": _COUNT + "title % '{typo}'",
            "<%": _COUNT + "'{typo}' <% title",
            "<<%": _COUNT + "'{typo}' <<% title",
        },
        "pg_trgm",
    ),
    Subject(
        "trigrams of bodies",
        "gin (body gin_trgm_ops)",
        (8000, 30),
        {"ILIKE": _COUNT + "body ILIKE '%{word}%'", "<%": _COUNT + "'{typo}' <% body"},
        "pg_trgm",
    ),
    Subject(
        "nearest titles",
        "gist (title gist_trgm_ops)",
        (1000, 4),
        {
            "<->": "SELECT title <-> '{typo} {frequent}' FROM documents ORDER BY 1 LIMIT 10",
            "<->>": "SELECT title <->> '{typo}' FROM documents ORDER BY 1 LIMIT 10",
        },
        "pg_trgm",
    ),
    Subject(
        "jsonb",
        "gin (data)",
        (500, 1),
        {
            "@>": _COUNT + """data @> '{{"author": {{"name": "{word}"}}}}'""",
            "?": _COUNT + "data ? '{word}'",
        },
    ),
    Subject(
        "jsonb paths",
        "gin (data jsonb_path_ops)",
        (500, 1),
        {"@>": _COUNT + """data @> '{{"author": {{"name": "{word}"}}, "draft": false}}'"""},
    ),
    Subject(
        "arrays",
        "gin (tags)",
        (2000, 6),
        {
            "@>": _COUNT + "tags @> '{{{number}}}'",
            "@> two": _COUNT + "tags @> '{{{number}, 2}}'",
            "&&": _COUNT + "tags && '{{{number}, 3000}}'",
        },
    ),
    Subject(
        "trees",
        "gist (text2ltree(path))",
        (500, 1),
        {
            "<@": _COUNT + "text2ltree(path) <@ '{word}'",
            "~": _COUNT + "text2ltree(path) ~ '*.{word}'",
        },
        "ltree",
    ),
)


class Run(NamedTuple):
    """What a statement took and gave."""

    ms: float
    cpu_ms: float
    rows: list[Any]
    first_ms: float


def vocabulary() -> list[str]:
    """Return the words, the most frequent first."""
    rng = random.Random(SEED)
    letters, weights = list(_LETTER_WEIGHTS), list(_LETTER_WEIGHTS.values())
    words: dict[str, None] = {}
    while len(words) < WORDS:
        words["".join(rng.choices(letters, weights, k=rng.randint(5, 9)))] = None
    return list(words)


def documents(words: list[str], count: int) -> Iterator[str]:
    """Yield the lines for COPY; a word's frequency is the inverse of its rank (Zipf's law)."""
    rng = random.Random(SEED)
    weights = list(accumulate(1 / (rank + 1) for rank in range(WORDS)))

    def drawn(length: int) -> list[str]:
        return rng.choices(words, cum_weights=weights, k=length)

    for number in range(count):
        title, body = " ".join(drawn(TITLE_WORDS)), " ".join(drawn(BODY_WORDS))
        tags = ",".join(map(str, rng.choices(range(WORDS), cum_weights=weights, k=TAGS)))
        name, key = drawn(2)
        data = {"author": {"name": name}, "draft": number % 5 == 0, key: number % 100}
        yield f"{number}\t{title}\t{body}\t{{{tags}}}\t{json.dumps(data)}\t{'.'.join(drawn(3))}\n"


def fill(side: Side, lines: list[str]) -> None:
    """Make the table."""
    side.connection.execute(TABLE)
    for start in range(0, len(lines), CHUNK_ROWS):
        with side.connection.cursor().copy("COPY documents FROM STDIN") as copy:
            copy.write("".join(lines[start : start + CHUNK_ROWS]))
    side.connection.execute("VACUUM ANALYZE documents")


def run_once(side: Side, statement: Any) -> Run:
    """Execute a statement."""
    before_ns, started = cpu_ns(side.process_id), time.perf_counter()
    cursor = side.connection.execute(statement, prepare=False)
    rows = cursor.fetchall() if cursor.description else []
    seconds = time.perf_counter() - started
    return Run(seconds * 1e3, (cpu_ns(side.process_id) - before_ns) / 1e6, rows, seconds * 1e3)


def measure(side: Side, query: str, seconds: float) -> Run:
    """Return the median time and the mean CPU time of a query; its first run stands apart."""
    first = run_once(side, query)
    runs: list[Run] = []
    until = time.perf_counter() + seconds
    while len(runs) < RUNS_MIN or time.perf_counter() < until:
        runs.append(run_once(side, query))
    return first._replace(
        ms=statistics.median(run.ms for run in runs),
        cpu_ms=statistics.mean(run.cpu_ms for run in runs),
    )


def show(name: str, ours: Run, theirs: Run, note: str) -> None:
    """Print a line of the table."""
    print(
        f"  {name:18} {ours.ms:10.2f} {theirs.ms:9.2f} {ours.ms / theirs.ms:6.1f}"
        f" {ours.cpu_ms:10.2f} {theirs.cpu_ms:9.2f}"
        f" {ours.cpu_ms / max(theirs.cpu_ms, 0.001):6.1f}"
        f" {ours.first_ms / theirs.first_ms:6.1f}  {note}",
        flush=True,
    )


def compare(sides: list[Side], subject: Subject, words: list[str], seconds: float) -> int:
    """Build a subject's index on both and run its queries; return how many answers differ."""
    print(subject.name)
    for side in sides if subject.extension else ():
        run_once(side, f"CREATE EXTENSION IF NOT EXISTS {subject.extension}")
    ours, theirs = (
        run_once(side, f"CREATE INDEX searched ON documents USING {subject.index}")
        for side in sides
    )
    our_mb, their_mb = (
        run_once(side, "SELECT pg_relation_size('searched')").rows[0][0] / 1e6 for side in sides
    )
    show("build", ours, theirs, f"{our_mb:.1f} MB, {their_mb:.1f} MB, {our_mb / their_mb:.1f}")
    for side in sides:
        run_once(side, "ANALYZE documents")
    differing = 0
    for name, template in subject.queries.items():
        for kind, rank in zip(("rare", "common"), subject.ranks, strict=True):
            word = words[rank]
            query = template.format(word=word, typo=word + "s", number=rank, frequent=words[2])
            ours, theirs = (measure(side, query, seconds) for side in sides)
            note = f"{theirs.rows[0][0] if query.startswith(_COUNT) else len(theirs.rows)} rows"
            if ours.rows != theirs.rows:
                differing += 1
                note += "  <- other rows"
            elif ours.ms > RATIO_MAX * theirs.ms:
                note += "  <- slow"
            show(f"{name}, {kind}", ours, theirs, note)
    for side in sides:
        run_once(side, "DROP INDEX searched")
    return differing


def _side(server: Server, connection: psycopg.Connection[Any]) -> Side:
    if server.name != "postgresql":
        return Side(connection, server.process_id)
    connection.execute("SET max_parallel_workers_per_gather = 0")
    return Side(connection, connection.info.backend_pid)


def main() -> int:
    """Run all subjects on both; 1 when an answer differs."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--rows", type=int, default=100_000, help="how many documents")
    parser.add_argument("--name", nargs="*", default=[""], help="only subjects that contain one")
    parser.add_argument("--seconds", type=float, default=0.5, help="for each query and server")
    parser.add_argument("--folder", type=Path, default=ROOT / "build", help="where the data lies")
    arguments = parser.parse_args()
    arguments.folder.mkdir(parents=True, exist_ok=True)
    words = vocabulary()
    lines = list(documents(words, arguments.rows))
    with contextlib.ExitStack() as stack:
        folder = Path(tempfile.mkdtemp(prefix="search-", dir=arguments.folder))
        stack.callback(shutil.rmtree, folder, ignore_errors=True)
        folder.chmod(0o755)
        servers = [
            stack.enter_context(nodedb(folder / "nodedb")),
            stack.enter_context(postgresql(folder / "postgresql")),
        ]
        sides = [_side(server, stack.enter_context(server.connect())) for server in servers]
        for side in sides:
            fill(side, lines)
        print(
            f"{arguments.rows:<10} documents {'nodedb ms':>10} {'PG ms':>9} {'ratio':>6}"
            f" {'CPU ms':>10} {'PG CPU':>9} {'ratio':>6} {'first':>6}"
        )
        differing = sum(
            compare(sides, subject, words, arguments.seconds)
            for subject in SUBJECTS
            if any(name in subject.name for name in arguments.name)
        )
    print(f"{differing} answers differ")
    return int(differing > 0)


if __name__ == "__main__":
    sys.exit(main())
