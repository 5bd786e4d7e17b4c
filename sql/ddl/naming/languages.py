"""The languages of routines, and who may use them.

Source: PostgreSQL docs, "Procedural Languages", "GRANT".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.descriptors.routines import PYTHON_LANGUAGE, ProceduralLanguage
from sql.errors import InsufficientPrivilege, UndefinedObject

if TYPE_CHECKING:
    from sql.access.session_catalog import SessionCatalog

TRUSTED_LANGUAGES: Final = frozenset(("sql", "plpgsql"))
_LANGUAGES: Final = TRUSTED_LANGUAGES | {"internal", "c", PYTHON_LANGUAGE}


def find_language(catalog: SessionCatalog, name: str) -> ProceduralLanguage:
    """Find a language (42704); its id is 0 while the database has stored nothing about it."""
    if name not in _LANGUAGES:
        raise UndefinedObject(f'language "{name}" does not exist')
    stored = catalog.snapshot.find(ProceduralLanguage, catalog.database_id, name)
    return stored or ProceduralLanguage(id=0, name=name, database_id=catalog.database_id)


def require_language(catalog: SessionCatalog, name: str) -> None:
    """Raise 42704 or 42501 unless the role may write programs in a language."""
    held = catalog.privileges_of(catalog.user_id, find_language(catalog, name))
    if not ("U" in held if name in TRUSTED_LANGUAGES else catalog.is_superuser):
        raise InsufficientPrivilege(f"permission denied for language {name}")
