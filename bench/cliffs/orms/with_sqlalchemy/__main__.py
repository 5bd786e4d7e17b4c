"""Runs SQLAlchemy's queries, and prints their statements with the parameters written in."""

import json
from collections.abc import Callable, Iterator

from psycopg import ClientCursor
from sqlalchemy import Executable, create_engine, event
from sqlalchemy.orm import Session

from bench.cliffs.orms.with_sqlalchemy import derived, nested, plain, writing


def _record(topic: Callable[[], Iterator[Executable]]) -> None:
    engine = create_engine("postgresql+psycopg://", connect_args={"cursor_factory": ClientCursor})

    @event.listens_for(engine, "before_cursor_execute", named=True)
    def show(cursor: ClientCursor, statement: str, parameters: dict, **others: object) -> None:
        print(json.dumps([topic.__name__, cursor.mogrify(statement, parameters)]))

    for query in topic():
        with Session(engine) as session:
            result = session.execute(query, execution_options={"synchronize_session": False})
            if query.is_select:
                result.unique(id).all()  # This sends the queries of eager loaders.


for each in (*plain.TOPICS, *nested.TOPICS, *derived.TOPICS, *writing.TOPICS):
    _record(each)
