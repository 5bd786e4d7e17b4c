"""Prepared statements and portals."""

from __future__ import annotations

# It keeps only finished results of self-contained calls.
__suspension_class__ = "preparing"

from collections.abc import Callable, Sequence
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from nodedb.session.context.attachments import Attachment
from sql.catalog.descriptor import FIRST_USER_ID
from sql.catalog.lookup.type_names import visible_type
from sql.errors import CharacterNotInRepertoire, InternalError, ProtocolViolation, SqlError
from sql.types.base import Datum, Row, SqlType
from sql.types.catalog import INT2, INT4, INT8, TEXT, type_by_oid
from sql.types.io import FormatContext, binary_input, text_input

if TYPE_CHECKING:
    from nodedb.session.context.api import ResultColumn
    from nodedb.session.context.bound_names import BoundNames
    from nodedb.session.plans.plan_cache import PreparedPlan, ProgramNames
    from nodedb.session.variables.settings import Settings
    from sql.ast.query import Query
    from sql.ast.utility import Statement
    from sql.binder.literals.enum_literals import EnumLiterals
    from sql.binder.procedure import BoundCall
    from sql.catalog.catalog import Catalog
    from sql.catalog.lookup.older_rows import OlderRows
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.executor.pace import Pace
    from sql.functions.context import ExecutionContext
    from sql.functions.programs import RowFields
    from sql.parser.rules import Rules
    from sql.planner import PhysicalPlan

Decoder = Callable[[bytes], Datum]
_INTEGER_LIMITS: Final = {INT2: 1 << 15, INT4: 1 << 31, INT8: 1 << 63}
_DIGITS_MAX: Final = 20
_SAFE_DIGITS: Final = {INT2: 4, INT4: 9, INT8: 18}
_IS_INTEGER: Final = '(v.isdigit() or v.removeprefix(b"-").isdigit())'
_UNROLLED_MAX: Final = 16


class PlannedCall(NamedTuple):
    """CALL for a plan key: the plan of its arguments' one row, and the columns of its answer."""

    key: object
    bound: BoundCall
    arguments: PreparedPlan
    columns: tuple[ResultColumn, ...] | None


class LiteralSettings(NamedTuple):
    """What a named statement's literals of dates and times were read by, under a search path."""

    date_style: str
    interval_style: str
    time_zone: str
    now: int
    search_path: tuple[str, ...]


