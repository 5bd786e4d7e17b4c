"""Judges one statement by its answers and by the rows that both servers have read for it."""

from dataclasses import dataclass
from typing import Final

from bench.cliffs.clients import TIMED_OUT
from bench.cliffs.statements import Statement
from tests.fuzz.plans import Reading

ROWS_FREE: Final = 500
TIMES_MAX: Final = 10


@dataclass(frozen=True)
class Comparison:
    """What nodedb and PostgreSQL have made of a statement."""

    statement: Statement
    node: Reading
    postgres: Reading

    @property
    def has_timed_out(self) -> bool:
        """Whether nodedb was stopped. That is a cliff, and not a wrong answer."""
        return self.node.answer == TIMED_OUT

    @property
    def is_wrong(self) -> bool:
        """Whether nodedb has given other rows, or an error."""
        return self.node.answer != self.postgres.answer and not self.has_timed_out

    @property
    def is_cliff(self) -> bool:
        """Whether nodedb has read far more rows than PostgreSQL."""
        allowed = max(ROWS_FREE, TIMES_MAX * self.postgres.rows_read)
        return self.has_timed_out or self.node.rows_read > allowed

    @property
    def is_open_case(self) -> bool:
        """Whether it is a known case, as it is written, that still reads too many rows."""
        is_known = self.statement.source == "known" and not self.statement.disguise
        return is_known and (self.has_timed_out or self.node.rows_read >= ROWS_FREE)

    def __str__(self) -> str:
        read = "timed out" if self.has_timed_out else f"{self.node.rows_read:,} rows"
        return f"{self.statement.title}: {read} against {self.postgres.rows_read:,}"
