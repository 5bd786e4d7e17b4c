"""The whole grammar: texts to statements, by the first word."""

from itertools import pairwise
from typing import Final

import msgspec
from msgspec.structs import replace

from sql.ast.ddl import CreateTableAs
from sql.ast.query import DmlStatement, Expression, Query, Select, SetOperation, TypeName, Update
from sql.ast.routines import CreateRoutine
from sql.ast.utility import Copy, Explain, PrepareStatement, Statement
from sql.errors import SqlSyntaxError
from sql.parser.cursor import Productions
from sql.parser.database_flags import as_alter_database
from sql.parser.ddl import (
    collations,
    collections,
    definitions,
    enums,
    extensions,
    foreign,
    policies,
    publications,
    routines,
    schedules,
    subscriptions,
    text_search,
    triggers,
)
from sql.parser.ddl.objects import ObjectParser
from sql.parser.lexer import FREED_TOKENS
from sql.parser.nesting import too_deep
from sql.parser.null_tests import with_null_tests
from sql.parser.rules import STANDARD, Rules
from sql.span import Span


class ParsedStatement(msgspec.Struct, frozen=True):
    """A statement, the place of its text (without semicolon), and the highest ``$n`` in it."""

    statement: Statement
    span: Span
    parameter_count: int = 0


class Parser(
    ObjectParser,
    extensions.ExtensionParser,
    schedules.ScheduleParser,
    collections.CollectionParser,
    collations.CollationParser,
    routines.RoutineParser,
    text_search.TextSearchDdlParser,
    triggers.TriggerParser,
    policies.PolicyParser,
    foreign.ForeignDataParser,
    publications.PublicationParser,
    subscriptions.SubscriptionParser,
):
    """Every statement."""

    __slots__ = ()

    def parse_script(self) -> tuple[ParsedStatement, ...]:
        """Parse the whole text: statements between semicolons, empty ones dropped."""
        parsed: list[ParsedStatement] = []
        kinds = self.kinds
        has_parameters = "PARAM" in kinds
        while True:
            while kinds[self.pos] == ";":
                self.pos += 1
            start = self.pos
            if kinds[start] == "EOF":
                return tuple(parsed)
            self.depth = 0
            statement = self.parse_statement()
            if kinds[self.pos] not in (";", "EOF"):
                raise self.unexpected()
            if self.intos:
                raise self._misplaced_into()
            if self.as_ofs:
                self._check_as_of(statement)
            span = Span(self.starts[start], self.ends[self.pos - 1])
            count = self._parameter_count(start) if has_parameters else 0
            if isinstance(statement, CreateRoutine):
                count = 0  # They are its arguments.
            parsed.append(ParsedStatement(statement, span, count))

    def _parameter_count(self, start: int) -> int:
        return max(
            (int(self.values[i]) for i in range(start, self.pos) if self.kinds[i] == "PARAM"),
            default=0,
        )

    def parse_statement(self) -> Statement:
        """Parse one statement up to its semicolon."""
        start = self.pos
        if self.kinds[start] in _BEGINNINGS and (words := self._accept_production()):
            return _PRODUCTIONS[words](self, start)
        method = _STATEMENTS.get(self.kinds[start])
        if method is not None:
            return method(self)
        if self.kinds[start] == "IDENT":
            statement = self.parse_operators_word()
            if statement is not None:
                return statement
        found = self.as_table_if_into(self.parse_dml(), start)
        return as_alter_database(found) if isinstance(found, Update) else found

    def _accept_production(self) -> str:
        """Consume and return the longest key of ``_PRODUCTIONS`` that stands here, or ""."""
        found, words, index = "", self.kinds[self.pos], self.pos
        while words in _BEGINNINGS:
            index += 1
            if words in _PRODUCTIONS:
                found, self.pos = words, index
            words = f"{words} {self.word_at(index)}"
        return found

    def as_table_if_into(self, statement: DmlStatement, start: int) -> DmlStatement | CreateTableAs:
        """Turn SELECT ... INTO t into CREATE TABLE t AS; INTO anywhere else is 42601."""
        if not self.intos:
            return statement
        if isinstance(statement, Select | SetOperation):
            query, into = _take_into(statement)
            if into is not None and into.into is not None and len(self.intos) == 1:
                self.intos.clear()
                return CreateTableAs(
                    into.into,
                    query,
                    temporary=into.into_temporary,
                    is_select_into=True,
                    unlogged=("into", "unlogged") in pairwise(self.kinds[start : self.pos]),
                    span=self.span(start),
                )
        raise self._misplaced_into()

    def _check_as_of(self, statement: Statement) -> None:
        """Refuse AS OF SYSTEM TIME anywhere but on a SELECT whose rows go to the client (42601)."""
        query: Statement | None = statement
        if isinstance(statement, (Explain, PrepareStatement)):
            query = statement.statement
        elif isinstance(statement, Copy):
            query = statement.query
        if len(self.as_ofs) > 1 or not (isinstance(query, Select) and query.as_of):
            raise SqlSyntaxError(
                "AS OF SYSTEM TIME must be provided on a top-level statement",
                hint="A transaction reads one time, and writes only in the present. To bring rows"
                " back, export them with COPY (SELECT ... AS OF SYSTEM TIME ...) TO, and load them"
                " with COPY FROM.",
                span=self.as_ofs[-1],
            )
        self.as_ofs.clear()

    def _misplaced_into(self) -> SqlSyntaxError:
        return SqlSyntaxError("SELECT ... INTO is not allowed here", span=self.intos[-1])


