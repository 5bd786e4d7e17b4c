"""``UPDATE pg_settings``, which stands for SET: the one system view that has rules.

Source: PostgreSQL docs, "pg_settings".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.ast.query import Select
from sql.catalog.descriptor import SUPERUSER_ID, View, ViewColumn
from sql.catalog.descriptors.triggers import RewriteRule
from sql.functions.information.system_acl import UPDATABLE_VIEW
from sql.parser.statements import parse_expression, parse_statements

if TYPE_CHECKING:
    from sql.catalog.catalog import VirtualTable

_CONDITION: Final = "new.name OPERATOR(pg_catalog.=) old.name"
_ACTION: Final = "SELECT pg_catalog.set_config(old.name, new.setting, false)"


def as_ruled_view(relation: VirtualTable, event: str) -> View | None:
    """Return a view with the columns and rules of a system view, if it has rules for the event."""
    if relation.name != UPDATABLE_VIEW or event != "update":
        return None
    action = parse_statements(_ACTION)[0].statement
    assert isinstance(action, Select)
    rules = (
        RewriteRule(id=0, name="pg_settings_n", event="update", is_instead=True),
        RewriteRule(
            id=0,
            name="pg_settings_u",
            event="update",
            is_instead=False,
            condition=parse_expression(_CONDITION),
            actions=(action,),
        ),
    )
    return View(
        id=relation.oid,
        name=relation.name,
        owner=SUPERUSER_ID,
        schema_id=relation.schema_id,
        columns=tuple(ViewColumn(name, of_type.oid) for name, of_type in relation.columns),
        query=Select(()),
        rules=rules,
    )
