"""``nodedb`` with next to no memory for a query, and batches of a few rows.

Every operator that can puts what it holds into temporary files after each batch, and every loop
over batches goes round, with tables of ten rows. Run as ``python tests/lib/short_node.py start``.
"""

import sys
from typing import Any

from sql.executor import node
from sql.functions.context import MemoryBudget

BATCH_ROWS = 3


def _is_short_for(self: MemoryBudget, held_bytes: int) -> bool:
    return self.new_file is not None and held_bytes > 0


def main() -> None:
    """Change the constants before anybody has taken them, then run the command."""
    executor: Any = node
    executor.BATCH_ROWS = executor.FEW_ROWS = BATCH_ROWS
    changed: Any = MemoryBudget
    changed.is_short_for = _is_short_for
    from nodedb.txn.rows.cursors import scan

    scans: Any = scan
    scans.BATCH_ROWS = BATCH_ROWS
    scans.FIRST_BATCH_ROWS = 1
    from nodedb.cli.main import main as run

    sys.exit(run())


if __name__ == "__main__":
    main()