def _take_into(query: Query) -> tuple[Query, Select | None]:
    """Remove INTO from the leftmost SELECT; returns the query without and that SELECT as it was."""
    if isinstance(query, Select):
        return replace(query, into=None, into_temporary=False), query
    if isinstance(query, SetOperation):
        left, select = _take_into(query.left)
        return replace(query, left=left), select
    return query, None


def parse_statements(text: str, rules: Rules = STANDARD) -> tuple[ParsedStatement, ...]:
    """Parse a text of any number of statements; empty ones are dropped.

    Nothing is returned unless all of it parses. Spans are character offsets in ``text``. Raises
    42601 with PostgreSQL's message and position, 54001 beyond NESTING_DEPTH_MAX, 0A000 for clauses
    nodedb has not.
    """
    try:
        parser = Parser(text, rules)
        parsed = parser.parse_script()
    except RecursionError:
        raise too_deep() from None
    if len(parser.kinds) > FREED_TOKENS:
        parser.tokens.free()
    if rules.null_equals:
        parsed = tuple(replace(p, statement=with_null_tests(p.statement)) for p in parsed)
    return parsed


def parse_expression(text: str) -> Expression:
    """Parse one scalar expression and nothing after it."""
    parser = Parser(text)
    expression = parser.parse_expression()
    if parser.kinds[parser.pos] != "EOF":
        raise parser.unexpected()
    return expression


def parse_type_name(text: str) -> TypeName:
    """Parse one type name and nothing after it."""
    parser = Parser(text)
    if parser.kinds[0] == "setof":
        raise SqlSyntaxError(f'invalid type name "{text}"')
    try:
        type_name = parser.parse_type_name()
    except RecursionError:
        raise too_deep() from None
    if parser.kinds[parser.pos] != "EOF":
        raise parser.unexpected()
    return type_name


_PRODUCTIONS: Final[Productions] = {
    **routines.PRODUCTIONS,
    **schedules.PRODUCTIONS,
    "alter large object": Parser.parse_alter_large_object,
    "check cluster": Parser.parse_check_cluster,
    **collections.PRODUCTIONS,
    **enums.PRODUCTIONS,
    **extensions.PRODUCTIONS,
    **definitions.PRODUCTIONS,
    **triggers.PRODUCTIONS,
    **policies.PRODUCTIONS,
    **publications.PRODUCTIONS,
    **subscriptions.PRODUCTIONS,
    **text_search.PRODUCTIONS,
    **collations.PRODUCTIONS,
    **foreign.PRODUCTIONS,
}
_BEGINNINGS: Final = frozenset(
    words.rsplit(" ", cut)[0] for words in _PRODUCTIONS for cut in range(words.count(" ") + 1)
)
_STATEMENTS: Final = {
    "begin": Parser.parse_begin,
    "start": Parser.parse_begin,
    "commit": Parser.parse_commit,
    "end": Parser.parse_commit,
    "rollback": Parser.parse_rollback,
    "abort": Parser.parse_rollback,
    "savepoint": Parser.parse_savepoint,
    "release": Parser.parse_release,
    "set": Parser.parse_set,
    "show": Parser.parse_show,
    "reset": Parser.parse_reset,
    "discard": Parser.parse_discard,
    "prepare": Parser.parse_prepare,
    "execute": Parser.parse_execute,
    "deallocate": Parser.parse_deallocate,
    "declare": Parser.parse_declare,
    "fetch": Parser.parse_fetch,
    "move": Parser.parse_fetch,
    "close": Parser.parse_close,
    "explain": Parser.parse_explain,
    "copy": Parser.parse_copy,
    "listen": Parser.parse_listen,
    "unlisten": Parser.parse_unlisten,
    "notify": Parser.parse_notify,
    "lock": Parser.parse_lock,
    "analyze": Parser.parse_analyze,
    "analyse": Parser.parse_analyze,
    "vacuum": Parser.parse_vacuum,
    "checkpoint": Parser.parse_checkpoint,
    "create": Parser.parse_create,
    "alter": Parser.parse_alter,
    "drop": Parser.parse_drop,
    "truncate": Parser.parse_truncate,
    "reindex": Parser.parse_reindex,
    "comment": Parser.parse_comment,
    "grant": Parser.parse_grant,
    "revoke": Parser.parse_revoke,
    "reassign": Parser.parse_reassign,
    "cluster": Parser.parse_cluster,
    "load": Parser.parse_load,
    "refresh": Parser.parse_refresh,
    "security": Parser.parse_unsupported,
}
