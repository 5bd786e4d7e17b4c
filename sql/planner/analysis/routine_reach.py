"""What a routine may do, judged by the names in its body and in the objects that it names.

Declared volatility does not tell: a STABLE function may call a volatile one, and most trigger
functions are declared volatile but only compute. Bodies are bound when they run, so a name stands
for its objects in all schemas. A text need not name the casts, comparisons and domains that it
uses, so all of the database count. A false alarm only makes rows go one by one.
"""

import re
from functools import lru_cache
from typing import Final, NamedTuple

from sql.ast.node import Node
from sql.ast.query import Delete, FunctionCall, Insert, Merge, Update
from sql.ast.walk import walk
from sql.catalog.catalog import RoutineReach
from sql.catalog.derived import derived
from sql.catalog.descriptor import Enum, Table, View
from sql.catalog.descriptors.routines import Routine, UserCast, UserOperator
from sql.catalog.groups import DOMAINS_THAT_CALL
from sql.catalog.snapshot import CatalogSnapshot

SEQUENCE_FUNCTIONS: Final = frozenset(("nextval", "currval", "lastval", "setval"))
_STATEFUL_FUNCTIONS: Final = SEQUENCE_FUNCTIONS | {"set_config"}
_NAME: Final = r'(?:"([^"]{1,63})"|(?<![\w$])([\w$]++))'
_CALL: Final = re.compile(rf"{_NAME}\s*+\(")
_RELATION: Final = re.compile(rf"(?:\b(?:from|join|table)\b|[,.])\s*+{_NAME}", re.IGNORECASE)
_WRITE: Final = re.compile(r"(?<!')\b(?:insert|update|delete|merge|execute|set)\b", re.IGNORECASE)
"""Not behind a quote, as in ``TG_OP = 'INSERT'``."""
_NAMED_WRITE: Final = re.compile(
    r"\b(?:for\s++(?:no\s++key\s++)?update\b|do\s++update\s++set\b"
    r"|(?:insert\s++into|delete\s++from|(update))\s++(?:\w++\.)?"
    rf"{_NAME}(?!\s*+\.)(?(1)(?:\s++\w++){{0,2}}?\s++set\b))",
    re.IGNORECASE,
)
"""The head of a write with its table's name, or a clause that names no further table."""
_PROSE: Final = re.compile(r"""("[^"]*+")|'[^']*+'|--[^\n]*+|/\*.*?(?:\*/|\Z)""", re.DOTALL)
_OTHER_QUOTING: Final = re.compile(r"\\'|\$\w*+\$")
_SYMBOLS: Final = re.compile(r"(?!(?<=:)=)[-+*/<>=~!@#%^&|`?]{1,63}")
_IMPLIED: Final = ("=", "<>", "<", "<=", ">", ">=", "~", "!~", "~~", "!~~", "~~*", "!~~*")
"""The operators behind IN, BETWEEN, LIKE and other keywords."""
_Holder = Routine | View | Table


class _Body(NamedTuple):
    functions: frozenset[str]
    relations: frozenset[str]
    may_write: bool
    written: frozenset[str] | None
    """The tables that it writes; None if it may write others, or run SET."""
    operators: frozenset[str] = frozenset()
    """Those that a text may use. A tree has its own among its needs."""


def reach_of_routine(snapshot: CatalogSnapshot, routine_id: int) -> RoutineReach:
    """Judge a routine. Its copies in other schemas share the work."""
    routine = snapshot.routine(routine_id)
    if routine is None:
        return _judge(snapshot, routine_id)
    needed = (snapshot.get(need.on) for need in routine.needed)
    followed = [e.id for e in needed if isinstance(e, Routine | View | Table | UserOperator)]
    key = RoutineReach, _body_of(routine), routine.volatility, frozenset(followed)
    return derived(snapshot, key, lambda _: _judge(snapshot, routine_id))


