"""What operators write: ALTER CLUSTER, NODE and GROUP, CHECK CLUSTER, REBALANCE and the like."""

from typing import Final, Literal

from sql.ast.utility import (
    AlterCluster,
    AlterVshards,
    CheckCluster,
    KillConnection,
    MoveNode,
    Rebalance,
    ResizeGroup,
    ShowCluster,
    Statement,
)
from sql.parser.ddl.roles import RoleParser

VSHARD_LIMIT: Final = 4096
"""No vshard, not even a home, has a number this high; ``cluster.ids`` has the same."""
_NODE_WORDS: Final[tuple[Literal["forget", "decommission", "recommission"], ...]] = (
    "forget",
    "decommission",
    "recommission",
)


class ClusterParser(RoleParser):
    """The statements about nodes, groups and vshards."""

    __slots__ = ()

    def parse_alter_cluster(self, start: int) -> AlterCluster | MoveNode | AlterVshards:
        """ALTER CLUSTER and ALTER NODE n, both with SET or RESET; ALTER CLUSTER ... NODE n."""
        self.pos += 1
        node_id = 0
        if self.kinds[self.pos - 1] == "cluster":
            for word in _NODE_WORDS:
                if self.accept_word(word):
                    return self._move_node(word, start)
            if self.accept("move"):
                return self._move_vshards(start)
        else:
            node_id = self.parse_integer()
            if not node_id:
                raise self.error_at("node_id must be above 0", self.pos - 1)
        if self.kinds[self.pos] not in ("set", "reset"):
            raise self.unexpected()
        at = self.pos + 1
        name, values = self.parse_set_reset()
        return AlterCluster(node_id, name, values, self.span(start), self.token_span(at))

    def _move_node(
        self, word: Literal["forget", "decommission", "recommission"], start: int
    ) -> MoveNode:
        if not self.accept_word("node"):
            raise self.unexpected()
        node_id = self.parse_integer()
        is_dry_run = word == "decommission" and self.accept_word("dry")
        if is_dry_run and not self.accept_word("run"):
            raise self.unexpected()
        return MoveNode(word, node_id, is_dry_run, self.span(start))

    def _move_vshards(self, start: int) -> AlterVshards:
        if not (self.accept_word("vshards") or self.accept_word("vshard")):
            raise self.unexpected()
        ranges = self.parse_list(self._vshard_range)
        self.expect_all("to", "group")
        group_id = self.parse_integer()
        if not group_id:
            raise self.error_at("the metadata group holds no vshards", self.pos - 1)
        return AlterVshards(ranges, group_id, self.span(start))

    def parse_resize_group(self, start: int) -> ResizeGroup:
        """ALTER GROUP with a number, which no role has for a name: SPLIT, MERGE INTO."""
        group_id, target = self.parse_integer(), 0
        if self.accept("merge"):
            self.expect("into")
            target = self.parse_integer()
        elif not self.accept_word("split"):
            raise self.unexpected()
        return ResizeGroup(group_id, target, self.span(start))

    def parse_check_cluster(self, start: int) -> CheckCluster:
        """Finish CHECK CLUSTER."""
        scope: Literal["all", "replicas", "indexes"] = "all"
        if self.accept_word("replicas"):
            scope = "replicas"
        elif self.accept("indexes"):
            scope = "indexes"
        waits = scope != "indexes" and self.accept_word("wait")
        return CheckCluster(scope, waits, self.span(start))

    def _vshard_range(self) -> tuple[int, int]:
        at = self.pos
        first = self.parse_integer()
        last = self.parse_integer() if self.accept("-") else first
        if not first <= last < VSHARD_LIMIT:
            raise self.error_at(f"vshards are numbered from 0 to {VSHARD_LIMIT - 1}", at)
        return first, last

    def parse_operators_word(self) -> Statement | None:
        """CANCEL MIGRATION, KILL CONNECTION, REBALANCE, DESCRIBE; None for anything else.

        Their first words are no keywords.
        """
        start = self.pos
        if self.values[self.pos + 1] == "connection" and self.accept_word("kill"):
            self.pos += 1
            return KillConnection(self.parse_string(), self.span(start))
        if self.accept_word("describe"):
            table = self.parse_qualified_name()
            return ShowCluster("fields", span=self.span(start), table=table)
        if self.accept_word("rebalance"):
            return Rebalance(is_explained=False, span=self.span(start))
        if self.values[self.pos + 1] != "migration" or not self.accept_word("cancel"):
            return None
        self.pos += 1
        is_all = self.accept("all")
        ranges = ((0, VSHARD_LIMIT - 1),) if is_all else self.parse_list(self._vshard_range)
        return AlterVshards(ranges, 0, self.span(start))

    def parse_show_objects(self, start: int) -> Statement:
        """Finish SHOW SCHEDULES or SHOW COLLECTIONS, unless the word begins a variable's name."""
        if self.at_end():
            return ShowCluster(self.values[start + 1], span=self.span(start))
        self.pos = start
        return self.parse_show()

    def accept_word(self, word: str) -> bool:
        """Consume a word that is no keyword of PostgreSQL's."""
        if self.kinds[self.pos] != "IDENT" or self.values[self.pos] != word:
            return False
        self.pos += 1
        return True
