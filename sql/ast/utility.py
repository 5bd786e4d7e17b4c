"""Session, transaction and administrative statements."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, Literal, Union

from sql.ast.ddl import CreateTableAs, DdlStatement
from sql.ast.node import Node
from sql.ast.query import DmlStatement, Expression, FunctionCall, QualifiedName, TypeName
from sql.span import NO_SPAN, Span

if TYPE_CHECKING:
    from sql.ast.indexes import OptionValue, StorageOption

INTERNAL_SCHEMA: Final = "nodedb_internal"
SHOW_SOURCES: Final = {
    what: what.replace(" ", "_")
    for what in (
        "ranges",
        "routing",
        "schema version",
        "nodes",
        "cluster",
        "raft groups",
        "peer health",
        "migrations",
        "connections",
        "schedules",
        "schedule history",
        "collections",
        "node health",
        "lock waits",
        "hot keys",
        "node history",
        "events",
        "alerts",
        "backups",
        "backup jobs",
    )
}
"""SHOW statements that FROM takes in brackets, and the view of INTERNAL_SCHEMA each stands for."""

IsolationLevel = Literal["read uncommitted", "read committed", "repeatable read", "serializable"]


class TransactionModes(Node, frozen=True):
    """``ISOLATION LEVEL``, ``READ ONLY | WRITE``, ``[NOT] DEFERRABLE``, ``AS OF SYSTEM TIME``.

    None, or "": not given.
    """

    isolation: IsolationLevel | None = None
    read_only: bool | None = None
    deferrable: bool | None = None
    as_of: str = ""


class Begin(Node, frozen=True):
    """BEGIN or START TRANSACTION; ``start`` tells which, for the command tag."""

    modes: TransactionModes = TransactionModes()
    start: bool = False
    span: Span = NO_SPAN


class CommitStatement(Node, frozen=True, tag="Commit"):
    """COMMIT or END [AND [NO] CHAIN]."""

    chain: bool = False
    span: Span = NO_SPAN


class Rollback(Node, frozen=True):
    """ROLLBACK or ABORT [AND [NO] CHAIN]."""

    chain: bool = False
    span: Span = NO_SPAN


class Savepoint(Node, frozen=True):
    """``SAVEPOINT name``."""

    name: str
    span: Span = NO_SPAN


class ReleaseSavepoint(Node, frozen=True):
    """``RELEASE [SAVEPOINT] name``."""

    name: str
    span: Span = NO_SPAN


class RollbackToSavepoint(Node, frozen=True):
    """``ROLLBACK TO [SAVEPOINT] name``."""

    name: str
    span: Span = NO_SPAN


class PrepareTransaction(Node, frozen=True):
    """PREPARE TRANSACTION, COMMIT PREPARED, ROLLBACK PREPARED.

    ``action`` prepare, commit or rollback.
    """

    action: Literal["prepare", "commit", "rollback"]
    gid: str
    span: Span = NO_SPAN


class SetTransaction(Node, frozen=True):
    """``SET [SESSION CHARACTERISTICS AS] TRANSACTION modes``."""

    modes: TransactionModes
    session: bool = False
    span: Span = NO_SPAN


class ImportSnapshot(Node, frozen=True):
    """``SET [LOCAL] TRANSACTION SNAPSHOT 'name'``."""

    name: str
    is_local: bool = False
    span: Span = NO_SPAN


class SetConstraints(Node, frozen=True):
    """``SET CONSTRAINTS ALL | names DEFERRED | IMMEDIATE``; names () means ALL."""

    names: tuple[QualifiedName, ...]
    deferred: bool
    span: Span = NO_SPAN


class SetVariable(Node, frozen=True):
    """``SET [SESSION|LOCAL] name {=|TO} value, ... | DEFAULT``.

    ``values`` None means DEFAULT. SET TIME ZONE, NAMES, ROLE, SESSION AUTHORIZATION, SCHEMA come
    here under their variable's name (timezone, client_encoding, role, session_authorization,
    search_path).
    """

    name: str
    values: tuple[OptionValue, ...] | None
    local: bool = False
    span: Span = NO_SPAN


class ShowVariable(Node, frozen=True):
    """``SHOW name`` or ``SHOW ALL`` (name "all")."""

    name: str
    span: Span = NO_SPAN


class ShowCluster(Node, frozen=True):
    """nodedb's SHOW statements.

    ``what`` is "schema version", "ranges", "routing", "nodes"...; ``args`` are the id of a node or
    group, or the values of a key of ``table`` (ROUTING FOR TABLE), numbers with a point as text,
    or the span and the step of NODE HISTORY, "" where none is given. RANGES FROM TABLE has only
    ``table``, and RANGES FROM DATABASE has the database's name in ``args``.
    """

    what: str
    args: tuple[OptionValue, ...] = ()
    span: Span = NO_SPAN
    table: QualifiedName | None = None


class ResetVariable(Node, frozen=True):
    """``RESET name`` or ``RESET ALL`` (name "all")."""

    name: str
    span: Span = NO_SPAN


class Discard(Node, frozen=True):
    """``DISCARD ALL | PLANS | SEQUENCES | TEMP``."""

    what: Literal["all", "plans", "sequences", "temp"]
    span: Span = NO_SPAN


class PrepareStatement(Node, frozen=True, tag="Prepare"):
    """``PREPARE name [(types)] AS statement``."""

    name: str
    types: tuple[TypeName, ...]
    statement: DmlStatement
    span: Span = NO_SPAN
    source: str = ""
    """The whole text that was parsed. With ``rules``, it lets another node parse this again."""
    rules: tuple[Any, ...] = ()


class ExecutePrepared(Node, frozen=True):
    """``EXECUTE name [(args)]``."""

    name: str
    args: tuple[Expression, ...] = ()
    span: Span = NO_SPAN


class CreateFromPrepared(Node, frozen=True):
    """``CREATE TABLE ... AS EXECUTE name [(args)]``: ``table``'s query is the prepared one."""

    table: CreateTableAs
    execute: ExecutePrepared
    span: Span = NO_SPAN


