"""What an extension's Python module declares, and how it is found.

Descriptors name a module and a symbol, as PostgreSQL's do for a shared library, so both are formats
on disk. A module of ``sql.extensions`` is imported when something in it is first needed.

Source: PostgreSQL docs, "C-Language Functions", "Packaging Related Objects into an Extension".
"""

from __future__ import annotations

import importlib
import operator
from contextlib import contextmanager
from functools import cache
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeVar

from sql.ast.deparse_names import quote_literal
from sql.catalog.packaging.extensions import EXTENSIONS
from sql.errors import UndefinedFile, UndefinedFunction
from sql.types.base import NO_TYPMOD
from sql.types.methods import TypeMethods
from sql.types.plain_io import refusing

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from sql.catalog.operator_classes import AccessMethod, OperatorClass
    from sql.types.array import ArrayValue

LIBRARY_FOLDER: Final = "$libdir/"
COMPARISONS: Final = ("=", "<>", "<", "<=", ">", ">=")
_TESTS: Final = ("eq", "ne", "lt", "le", "gt", "ge")
_COMMUTATORS: Final = (0, 1, 4, 5, 2, 3)
_NEGATORS: Final = (1, 0, 5, 4, 3, 2)
_ESTIMATORS: Final = ("eq", "neq", "scalarlt", "scalarle", "scalargt", "scalarge")
"""These four go with ``COMPARISONS``; numbers are places in it."""
_Code = TypeVar("_Code", bound="Callable[..., Any]")


class ModuleFunction(NamedTuple):
    """A function of datums; the flags are those of ``sql.functions.registry.Function``."""

    code: Callable[..., Any]
    needs_context: bool
    needs_types: bool
    strict: bool = True
    """Whether the code cannot take NULL, whatever a user's routine over it declares."""


class ModuleUpdate(NamedTuple):
    """The statements that lead to a version from the one before."""

    script: str
    only_adds: bool
    """Then a new installation of an earlier version runs them too."""


