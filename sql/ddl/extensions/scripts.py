"""Prepares a script of an extension written in SQL: its placeholders, its role and its path.

Source: PostgreSQL docs, "Extension Files", "Extension Relocatability".
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from sql.access import acl
from sql.ast.deparse_names import quote_identifier
from sql.catalog.descriptor import PG_CATALOG_ID, SUPERUSER_ID
from sql.ddl.environment import ExtensionScript
from sql.errors import InvalidTextRepresentation

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.catalog.packaging.extension_packages import ScriptPackage, Step
    from sql.catalog.packaging.extensions import Extension
    from sql.ddl.environment import DdlCatalog

_QUOTING: Final = "\"$'\\"
"""A name with one of these could end the literal in which a script has its placeholder."""


def prepare_script(
    env: DdlCatalog,
    package: ScriptPackage,
    step: Step,
    home_id: int,
    required: Sequence[Extension],
) -> ExtensionScript:
    """Read the script for a step that the role may take. Raises 22P02 for an unsafe name."""
    catalog, control = env.catalog, package.control_of(step[-1])
    home = catalog.schema_name(home_id)
    names = {"@extowner@": ("owner", acl.role_name(env.overlay.snapshot, catalog.user_id))}
    if not control.relocatable:
        names["@extschema@"] = f'"{package.name}" schema', home
    for each in required:
        schema = catalog.schema_name(each.home_id or PG_CATALOG_ID)
        names[f"@extschema:{each.name}@"] = f'"{each.name}" schema', schema
    file_name, text = package.script(step)
    text = re.sub(r"(?m)^\\echo.*", "", text)
    if control.module_pathname:
        text = text.replace("MODULE_PATHNAME", control.module_pathname)
    # In one pass, because a name may itself look like a placeholder.
    text = re.sub("|".join(map(re.escape, names)), lambda found: _quoted(*names[found[0]]), text)
    path = (
        home,
        *(catalog.schema_name(each.home_id) for each in required if each.home_id),
        "pg_temp",
    )
    return ExtensionScript(
        extension=package.name,
        file_name=file_name,
        text=text,
        role_id=SUPERUSER_ID if control.superuser and not catalog.is_superuser else catalog.user_id,
        search_path=", ".join(map(quote_identifier, path)),
    )


def _quoted(what: str, name: str) -> str:
    if any(character in name for character in _QUOTING):
        raise InvalidTextRepresentation(
            f'invalid character in extension {what}: must not contain any of "{_QUOTING}"'
        )
    return quote_identifier(name)
