"""What a routine may do, judged by the names in its body and in the objects that it names.

Declared volatility does not tell: a STABLE function may call a volatile one, and most trigger
functions are declared volatile but only compute. Bodies are bound when they run, so a name stands
for its objects on the search path and in the schemas that the body names. It stands for those of
all schemas if these have none, or if a routine may run with another path. A text need not name the
casts, comparisons and domains that it uses, so all of the database count. A false alarm only makes
rows go one by one.
"""

import re
from collections.abc import Collection
from functools import lru_cache
from typing import Final, NamedTuple

from sql.ast.node import Node
from sql.ast.query import Delete, FunctionCall, Insert, Merge, Update
from sql.ast.walk import walk
from sql.catalog.catalog import Catalog
from sql.catalog.descriptor import Enum, Table, View
from sql.catalog.groups import DOMAINS_THAT_CALL
from sql.catalog.routines import Routine, UserCast, UserOperator
from sql.catalog.snapshot import DescriptorT

SEQUENCE_FUNCTIONS: Final = frozenset(("nextval", "currval", "lastval", "setval"))
_STATEFUL_FUNCTIONS: Final = SEQUENCE_FUNCTIONS | {"set_config"}
_NAME: Final = r'(?:"([^"]{1,63})"|(?<![\w$])([\w$]++))'
_CALL: Final = re.compile(rf"{_NAME}\s*+\(")
_QUALIFIER: Final = re.compile(rf"{_NAME}\s*+\.")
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
    schemas: frozenset[str] | None = frozenset()
    """Where it may find names beside the search path; None if anywhere."""


def has_effects(catalog: Catalog, routine_id: int) -> bool:
    """Tell whether a routine may use a sequence, change a setting, write or run dynamic SQL."""
    return any(
        body.may_write or not _STATEFUL_FUNCTIONS.isdisjoint(body.functions)
        for _, body in _reached(catalog, routine_id)
    )


def shares_state(catalog: Catalog, routine_id: int) -> bool:
    """Tell whether a routine, or one of its writes, may use a sequence or change a setting."""
    return any(
        body.written is None
        or not _STATEFUL_FUNCTIONS.isdisjoint(body.functions)
        or not all(_only_stores(catalog, body, name) for name in body.written)
        for _, body in _reached(catalog, routine_id)
    )


def _called(
    catalog: Catalog, body: _Body, kind: type[DescriptorT], names: Collection[str]
) -> list[DescriptorT]:
    if body.schemas is None:
        return catalog.snapshot.all_called(kind, names)
    return catalog.called_nearby(kind, names, body.schemas)


def _only_stores(catalog: Catalog, body: _Body, name: str) -> bool:
    """Tell whether a write to any relation of a name draws nothing and runs no routine."""
    snapshot, tables = catalog.snapshot, _called(catalog, body, Table, (name,))
    if not tables or _called(catalog, body, View, (name,)):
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


def sees_new_rows(catalog: Catalog, routine_id: int) -> bool:
    """Tell whether a routine may see the rows that its calling statement has written so far."""
    return any(
        body.may_write or (isinstance(each, Routine) and each.volatility == "v")
        for each, body in _reached(catalog, routine_id)
    )


def _reached(
    catalog: Catalog, routine_id: int, *, is_path_known: bool = True
) -> list[tuple[_Holder, _Body]]:
    snapshot = catalog.snapshot
    found: dict[int, tuple[_Holder, _Body]] = {}
    pending: list[object] = [snapshot.routine(routine_id), *catalog.user_casts()]
    for domain in snapshot.all_members(DOMAINS_THAT_CALL):
        pending += [snapshot.get(need.on) for need in domain.needed if need.kind == "constraint"]
    while pending:
        each = pending.pop()
        if isinstance(each, UserOperator | UserCast):
            function = snapshot.routine(each.function_id)
            if function is not None and function.language not in {"c", "internal"}:
                pending.append(function)
        elif isinstance(each, Routine | View | Table) and each.id not in found:
            if (
                is_path_known
                and isinstance(each, Routine)
                and (each.settings or each.security_definer)
            ):
                return _reached(catalog, routine_id, is_path_known=False)
            body = _body_of(each) if is_path_known else _body_of(each)._replace(schemas=None)
            found[each.id] = each, body
            if isinstance(each, Table):
                pending += [snapshot.get(n.on) for policy in each.policies for n in policy.needs()]
            else:
                pending += [snapshot.get(need.on) for need in each.needed]
            pending += _called(catalog, body, Routine, body.functions)
            pending += snapshot.all_called(UserOperator, body.operators)
            pending += _called(catalog, body, View, body.relations)
            pending += _called(catalog, body, Table, body.relations)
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
    functions, relations, schemas = (
        frozenset(quoted or plain.lower() for quoted, plain in pattern.findall(source))
        for pattern in (_CALL, _RELATION, _QUALIFIER)
    )
    code = source if _OTHER_QUOTING.search(source) else _PROSE.sub(r"\1 ", source)
    written = None
    if not _WRITE.search(_NAMED_WRITE.sub(" ", code)):
        names = (quoted or plain.lower() for _, quoted, plain in _NAMED_WRITE.findall(code))
        written = frozenset(filter(None, names))
    # A sign or a comment may follow an operator without a space.
    heads = (run[: end + 1] for run in set(_SYMBOLS.findall(code)) for end in range(len(run)))
    operators = frozenset((*_IMPLIED, *heads))
    return _Body(functions, relations, _WRITE.search(code) is not None, written, operators, schemas)
