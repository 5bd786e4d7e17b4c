"""Runs Django's queries, and prints their statements."""

import json

from django.db import connection, transaction
from django.db.models import QuerySet
from django.test.utils import CaptureQueriesContext

from bench.cliffs.orms.with_django import nested, plain, writing

for topic in (*plain.TOPICS, *nested.TOPICS, *writing.TOPICS):
    with transaction.atomic(), CaptureQueriesContext(connection) as captured:
        for query in topic():
            if isinstance(query, QuerySet):
                list(query)
        transaction.set_rollback(True)
    for sent in captured:
        print(json.dumps([topic.__name__, sent["sql"]]))