class Deallocate(Node, frozen=True):
    """``DEALLOCATE [PREPARE] name | ALL``; name "" means ALL."""

    name: str
    span: Span = NO_SPAN


class DeclareCursor(Node, frozen=True):
    """``DECLARE name [BINARY] [[NO] SCROLL] CURSOR [WITH|WITHOUT HOLD] FOR query``."""

    name: str
    query: DmlStatement
    binary: bool = False
    scroll: bool | None = None
    hold: bool = False
    conflict: str = ""
    """Two options that exclude each other, as the message names them."""
    span: Span = NO_SPAN


class Fetch(Node, frozen=True):
    """FETCH or MOVE.

    ``direction`` forward, backward, absolute or relative; ``count`` None means ALL.
    """

    cursor: str
    direction: Literal["forward", "backward", "absolute", "relative"]
    count: int | None
    move: bool = False
    span: Span = NO_SPAN


class CloseCursor(Node, frozen=True):
    """``CLOSE name | ALL``; name "" means ALL."""

    name: str
    span: Span = NO_SPAN


class Explain(Node, frozen=True):
    """``EXPLAIN [ANALYZE] [VERBOSE] | (option [value], ...) statement``."""

    statement: DmlStatement | CreateTableAs | ExecutePrepared | DeclareCursor
    options: tuple[StorageOption, ...] = ()
    span: Span = NO_SPAN


class CopyOption(Node, frozen=True):
    """``name [value | (list) | *]`` of COPY; ``*`` is a list of its own."""

    name: str
    value: OptionValue | tuple[str, ...] = None
    span: Span = NO_SPAN


class Copy(Node, frozen=True):
    """``COPY table [(columns)] | (query) FROM | TO STDIN | STDOUT | 'file' [WITH.

    ...] [WHERE ...]``.

    Options keep PostgreSQL's names (format, delimiter, null, header, quote, escape, force_quote,
    force_not_null, force_null, encoding, freeze) and their order; nothing is checked yet.
    ``target`` is "stdin", "stdout", "file" or "program".
    """

    table: QualifiedName | None
    columns: tuple[str, ...]
    query: DmlStatement | None
    is_from: bool
    target: Literal["stdin", "stdout", "file", "program"]
    options: tuple[CopyOption, ...] = ()
    where: Expression | None = None
    span: Span = NO_SPAN


class Listen(Node, frozen=True):
    """``LISTEN channel``."""

    channel: str
    span: Span = NO_SPAN


class Unlisten(Node, frozen=True):
    """``UNLISTEN channel | *``; channel "" means all."""

    channel: str
    span: Span = NO_SPAN


class Notify(Node, frozen=True):
    """``NOTIFY channel [, payload]``."""

    channel: str
    payload: str = ""
    span: Span = NO_SPAN


class LockStatement(Node, frozen=True, tag="LockTable"):
    """``LOCK [TABLE] names [IN mode MODE] [NOWAIT]``; mode in lower case, e.g.

    "access exclusive".
    """

    names: tuple[QualifiedName, ...]
    mode: str
    nowait: bool = False
    span: Span = NO_SPAN
    only: tuple[int, ...] = ()
    """Which of the names have ONLY."""


class Analyze(Node, frozen=True):
    """``ANALYZE [table [(columns)]]``; no table means all."""

    tables: tuple[tuple[QualifiedName, tuple[str, ...]], ...] = ()
    options: tuple[StorageOption, ...] = ()
    span: Span = NO_SPAN
    only: tuple[int, ...] = ()
    """The positions of the tables that are named with ONLY."""


