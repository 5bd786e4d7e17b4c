"""A follower and its leader: appends taken, acknowledgements, quiescence, raft snapshots.

An acknowledgement names what has matched: ``prev_index`` and the entries behind it, never the
follower's own last index, which may be a stale tail of another term (mistake R2). It leaves
in ``ready``, after the flush, once for all appends of a cycle. Appends that come during a flush
wait for the next one, so an acknowledgement may also name only the durable part of the match.
"""

from cluster.raft.election import Election
from cluster.raft.log import last_match_candidate
from cluster.raft.message import (
    AppendRequest,
    AppendResponse,
    Configuration,
    Entry,
    Heartbeat,
    HeartbeatResponse,
    Message,
    SnapshotRequest,
)
from cluster.raft.state import FOLLOWER, LEADER


class Following(Election):
    """The follower's work. Invariant: what is below ``_matched_index`` is the leader's log."""

    # Appends

    def _on_append_request(self, request: AppendRequest, now: float) -> None:
        """Take entries behind a place where the logs match, or say where they may (§5.3)."""
        if not self._hear_leader(request.sender, now):
            return
        prev_index = request.prev_index
        if prev_index <= self.commit_index and self._contradicts_committed(request):
            self.is_contradicted = True
            self._ack_is_due = False
            self.leader_id = 0
            return
        entries = request.entries
        if prev_index >= self.commit_index:
            if self.log.term_at(prev_index) != request.prev_term:
                self._refuse_append(request)
                return
            self._take_entries(entries)
        elif prev_index + len(entries) > self.commit_index:
            # What is committed matches in every leader's log (§5.4.3): look only behind it.
            self._take_entries(entries[self.commit_index - prev_index :])
        self._acknowledge(self._matched_by(request), request.round)
        commit_index = min(request.commit_index, self._matched_index)
        if commit_index > self.commit_index:
            self._commit_to(commit_index)

    def learn_commit(self, term: int, index: int) -> None:
        """Take a commit index that the leader of a term has told outside of Raft's messages."""
        index = min(index, self._matched_index)
        if self.role is FOLLOWER and term == self.term and index > self.commit_index:
            self._commit_to(index)

    def _contradicts_committed(self, request: AppendRequest) -> bool:
        """Tell whether the leader has another entry where one is committed here.

        That takes a voter whose store has gone back unnoticed (``amnesia``).
        """
        count = min(len(request.entries), self.commit_index - request.prev_index)
        term = request.entries[count - 1][1] if count else request.prev_term
        own_term = self.log.term_at(request.prev_index + count)
        if own_term is None:  # It is compacted, and terms never fall along a log.
            return term > (self.log.term_at(self.log.first_index() - 1) or 0)
        return term != own_term

    def _take_entries(self, entries: list[Entry]) -> None:
        """Append what is not there yet; the first that conflicts replaces all that follow (§5.3).

        What is there already stays, for the message may be an old one.
        """
        log = self.log
        last_index = log.last_index()
        position = 0
        if entries and entries[0][0] <= last_index:
            for index, term, _ in entries:
                if index > last_index or log.term_at(index) != term:
                    break
                position += 1
        if position == len(entries):
            return
        new_entries = entries[position:] if position else entries
        first_index = new_entries[0][0]
        assert first_index > self.commit_index, "a leader contradicts what is committed"
        log.append(new_entries)
        is_changed = first_index <= last_index and self._history.truncate(first_index)
        if self._history.append(new_entries) or is_changed:
            self._take_configuration()

    def _matched_by(self, request: AppendRequest) -> int:
        """Return up to where an append that was taken proves the logs equal (R2)."""
        return max(request.prev_index + len(request.entries), self.commit_index)

    def _acknowledge(self, matched_index: int, answered_round: int) -> None:
        """Have the cycle's acknowledgement name the most that has matched in this term."""
        self._matched_index = max(self._matched_index, matched_index)
        newer_than = self._ack_round if self._ack_is_due else 0
        self._ack_round = max(newer_than, answered_round)
        self._ack_is_due = True

    def _emit_acknowledgement(self) -> None:
        """Put the cycle's acknowledgement into the outbox, as far as the match is durable."""
        index = self._acknowledgeable_index()
        if index == self._matched_index:
            self._ack_is_due = False
        elif not self._take_over_heartbeat_answers() and index <= self._acked_index:
            return
        if not self.leader_id:
            return
        self._acked_index = index
        # It goes before the cycle's answers to heartbeats: when such an answer reaches the leader
        # first, the leader takes the acknowledgement for lost.
        self._outbox.insert(
            0,
            AppendResponse(
                self.group_id,
                self.node_id,
                self.leader_id,
                self.term,
                self._ack_round,
                is_matched=True,
                index=index,
                promise_ms=self.config.election_timeout_ms_min,
            ),
        )

    def _acknowledgeable_index(self) -> int:
        """Return how much of the match is durable here (R3)."""
        return min(self._matched_index, self.log.durable_index())

    def _take_over_heartbeat_answers(self) -> bool:
        """Have the acknowledgement answer the heartbeats of a cycle; False if there were none.

        A leader takes an append for lost when a later heartbeat is answered before it. An
        acknowledgement of less confirms the round just as well, and has nothing sent twice.
        """
        kept: list[Message] = []
        for message in self._outbox:
            if type(message) is HeartbeatResponse and self._answers_leader(message):
                self._ack_round = max(self._ack_round, message.round)
            else:
                kept.append(message)
        outbox, self._outbox = self._outbox, kept
        return len(kept) < len(outbox)

    def _answers_leader(self, answer: HeartbeatResponse) -> bool:
        return answer.recipient == self.leader_id and not answer.is_awake

    def _refuse_append(self, request: AppendRequest) -> None:
        # The append of an older term may begin with the first entry of all.
        below = max(request.prev_index - 1, 0)
        hint_index, hint_term = last_match_candidate(self.log, below, request.prev_term)
        self._outbox.append(
            AppendResponse(
                self.group_id,
                self.node_id,
                request.sender,
                self.term,
                request.round,
                is_matched=False,
                index=request.prev_index,
                hint_index=hint_index,
                hint_term=hint_term,
                promise_ms=self.config.election_timeout_ms_min,
            )
        )

    def _hear_leader(self, leader_id: int, now: float) -> bool:
        """Follow the leader of this term; for the shortest election timeout help nobody else.

        Return False for a second leader of the term, elected by a vote that was given twice.
        """
        if self.role is not FOLLOWER or self.leader_id != leader_id:
            if self.leader_id not in (0, leader_id):
                return False
            self._become_follower(leader_id, now)
            self._missed_count = 0
            self._request_snapshot()
        else:
            self._reset_election_deadline(now)
        self._leader_heard_at = now
        return True

    # Heartbeats and quiescence

    def _on_heartbeat(self, heartbeat: Heartbeat, now: float) -> None:
        if not self._hear_leader(heartbeat.sender, now):
            return
        commit_index = min(heartbeat.commit_index, self._matched_index)
        if commit_index > self.commit_index:
            self._commit_to(commit_index)
        if heartbeat.is_quiesce and self._may_quiesce(heartbeat):
            self.is_quiescent = True
        elif heartbeat.round:
            self._answer_heartbeat(heartbeat.sender, heartbeat.round, is_awake=heartbeat.is_quiesce)
            self._request_snapshot()

    def _answer_heartbeat(self, leader_id: int, answered_round: int, *, is_awake: bool) -> None:
        self._outbox.append(
            HeartbeatResponse(
                self.group_id,
                self.node_id,
                leader_id,
                self.term,
                answered_round,
                self._matched_index,
                is_awake,
                self.config.election_timeout_ms_min,
            )
        )

    def _may_quiesce(self, heartbeat: Heartbeat) -> bool:
        """Tell whether nothing is missing here: all of the leader's log, known to be committed."""
        return not self.is_withdrawn and (
            heartbeat.commit_index
            == self.commit_index
            == self._matched_index
            == self.log.last_index()
        )

    def _on_follower_woken(self, now: float) -> None:
        """Ask the leader to show itself, and give it an election timeout to do so."""
        self._reset_election_deadline(now)
        if self.leader_id:
            self._answer_heartbeat(self.leader_id, 0, is_awake=True)

    # Raft snapshots

    def _request_snapshot(self) -> None:
        if self.wants_snapshot and self.leader_id not in (0, self.node_id):
            self._outbox.append(
                SnapshotRequest(
                    self.group_id, self.node_id, self.leader_id, self.term, self.applied_index
                )
            )

    def may_install_snapshot(self, term: int, index: int) -> bool:
        """Tell whether a raft snapshot that a leader of ``term`` offers is of use here (§7)."""
        return (
            term >= self.term
            and index > self.commit_index
            and not (self.role is LEADER and term == self.term)
        )

    def on_snapshot_installed(
        self, index: int, term: int, configuration: Configuration, now: float
    ) -> None:
        """Go on from a raft snapshot that the driver has made durable, the log reset to it.

        ``term`` is that of the entry at ``index``. The leader is told, if one is known. A log that
        has that entry must not be reset (``on_snapshot_matched``): what is behind it may have been
        acknowledged while the snapshot was on its way, and must never be lost again.
        """
        assert self.role is not LEADER
        assert self.log.last_index() == index, (self.log.last_index(), index)
        assert self.log.term_at(index) == term, (self.log.term_at(index), term)
        assert index > self.commit_index, (index, self.commit_index)
        assert index > self._matched_index, "acknowledged entries were in the log"
        self._now = now
        self.commit_index = index
        self.applied_index = index
        self._matched_index = index
        self._history.reset(configuration)
        self._take_configuration()
        self.is_quiescent = False
        self._reset_election_deadline(now)
        if self.leader_id:
            self._acknowledge(index, 0)
