"""CREATE SUBSCRIPTION and ALTER SUBSCRIPTION.

Source: PostgreSQL docs, "CREATE SUBSCRIPTION", "ALTER SUBSCRIPTION".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, cast

from sql.ast.drops import DropDetail
from sql.ast.subscriptions import AlterSubscription, CreateSubscription
from sql.parser.ddl.definitions import DefinitionParser

if TYPE_CHECKING:
    from sql.ast.routines import DefinitionItem
    from sql.ast.subscriptions import SubscriptionAction
    from sql.ast.utility import Statement
    from sql.parser.cursor import Productions

_ACTIONS: Final = ("connection", "set", "add", "drop", "refresh", "enable", "disable", "skip")


class SubscriptionParser(DefinitionParser):
    """Subscriptions."""

    __slots__ = ()

    def parse_create_subscription(self, start: int) -> CreateSubscription:
        """CREATE SUBSCRIPTION."""
        name = self.parse_name()
        self.expect("connection")
        conninfo = self.parse_string()
        self.expect("publication")
        publications = self.parse_list(self.parse_name)
        options = self._definition_items() if self.accept("with") else ()
        return CreateSubscription(name, conninfo, publications, options, self.span(start))

    def parse_alter_subscription(self, start: int) -> Statement:
        """ALTER SUBSCRIPTION."""
        name = self.parse_single_name()
        if self.kinds[self.pos] in ("rename", "owner"):
            return self.parse_common_change(start, "subscription", name, DropDetail())
        action = cast("SubscriptionAction", self.expect_any(_ACTIONS))
        if action == "set" and self.kinds[self.pos] == "(":
            action = "options"
        conninfo = self.parse_string() if action == "connection" else ""
        names: tuple[str, ...] = ()
        options: tuple[DefinitionItem, ...] = ()
        if action in ("options", "skip"):
            options = self._definition_items()
        elif action in ("set", "add", "drop", "refresh"):
            self.expect("publication")
            names = () if action == "refresh" else self.parse_list(self.parse_name)
            options = self._definition_items() if self.accept("with") else ()
        return AlterSubscription(name.name, action, conninfo, names, options, self.span(start))


PRODUCTIONS: Final[Productions] = {
    "create subscription": SubscriptionParser.parse_create_subscription,
    "alter subscription": SubscriptionParser.parse_alter_subscription,
}
