"""What errors call a utility statement, and which statements no program may run."""

from __future__ import annotations

from typing import Final

from sql.ast import utility as u

TRANSACTION_STATEMENTS: Final = (
    u.Begin,
    u.CommitStatement,
    u.Rollback,
    u.Savepoint,
    u.ReleaseSavepoint,
    u.RollbackToSavepoint,
    u.PrepareTransaction,
)
_TAGS: Final[dict[type, str]] = {
    u.AlterCluster: "ALTER CLUSTER",
    u.AlterSystem: "ALTER SYSTEM",
    u.AlterVshards: "ALTER CLUSTER",
    u.CallProcedure: "CALL",
    u.CheckCluster: "CHECK CLUSTER",
    u.CloseCursor: "CLOSE CURSOR",
    u.CommitStatement: "COMMIT",
    u.CreateFromPrepared: "CREATE TABLE AS",
    u.DeclareCursor: "DECLARE CURSOR",
    u.ExecutePrepared: "EXECUTE",
    u.KillConnection: "KILL",
    u.LockStatement: "LOCK TABLE",
    u.MoveNode: "ALTER CLUSTER",
    u.PrepareStatement: "PREPARE",
    u.PrepareTransaction: "PREPARE TRANSACTION",
    u.ReleaseSavepoint: "RELEASE",
    u.ResetVariable: "RESET",
    u.ResizeGroup: "ALTER CLUSTER",
    u.RollbackToSavepoint: "ROLLBACK",
    u.SetConstraints: "SET CONSTRAINTS",
    u.SetTransaction: "SET",
    u.ImportSnapshot: "SET",
    u.SetVariable: "SET",
    u.ShowCluster: "SHOW",
    u.ShowVariable: "SHOW",
}


def utility_tag(statement: u.Statement) -> str:
    """Return the command tag of a statement that is neither DML nor DDL."""
    if isinstance(statement, u.Begin) and statement.start:
        return "START TRANSACTION"
    if isinstance(statement, u.Fetch) and statement.move:
        return "MOVE"
    return _TAGS.get(type(statement)) or type(statement).__name__.upper()


def copies_with_client(statement: u.Statement) -> bool:
    """Tell whether a statement is COPY FROM STDIN or TO STDOUT."""
    return isinstance(statement, u.Copy) and statement.target in ("stdin", "stdout")