class PreparedStatement:
    """A parsed statement under a name; its plan is looked up again when the catalog has changed."""

    __slots__ = (
        "_decoders",
        "bound_names",
        "cached_as",
        "call",
        "columns",
        "declared_types",
        "enum_literals",
        "fixed_parameters",
        "from_sql",
        "has_older_types",
        "is_shared",
        "is_unplanned",
        "length",
        "literal_settings",
        "name",
        "names",
        "parameter_types",
        "plan",
        "plan_epoch",
        "plan_key",
        "plan_snapshot",
        "prepared_at",
        "reads_times_once",
        "rules",
        "search_path",
        "settled_oids",
        "shape",
        "start",
        "statement",
        "text",
    )

    def __init__(
        self,
        name: str,
        text: str,
        statement: Statement | None,
        declared_types: tuple[SqlType | None, ...],
    ) -> None:
        self.name = name
        self.text = text
        self.cached_as = text
        """What the plan cache knows it by; empty if its plan is not shared."""
        self.statement = statement
        self.declared_types = declared_types
        self.parameter_types: tuple[SqlType, ...] = ()
        self.settled_oids: tuple[int, ...] = ()
        """The parameters' types once Parse or PREPARE has ended, if the client left any open."""
        self.has_older_types = False
        """Whether a new Parse of the text would give its parameters other types."""
        self.plan: PreparedPlan | None = None
        self.call: PlannedCall | None = None
        self.plan_key: object = None
        self.plan_snapshot: CatalogSnapshot | None = None
        self.plan_epoch = -1
        self.rules: Rules | None = None
        """The rules by which it was parsed; by default those under which it is first planned."""
        self.search_path: tuple[str, ...] | None = None
        """The path along which it is planned, if that is not the session's."""
        self.bound_names: BoundNames | None = None
        """What its names mean, if it is a portal's own and the catalog has changed since Bind."""
        self.reads_times_once = False
        """Whether it keeps what it has read of its literals, although it has no name."""
        self.literal_settings: LiteralSettings | None = None
        self.enum_literals: EnumLiterals | None = None
        self.columns: tuple[ResultColumn, ...] | None = None
        self.fixed_parameters = False
        self.names: ProgramNames | None = None
        self.from_sql = False
        self.start, self.length = 0, len(text)
        """Of the statement alone: the text of a PREPARE is all that was sent with it."""
        self.is_shared = False
        """Other sessions have it too: none may see it while it is being planned."""
        self.is_unplanned = False
        """It came from another node, and has not been used here yet."""
        self.shape = 0
        """A checksum of the columns that it had at that node, or 0."""
        self.prepared_at = 0
        self._decoders: (
            tuple[Sequence[int], FormatContext, Callable[..., tuple[Datum, ...]]] | None
        ) = None

    def take_types(self, parameter_types: tuple[SqlType, ...]) -> None:
        """Read the parameters as these types from now on."""
        self.parameter_types, self._decoders = parameter_types, None

    def settle_types(self) -> None:
        """Keep the parameters' types through all later DDL: the client encodes values by them."""
        if self.parameter_types != self.declared_types:
            self.settled_oids = tuple([each.oid for each in self.parameter_types])

    def carrying(self, query: Statement) -> PreparedStatement:
        """Return the query inside this utility statement, with its parameters and variables."""
        carried = PreparedStatement("", "", query, self.parameter_types)
        carried.parameter_types, carried.names = self.parameter_types, self.names
        carried.fixed_parameters = self.fixed_parameters
        carried.search_path, carried.bound_names = self.search_path, self.bound_names
        return carried

    def along(self, search_path: tuple[str, ...]) -> PreparedStatement:
        """Return an unnamed copy that is yet to be planned along a fixed search path."""
        own = PreparedStatement("", self.text, self.statement, self.declared_types)
        own.parameter_types, own.settled_oids = self.parameter_types, self.settled_oids
        own.literal_settings, own.enum_literals = self.literal_settings, self.enum_literals
        own.from_sql, own.start, own.length = self.from_sql, self.start, self.length
        own.rules, own.fixed_parameters = self.rules, self.fixed_parameters
        own.plan, own.columns, own.search_path = self.plan, self.columns, search_path
        return own

    def decode(
        self,
        values: Sequence[bytes | None],
        formats: Sequence[int],
        context: FormatContext,
        portal: str = "",
    ) -> tuple[Datum, ...]:
        """Turn bound values into datums. Errors: 08P01 wrong count, 22P02, 22P03, 22021."""
        try:
            return self.decoder(len(values), formats, context)(values)
        except SqlError as error:
            if error.sqlstate.startswith("22"):
                self._name_parameter(error, values, formats, context, portal)
            raise

    def _name_parameter(
        self,
        error: SqlError,
        values: Sequence[bytes | None],
        formats: Sequence[int],
        context: FormatContext,
        portal: str,
    ) -> None:
        """Read the values again one by one: the quick way does not say which one is wrong."""
        for index, (value, kind) in enumerate(zip(values, self.parameter_types, strict=True)):
            code = formats[index if len(formats) > 1 else 0] if formats else 0
            try:
                _make_decoder((kind,), (code,), context)((value,))
            except SqlError as again:
                if again.sqlstate != error.sqlstate:
                    raise  # The statement was ended meanwhile.
                is_text = not code and not isinstance(error, CharacterNotInRepertoire)
                shown = " = '...'" if value else " = ''"
                error.add_context(parameter_place(portal, index + 1) + shown * is_text)
                return

    def decoder(
        self, count: int, formats: Sequence[int], context: FormatContext
    ) -> Callable[..., tuple[Datum, ...]]:
        """Return what does that for so many values; 08P01 if it takes another number."""
        if count != len(self.parameter_types):
            _check_formats(formats, count)
            name = f'"{self.name}"' if self.name else '""'
            raise ProtocolViolation(
                f"bind message supplies {count} parameters, "
                f"but prepared statement {name} requires {len(self.parameter_types)}"
            )
        cached = self._decoders
        if cached is None or cached[1] is not context or cached[0] != formats:
            cached = self._decoders = (
                formats,
                context,
                _make_decoder(self.parameter_types, formats, context),
            )
        return cached[2]


def parameter_place(portal: str, number: int) -> str:
    """Return how an error says which parameter it is about."""
    named = f'portal "{portal}"' if portal else "unnamed portal"
    return f"{named} parameter ${number}"


def _make_decoder(
    types: Sequence[SqlType], formats: Sequence[int], context: FormatContext
) -> Callable[..., tuple[Datum, ...]]:
    _check_formats(formats, len(types))
    spread = [0] * len(types) if not formats else list(formats)
    if len(spread) == 1:
        spread = spread * len(types)
    pairs = list(zip(types, spread, strict=True))
    decoders = [
        binary_input(t, context) if code else _text_decoder(t, context) for t, code in pairs
    ]
    if not pairs:
        return tuple
    if len(pairs) <= _UNROLLED_MAX:
        return _unrolled(tuple(0 if code else _SAFE_DIGITS.get(t, 0) for t, code in pairs))(
            *decoders
        )
    return lambda values: tuple(
        [None if v is None else decode(v) for v, decode in zip(values, decoders, strict=True)]
    )


