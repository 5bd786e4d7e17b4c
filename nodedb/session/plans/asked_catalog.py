"""Records the binder's catalog lookups, to tell whether a later catalog gives the same answers.

A query of system tables alone means the same then, and its plan is as good: they are the same in
every catalog. What refers to anything a user has made is planned anew when the catalog has changed.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from sql.catalog.descriptor import Descriptor
from sql.errors import SqlError

if TYPE_CHECKING:
    from sql.access.session_catalog import SessionCatalog

_GROWTH_MAX: Final = 2.0
"""By which the number of relations may differ from that with which a query was planned."""


class AskedCatalog:
    """A session's catalog that records the binder's lookups and their results."""

    def __init__(self, catalog: SessionCatalog) -> None:
        self._catalog = catalog
        self._facts: dict[str, Any] = {}
        self._answers: list[tuple[str, tuple[Any, ...], Any]] = []
        self._is_lasting = True

    def __getattr__(self, name: str) -> Any:
        """Return a fact or a method of the catalog."""
        found = getattr(self._catalog, name)
        if name in ("snapshot", "all_databases"):
            self._is_lasting = False  # Nobody can tell what is looked at there.
        elif not callable(found):
            self._facts[name] = found
        else:
            return self._noting(name, found)
        return found

    def _noting(self, name: str, method: Any) -> Any:
        def ask(*arguments: Any) -> Any:
            answer = method(*arguments)
            self._answers.append((name, arguments, answer))
            found = answer if isinstance(answer, tuple) else (answer,)
            self._is_lasting &= not any(isinstance(each, Descriptor) for each in found)
            return answer

        return ask

    def answers(self) -> Answers | None:
        """Return the answers, None if a user's object or anything unknown is among them."""
        if not self._is_lasting:
            return None
        return Answers(self._facts, self._answers, self._catalog.snapshot.relation_count)


class Answers:
    """What a catalog has answered."""

    __slots__ = ("_answers", "_facts", "_relation_count")

    def __init__(
        self,
        facts: dict[str, Any],
        answers: list[tuple[str, tuple[Any, ...], Any]],
        relation_count: int,
    ) -> None:
        self._facts = facts
        self._answers = answers
        self._relation_count = relation_count

    def are_those_of(self, catalog: SessionCatalog) -> bool:
        """Tell whether another catalog answers the same, and has about as many relations."""
        few, many = sorted((self._relation_count, catalog.snapshot.relation_count))
        if many > _GROWTH_MAX * few:
            return False
        try:
            return all(
                getattr(catalog, name) == fact for name, fact in self._facts.items()
            ) and all(
                getattr(catalog, name)(*arguments) == answer
                for name, arguments, answer in self._answers
            )
        except SqlError:
            return False
