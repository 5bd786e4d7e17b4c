"""What errors call the clause in which a call may not stand, by ``Scope.clause``."""

from __future__ import annotations

CLAUSE_NOUNS = {
    "where": "WHERE",
    "having": "HAVING",
    "join": "JOIN conditions",
    "from function": "functions in FROM",
    "group": "GROUP BY",
    "limit": "LIMIT",
    "offset": "OFFSET",
    "returning": "RETURNING",
    "values": "VALUES",
    "update": "UPDATE",
    "merge": "MERGE WHEN conditions",
    "filter": "FILTER",
    "check": "check constraints",
    "default": "DEFAULT expressions",
    "index": "index expressions",
    "statistics": "statistics expressions",
    "partition key": "partition key expressions",
    "partition bound": "partition bound",
    "predicate": "index predicates",
    "using": "transform expressions",
    "execute": "EXECUTE parameters",
    "generated": "column generation expressions",
    "copy": "COPY FROM WHERE conditions",
    "window": "window definitions",
    "rows": "window ROWS",
    "range": "window RANGE",
    "groups": "window GROUPS",
    "on conflict": "ON CONFLICT DO UPDATE",
    "trigger when": "trigger WHEN conditions",
    "policy": "policy expressions",
    "publication": "WHERE",
    "call": "CALL arguments",
    "from subquery": "FROM clause of their own query level",
}
ROW_NOUNS = CLAUSE_NOUNS | dict.fromkeys(("rows", "range", "groups"), "window definitions")
"""The clauses' names in errors about set-returning and window functions."""