@lru_cache(maxsize=256)
def _unrolled(digits: tuple[int, ...]) -> Callable[..., Callable[..., tuple[Datum, ...]]]:
    """Compile what joins decoders into one; so many digits of each value are simply an integer."""
    items = [
        f"None if (v := values[{n}]) is None else "
        + (f"int(v) if len(v) <= {count} and {_IS_INTEGER} else " if count else "")
        + f"decode{n}(v),"
        for n, count in enumerate(digits)
    ]
    names = ", ".join(f"decode{n}" for n in range(len(digits)))
    source = f"lambda {names}: lambda values: ({' '.join(items)})"
    made: Callable[..., Callable[..., tuple[Datum, ...]]] = eval(source)  # noqa: S307  of numbers
    return made


def _check_formats(formats: Sequence[int], count: int) -> None:
    """Refuse neither none, nor one for all, nor one for each of ``count`` parameters (08P01)."""
    if len(formats) not in (0, 1, count):
        raise ProtocolViolation(
            f"bind message has {len(formats)} parameter formats but {count} parameters"
        )


def _text_decoder(sql_type: SqlType, context: FormatContext) -> Decoder:
    convert = text_input(sql_type, context)

    def decode(value: bytes) -> Datum:
        try:
            return convert(value.decode(), -1)
        except UnicodeDecodeError as error:
            raise CharacterNotInRepertoire(
                f'invalid byte sequence for encoding "UTF8": 0x{value[error.start]:02x}'
            ) from error

    limit = _INTEGER_LIMITS.get(sql_type)
    return decode if limit is None else _integer_decoder(decode, limit)


def _integer_decoder(general: Decoder, limit: int) -> Decoder:
    """Read plain decimal integers without a detour over text; leave the rest to ``general``."""

    def decode(value: bytes) -> Datum:
        digits = value[1:] if value[:1] == b"-" else value
        if digits.isdigit() and len(digits) < _DIGITS_MAX:
            number = int(value)
            if -limit <= number < limit:
                return number
        return general(value)

    return decode


class PreparedNames(dict[str, PreparedStatement]):
    """Prepared statements by name, and which names have changed since the last inquiry."""

    def __init__(self) -> None:
        super().__init__()
        self.changed: dict[str, bool] = {}
        """False for a statement that is not new, but has read its literals again."""
        self.missed: dict[object, dict[str, bool]] = {}
        """For each copy of the session elsewhere, the changes that only other copies have got."""

    def note_told(self, copy: object) -> None:
        """Note that one copy has all of ``changed``. The others get it when they are next used."""
        for other, missed in self.missed.items():
            if other is not copy:
                missed.update(self.changed)
        self.changed.clear()

    def __setitem__(self, name: str, prepared: PreparedStatement) -> None:
        """Add a statement, or replace it."""
        self.changed[name] = True
        super().__setitem__(name, prepared)

    def __delitem__(self, name: str) -> None:
        """Remove a statement."""
        self.changed[name] = True
        super().__delitem__(name)

    def pop(self, name: str, *default: Any) -> Any:
        """Remove a statement and return it."""
        if name in self:
            self.changed[name] = True
        return super().pop(name, *default)

    def clear(self) -> None:
        """Remove all statements."""
        self.changed.update(dict.fromkeys(self, True))
        super().clear()


def declared_type(oid: int) -> SqlType | None:
    """Return the type that a Parse message declares; None leaves it to the statement."""
    if oid in (0, 705):
        return None
    found = type_by_oid(oid)
    return TEXT if found is None else found


def declared_types(catalog: Catalog, oids: Sequence[int]) -> tuple[SqlType | None, ...]:
    """Do so for a whole message. InternalError (XX000) for a type of another database."""
    for oid in oids:
        if oid >= FIRST_USER_ID and type_by_oid(oid) and visible_type(catalog, oid) is None:
            raise InternalError(f"cache lookup failed for type {oid}")
    return tuple(map(declared_type, oids))


class OpenedPlan(NamedTuple):
    """A plan that is being executed, since a monotonic time."""

    plan: PhysicalPlan
    context: ExecutionContext
    text: str
    parameter_types: tuple[SqlType, ...]
    began: float


