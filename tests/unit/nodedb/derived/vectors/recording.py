"""pgvector's answers to ``statements.sql``, which has one statement in each line.

To record them again, from an empty database of a PostgreSQL with pgvector 0.8:
``python -m tests.unit.nodedb.derived.vectors.recording 'host=127.0.0.1 port=5433 user=postgres'``
"""

import json
import sys
from pathlib import Path
from typing import Any

import psycopg

STATEMENTS = Path(__file__).with_name("statements.sql").read_text().splitlines()
RECORDED = Path(__file__).with_name("pgvector.jsonl")


def answer(connection: psycopg.Connection[Any], statement: str) -> Any:
    """Return rows as their texts, the tag, or the error."""
    try:
        result = connection.execute(statement.encode()).pgresult
    except psycopg.Error as error:
        said = error.diag
        return {"error": [said.sqlstate, (said.message_primary or "")[:200], said.message_detail]}
    if not result.nfields:
        return result.command_status.decode()
    values = [
        [result.get_value(r, c) for c in range(result.nfields)] for r in range(result.ntuples)
    ]
    return [[None if value is None else value.decode() for value in row] for row in values]


def answers(connection: psycopg.Connection[Any]) -> list[Any]:
    connection.execute("CREATE EXTENSION vector")
    return [answer(connection, statement) for statement in STATEMENTS]


if __name__ == "__main__":
    with psycopg.connect(sys.argv[1], autocommit=True) as oracle:
        RECORDED.write_text("".join(json.dumps(each) + "\n" for each in answers(oracle)))