class Module:
    """An extension's types and functions, and the script that puts them into a database."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.types: dict[str, TypeMethods] = {}
        """These are made before the script runs."""
        self.functions: dict[str, ModuleFunction] = {}
        self.script: list[str] = []
        self.updates: dict[str, ModuleUpdate] = {}
        """By the version that they lead to, the oldest first."""
        self.type_functions: dict[str, tuple[str, ...]] = {}
        """By type: the symbols for input, output, receive, send and modifiers; "" for none."""
        self.compared: dict[str, str] = {}
        """By symbol: which of ``COMPARISONS`` a function is in its type's order."""
        self.access_methods: list[AccessMethod] = []
        self.operator_classes: list[OperatorClass] = []
        """Both are in a database, and in the extension's schema, as long as the extension is."""
        self.implied_searches: dict[str, str] = {}
        """By a function's name as it is declared: a search of those classes that finds the rows it
        is true of, whichever of its first two arguments is the key."""
        self.stored_types: dict[str, str] = {}
        """By class: the type that the catalogs show for its keys, if not the indexed one."""
        self.key_types: set[str] = set()
        """Those of ``types`` that serve only for that. They have no values and no functions."""
        self.filling = ""
        """Statements of any kind that run after the script, to put rows into its tables."""
        self.check_installable: Callable[[], None] | None = None
        """Raises if this node lacks a library that the extension needs."""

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
                symbol = _symbol(declaration)
                assert symbol not in self.functions, symbol
                self.functions[symbol] = ModuleFunction(code, context, types, "STRICT" in options)
                self.script.append(
                    f"CREATE FUNCTION {declaration} LANGUAGE c {options}"
                    f" AS '{LIBRARY_FOLDER}{self.name}', {quote_literal(symbol)}"
                )
            return code

        return decorate

    @contextmanager
    def update(self, version: str, *, only_adds: bool = False) -> Iterator[None]:
        """Have what is declared meanwhile come with a version. Functions replace older ones."""
        first, self.script = self.script, []
        yield
        script = ";".join(self.script).replace("CREATE FUNCTION", "CREATE OR REPLACE FUNCTION")
        self.updates[version], self.script = ModuleUpdate(script, only_adds), first

    def operator(self, left: str, name: str, right: str, function: str, more: str = "") -> None:
        """Add an operator; ``left`` is "" for a prefix one, ``more`` as in CREATE OPERATOR."""
        items = left and f"LEFTARG = {left}", f"RIGHTARG = {right}", f"FUNCTION = {function}", more
        self.script.append(f"CREATE OPERATOR {name} ({', '.join(filter(None, items))})")

    def key_type(self, name: str, *classes: str, length: int = -1) -> None:
        """Add the type in which PostgreSQL stores the keys of some classes."""
        self.types[name] = TypeMethods(
            read=refusing(f"cannot accept a value of type {name}"),
            write=refusing(f"cannot display a value of type {name}"),
            length=length,
        )
        self.key_types.add(name)
        self.stored_types |= dict.fromkeys(classes, name)

    def comparisons(
        self,
        name: str,
        *,
        prefix: str = "",
        names: tuple[str, ...] = COMPARISONS,
        extremes: bool = False,
    ) -> None:
        """Add the operators of a type's ``Order``, which indexes and joins then serve.

        Their functions are ``name_eq`` and so on, and ``name_cmp``, unless a ``prefix`` is given.
        ``names`` are the operators', "" for one that is left out. ``extremes`` adds min and max.
        """
        order = self.types[name].order
        assert order is not None, name
        prefix, pair = prefix or f"{name}_", f"({name}, {name})"
        for at, shown in enumerate(names):
            if not shown:
                continue
            function = prefix + _TESTS[at]
            test = _by_key(getattr(operator, _TESTS[at]), order.sort_key)
            self.function(f"{function}{pair} RETURNS boolean")(test)
            self.compared[function + pair] = COMPARISONS[at]
            more = (
                f"COMMUTATOR = {names[_COMMUTATORS[at]]}, NEGATOR = {names[_NEGATORS[at]]},"
                f" RESTRICT = {_ESTIMATORS[at]}sel, JOIN = {_ESTIMATORS[at]}joinsel"
            )
            self.operator(name, shown, name, function, more + ("" if at else ", HASHES, MERGES"))
        self.function(f"{prefix}cmp{pair} RETURNS integer")(
            _by_key(lambda left, right: (left > right) - (left < right), order.sort_key)
        )
        for aggregate, word, at in (("min", "smaller", 2), ("max", "larger", 4)) * extremes:
            stays = self.functions[prefix + _TESTS[at] + pair].code
            self.function(f"{prefix}{word}{pair} RETURNS {name}")(
                lambda left, right, stays=stays: left if stays(left, right) else right
            )
            self.script.append(
                f"CREATE AGGREGATE {aggregate}({name}) (SFUNC = {prefix}{word}, STYPE = {name},"
                f" COMBINEFUNC = {prefix}{word}, SORTOP = {names[at]}, PARALLEL = SAFE)"
            )

    def declare_type_functions(self) -> None:
        """Put each type's functions for input and output at the head of the script."""
        rest, self.script = self.script, []
        for name, methods in self.types.items():
            forms = _type_functions(name, methods)
            if name in self.key_types:
                forms = dict.fromkeys(forms)
            for declaration, code in forms.items():
                if code is not None:
                    self.function(declaration)(code)
            self.type_functions[name] = tuple(_symbol(d) if forms[d] else "" for d in forms)
        self.script += rest

    def find(self, symbol: str) -> ModuleFunction:
        """Return a function; UndefinedFunction (42883)."""
        if symbol not in self.functions:
            raise UndefinedFunction(
                f'could not find function "{symbol}" in file "{LIBRARY_FOLDER}{self.name}"'
            )
        return self.functions[symbol]


def _symbol(declaration: str) -> str:
    return declaration.partition(" RETURNS ")[0]


def _type_functions(name: str, methods: TypeMethods) -> dict[str, Callable[..., Any] | None]:
    prefix, modifier = methods.prefix or f"{name}_", methods.modifier
    further = ", oid, integer" if modifier else ""

    def read(text: str, _oid: int = 0, typmod: int = NO_TYPMOD) -> Any:
        value = methods.read(text)
        return modifier.apply(value, typmod) if modifier and typmod >= 0 else value

    def encode(texts: ArrayValue) -> int:
        assert modifier is not None
        return modifier.encode(tuple(each or "" for each in texts.elements))

    return {
        f"{prefix}in(cstring{further}) RETURNS {name}": read,
        f"{prefix}out({name}) RETURNS cstring": methods.write,
        f"{prefix}recv(internal{further}) RETURNS {name}": methods.receive,
        f"{prefix}send({name}) RETURNS bytea": methods.send,
        f"{prefix}typmod_in(text[]) RETURNS integer": encode if modifier else None,
    }


def _by_key(
    test: Callable[[Any, Any], Any], key: Callable[[Any], Any] | None
) -> Callable[[Any, Any], Any]:
    return test if key is None else lambda left, right: test(key(left), key(right))


def load_module(library: str) -> Module:
    """Return the module of an extension, by its name or its path; UndefinedFile (58P01)."""
    name = library.removeprefix(LIBRARY_FOLDER)
    if name not in EXTENSIONS or not EXTENSIONS[name].has_module:
        raise UndefinedFile(f'could not access file "{library}": No such file or directory')
    return _imported(name)


@cache
def _imported(name: str) -> Module:
    path = f"...extensions.{name.replace('-', '_')}"
    found: Module = importlib.import_module(path, __package__).MODULE
    found.declare_type_functions()
    return found
