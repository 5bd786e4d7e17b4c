"""Simple queries: texts that differ only in their literals share a plan and a fast path.

A text is normalised first: its literals become parameters. What has run once that way is remembered
by its template, so that the next such text is neither parsed nor planned.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.runtime.errors import LeaderChanged
from nodedb.session import reading
from nodedb.session.context.prepared import ParsedSimple, Portal, PreparedStatement
from nodedb.session.execution import preparing
from nodedb.session.fast_path.choice import FastStatement, fast_path_of, repetition_of
from nodedb.session.plans.plan_cache import is_dml
from sql.ast.utility import SetVariable
from sql.errors import AdminShutdown, QueryCanceled, SqlError
from sql.functions.containers.domains import has_domains
from sql.functions.long_calls import self_contained
from sql.parser import parse_statements
from sql.parser.normalize import Normalized, normalize_literals
from sql.parser.rules import STANDARD
from sql.types.catalog import INT4, INT8, INTERVAL, NUMERIC
from sql.types.io import text_input

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.session.context.context import SessionContext
    from nodedb.session.request import Request
    from sql.types.base import Datum, SqlType

CHARACTERS_MAX: Final = 16 * 1024
LITERALS_MAX: Final = 64
FAST_PATHS_MAX: Final = 256
_INTERRUPTS: Final = (AdminShutdown, LeaderChanged, QueryCanceled)
"""They end planning, and say nothing about the statement."""
_LITERAL_TYPES: Final[dict[str, SqlType | None]] = {
    "int4": INT4,
    "int8": INT8,
    "numeric": NUMERIC,
    "string": None,
}


def _needs_column(prepared: PreparedStatement) -> bool:
    """Tell whether a literal may read otherwise than a parameter: a '1' in INTERVAL YEAR."""
    return (
        prepared.plan is not None
        and prepared.plan.is_writing
        and any(t is INTERVAL or t.element is INTERVAL for t in prepared.parameter_types)
    )


class SimpleQueries:
    """Those of one session."""

    __slots__ = ("_fast_paths", "_normalized_fast_paths", "_request", "_session")

    def __init__(self, session: SessionContext, request: Request) -> None:
        self._session = session
        self._request = request
        self._fast_paths: dict[str, FastStatement] = {}
        self._normalized_fast_paths: dict[
            tuple[str, tuple[str, ...]], tuple[FastStatement, PreparedStatement]
        ] = {}

    def forget(self) -> None:
        """Drop all fast paths."""
        self._fast_paths.clear()
        self._normalized_fast_paths.clear()

    def parse(self, text: str, *, will_run: bool = True) -> list[ParsedSimple]:
        """Return the statements of a simple query; without ``will_run``, make no fast path."""
        rules = reading.rules_for(self._session, text)
        if rules is STANDARD and (normalized := self._normalized(text, will_run=will_run)):
            return [normalized]
        cached = self._session.node.plans.parsed_single(text, rules)
        if cached is not None:
            return [ParsedSimple(cached, text)]
        parsed = self_contained(parse_statements, text, rules)
        if len(parsed) == 1:
            self._session.node.plans.remember_single(text, parsed[0].statement, rules)
            return [ParsedSimple(parsed[0].statement, text)]
        parts = [ParsedSimple(p.statement, text[p.span.start : p.span.end]) for p in parsed]
        for part in parts:
            part.may_share_plan, part.rules = rules is STANDARD, self._session.settings.rules
        return parts

    def shared_portal(self, part: ParsedSimple) -> Portal | None:
        """Normalise one of a query's several statements, now that those before it have run."""
        settings = self._session.settings
        if settings.rules is not STANDARD or settings.logs_statements:
            return None
        normalized = self._normalized(part.text, will_run=False)
        return None if normalized is None else normalized.portal

    def _normalized(self, text: str, *, will_run: bool) -> ParsedSimple | None:
        """Plan a query with its literals as parameters, so that texts differing in them share it.

        None when it cannot be done, or when anything is wrong with the statement: the text as it
        was written then earns the error, with its own positions.
        """
        found, settings = normalize_literals(text) or self._varying(text), self._session.settings
        if (
            found is None
            or self._session.block.state == "failed"
            or settings.explain_min_duration_ms >= 0  # Plans show the values.
            or settings.tracks_planning
            or settings.as_of  # Its plan may not suit other sessions.
        ):
            return None
        template, literals = found
        if not literals or len(literals) > LITERALS_MAX:
            return None
        plans = self._session.node.plans
        kinds = tuple([kind for kind, _ in literals])
        types = tuple(map(_LITERAL_TYPES.__getitem__, kinds))
        kept = plans.current(template, types, preparing.plan_key(self._session))
        prepared: PreparedStatement | None = None if kept is None else kept.statement
        try:
            if prepared is None:
                statement = plans.parse_one(template)
                if statement is None or not is_dml(statement):
                    return None
                prepared = PreparedStatement("", template, statement, types)
                preparing.plan(self._session, prepared)
                # Not if the catalog has changed meanwhile.
                key = prepared.plan_key
                if key is not None and key == preparing.plan_key(self._session):
                    prepared.is_shared = True
                    if kept := plans.current(template, types, key):
                        kept.statement = prepared
        except _INTERRUPTS:
            raise
        except SqlError:
            return None
        if _needs_column(prepared) or self._reads_domains(prepared):
            return None
        values = self._values(literals, prepared)
        if values is None:
            return None
        if will_run and prepared.plan is not None and prepared.is_shared:
            self._remember_normalized(template, kinds, prepared)
        assert prepared.statement is not None
        self._request.statistics_text = template
        portal = Portal("", prepared, values, ())
        portal.written = text, prepared.parameter_types
        return ParsedSimple(prepared.statement, text, portal)

    def _varying(self, text: str) -> Normalized | None:
        """Normalise a text in part, unless it has run as it is written."""
        plans = self._session.node.plans
        return None if plans.parsed_single(text) else plans.varying_literals.normalize(text)

    def _reads_domains(self, prepared: PreparedStatement) -> bool:
        """Tell whether a literal holds values of a domain, whose errors point to the literal."""
        return any(
            each.descriptor_id and has_domains(self._session.catalog(), each.base)
            for each in prepared.parameter_types
        )

    def fast_path(self, text: str) -> tuple[FastStatement, tuple[Datum, ...]] | None:
        """Return the fast path of a simple query that has run before, and its literals."""
        if len(text) > CHARACTERS_MAX:
            return None
        fast_path = self._fast_paths.get(text)
        if fast_path is not None:
            return fast_path, ()
        shapes = self._session.node.plans.number_shapes
        numbered = shapes.find(text)
        if numbered is not None:
            known = self._normalized_fast_paths.get(numbered[0])
            if known is None:
                return None
            known[0].text = text
            return known[0], numbered[1]
        whole = normalize_literals(text)
        found = whole or self._varying(text)
        if found is None:
            return None
        template, literals = found
        key = template, tuple([kind for kind, _ in literals])
        known = self._normalized_fast_paths.get(key)
        if known is None:
            return None
        if whole:
            shapes.learn(text, key)
        fast_path, prepared = known
        fast_path.text = text
        parameters = self._values(literals, prepared)
        return None if parameters is None else (fast_path, parameters)

    def remember(self, prepared: PreparedStatement) -> None:
        """Keep the fast path of a simple query without literals, such as BEGIN."""
        if isinstance(prepared.statement, SetVariable):
            fast_path = repetition_of(self._session, prepared, prepared.statement)
        else:
            fast_path = fast_path_of(self._session, prepared)
        if fast_path is not None:
            if self._session.node.is_cache_full(len(self._fast_paths), FAST_PATHS_MAX):
                self._fast_paths.clear()
            self._fast_paths[prepared.text] = fast_path

    def _remember_normalized(
        self, template: str, kinds: tuple[str, ...], prepared: PreparedStatement
    ) -> None:
        """Keep the fast path of a normalised simple query."""
        fast_path = fast_path_of(self._session, prepared)
        if fast_path is not None:
            if self._session.node.is_cache_full(len(self._normalized_fast_paths), FAST_PATHS_MAX):
                self._normalized_fast_paths.clear()
            self._normalized_fast_paths[template, kinds] = fast_path, prepared

    def _values(
        self, literals: Sequence[tuple[str, str]], prepared: PreparedStatement
    ) -> tuple[Datum, ...] | None:
        """Turn literals into the parameters' values, None when one does not read as its type."""
        context = self._session.settings.format
        try:
            return tuple(
                [
                    int(value) if kind[0] == "i" else text_input(sql_type, context)(value, -1)
                    for (kind, value), sql_type in zip(
                        literals, prepared.parameter_types, strict=True
                    )
                ]
            )
        except SqlError:
            return None
