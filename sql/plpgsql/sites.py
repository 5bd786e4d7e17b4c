"""The places where a body has SQL. Each is bound and compiled when it is first reached.

The generated function begins by comparing the session's epoch, and the layout of each record that
it names, with those it was made for. If one differs it has the site make another.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING, Any, Final

from sql.binder.scopes.names import Conflict
from sql.errors import SqlError
from sql.planner.compiler.codegen import Writer
from sql.planner.compiler.writer import seal
from sql.plpgsql.fragments import ParsedFragment, parse_fragment
from sql.plpgsql.mentions import Mentions, mentioned_in
from sql.plpgsql.storing import Assigner
from sql.programs.host import ProgramHost, ProgramStatement
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from sql.ast.utility import Statement
    from sql.plpgsql.frame import Frame
    from sql.plpgsql.syntax import Fragment, VariableRef
    from sql.types.io import FormatContext

VARIANTS_MAX: Final = 8
"""Compiled functions that a site keeps, for callers that take turns."""


@dataclass(frozen=True, slots=True)
class BodyEnvironment:
    """What all the compiled statements of one body share."""

    host: ProgramHost
    assigner: Assigner
    conflict: Conflict
    prints_parameters: bool
    routine_id: int


class Site(ABC):
    """A fragment, and in ``run`` the function of a frame that it was last compiled to."""

    def __init__(self, environment: BodyEnvironment, fragment: Fragment) -> None:
        self.environment = environment
        self.fragment = fragment
        self.run: Callable[[Frame], Any] = self._choose_and_run
        self._variants: dict[tuple[object, ...], Callable[[Frame], Any]] = {}
        self._statement: ProgramStatement | None = None
        self._formats: tuple[object, FormatContext] | None = None

    @abstractmethod
    def write(self, writer: Writer, mentions: Mentions) -> None:
        """Bind the fragment, and write the body of its function."""

    @cached_property
    def parsed(self) -> ParsedFragment:
        """The fragment's tree."""
        with self.binding():
            return parse_fragment(self.fragment, self.environment.host.rules)

    def find_references(self) -> list[VariableRef]:
        """Return the variables that the function may read."""
        return list(mentioned_in(self.parsed.statement, self.fragment.names))

    @contextmanager
    def binding(self) -> Iterator[None]:
        """Have errors say that they are about the fragment's text."""
        text = self.fragment.text
        try:
            yield
        except SqlError as error:
            if error.position:
                raise error.within(text) from None
            raise error.add_context(f'{self._label} "{text}"') from None

    def prepare(self, statement: Statement, mentions: Mentions) -> ProgramStatement:
        """Have the session bind a statement of the fragment's."""
        types = [parameter.type for parameter in mentions.parameters.values()]
        self._statement = self.environment.host.prepare(
            self.fragment.text,
            statement,
            types,
            mentions,
            label=self._label,
            replaces=self._statement,
        )
        return self._statement

    def first_formats(self) -> FormatContext:
        """Return the settings and the time by which literals of dates and times are read.

        As in PostgreSQL, they are those of the first execution under the present search path.
        """
        context = self.environment.host.context
        path = context.catalog.search_path_ids()
        if self._formats is None or self._formats[0] != path:
            formats = context.format.changed(clock=None)
            formats.now = context.transaction_timestamp
            self._formats = path, formats
        return self._formats[1]

    @property
    def _label(self) -> str:
        """What an error's context calls the fragment."""
        kind, changes = self.fragment.kind, self.environment.host.context.format.postgres.changes
        is_renamed = kind == "SQL expression" and Change.REWORDED_ERRORS in changes
        return "PL/pgSQL expression" if is_renamed else kind

    @cached_property
    def _references(self) -> list[VariableRef]:
        return sorted(set(self.find_references()), key=lambda r: (r.variable.slot, r.field))

    def _choose_and_run(self, frame: Frame) -> Any:
        environment, shapes = self.environment, {}
        for variable in dict.fromkeys(variable for variable, _ in self._references):
            if variable.is_record:
                environment.assigner.follow_type(frame, variable)
            if variable.kind != "scalar":
                shapes[variable] = frame[variable.slot + 1]
        key = (environment.host.epoch, *shapes.values())
        run = self._variants.get(key)
        if run is None:
            mentions = Mentions(self.fragment.names, self._references, shapes, environment.conflict)
            run = self._variants[key] = self._compile(mentions)
            if len(self._variants) > VARIANTS_MAX:
                del self._variants[next(iter(self._variants))]
        self.run = run
        return run(frame)

    def _compile(self, mentions: Mentions) -> Callable[[Frame], Any]:
        host = self.environment.host
        writer = Writer(None, namespace={"host": host, "context": host.context})
        changes = [f"host.epoch is not {writer.constant(host.epoch)}"]
        for variable, shape in mentions.shapes.items():
            changes.append(f"v[{variable.slot + 1:d}] is not {writer.constant(shape)}")
        writer.line(f"if {' or '.join(changes)}: return {writer.constant(self._choose_and_run)}(v)")
        self.write(writer, mentions)
        compiled = seal(writer, "run(v)")
        call = compiled.call
        return (lambda frame: host.wait(call(frame))) if compiled.is_async else call


class StatementSite(Site):
    """A statement: ``run`` returns it prepared, its parameters' values, and its ``Mentions``."""

    def write(self, writer: Writer, mentions: Mentions) -> None:
        """Prepare the statement."""
        prepared = writer.constant(self.prepare(self.parsed.statement, mentions))
        values = mentions.tuple_code(writer)
        writer.line(f"return {prepared}, {values}, {writer.constant(mentions)}")