def _judge(snapshot: CatalogSnapshot, routine_id: int) -> RoutineReach:
    reached = _reached(snapshot, routine_id)
    bodies = {body for _, body in reached}
    may_write = any(body.may_write for body in bodies)
    is_stateful = any(_STATEFUL_FUNCTIONS & body.functions for body in bodies)
    only_stores = all(
        body.written is not None and all(_only_stores(snapshot, name) for name in body.written)
        for body in bodies
    )
    is_volatile = any(isinstance(each, Routine) and each.volatility == "v" for each, _ in reached)
    return RoutineReach(
        has_effects=may_write or is_stateful,
        shares_state=is_stateful or not only_stores,
        sees_new_rows=may_write or is_volatile,
    )


def _only_stores(snapshot: CatalogSnapshot, name: str) -> bool:
    """Tell whether a write to any relation of a name draws nothing and runs no routine."""
    tables = snapshot.all_called(Table, (name,))
    if not tables or snapshot.all_called(View, (name,)):
        return False
    return not any(
        any((table.triggers, table.rules, table.child_ids, table.referenced_by))
        or any(not isinstance(snapshot.get(need.on), Enum) for need in table.needed)
        or any(
            each.identity
            or (each.default and _STATEFUL_FUNCTIONS & _read_trees(each.default).functions)
            for each in table.columns
        )
        for table in tables
    )


def _reached(snapshot: CatalogSnapshot, routine_id: int) -> list[tuple[_Holder, _Body]]:
    found: dict[int, tuple[_Holder, _Body]] = {}
    followed: set[_Body] = set()
    pending: list[object] = [snapshot.routine(routine_id)]
    pending += snapshot.all(UserCast) if snapshot.has_any(UserCast) else ()
    for domain in snapshot.all_members(DOMAINS_THAT_CALL):
        pending += [snapshot.get(need.on) for need in domain.needed if need.kind == "constraint"]
    while pending:
        each = pending.pop()
        if isinstance(each, UserOperator | UserCast):
            function = snapshot.routine(each.function_id)
            if function is not None and function.language not in {"c", "internal"}:
                pending.append(function)
        elif isinstance(each, Routine | View | Table) and each.id not in found:
            body = _body_of(each)
            found[each.id] = each, body
            if isinstance(each, Table):
                pending += [snapshot.get(n.on) for policy in each.policies for n in policy.needs()]
            else:
                pending += [snapshot.get(need.on) for need in each.needed]
            if body in followed:
                continue
            followed.add(body)
            pending += snapshot.all_called(Routine, body.functions)
            pending += snapshot.all_called(UserOperator, body.operators)
            pending += snapshot.all_called(View, body.relations)
            pending += snapshot.all_called(Table, body.relations)
    return list(found.values())


def _body_of(holder: _Holder) -> _Body:
    if isinstance(holder, Table):
        return _read_trees(*(c.expression for each in holder.policies for c in each.conditions))
    if isinstance(holder, View):
        return _read_trees(holder.query)
    if holder.standard_body is not None:
        return _read_trees(*holder.standard_body.statements)
    return _read_text(holder.source)


def _read_trees(*trees: Node) -> _Body:
    nodes = [node for tree in trees for node in walk(tree)]
    names = frozenset(node.name[-1] for node in nodes if isinstance(node, FunctionCall))
    may_write = any(isinstance(node, Insert | Update | Delete | Merge) for node in nodes)
    return _Body(names, frozenset(), may_write, None if may_write else frozenset())


@lru_cache(maxsize=1024)
def _read_text(source: str) -> _Body:
    functions, relations = (
        frozenset(quoted or plain.lower() for quoted, plain in pattern.findall(source))
        for pattern in (_CALL, _RELATION)
    )
    code = source if _OTHER_QUOTING.search(source) else _PROSE.sub(r"\1 ", source)
    written = None
    if not _WRITE.search(_NAMED_WRITE.sub(" ", code)):
        names = (quoted or plain.lower() for _, quoted, plain in _NAMED_WRITE.findall(code))
        written = frozenset(filter(None, names))
    # A sign or a comment may follow an operator without a space.
    heads = (run[: end + 1] for run in set(_SYMBOLS.findall(code)) for end in range(len(run)))
    operators = frozenset((*_IMPLIED, *heads))
    return _Body(functions, relations, _WRITE.search(code) is not None, written, operators)
