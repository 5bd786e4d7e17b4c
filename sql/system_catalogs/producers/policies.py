"""Row security policies in pg_catalog.

Source: PostgreSQL docs, "pg_policy", "pg_policies".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.functions.definitions.policies import condition_text, policy_tree
from sql.system_catalogs.registry import Record, live_table, system_table
from sql.types.array import ArrayValue

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.functions.context import ExecutionContext
    from sql.system_catalogs.catalog_view import CatalogView

_LETTERS: Final = {"all": "*", "select": "r", "insert": "a", "update": "w", "delete": "d"}


@system_table("pg_policy")
def pg_policy(view: CatalogView) -> Iterator[Record]:
    """Policies."""
    for table in view.tables:
        for policy in sorted(table.policies, key=lambda each: each.id):
            yield {
                "oid": policy.id,
                "polname": policy.name,
                "polrelid": table.id,
                "polcmd": _LETTERS[policy.command],
                "polpermissive": policy.is_permissive,
                "polroles": ArrayValue(policy.role_ids),
                "polqual": policy_tree(policy, "using"),
                "polwithcheck": policy_tree(policy, "check"),
            }


@live_table("pg_policies")
def pg_policies(context: ExecutionContext, view: CatalogView) -> Iterator[Record]:
    """Policies with their roles and conditions spelled out."""
    for table in view.tables:
        for policy in table.policies:
            roles = {view.role_name(each) if each else "public" for each in policy.role_ids}
            yield {
                "schemaname": view.schema_names[table.schema_id],
                "tablename": table.name,
                "policyname": policy.name,
                "permissive": "PERMISSIVE" if policy.is_permissive else "RESTRICTIVE",
                "roles": ArrayValue(tuple(sorted(roles))),
                "cmd": policy.command.upper(),
                "qual": condition_text(context, table, policy.using, pretty=False),
                "with_check": condition_text(context, table, policy.check, pretty=False),
            }
