"""The rows of JSON_TABLE.

Each item of a path is joined with the rows of its nested paths as by an outer join, and the rows
of sibling paths follow each other.

Source: PostgreSQL docs, "JSON_TABLE".
"""

from collections.abc import Iterator
from dataclasses import dataclass

from sql.errors import StatementTooComplex
from sql.functions.context import ExecutionContext
from sql.functions.jsonpath.evaluation import SILENCED
from sql.functions.jsonpath.functions import as_json
from sql.functions.sql_json.queries import Invocation, PathQuery, Variables, settled
from sql.types.base import Datum, Row
from sql.types.json.text import JsonTree, jsonb_tree
from sql.types.jsonpath.node import JsonPath


@dataclass(frozen=True, slots=True)
class RowPattern:
    """A path with its columns, of which None is FOR ORDINALITY."""

    path: JsonPath
    columns: tuple[tuple[JsonPath, PathQuery] | None, ...]
    nested: "tuple[RowPattern, ...]"
    width: int
    """The number of columns, nested ones included."""
    raises: bool
    """Whether the table has ERROR ON ERROR. If not, a path that fails has no rows."""

    def call(self, variables: Variables, context: ExecutionContext, *args: Datum) -> Iterator[Row]:
        """Compute the table."""
        if args[0] is not None:
            yield from self.rows(Invocation(variables, context, args), jsonb_tree(args[0]))

    async def call_waiting(
        self, variables: Variables, context: ExecutionContext, *args: Datum
    ) -> list[Row]:
        """Compute the table if it has a volatile DEFAULT."""
        rows = self.call(variables, context, *args)
        return [tuple([await settled(value) for value in row]) for row in rows]

    def rows(self, call: Invocation, document: JsonTree) -> Iterator[Row]:
        """Yield the rows for a document, or for an item of the enclosing path."""
        for number, item in enumerate(self._items(call, document), 1):
            own = [number if c is None else c[1].answer(call, c[0], item) for c in self.columns]
            has_nested_rows = False
            for pattern in self.nested:
                behind = (None,) * (self.width - len(own) - pattern.width)
                for row in pattern.rows(call, item):
                    has_nested_rows = True
                    yield (*own, *row, *behind)
                own += [None] * pattern.width
            if not has_nested_rows:
                yield tuple(own)

    def _items(self, call: Invocation, document: JsonTree) -> list[JsonTree]:
        try:
            return [as_json(item) for item in call.evaluation(self.path, document).items()]
        except SILENCED:
            if self.raises:
                raise
            return []
        except RecursionError:
            raise StatementTooComplex("stack depth limit exceeded") from None
