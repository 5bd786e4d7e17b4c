"""What an extension's Python module declares, and how it is found.

Descriptors name a module and a symbol, as PostgreSQL's do for a shared library, so both are formats
on disk. A module of ``sql.extensions`` is imported when something in it is first needed.

Source: PostgreSQL docs, "C-Language Functions", "Packaging Related Objects into an Extension".
"""

from __future__ import annotations

import importlib
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeVar

from sql.ast.deparse_names import quote_literal
from sql.catalog.extensions import EXTENSIONS
from sql.errors import UndefinedFile, UndefinedFunction

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.catalog.operator_classes import AccessMethod, OperatorClass
    from sql.types.methods import TypeMethods

LIBRARY_FOLDER: Final = "$libdir/"
_Code = TypeVar("_Code", bound="Callable[..., Any]")


class ModuleFunction(NamedTuple):
    """A function of datums; the flags are those of ``sql.functions.registry.Function``."""

    code: Callable[..., Any]
    needs_context: bool
    needs_types: bool


class Module:
    """An extension's types and functions, and the script that puts them into a database."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.types: dict[str, TypeMethods] = {}
        """These are made before the script runs."""
        self.functions: dict[str, ModuleFunction] = {}
        self.script: list[str] = []
        self.access_methods: list[AccessMethod] = []
        self.operator_classes: list[OperatorClass] = []
        """Both are in a database, and in the extension's schema, as long as the extension is."""

    def function(
        self,
        *declarations: str,
        options: str = "IMMUTABLE STRICT PARALLEL SAFE",
        context: bool = False,
        types: bool = False,
    ) -> Callable[[_Code], _Code]:
        """Decorate the code of functions such as ``f(text, n int DEFAULT 1) RETURNS text``.

        What stands before RETURNS is the symbol.
        """

        def decorate(code: _Code) -> _Code:
            for declaration in declarations:
                symbol = declaration.partition(" RETURNS ")[0]
                assert symbol not in self.functions, symbol
                self.functions[symbol] = ModuleFunction(code, context, types)
                self.script.append(
                    f"CREATE FUNCTION {declaration} LANGUAGE c {options}"
                    f" AS '{LIBRARY_FOLDER}{self.name}', {quote_literal(symbol)}"
                )
            return code

        return decorate

    def operator(self, left: str, name: str, right: str, function: str, more: str = "") -> None:
        """Add an operator; ``left`` is "" for a prefix one, ``more`` as in CREATE OPERATOR."""
        items = left and f"LEFTARG = {left}", f"RIGHTARG = {right}", f"FUNCTION = {function}", more
        self.script.append(f"CREATE OPERATOR {name} ({', '.join(filter(None, items))})")

    def find(self, symbol: str) -> ModuleFunction:
        """Return a function; UndefinedFunction (42883)."""
        if symbol not in self.functions:
            raise UndefinedFunction(
                f'could not find function "{symbol}" in file "{LIBRARY_FOLDER}{self.name}"'
            )
        return self.functions[symbol]


def load_module(library: str) -> Module:
    """Return the module of an extension, by its name or its path; UndefinedFile (58P01)."""
    name = library.removeprefix(LIBRARY_FOLDER)
    if name not in EXTENSIONS or not EXTENSIONS[name].has_module:
        raise UndefinedFile(f'could not access file "{library}": No such file or directory')
    found: Module = importlib.import_module(f"sql.extensions.{name.replace('-', '_')}").MODULE
    return found
