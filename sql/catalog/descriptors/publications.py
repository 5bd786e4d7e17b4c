"""Publications, and their members: each an object of its own, which goes with its table or schema.

Source: PostgreSQL docs, "pg_publication", "pg_publication_rel", "pg_publication_namespace".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, ClassVar, Final

from sql.ast.query import Expression  # noqa: TC001  msgspec reads the annotation
from sql.catalog.base import WHOLE, DatabaseObject, Descriptor, Need

if TYPE_CHECKING:
    from collections.abc import Iterator

ACTIONS: Final = ("insert", "update", "delete", "truncate")


class Publication(DatabaseObject, frozen=True, kw_only=True):
    """A set of tables whose changes subscribers ask for by its name."""

    NAMES: ClassVar[str] = "publication"

    all_tables: bool = False
    actions: tuple[str, ...] = ACTIONS
    via_root: bool = False
    """Whether changes of partitions go out as those of the partitioned table."""
    sends_generated: bool = False
    """Whether stored generated columns go out where a table has no column list."""


class PublicationMember(Descriptor, frozen=True, kw_only=True):
    """Abstract base: a table or schema, ``member_id``, is in a publication. It has no name."""

    database_id: int
    publication_id: int
    member_id: int

    @property
    def parent_id(self) -> int:
        """Its database."""
        return self.database_id

    @property
    def signature(self) -> tuple[int, ...]:
        """Its publication, and its table or schema."""
        return self.publication_id, self.member_id


class PublishedSchema(PublicationMember, frozen=True, kw_only=True):
    """All tables of a schema, those to come too."""

    NAMES: ClassVar[str] = "publication namespace"

    def needs(self) -> Iterator[Need]:
        """Yield its publication and its schema."""
        return (Need(on, automatic=True) for on in self.signature)


class PublishedTable(PublicationMember, frozen=True, kw_only=True):
    """A table: the ``columns`` at these positions (none: all), of rows that meet ``condition``."""

    NAMES: ClassVar[str] = "publication relation"

    columns: tuple[int, ...] = ()
    condition: Expression | None = None
    condition_columns: tuple[tuple[str, int], ...] = ()
    """The names in the condition with their positions, which outlast a renaming."""

    def needs(self) -> Iterator[Need]:
        """Yield its publication, its table, and the columns that it names."""
        yield Need(self.publication_id, automatic=True)
        yield Need(self.member_id, column=WHOLE, automatic=True)
        for position in (*self.columns, *(at for _, at in self.condition_columns)):
            yield Need(self.member_id, column=position)
