"""CREATE TRIGGER and CREATE RULE.

Source: PostgreSQL docs, "CREATE TRIGGER", "CREATE RULE".
"""

from typing import Any, Final, cast

from sql.ast.query import DmlStatement, Expression, Merge
from sql.ast.triggers import (
    CreateRule,
    CreateTrigger,
    RuleNotify,
    TransitionName,
    TriggerEvent,
    TriggerTiming,
)
from sql.errors import FeatureNotSupported
from sql.parser.cursor import Productions
from sql.parser.ddl.constraint_marks import allowed_marks, parse_marks
from sql.parser.ddl.roles import RoleParser

_EVENTS: Final[tuple[TriggerEvent, ...]] = ("insert", "delete", "update", "truncate")


class TriggerParser(RoleParser):
    """Triggers and rules."""

    __slots__ = ()

    def parse_create_trigger(self, start: int) -> CreateTrigger:
        """CREATE [OR REPLACE] [CONSTRAINT] TRIGGER."""
        is_constraint = self.kinds[self.pos - 2] == "constraint"
        name = self.parse_name()
        timing: TriggerTiming = "instead of"
        if is_constraint or not self.accept_words("instead", "of"):
            word = self.expect_any(("after",) if is_constraint else ("before", "after"))
            timing = cast("TriggerTiming", word)
        events, columns = self._trigger_events()
        self.expect("on")
        table = self.parse_qualified_name()
        clauses = self._constraint_trigger_clauses() if is_constraint else self._trigger_clauses()
        condition = self._trigger_condition()
        self.expect("execute")
        self.expect_any(("function", "procedure"))
        function = self.parse_qualified_name()
        self.expect("(")
        arguments = () if self.kinds[self.pos] == ")" else self.parse_list(self._trigger_argument)
        self.expect(")")
        if is_constraint and self.is_replacing(start):
            raise FeatureNotSupported(
                "CREATE OR REPLACE CONSTRAINT TRIGGER is not supported"
            ).in_18(self.token_span(start))
        return CreateTrigger(
            name,
            table,
            timing,
            events,
            function,
            arguments,
            columns=columns,
            condition=condition,
            or_replace=self.is_replacing(start),
            is_constraint=is_constraint,
            span=self.span(start),
            **clauses,
        )

    def _trigger_events(self) -> tuple[tuple[TriggerEvent, ...], tuple[str, ...]]:
        """``event OR ...``; returns them and the columns of UPDATE OF."""
        events: set[str] = set()
        columns: tuple[str, ...] = ()
        while not events or self.accept("or"):
            event = self.expect_any(_EVENTS)
            if event == "update" and self.accept("of"):
                columns = self.parse_name_list()
            if event in events:
                # Only behind UPDATE has PostgreSQL read one more token by then.
                near = self.pos if event == "update" else self.pos - 1
                raise self.error_near("duplicate trigger events specified", near)
            events.add(event)
        return tuple(event for event in _EVENTS if event in events), columns

    def _trigger_clauses(self) -> dict[str, Any]:
        """``[REFERENCING ...] [FOR [EACH] ROW | STATEMENT]``."""
        transitions: list[TransitionName] = []
        if self.accept("referencing"):
            while not transitions or self.kinds[self.pos] in ("old", "new"):
                is_new = self.expect_any(("old", "new")) == "new"
                is_table = self.expect_any(("table", "row")) == "table"
                self.accept("as")
                transitions.append(TransitionName(self.parse_name(), is_new, is_table))
        for_each_row = False
        if self.accept("for"):
            self.accept("each")
            for_each_row = self.expect_any(("row", "statement")) == "row"
        return {"transitions": tuple(transitions), "for_each_row": for_each_row}

    def _constraint_trigger_clauses(self) -> dict[str, Any]:
        """``[FROM table] [attributes] FOR EACH ROW``."""
        referenced = self.parse_qualified_name() if self.accept("from") else None
        timing = allowed_marks(parse_marks(self), "TRIGGER", ("deferrable", "initially_deferred"))
        self.expect_all("for", "each", "row")
        return {"referenced_table": referenced, "for_each_row": True, **timing}

    def _trigger_condition(self) -> Expression | None:
        if not self.accept_words("when", "("):
            return None
        condition = self.parse_expression()
        self.expect(")")
        return condition

    def _trigger_argument(self) -> str:
        """Parse a number, a string or a word: the function gets each as text."""
        if self.kinds[self.pos] == "ICONST":
            return str(self.parse_integer())
        if self.accept_any(("FCONST", "SCONST")):
            return self.values[self.pos - 1]
        return self.parse_label()

    def parse_create_rule(self, start: int) -> CreateRule:
        """CREATE [OR REPLACE] RULE."""
        name = self.parse_name()
        self.expect_all("as", "on")
        event: Any = self.expect_any(("select", "insert", "update", "delete"))
        self.expect("to")
        table = self.parse_qualified_name()
        condition = self.parse_expression() if self.accept("where") else None
        self.expect("do")
        is_instead = self.accept_any(("instead", "also")) == "instead"
        actions = self._rule_actions()
        or_replace = self.is_replacing(start)
        return CreateRule(
            name, table, event, condition, is_instead, actions, or_replace, self.span(start)
        )

    def _rule_actions(self) -> tuple[DmlStatement | RuleNotify, ...]:
        """``NOTHING | action | (action; ...)``."""
        start = self.pos
        if self.accept("nothing"):
            return ()
        if self.accept("("):
            actions = []
            while not self.accept(")"):
                if not self.accept(";"):
                    actions.append(self._rule_action())
                    if self.kinds[self.pos] not in (";", ")"):
                        raise self.unexpected()
            if self.at_end() or len(actions) != 1:
                return tuple(actions)
            self.pos = start  # The parentheses are those of a query, which goes on.
        return (self._rule_action(),)

    def _rule_action(self) -> DmlStatement | RuleNotify:
        start = self.pos
        if self.accept("notify"):
            return RuleNotify(self.parse_name(), self.parse_string() if self.accept(",") else "")
        action = self.parse_dml()
        if isinstance(action, Merge):
            raise self.unexpected(self.kinds.index("merge", start))
        return action


PRODUCTIONS: Final[Productions] = {
    "create trigger": TriggerParser.parse_create_trigger,
    "create or replace trigger": TriggerParser.parse_create_trigger,
    "create constraint trigger": TriggerParser.parse_create_trigger,
    "create or replace constraint trigger": TriggerParser.parse_create_trigger,
    "create rule": TriggerParser.parse_create_rule,
    "create or replace rule": TriggerParser.parse_create_rule,
}
