"""Commits of whole tables, which readers must see at once. ``miniatures`` makes them long ones."""

from tests.simulation.whole.workloads.copied_lists import (
    COPY,
    EXCLUSIVE,
    FILL,
    UPDATE,
    CopiedLists,
    Relation,
    Way,
)

_WAYS = (
    UPDATE,
    Way((*UPDATE.statements, "SAVEPOINT s", "DELETE FROM {name}", "ROLLBACK TO s")),
    Way((FILL + " ON CONFLICT (n) DO UPDATE SET v = excluded.v",), "EXCLUSIVE"),
    Way(("DELETE FROM {name}", FILL), "EXCLUSIVE"),
    Way(("DELETE FROM {name}", COPY), "EXCLUSIVE"),
    Way(("TRUNCATE {name}", COPY), EXCLUSIVE),
)


class LargeCommits(CopiedLists):
    name = "large-commits"
    tables = ("plain", "indexed")
    reading_share = 0.7
    relations = (Relation("plain", 120, _WAYS), Relation("indexed", 50, _WAYS))

    def definitions(self) -> list[str]:
        made = [text for table in self.relations for text in table.table_definitions()]
        return [*made, "CREATE UNIQUE INDEX ON indexed (length(v), n)"]
