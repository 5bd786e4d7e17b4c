"""The order of catalog changes that any process may make (PROTOCOL rule 77).

A change was checked against its maker's catalog, so it takes effect only directly after the change
that it names as its base. That also keeps a copy of an entry from taking effect twice.
"""

from __future__ import annotations

from typing import Final

import msgspec

from cluster.metadata.outcome import CommandRefused

ABORT_RECORDS_MAX: Final = 256


class CatalogOrder(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """``index`` is the entry of the last such change, 0 before the first."""

    index: int = 0
    by_node: tuple[tuple[int, int], ...] = ()
    """(node, index of its last change): a node whose proposal got no answer looks here."""
    abort_records: tuple[tuple[int, int], ...] = ()
    """(transaction, index) of the newest that a group was told have not committed."""
    forgotten_index: int = 0
    """Abort marks up to this entry are forgotten."""

    def last_of(self, node_id: int) -> int:
        """Return the index of a node's last change."""
        return dict(self.by_node).get(node_id, 0)

    def refusal(
        self, *, base_index: int, transaction_id: int, prepared_index: int
    ) -> CommandRefused | None:
        """Say why a change may not take effect; its rows were prepared after ``prepared_index``."""
        if base_index != self.index:
            return CommandRefused(
                f"the change was made at index {base_index}, another came at {self.index}",
                "conflict",
            )
        if transaction_id and (
            prepared_index < self.forgotten_index or transaction_id in dict(self.abort_records)
        ):
            return CommandRefused(f"transaction {transaction_id} was given up", "fenced")
        return None

    def with_change(self, *, node_id: int, index: int) -> CatalogOrder:
        """Return the order after a node's change."""
        by_node = dict(self.by_node) | {node_id: index}
        return msgspec.structs.replace(self, index=index, by_node=tuple(sorted(by_node.items())))

    def with_abort_record(self, *, transaction_id: int, index: int) -> CatalogOrder:
        """Return the order in which a transaction can no longer commit."""
        marks, forgotten = (*self.abort_records, (transaction_id, index)), self.forgotten_index
        if len(marks) > ABORT_RECORDS_MAX:
            marks, forgotten = marks[1:], marks[0][1]
        return msgspec.structs.replace(self, abort_records=marks, forgotten_index=forgotten)
