"""Where the running statement stands among those that the client has sent together.

They are the statements of one simple query, or the Execute messages up to a Sync. Outside BEGIN
they share one implicit transaction, which some statements, such as VACUUM, refuse.

Source: PostgreSQL docs, "Multiple Statements in a Simple Query", "Pipelining".
"""

from __future__ import annotations


class BatchPosition:
    """``nodedb.session.session.Session`` enters each statement here before it runs it."""

    __slots__ = (
        "_has_pipeline_begun",
        "commits_at_once",
        "ends_batch",
        "in_implicit_block",
        "in_multi_statement",
        "is_pipelined",
    )

    def __init__(self) -> None:
        self.in_multi_statement = False
        """Whether other statements share its implicit transaction, or may yet come to."""
        self.in_implicit_block = False
        """Whether it counts as inside a block: one of several in a text, or pipelined under 18."""
        self.is_pipelined = False
        """Whether an earlier Execute since the last Sync has run in its transaction."""
        self.ends_batch = True
        """Whether it is known to be the last: Sync has arrived behind it, or its text ends."""
        self.commits_at_once = False
        """Set by a statement that no block may hold: a pipeline then commits right after it."""
        self._has_pipeline_begun = False
        """Whether the next Execute shares its transaction with an earlier one."""

    def enter_simple(self, *, shares_transaction: bool, is_whole_text: bool, is_last: bool) -> None:
        """Begin a statement of a simple query."""
        self.in_multi_statement = shares_transaction
        self.in_implicit_block = shares_transaction or not is_whole_text
        self.is_pipelined, self.ends_batch = False, is_last

    def enter_execute(
        self, *, is_first: bool, is_last: bool, has_transaction: bool, is_pipeline_a_block: bool
    ) -> None:
        """Begin an Execute. ``has_transaction`` means that an implicit transaction is open."""
        self.in_multi_statement = True  # The transaction lasts until the Sync.
        is_later = self._has_pipeline_begun and not is_first
        self.in_implicit_block = is_later and is_pipeline_a_block
        # Programs for earlier releases may send VACUUM after a statement without a transaction.
        self.is_pipelined = is_later and (is_pipeline_a_block or has_transaction)
        self._has_pipeline_begun = True
        self.ends_batch = is_last

    def leave_execute(self, *, has_ended_transaction: bool, was_empty: bool) -> None:
        """End an Execute amid a pipeline, after which the next one may count as the first."""
        if self.commits_at_once or has_ended_transaction:
            self._has_pipeline_begun = False
        elif was_empty:
            self._has_pipeline_begun = self.is_pipelined

    def enter_call(self) -> None:
        """Begin a FunctionCall message."""
        self.in_multi_statement = self.ends_batch = True
        self.in_implicit_block = self.is_pipelined = False
