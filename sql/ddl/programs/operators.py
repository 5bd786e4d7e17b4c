"""CREATE and ALTER OPERATOR.

Source: PostgreSQL docs, "CREATE OPERATOR", "Operator Optimization Information".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.ast.routines import AlterOperator, CreateOperator
from sql.catalog.base import FIRST_USER_ID
from sql.catalog.descriptors.routines import UserOperator
from sql.ddl.clauses.definition_items import DefinitionItems
from sql.ddl.naming.objects import creation_schema, require_changeable, require_owner
from sql.ddl.naming.routine_names import (
    find_function,
    operand_oids,
    operator_for,
    require_execute,
    require_type_usage,
    shown_types,
)
from sql.errors import (
    DuplicateFunction,
    InvalidFunctionDefinition,
    InvalidName,
    InvalidObjectDefinition,
    SqlSyntaxError,
    UndefinedFunction,
)
from sql.functions.naming.listed import operator_by_oid
from sql.types.catalog import BOOL, FLOAT8, INT2, INT4, INTERNAL, OID
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.ast.query import QualifiedName
    from sql.ddl.environment import DdlCatalog, DdlEnvironment, Handlers

_ALIASES: Final = {"procedure": "function"}
_SORTING: Final = ("sort1", "sort2", "ltcmp", "gtcmp")
"""Older ways to say MERGES."""
_FIXED: Final = ("leftarg", "rightarg", "function")
_SET_ONCE: Final = ("commutator", "negator", "merges", "hashes")
_ESTIMATORS: Final = {
    "restrict": ("restriction", (INTERNAL.oid, OID.oid, INTERNAL.oid, INT4.oid)),
    "join": ("join", (INTERNAL.oid, OID.oid, INTERNAL.oid, INT2.oid, INTERNAL.oid)),
}
_ABILITIES: Final = {
    "commutator": "have commutators",
    "negator": "have negators",
    "restrict": "have restriction selectivity",
    "join": "have join selectivity",
    "merges": "merge join",
    "hashes": "hash",
}


async def create_operator(env: DdlEnvironment, statement: CreateOperator) -> None:
    """CREATE OPERATOR; it fills the shell of its name and types, if there is one."""
    schema_id = creation_schema(env, statement.name)
    if any(item.is_set for item in statement.items):
        raise InvalidFunctionDefinition("SETOF type not allowed for operator argument")
    items = DefinitionItems(env, statement.items, _ALIASES)
    items.warn_of_others("operator", (*_FIXED, *_SET_ONCE, *_ESTIMATORS, *_SORTING))
    if "function" not in items:
        raise InvalidFunctionDefinition("operator function must be specified")
    left, right = items.type_oid("leftarg"), items.type_oid("rightarg")
    if not left and not right:
        raise InvalidFunctionDefinition("operator argument types must be specified")
    if not right:
        raise InvalidFunctionDefinition(
            "operator right argument type must be specified",
            detail="Postfix operators are not supported.",
        )
    function = find_function(env, items.name("function"), filter(None, (left, right)))
    if function.kind != "function":
        raise InvalidFunctionDefinition("operator function must be a normal function")
    require_execute(env, function)
    require_type_usage(env, function.result_oid)
    name = statement.name.name
    old = env.overlay.snapshot.find(UserOperator, schema_id, name, (left, right))
    made = replace(
        old or _shell(env, schema_id, name, left, right),
        result_oid=function.result_oid,
        function_id=function.id,
        commutator_id=0,
        negator_id=0,
        hashes=items.flag("hashes"),
        merges=items.flag("merges") or any(key in items for key in _SORTING),
        needs_pin=True,
        **_estimators(env, items),
    )
    _check_abilities(made, items)
    if old is not None and old.function_id:
        raise DuplicateFunction(f"operator {name} already exists")
    require_owner(env, made)
    env.overlay.put(made)
    for key, other in _partners(env, made, items):
        if Change.EXCLUSIVE_OPERATOR_LINKS in env.catalog.postgres.changes:
            _require_unlinked(env, made, key, other)
        made = _linked(env, made, key, other)
    env.overlay.put(made)


def _shell(env: DdlCatalog, schema_id: int, name: str, left: int, right: int) -> UserOperator:
    return UserOperator(
        id=env.overlay.allocate_id(),
        name=name,
        owner=env.catalog.user_id,
        schema_id=schema_id,
        left_oid=left,
        right_oid=right,
    )


def _partners(
    env: DdlCatalog, operator: UserOperator, items: DefinitionItems
) -> Iterator[tuple[str, UserOperator]]:
    """Yield the commutator and the negator that a statement names."""
    left, right = operator.left_oid, operator.right_oid
    for key, operands in (("commutator", (right, left)), ("negator", (left, right))):
        if key in items:
            yield key, _partner(env, items.name(key), *operands)


def _require_unlinked(env: DdlCatalog, own: UserOperator, key: str, other: UserOperator) -> None:
    """Raise 42P13 if an operator is the commutator or the negator of a third one."""
    third_id = getattr(other, f"{key}_id")
    if third_id not in (0, own.id):
        third = operator_by_oid(env.overlay.snapshot, third_id)
        raise InvalidFunctionDefinition(
            f"{key} operator {other.name} is already the {key} of operator"
            f" {third_id if third is None else third.name}"
        )


def _partner(env: DdlCatalog, name: QualifiedName, left: int, right: int) -> UserOperator:
    """Return a commutator or negator: a new shell if there is none yet."""
    try:
        return operator_for(env, name, (left, right))
    except UndefinedFunction:
        if not name.name or name.name.strip("~!@#^&|`?+-*/%<>="):
            raise InvalidName(f'"{name.name}" is not a valid operator name') from None
    schema_id = creation_schema(env, name)
    hidden = env.overlay.snapshot.find(UserOperator, schema_id, name.name, (left, right))
    return hidden or _shell(env, schema_id, name.name, left, right)


def _linked(env: DdlCatalog, made: UserOperator, key: str, other: UserOperator) -> UserOperator:
    """Return an operator with its commutator or negator, which points back unless it has one."""
    field = f"{key}_id"
    if other.id == made.id and key == "negator":
        raise InvalidFunctionDefinition("operator cannot be its own negator or sort operator")
    require_owner(env, other)
    if other.id >= FIRST_USER_ID and not getattr(other, field):
        env.overlay.put(replace(other, **{field: made.id}))
    return replace(made, **{field: other.id})


def _estimators(env: DdlCatalog, items: DefinitionItems) -> dict[str, int]:
    """Return the fields that RESTRICT and JOIN set."""
    fields = {}
    for key, (noun, signature) in _ESTIMATORS.items():
        if items.text(key) == "none":
            fields[f"{key}_id"] = 0
        elif key in items:
            function = find_function(env, items.name(key), signature)
            if function.result_oid != FLOAT8.oid:
                raise InvalidObjectDefinition(
                    f"{noun} estimator function {items.text(key)} must return type float8"
                )
            fields[f"{key}_id"] = function.id
    return fields


def _check_abilities(operator: UserOperator, items: DefinitionItems) -> None:
    claimed = {
        "commutator": "commutator" in items,
        "negator": "negator" in items,
        "restrict": operator.restrict_id,
        "join": operator.join_id,
        "merges": operator.merges,
        "hashes": operator.hashes,
    }
    for kind, is_so, exempt in (
        ("binary", operator.left_oid != 0, ("negator", "restrict")),
        ("boolean", operator.result_oid == BOOL.oid, ("commutator",)),
    ):
        for key, ability in _ABILITIES.items():
            if claimed[key] and not is_so and key not in exempt:
                raise InvalidFunctionDefinition(f"only {kind} operators can {ability}")


async def alter_operator(env: DdlEnvironment, statement: AlterOperator) -> None:
    """ALTER OPERATOR ... SET: its estimators, and what it has not said of itself so far."""
    operator = operator_for(env, statement.name, operand_oids(env, statement.detail))
    for item in statement.items:
        if item.name not in (*_ESTIMATORS, *_SET_ONCE):
            why = "cannot be changed" if item.name in (*_FIXED, *_ALIASES) else "not recognized"
            raise SqlSyntaxError(f'operator attribute "{item.name}" {why}')
    require_changeable(env, operator)
    items = DefinitionItems(env, statement.items, {})
    operator = replace(operator, **_estimators(env, items))
    for key in ("merges", "hashes"):
        if key in items:
            _require_unset(key, getattr(operator, key), items.flag(key))
            operator = replace(operator, **{key: items.flag(key)})
    _check_abilities(operator, items)
    for key, other in _partners(env, operator, items):
        if other.id >= FIRST_USER_ID and not other.function_id:
            operator_for(env, items.name(key), other.signature)  # Only CREATE makes shells.
            left, right = (shown_types(env, oid) if oid else "" for oid in other.signature)
            shown = f"{left} {other.name} {right}".lstrip()
            raise UndefinedFunction(f"operator is only a shell: {shown}")
        if key == "negator" and other.id == operator.id:
            raise InvalidFunctionDefinition("operator cannot be its own negator")
        _require_unset(key, getattr(operator, f"{key}_id"), other.id)
        _require_unlinked(env, operator, key, other)
        operator = _linked(env, operator, key, other)
    env.overlay.put(operator)


def _require_unset(key: str, old: int, new: int) -> None:
    if old and old != new:
        raise InvalidFunctionDefinition(
            f'operator attribute "{key}" cannot be changed if it has already been set'
        )


HANDLERS: Final[Handlers] = {CreateOperator: create_operator, AlterOperator: alter_operator}