class Portal:
    """A bound statement: executed once, its rows handed out in one go, or read in parts."""

    __slots__ = (
        "bound_by",
        "bound_catalog",
        "bound_overlay",
        "bound_path",
        "bound_plan",
        "buffer",
        "created_at",
        "dropped",
        "execution",
        "finished",
        "formats",
        "is_active",
        "is_binary",
        "is_cursor",
        "is_failed",
        "is_held",
        "is_of_program",
        "is_pinned",
        "is_scrollable",
        "is_simple_query",
        "keeps_all",
        "kept_bytes",
        "name",
        "older_rows",
        "on_growth",
        "opened_at",
        "opened_plan",
        "opened_undo",
        "pace",
        "parameters",
        "position",
        "prepared",
        "program_fields",
        "query_text",
        "row_keys",
        "serial",
        "settings",
        "settings_version",
        "snapshot",
        "tag",
        "was_committed",
        "written",
    )

    def __init__(
        self,
        name: str,
        prepared: PreparedStatement,
        parameters: tuple[Datum, ...],
        formats: Sequence[int],
    ) -> None:
        self.name = name
        self.prepared = prepared
        self.parameters = parameters
        self.formats = formats
        self.bound_by = 0
        """The current role at its Bind message, if it had one."""
        self.bound_path: tuple[str, ...] = ()
        self.bound_plan: PreparedPlan | None = None
        """The search path and its statement's plan at that time."""
        self.bound_catalog: CatalogSnapshot | None = None
        self.bound_overlay: CatalogSnapshot | None = None
        """The committed catalog at that time, and the one with its transaction's DDL, if any."""
        self.execution: object | None = None
        self.snapshot = 0
        """The timestamp that its execution reads at, taken at ``opened_at``, monotonic seconds."""
        self.opened_at = 0.0
        self.opened_undo = 0
        """How long the transaction's undo list was then."""
        self.opened_plan: OpenedPlan | None = None
        """Of a cursor, if plans are logged."""
        self.buffer: list[Row] = []
        self.position = 0
        """The row that it stands on, from 1; behind the last one once it is ``finished``."""
        self.finished = False
        """It has run as a whole, its rows handed out in one go."""
        self.is_simple_query = False
        self.written: tuple[str, tuple[SqlType, ...]] | None = None
        """If literals became its parameters: the client's text, and the types they were read as."""
        self.is_active = False
        """Its own utility statement runs, or its query computes rows."""
        self.is_cursor = False
        """It is read in parts (``nodedb.session.execution.portal_rows``)."""
        self.is_held = False
        self.is_of_program = False
        self.program_fields: RowFields | None = None
        """The columns with their collations, if a program has opened it."""
        self.is_pinned = False
        """A program's loop reads it."""
        self.is_binary = False
        self.is_scrollable = False
        self.keeps_all = False
        self.pace: Pace | None = None
        self.settings: Settings | None = None
        """Those of a cursor's session; ``settings_version`` is theirs after the last fetch."""
        self.settings_version = 0
        self.row_keys: tuple[tuple[int, int, int, bool], ...] = ()
        """(table id, start, end) in the rows of its query: columns that are not shown."""
        self.dropped = 0
        """Rows that it has read and no longer keeps: ``buffer`` begins after them."""
        self.kept_bytes = 0
        self.on_growth: Callable[[int], None] | None = None
        """Told how many more bytes a cursor holds; it may refuse them."""
        self.older_rows: OlderRows | None = None
        """Of a cursor whose rows may hold values of composite types."""
        self.is_failed = False
        self.was_committed = False
        self.serial = 0
        self.tag = ""
        """Its command tag, where it is known before the rows are given; the count may change."""
        self.query_text = prepared.text
        self.created_at = 0


class NestedUtility(NamedTuple):
    """DDL or a utility statement that a program runs."""

    portal: Portal
    used_relations: frozenset[int]
    """By the statements that it is nested in."""


class ExplainedFilling:
    """EXPLAIN ANALYZE of a statement that makes a table, while that statement runs."""

    def __init__(self, portal: Portal, query: Query, nested: NestedUtility | None) -> None:
        self.portal = portal
        self.query = query
        self.nested = nested
        """That of the EXPLAIN: it tells this statement from those that its functions run."""
        self.opened: tuple[PhysicalPlan, ExecutionContext] | None = None
        """What has filled the table."""


class TableMaking(Attachment):
    """The running statement that makes a table from a query, which sees its parameters."""

    portal: Portal | None = None
    """That of CREATE TABLE AS."""
    explained: ExplainedFilling | None = None


class ParsedSimple:
    """One statement of a simple query.

    ``portal`` is set when it was found planned, its literals as parameters.
    """

    __slots__ = ("may_share_plan", "portal", "rules", "statement", "text")

    def __init__(self, statement: Statement, text: str, portal: Portal | None = None) -> None:
        self.statement = statement
        self.text = text
        self.portal = portal
        self.may_share_plan = False
        """It is one of several, and has yet to be normalised."""
        self.rules: Rules | None = None
        """For one of several, the rules when it was parsed: an earlier one may SET others."""
