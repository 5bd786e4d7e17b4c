"""The names that PostgreSQL's libraries have for code, which scripts write and the catalogs show.

A routine of LANGUAGE c stores nodedb's own symbol (``sql.catalog.packaging.modules``), which every
release finds. A dump has PostgreSQL's, so that both servers load it.
"""

from __future__ import annotations

from functools import cache
from typing import TYPE_CHECKING, Final

from sql.catalog.packaging.modules import LIBRARY_FOLDER
from sql.catalog.symbols.symbol_table import BUILT_IN_SYMBOLS, MODULE_SYMBOLS

if TYPE_CHECKING:
    from sql.catalog.descriptors.routines import Routine

_LIBRARIES: Final = {f"{LIBRARY_FOLDER}intarray": f"{LIBRARY_FOLDER}_int"}
"""PostgreSQL's libraries that are not named after their extensions."""


@cache
def built_in_symbols() -> dict[int, str]:
    """Return by OID the symbols of the built-in functions that are not named after theirs."""
    return {int(oid): symbol for oid, symbol in map(str.split, BUILT_IN_SYMBOLS.splitlines())}


@cache
def _module_symbols() -> dict[tuple[str, str], str]:
    rows = (line.split(" ", 2) for line in MODULE_SYMBOLS.splitlines())
    return {(name, own): theirs for name, theirs, own in rows}


def c_symbol(library: str, own: str) -> str:
    """Return PostgreSQL's symbol for one of a module's."""
    key = library.removeprefix(LIBRARY_FOLDER), own
    return _module_symbols().get(key) or own.partition("(")[0].strip('"')


def own_library(library: str) -> str:
    """Return the library to store for one that a statement names."""
    path = LIBRARY_FOLDER + library.removeprefix(LIBRARY_FOLDER)
    return next((own for own, theirs in _LIBRARIES.items() if theirs == path), library)


def shown_code(routine: Routine) -> tuple[str, str]:
    """Return pg_proc's ``probin``, "" for none, and ``prosrc``."""
    if not routine.library:
        return "", routine.source
    return _LIBRARIES.get(routine.library, routine.library), c_symbol(
        routine.library, routine.source
    )
