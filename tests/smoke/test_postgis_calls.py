"""A call of each function of PostGIS answers as recorded by ``tests.fuzz.postgis --record``."""

import json

import psycopg
import pytest

from tests.lib.postgis import SAMPLE
from tests.lib.servers import standalone

pytest.importorskip("shapely")
pytest.importorskip("pyproj")

from tests.fuzz.postgis import ask
from tests.fuzz.postgis_compare import DIFFERENT, Answer, verdict_of


def test_calls_answer_as_recorded(tmp_path) -> None:
    calls = [json.loads(line) for line in SAMPLE.read_text().splitlines()]
    assert len(calls) > 400
    with standalone(tmp_path) as node, psycopg.connect(node.dsn(), autocommit=True) as client:
        client.execute("CREATE EXTENSION postgis")
        differing = [
            query
            for query, result, *answer in calls
            if verdict_of(query, result, ask(client, query), Answer(*answer)) == DIFFERENT
        ]
    assert not differing
