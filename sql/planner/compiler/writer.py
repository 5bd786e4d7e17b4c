"""The text of one generated function: its lines, local names, constants and calls."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.binder.immutable import immutable
from sql.executor.node import SLOTS
from sql.functions.inline import INLINE_GLOBALS
from sql.functions.prepared import PREPARED
from sql.planner.compiler.compiling import (
    SAFE_BUILTINS,
    define,
    function_source,
    globals_of,
    unbound_names,
)
from sql.planner.compiler.parts import LIST_ITEMS_MAX, AllTrue, Outlined, TupleOf, groups
from sql.planner.compiler.subplan import SubPlan
from sql.planner.walk import is_volatile, shared_rows, walk
from sql.types.base import NO_TYPMOD, SqlType

if TYPE_CHECKING:
    from sql.functions.registry import Function

INDENT_MAX: Final = 60
"""Levels of blocks in one function; what is deeper goes into another. Python reads up to 100."""
_COMPUTED: Final = {b.CallExpr, b.CastExpr}
"""What is worth computing once, where it can be."""
_GIVEN: Final = {b.Const, b.ParameterRef}
_VARYING: Final = {b.CaseOperand, b.CastElement, b.SubqueryExpr}
_FIXED_ITEMS_MAX: Final = 50
"""Larger expressions without a column are rare, and looking costs time."""
SubPlanner = Callable[[b.SubqueryExpr], "SubPlan"]


@immutable()
class Compiled:
    """A compiled function with its source, for tests and for reading."""

    call: Callable[..., Any]
    is_async: bool
    source: str
    sub_plans: tuple[SubPlan, ...] = ()


@immutable(eq=False)
class LocalExpr:
    """A value that already stands in a local name; used inside generated code only."""

    code: str
    type: SqlType
    nullable: bool = True
    typmod: int = NO_TYPMOD


@immutable()
class Value:
    """An emitted expression: a simple name (or literal), and whether it may be None."""

    code: str
    nullable: bool = True


NULL: Final = Value("None")
TRUE: Final = Value("True", nullable=False)
FALSE: Final = Value("False", nullable=False)
_LEAVES: Final = frozenset((b.Const, b.ParameterRef, b.ColumnVar, b.CaseOperand, LocalExpr))


@dataclass(slots=True)
class SourceWriter:
    """Source under construction.

    Lines, namespace, names of columns already loaded in this block. What each class of expression
    becomes is left to ``sql.planner.compiler.codegen.Writer``.
    """

    plan_subquery: SubPlanner | None
    non_null: frozenset[int] = frozenset()
    columns: dict[int, str] = field(default_factory=dict)
    lines: list[str] = field(default_factory=list)
    namespace: dict[str, Any] = field(default_factory=dict)
    sub_plans: list[SubPlan] = field(default_factory=list)
    indent: int = 1
    starts: list[str] = field(default_factory=list)
    """Lines before all others."""
    is_async: bool = False
    uses_slots: bool = False
    uses_parameters: bool = False
    _temps: int = 0
    _loops: int = 0
    _loaded: dict[int, Value] = field(default_factory=dict)
    _constants: dict[int, str] = field(default_factory=dict)
    case_operands: list[Value] = field(default_factory=list)
    cast_elements: list[Value] = field(default_factory=list)

    # Lines, names and blocks.

    def line(self, text: str) -> None:
        """Append a line at the current indentation."""
        self.lines.append("    " * self.indent + text)

    def temp(self) -> str:
        """Return a fresh local name."""
        self._temps += 1
        return f"t{self._temps}"

    def constant(self, value: Any) -> str:
        """Return the namespace name of an object."""
        name = self._constants.get(id(value))
        if name is None:
            name = f"c{len(self._constants)}"
            self._constants[id(value)] = name
            self.namespace[name] = value
        return name

    @contextmanager
    def block(self, header: str) -> Iterator[None]:
        """Write an indented block; what it loads is unknown after it."""
        self.line(header)
        loaded = dict(self._loaded)
        self.indent += 1
        self._loops += header.startswith("for ")
        before = len(self.lines)
        yield
        self._loops -= header.startswith("for ")
        if len(self.lines) == before:
            self.line("pass")
        self.indent -= 1
        self._loaded = loaded

    def assign(self, code: str, *, nullable: bool = True) -> Value:
        """Give an expression a local name."""
        name = self.temp()
        self.line(f"{name} = {code}")
        return Value(name, nullable)

    def forget_columns(self) -> None:
        """Load columns anew, because the row variable changed."""
        self._loaded = {}

    # Expressions.

    def emit(self, expression: Any) -> Value:
        """Write the statements that compute an expression and return its value."""
        if self.is_fixed(expression):
            return self._emit_once(expression)
        if self.indent > INDENT_MAX and type(expression) not in _LEAVES:
            return self.emit_outlined(expression)
        return self._emit_by_class(expression)

    def _emit_by_class(self, expression: Any) -> Value:
        raise NotImplementedError

    def emit_outlined(self, expression: Any) -> Value:
        """Compute an expression in a function of its own, whose arguments are the names it uses."""
        outer = self.lines, self.indent, self._loaded, self.is_async, self._loops
        self.lines, self.indent, self._loaded, self.is_async = [], 1, dict(self._loaded), False
        self._loops = 0
        value = self._emit_by_class(expression)
        self.line(f"return {value.code}")
        lines, is_async = self.lines, self.is_async
        self.lines, self.indent, self._loaded, self.is_async, self._loops = outer
        names = unbound_names(function_source("part()", lines, is_async=is_async))
        known = globals_of({name: self.namespace[name] for name in names if name in self.namespace})
        call = f"({', '.join(sorted(names - known.keys() - SAFE_BUILTINS.keys()))})"
        source = function_source(f"part{call}", lines, is_async=is_async)
        name = self.constant(define(source, "part", known))
        self.is_async |= is_async
        return self.assign(f"{'await ' if is_async else ''}{name}{call}", nullable=value.nullable)

    def emit_deferred(self, expression: Any) -> Value:
        """Write a coroutine function that computes an expression, for the callee to run or not."""
        name = self.temp()
        loops, self._loops = self._loops, 0
        with self.block(f"async def {name}():"):
            self.line(f"return {self.emit(expression).code}")
        self._loops = loops
        return Value(name, nullable=False)

    def is_fixed(self, expression: Any) -> bool:
        """Tell whether an expression is to be computed once for all rows of a loop."""
        if not self._loops or type(expression) not in _COMPUTED:
            return False
        inner = expression.args if type(expression) is b.CallExpr else (expression.operand,)
        if LocalExpr in map(type, inner):
            return False
        for count, item in enumerate(walk(expression)):
            kind = type(item)
            if kind in _VARYING or count == _FIXED_ITEMS_MAX:
                return False
            if kind is b.ColumnVar and item.id in self.columns:
                return False
        return not is_volatile(expression)

    def _emit_once(self, expression: Any) -> Value:
        """Have the first row that needs a value compute it: no other finds out what it raises."""
        name = self.temp()
        self.starts.append(f"    {name} = missing")
        loops, self._loops = self._loops, 0
        with self.block(f"if {name} is missing:"):
            value = self.emit(expression)
            self.line(f"{name} = {value.code}")
        self._loops = loops
        return Value(name, value.nullable)

    def emit_tuple(self, expressions: Iterable[Any]) -> str:
        """Return the code of a tuple of the emitted expressions."""
        items = list(expressions)
        if len(items) <= LIST_ITEMS_MAX:
            codes = [self.emit(item).code for item in items]
        elif all(type(item) is b.Const for item in items):
            return self.constant(tuple([item.value for item in items]))
        else:
            for row in shared_rows(items):  # Its fields may come into different parts.
                self.emit(row)
            codes = [f"*{self.emit_outlined(TupleOf(each)).code}" for each in groups(items)]
        return "()" if not codes else f"({', '.join(codes)},)"

    def emit_row(self, expressions: Sequence[Any]) -> str:
        """Do as ``emit_tuple`` for the last line about a row: plain columns need no local names."""
        if not 0 < len(expressions) <= LIST_ITEMS_MAX:
            return self.emit_tuple(expressions)
        codes = [
            self.columns[item.id]
            if type(item) is b.ColumnVar and item.id in self.columns and item.id not in self._loaded
            else self.emit(item).code
            for item in expressions
        ]
        return f"({', '.join(codes)},)"

    def column(self, column: b.ColumnVar) -> Value:
        """Load a column of the row, or of an enclosing query."""
        value = self._loaded.get(column.id)
        if value is None:
            code = self.columns.get(column.id)
            if code is None:
                self.uses_slots = True
                code = f"o[{column.id:d}]"
            value = self.assign(code, nullable=column.id not in self.non_null)
            self._loaded[column.id] = value
        return value

    def once(self, column_id: int, write: Callable[[], Value]) -> Value:
        """Write what gives a column that no row has, unless this block has computed it already."""
        if column_id not in self._loaded:
            self._loaded[column_id] = write()
        return self._loaded[column_id]

    def guard_all(self, conditions: Sequence[Any], otherwise: str) -> None:
        """Write ``otherwise`` for when one of the conditions is not true."""
        while len(conditions) > LIST_ITEMS_MAX:
            conditions = [Outlined(AllTrue(each)) for each in groups(conditions)]
        for condition in conditions:
            self.guard(condition, otherwise)

    def guard(self, condition: Any, otherwise: str) -> None:
        """Write ``otherwise`` (continue, return False...) for when the condition is not true."""
        if isinstance(condition, b.BoolExpr) and condition.kind == "and":
            self.guard_all(condition.operands, otherwise)
            return
        if isinstance(condition, b.CallExpr) and _is_plain(condition.function) and condition.args:
            args = [self.emit(arg) for arg in condition.args]
            call = self.call_code(condition.function, args, condition)
            nulls = null_tests(args) if condition.function.strict else []
            self.line(f"if {' or '.join([*nulls, f'not {call}'])}: {otherwise}")
            return
        value = self.emit(condition)
        if value != TRUE:
            self.line(f"if not {value.code}: {otherwise}")

    def call(
        self, function: Function, args: Sequence[Value], expression: Any, types: tuple[SqlType, ...]
    ) -> Value:
        """Write a function call with PostgreSQL's strictness."""
        nulls = null_tests(args) if function.strict else []
        if "None" in [a.code for a in args] and function.strict:
            return NULL
        code = self.call_code(function, args, expression, types)
        if nulls:
            return self.assign(f"None if {' or '.join(nulls)} else {code}")
        return self.assign(code, nullable=not _never_null(function))

    def call_code(
        self,
        function: Function,
        args: Sequence[Value],
        expression: Any,
        types: tuple[SqlType, ...] = (),
    ) -> str:
        """Return the call as source, NULL tests left to the caller."""
        if function.inline:
            template = function.inline
            for name in _template_globals(template):
                self.namespace[name] = INLINE_GLOBALS[name]
            filled = template.format(
                *(a.code for a in args), t=self.temp() if "{t}" in template else ""
            )
            return f"({filled})"
        prepared = PREPARED.get(function.implementation) if self._loops else None
        if prepared is not None and self._stays(expression, prepared.position):
            code = self._prepared(prepared.make, args[prepared.position])
            return f"{code}({args[1 - prepared.position].code})"
        codes = [a.code for a in args]
        if function.needs_context:
            codes.insert(0, "context")
        if function.needs_types:
            types = types or tuple(a.type for a in expression.args)
            codes.append(f"types={self.constant(types)}")
        code = f"{self.constant(function.implementation)}({', '.join(codes)})"
        if function.is_async:
            self.is_async = True
            return f"(await {code})"
        return code

    def _stays(self, call: Any, position: int) -> bool:
        """Tell whether an argument of a call has one value for all rows of the loop."""
        if type(call) is not b.CallExpr:
            return False
        argument = call.args[position]
        return type(argument) in _GIVEN or self.is_fixed(argument)

    def _prepared(self, make: Callable[..., Any], argument: Value) -> str:
        """Return the function of the other argument, made by the first row that calls it."""
        name = self.temp()
        self.starts.append(f"    {name} = None")
        return f"({name} or ({name} := {self.constant(make)}(context, {argument.code})))"


