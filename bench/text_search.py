"""Text search beside PostgreSQL 15, by the servers' own CPU time.

Documents are 60 made-up words each, drawn by Zipf's law from 30,000 and from stop words.

Usage: ``python -m bench.text_search [--documents 100000]``
"""

import argparse
import random
import tempfile
from itertools import accumulate
from pathlib import Path
from typing import Final

from bench.queries import cpu_ns
from bench.servers import Server, nodedb, postgresql

SEED: Final = 1
WORDS: Final = 30_000
WORDS_PER_DOCUMENT: Final = 60
ROUNDS: Final = 3
_STOP_WORDS: Final = ["the", "of", "and", "a", "to", "in", "is", "it", "that", "with"]
_ENDINGS: Final = ("", "", "", "s", "ed", "ing")


def vocabulary(chance: random.Random) -> list[str]:
    """Return words, the most frequent first."""
    syllables = [first + second for first in "bdfgklmnprstv" for second in "aeiou"]
    stems = ("".join(chance.choices(syllables, k=3)) + "k" for _ in range(WORDS))
    return _STOP_WORDS + [stem + chance.choice(_ENDINGS) for stem in stems]


def documents(chance: random.Random, words: list[str], count: int) -> list[str]:
    """Return texts of four sentences."""
    weights = list(accumulate(1 / rank for rank in range(1, len(words) + 1)))

    def sentence() -> str:
        drawn = chance.choices(words, cum_weights=weights, k=WORDS_PER_DOCUMENT // 4)
        return " ".join(drawn).capitalize() + "."

    return [" ".join(sentence() for _ in range(4)) for _ in range(count)]


def searches(words: list[str]) -> dict[str, str]:
    """Return queries by their titles."""
    common, other, rare = words[30], words[60], words[3000]
    count = "SELECT count(*) FROM doc WHERE v @@ to_tsquery('english', '{}')".format
    best = (
        "SELECT id, {0} FROM doc, to_tsquery('english', '{1}') q WHERE v @@ q"
        " ORDER BY {2}(v, q) DESC, id LIMIT 10"
    ).format
    return {
        "a rare word": count(rare),
        "two common words": count(f"{common} & {other}"),
        "a phrase": count(f"{common} <-> {other}"),
        "a prefix": count(f"{rare[:4]}:*"),
        "best ten by ts_rank": best("0", f"{common} | {other}", "ts_rank"),
        "best ten by ts_rank_cd, with headlines": best(
            "ts_headline(body, q)", f"{common} & {other}", "ts_rank_cd"
        ),
    }


def measure(
    server: Server, texts: list[str], queries: dict[str, str]
) -> dict[str, tuple[float, object]]:
    """Return milliseconds and the answer, by title."""
    found: dict[str, tuple[float, object]] = {}
    with server.connect() as connection:
        is_postgresql = server.name == "postgresql"
        process_id = connection.info.backend_pid if is_postgresql else server.process_id
        connection.execute("SET max_parallel_workers_per_gather = 0")
        connection.execute("SET max_parallel_maintenance_workers = 0")
        connection.execute("CREATE TABLE raw (id int PRIMARY KEY, body text)")
        connection.execute("CREATE TABLE doc (id int PRIMARY KEY, body text, v tsvector)")
        with connection.cursor().copy("COPY raw FROM STDIN") as copy:
            for row in enumerate(texts):
                copy.write_row(row)

        def run(title: str, statement: str, rounds: int) -> None:
            times = []
            for _ in range(rounds):
                before = cpu_ns(process_id)
                cursor = connection.execute(statement)
                answer = cursor.description and cursor.fetchall()
                times.append((cpu_ns(process_id) - before) / 1e6)
                found[title] = min(times), answer

        run("to_tsvector of all", "SELECT sum(length(to_tsvector('english', body))) FROM raw", 1)
        connection.execute("INSERT INTO doc SELECT *, to_tsvector('english', body) FROM raw")
        connection.execute("VACUUM ANALYZE doc")
        for title, statement in queries.items():
            run(f"scan: {title}", statement, ROUNDS)
        run("building a GIN index", "CREATE INDEX words ON doc USING gin (v)", 1)
        connection.execute("ANALYZE doc")
        for title, statement in queries.items():
            run(f"index: {title}", statement, ROUNDS)
    return found


def main() -> None:
    """Print a table; the answers of both must be the same."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--documents", type=int, default=100_000)
    print(f"seed {SEED}")
    chance = random.Random(SEED)
    words = vocabulary(chance)
    texts = documents(chance, words, parser.parse_args().documents)
    results = []
    for start in (postgresql, nodedb):
        with tempfile.TemporaryDirectory() as folder:
            Path(folder).chmod(0o755)
            with start(Path(folder) / "server") as server:
                results.append(measure(server, texts, searches(words)))
    print("| | PostgreSQL, ms | nodedb, ms | ratio |\n| --- | --- | --- | --- |")
    for title, (theirs, expected) in results[0].items():
        ours, answer = results[1][title]
        assert answer == expected, (title, answer, expected)
        print(f"| {title} | {theirs:.1f} | {ours:.1f} | {ours / theirs:.1f} |")


if __name__ == "__main__":
    main()