class Vacuum(Node, frozen=True):
    """``VACUUM [(options)] [table ...]``; option analyze also gathers statistics."""

    tables: tuple[tuple[QualifiedName, tuple[str, ...]], ...] = ()
    options: tuple[StorageOption, ...] = ()
    span: Span = NO_SPAN
    only: tuple[int, ...] = ()
    """The positions of the tables that are named with ONLY."""


class Checkpoint(Node, frozen=True):
    """CHECKPOINT."""

    span: Span = NO_SPAN


class Load(Node, frozen=True):
    """``LOAD 'library'``."""

    library: str
    span: Span = NO_SPAN


class AlterSystem(Node, frozen=True):
    """``ALTER SYSTEM SET name = value | RESET name | RESET ALL``.

    See AlterSettings for ``values``.
    """

    name: str
    values: tuple[OptionValue, ...] | None
    span: Span = NO_SPAN


class AlterCluster(Node, frozen=True):
    """``ALTER CLUSTER SET name = value | RESET name | RESET ALL``; ``ALTER NODE n`` likewise.

    ``node_id`` 0 is the cluster. See AlterSettings for ``values``; ``name_span`` is the setting's.
    """

    node_id: int
    name: str
    values: tuple[OptionValue, ...] | None
    span: Span = NO_SPAN
    name_span: Span = NO_SPAN


class MoveNode(Node, frozen=True):
    """``ALTER CLUSTER FORGET | DECOMMISSION | RECOMMISSION NODE n [DRY RUN]``.

    ``word`` is the one that says which: lost for good, to go, to stay after all.
    """

    word: Literal["forget", "decommission", "recommission"]
    node_id: int
    is_dry_run: bool = False
    span: Span = NO_SPAN


class AlterVshards(Node, frozen=True):
    """``ALTER CLUSTER MOVE VSHARDS n [- m], ... TO GROUP g``; ``CANCEL MIGRATION ALL | n, ...``.

    ``ranges`` hold first and last; ``group_id`` 0: they stay where they are.
    """

    ranges: tuple[tuple[int, int], ...]
    group_id: int
    span: Span = NO_SPAN


class ResizeGroup(Node, frozen=True):
    """``ALTER GROUP g SPLIT``, or ``MERGE INTO other`` (``target``, else 0), of data groups."""

    group_id: int
    target: int
    span: Span = NO_SPAN


class KillConnection(Node, frozen=True):
    """``KILL CONNECTION 'address'``: end the sessions of a client of this node."""

    address: str
    span: Span = NO_SPAN


class Rebalance(Node, frozen=True):
    """``[EXPLAIN] REBALANCE``: spread the load now, or say what that would do."""

    is_explained: bool
    span: Span = NO_SPAN


class CheckCluster(Node, frozen=True):
    """``CHECK CLUSTER [REPLICAS | INDEXES] [WAIT]``; ``waits``: until the repairs have ended."""

    scope: Literal["all", "replicas", "indexes"]
    waits: bool
    span: Span = NO_SPAN


class Do(Node, frozen=True):
    """``DO [LANGUAGE name] 'source'``; ``source_span`` is the constant's, with its quotes."""

    source: str
    language: str = "plpgsql"
    span: Span = NO_SPAN
    source_span: Span = NO_SPAN


class CallProcedure(Node, frozen=True):
    """``CALL name(arguments)``."""

    call: FunctionCall
    span: Span = NO_SPAN


class EmptyStatement(Node, frozen=True):
    """Nothing between two semicolons; answered by EmptyQueryResponse when it is all there is."""

    span: Span = NO_SPAN


UtilityStatement = Union[
    Begin,
    CommitStatement,
    Rollback,
    Savepoint,
    ReleaseSavepoint,
    RollbackToSavepoint,
    PrepareTransaction,
    SetTransaction,
    ImportSnapshot,
    SetConstraints,
    SetVariable,
    ShowVariable,
    ShowCluster,
    ResetVariable,
    Discard,
    PrepareStatement,
    ExecutePrepared,
    CreateFromPrepared,
    Deallocate,
    DeclareCursor,
    Fetch,
    CloseCursor,
    Explain,
    Copy,
    Listen,
    Unlisten,
    Notify,
    LockStatement,
    Analyze,
    Vacuum,
    Checkpoint,
    Load,
    AlterSystem,
    AlterCluster,
    MoveNode,
    AlterVshards,
    ResizeGroup,
    KillConnection,
    Rebalance,
    CheckCluster,
    Do,
    CallProcedure,
    EmptyStatement,
]
Statement = Union[DmlStatement, DdlStatement, UtilityStatement]