def _is_plain(function: Function) -> bool:
    return function.strict and not function.is_async and not function.returns_set


def _never_null(function: Function) -> bool:
    """Tell whether the template of non-NULL values never answers NULL."""
    return (
        bool(function.inline)
        and "None" not in function.inline
        and (function.return_type.name in _TOTAL_TYPES)
    )


_TOTAL_TYPES: Final = {"bool", "int2", "int4", "int8", "float8", "text"}


def null_tests(args: Sequence[Value]) -> list[str]:
    """Return the conditions under which one of some values is NULL."""
    names = dict.fromkeys(a.code for a in args if a.nullable)
    return [f"{name} is None" for name in names]


def _template_globals(template: str) -> set[str]:
    cached = _TEMPLATE_NAMES.get(template)
    if cached is None:
        words = "".join(ch if ch.isalnum() or ch == "_" else " " for ch in template).split()
        cached = _TEMPLATE_NAMES[template] = {w for w in words if w in INLINE_GLOBALS}
    return cached


_TEMPLATE_NAMES: dict[str, set[str]] = {}


def seal(writer: SourceWriter, header: str) -> Compiled:
    """Compile what was written as one function."""
    prelude = []
    if writer.uses_slots:
        prelude.append(f"    o = context.cache[{writer.constant(SLOTS)}]")
    if writer.uses_parameters:
        prelude.append("    p = context.parameters")
    if writer.sub_plans:
        from_cache = "    cached = context.cache.get"
        prelude.append(from_cache)
    source = function_source(
        header, [*prelude, *writer.starts, *writer.lines], is_async=writer.is_async
    )
    function = define(source, header.partition("(")[0], globals_of(writer.namespace))
    return Compiled(function, writer.is_async, source, tuple(writer.sub_plans))
