"""A function in the process: compiled, called in its several ways, and its tracebacks.

As in PostgreSQL the body is that of a function without parameters, and the arguments are globals.
"""

from __future__ import annotations

from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from nodedb.session.programs.plpython.worker.channel import NODE
from nodedb.session.programs.plpython.worker.errors import (
    CallRefused,
    describe,
    printable,
    report_of,
)
from nodedb.session.programs.plpython.worker.flattening import flatten
from nodedb.session.programs.plpython.worker.plpy import say

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.session.programs.plpython.message import ValueShape

ITEMS_AT_ONCE: Final = 100
_FILE: Final = "<string>"
_BODY: Final = "__plpython_body"
_RETURNING: Final = "while creating return value"


class PythonDefinition(NamedTuple):
    """What a function is made of; one that is replaced is another."""

    oid: int
    kind: str
    name: str
    body: str
    argument_names: tuple[str, ...]


class PythonFunction:
    """A compiled body with its globals."""

    def __init__(self, definition: PythonDefinition, names: dict[str, Any]) -> None:
        """Compile it over these globals. Raises CallRefused."""
        self._definition = definition
        self._globals = names
        self._lines = definition.body.replace("\r\n", "\n").replace("\r", "\n").split("\n")
        self._title = what = f'PL/Python function "{definition.name}"'
        if definition.kind == "block":
            self._title, what = "PL/Python anonymous code block", "anonymous PL/Python code block"
        text = "\n\t".join((f"def {_BODY}():", *self._lines))
        try:
            exec(compile(text, _FILE, "exec", dont_inherit=True), names)  # noqa: S102  its job
        except (SyntaxError, ValueError, RecursionError, MemoryError) as error:
            raise CallRefused(
                "ExternalRoutineException", f"could not compile {what}", detail=describe(error)
            ) from None
        self._run = names.pop(_BODY)
        self._sets: dict[int, tuple[Iterator[object], list[object]]] = {}
        """The suspended sets by their numbers, with their arguments."""

    def call(self, arguments: list[object], shape: ValueShape) -> object:
        """Return the function's value in a shape."""
        with self._given(arguments):
            value = self._run()
        if self._definition.kind == "block":
            return None
        if self._definition.kind == "procedure" and shape == ("void",) and value is not None:
            raise CallRefused("DatatypeMismatch", "PL/Python procedure did not return None")
        with _context(_RETURNING):
            return flatten(value, shape)

    def iterate(self, arguments: list[object], shape: ValueShape) -> None:
        """Send the node the values of the set that the function returns."""
        items = []
        with self._given(arguments):
            for value in self._items_of(self._run()):
                # At once, for a generator may yield one object again and again.
                with _context(_RETURNING):
                    items.append(flatten(value, shape))
                if len(items) == ITEMS_AT_ONCE:
                    NODE.ask("items", items)
                    items.clear()
        NODE.ask("items", items)

    def begin_set(
        self, number: int, shape: ValueShape, arguments: list[object], others: list[int]
    ) -> list[object]:
        """Begin a set and do as ``next_item``. Of the earlier sets only ``others`` are wanted."""
        for abandoned in self._sets.keys() - others:
            self._sets.pop(abandoned, None)
        with self._given(arguments):
            self._sets[number] = self._items_of(self._run()), self._present(arguments)
        return self.next_item(number, shape)

    def next_item(self, number: int, shape: ValueShape) -> list[object]:
        """Return a set's next value in a list, which is empty at the end."""
        items, arguments = self._sets.pop(number)
        with self._given(arguments):
            for value in items:
                self._sets[number] = items, self._present(arguments)
                with _context(_RETURNING):
                    return [flatten(value, shape)]
        return []

    def _present(self, arguments: list[object]) -> list[object]:
        """Return the arguments as they are now: the body may have assigned to their globals."""
        pairs = zip(self._definition.argument_names, arguments, strict=True)
        return [self._globals.get(name) if name else given for name, given in pairs]

    def _items_of(self, returned: Any) -> Iterator[object]:
        try:
            iterator = iter(returned)
        except TypeError:
            raise CallRefused(
                "DatatypeMismatch",
                "returned object cannot be iterated",
                detail="PL/Python set-returning functions must return an iterable object.",
            ) from None
        try:
            yield from iterator
        except Exception as error:  # noqa: BLE001  the function's own
            refusal = CallRefused(
                "ExternalRoutineException",
                "error fetching next item from iterator",
                detail=describe(error),
                where=self.traceback(error),
            )
            refusal.report["sqlstate"] = report_of(error)["sqlstate"]
            raise refusal from None

    def trigger(
        self, data: dict[str, Any], shapes: dict[str, ValueShape]
    ) -> dict[str, object] | None:
        """Return the values that the new row gets by column, None to skip the row."""
        event, is_row = data["event"], data["level"] == "ROW"
        with self._given([], TD=data):
            verdict = self._run()
        if verdict is None:
            return {}
        word = verdict.upper() if isinstance(verdict, str) else None
        if word not in ("OK", "SKIP", "MODIFY"):
            expected = "None or a string" if word is None else 'None, "OK", "SKIP", or "MODIFY"'
            raise CallRefused(
                "DataException",
                "unexpected return value from trigger procedure",
                detail=f"Expected {expected}.",
            )
        if word == "MODIFY" and event == "DELETE":
            ignored = 'PL/Python trigger function returned "MODIFY" in a DELETE trigger -- ignored'
            say("WARNING", ignored)
        elif word == "MODIFY" and is_row:
            with _context("while modifying trigger row"):
                return _changes(data, shapes)
        return None if word == "SKIP" else {}

    @contextmanager
    def _given(self, arguments: list[object], **more: object) -> Iterator[None]:
        """Set a call's globals, and then those again of the call that it was nested in."""
        given = dict(zip(self._definition.argument_names, arguments, strict=True))
        given = {"args": arguments, **given, **more}
        outer = {name: self._globals.get(name) for name in given}
        self._globals.update(given)
        try:
            yield
        finally:
            self._globals.update(outer)

    def traceback(self, error: BaseException) -> str:
        """Return an exception's way through the function, as an error's context."""
        lines = ["Traceback (most recent call last):"]
        entry = error.__traceback__
        while entry is not None:
            frame, number, entry = entry.tb_frame, entry.tb_lineno, entry.tb_next
            code = frame.f_code
            name = "<module>" if code.co_name == _BODY else code.co_name
            if frame.f_globals is self._globals and 2 <= number <= len(self._lines) + 1:
                lines.append(f"  {self._title}, line {number - 1}, in {name}")
                lines.append(f"    {self._lines[number - 2].lstrip()}")
            elif len(lines) > 1 and frame.f_globals.get("__package__") != __package__:
                lines.append(f'  File "{code.co_filename}", line {number}, in {name}')
        return "\n".join(lines) if len(lines) > 1 else ""


@contextmanager
def _context(line: str) -> Iterator[None]:
    try:
        yield
    except CallRefused as refusal:
        refusal.report["where"] = line
        raise


def _changes(data: dict[str, Any], shapes: dict[str, ValueShape]) -> dict[str, object]:
    if "new" not in data:
        raise CallRefused("UndefinedObject", 'TD["new"] deleted, cannot modify row')
    new = data["new"]
    if not isinstance(new, dict):
        raise CallRefused("DatatypeMismatch", 'TD["new"] is not a dictionary')
    for position, key in enumerate(new):
        if not isinstance(key, str):
            message = f'TD["new"] dictionary key at ordinal position {position} is not a string'
            raise CallRefused("DatatypeMismatch", message)
        if key not in shapes:
            raise CallRefused(
                "UndefinedColumn",
                f'key "{printable(key)}" found in TD["new"] does not exist as a column '
                "in the triggering row",
            )
    return {name: flatten(new[name], shape) for name, shape in shapes.items() if name in new}
