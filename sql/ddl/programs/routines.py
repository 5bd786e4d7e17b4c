"""CREATE and ALTER of functions and procedures.

Source: PostgreSQL docs, "CREATE FUNCTION", "CREATE PROCEDURE", "ALTER FUNCTION".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from msgspec.structs import replace

from sql.ast.query import (
    Delete,
    DmlStatement,
    Insert,
    Merge,
    Select,
    SetOperation,
    Target,
    Update,
    Values,
)
from sql.ast.routines import AlterRoutine, CreateRoutine, RoutineOption, RoutineSetting
from sql.binder.scopes.names import ArgumentNames
from sql.catalog.descriptors.routines import Routine, StandardBody
from sql.ddl.expressions.binding import bind_stored
from sql.ddl.expressions.rewrite import pinned_regclass, transformed
from sql.ddl.extensions.early_members import make_way
from sql.ddl.naming.command_names import command_name
from sql.ddl.naming.languages import require_language
from sql.ddl.naming.objects import (
    creation_schema,
    initial_acl,
    require_changeable,
    require_owner,
)
from sql.ddl.naming.routine_names import (
    find_routine,
    written_name,
)
from sql.ddl.programs.linking import link_internal, link_module
from sql.ddl.programs.routine_arguments import (
    POLYMORPHIC_OIDS,
    bind_argument_default,
    check_result,
    resolve_arguments,
    resolve_result,
)
from sql.errors import (
    DuplicateFunction,
    FeatureNotSupported,
    InsufficientPrivilege,
    InvalidFunctionDefinition,
    InvalidParameterValue,
    SqlSyntaxError,
    WrongObjectType,
)
from sql.functions.naming.object_names import signature_text
from sql.types.catalog import RECORD, known_type

if TYPE_CHECKING:
    from sql.ddl.environment import DdlCatalog, DdlEnvironment, Handlers

Options = tuple[RoutineOption | RoutineSetting, ...]
_OF_PROCEDURES: Final = frozenset(("source", "language", "security_definer"))
_WITHOUT_BODY: Final = ("internal", "c")
_ESTIMATE_MAX: Final = 3.4e38
"""COST and ROWS are of type real."""


async def create_routine(env: DdlEnvironment, statement: CreateRoutine) -> None:
    """CREATE FUNCTION and CREATE PROCEDURE."""
    schema_id = creation_schema(env, statement.name)
    fields = _fields(env, statement.options, statement.kind)
    settings = _settings(env, statement.options, ())
    is_standard = statement.statements is not None or statement.returned is not None
    if "language" not in fields and not is_standard:
        raise InvalidFunctionDefinition("no language specified")
    language = fields.setdefault("language", "sql")
    require_language(env.catalog, language)
    arguments = resolve_arguments(env, statement.arguments, statement.kind)
    result_oid = resolve_result(env, statement, arguments)
    texts = fields.get("source", ())
    if language == "c" and texts:
        fields["library"], texts = texts[0], texts[1:] or (statement.name.name,)
    fields["source"] = _source(texts, language, is_standard=is_standard)
    routine = Routine(
        id=0,
        name=statement.name.name,
        schema_id=schema_id,
        kind=statement.kind,
        arguments=arguments,
        result_oid=result_oid,
        returns_set=statement.returns_set,
        cost=1.0 if language in _WITHOUT_BODY else 100.0,
        rows=1000.0 if statement.returns_set else 0.0,
        settings=settings,
        postgres=str(env.catalog.postgres.major),
    )
    routine = _with_fields(routine, fields)
    if is_standard:
        routine = replace(routine, standard_body=_standard_body(env, statement, routine))
    if language == "internal":
        routine = link_internal(env, routine)
    elif language == "c":
        routine = link_module(env, routine)
    routine = store_routine(env, routine, or_replace=statement.or_replace)
    if language not in _WITHOUT_BODY:
        env.validate_routine(routine.id)


async def alter_routine(env: DdlCatalog, statement: AlterRoutine) -> None:
    """ALTER FUNCTION, PROCEDURE and ROUTINE with options."""
    routine = find_routine(env, statement.kind, statement.name, statement.detail)
    require_changeable(env, routine, statement.kind, written_name(statement.name))
    if routine.kind == "aggregate":
        raise WrongObjectType(f'"{written_name(statement.name)}" is an aggregate function')
    fields = _fields(env, statement.options, routine.kind)
    fields["settings"] = _settings(env, statement.options, routine.settings)
    env.overlay.put(_with_fields(routine, fields))


def _fields(env: DdlCatalog, options: Options, kind: str) -> dict[str, Any]:
    """Return what the options say, by the fields of ``Routine``."""
    fields: dict[str, Any] = {}
    for option in options:
        if isinstance(option, RoutineSetting):
            continue
        if kind == "procedure" and option.name not in _OF_PROCEDURES:
            raise InvalidFunctionDefinition(
                "invalid attribute in procedure definition", span=option.span
            )
        if option.name in fields:
            raise SqlSyntaxError("conflicting or redundant options", span=option.span)
        fields[option.name] = option.value
    for name in sorted(fields.keys() & {"cost", "rows"}):
        if fields[name] <= 0:
            raise InvalidParameterValue(f"{name.upper()} must be positive")
        fields[name] = float(min(fields[name], _ESTIMATE_MAX))
    if "support" in fields:
        raise FeatureNotSupported("planner support functions are not supported")
    if "parallel" in fields:
        fields["parallel"] = parallel_letter(fields["parallel"])
    if fields.get("leakproof") and not env.catalog.is_superuser:
        raise InsufficientPrivilege("only superuser can define a leakproof function")
    return fields


def parallel_letter(word: str) -> str:
    """Return pg_proc.proparallel for what PARALLEL says; 42601."""
    if word not in ("safe", "restricted", "unsafe"):
        raise SqlSyntaxError('parameter "parallel" must be SAFE, RESTRICTED, or UNSAFE')
    return word[0]


def _with_fields(routine: Routine, fields: dict[str, Any]) -> Routine:
    if "rows" in fields and not routine.returns_set:
        raise InvalidParameterValue("ROWS is not applicable when function does not return a set")
    return replace(routine, **fields)


def _settings(
    env: DdlCatalog, options: Options, before: tuple[tuple[str, str], ...]
) -> tuple[tuple[str, str], ...]:
    settings = {name.lower(): (name, text) for name, text in before}
    for option in options:
        if not isinstance(option, RoutineSetting):
            continue
        key = option.name.lower()
        if option.values or option.from_current:
            settings[key] = env.settings.stored_setting(option.name, option.values or None)
        elif key == "all":
            settings.clear()
        else:
            settings.pop(key, None)
    return tuple(settings.values())


def _source(texts: tuple[str, ...], language: str, *, is_standard: bool) -> str:
    if bool(texts) == is_standard:
        raise InvalidFunctionDefinition(f"{'duplicate' if texts else 'no'} function body specified")
    if is_standard and language != "sql":
        raise InvalidFunctionDefinition("inline SQL function body only valid for language SQL")
    if len(texts) > 1:
        raise InvalidFunctionDefinition(f'only one AS item needed for language "{language}"')
    return "".join(texts)


def _standard_body(env: DdlCatalog, statement: CreateRoutine, routine: Routine) -> StandardBody:
    if not POLYMORPHIC_OIDS.isdisjoint(routine.signature):
        raise InvalidFunctionDefinition(
            "SQL function with unquoted function body cannot have polymorphic arguments"
        )
    names = tuple(argument.name for argument in routine.inputs)
    variables = ArgumentNames(routine.name, names, tuple(map(known_type, routine.signature)))
    returned = statement.returned
    written = (statement.statements or ()) if returned is None else (Target(returned),)
    stored: list[DmlStatement] = []
    depends_on: set[tuple[int, int]] = set()
    for each in written:
        query = Select((each,)) if isinstance(each, Target) else each
        if not isinstance(query, Select | Values | SetOperation | Insert | Update | Delete | Merge):
            raise FeatureNotSupported(
                f"{command_name(each)} is not yet supported in unquoted SQL function body"
            )
        tree, read = bind_stored(env, query, variables)
        stored.append(transformed(tree, lambda node: pinned_regclass(env, node)))
        depends_on.update(read)
    places = tuple(at for at, each in enumerate(written) if isinstance(each, Target))
    return StandardBody(tuple(stored), returned is not None, tuple(sorted(depends_on)), places)


def store_routine(env: DdlCatalog, routine: Routine, *, or_replace: bool) -> Routine:
    """Put a routine under a new id, or in the place of the one it replaces; returns it so."""
    check_result(routine)
    old = env.overlay.snapshot.find(Routine, routine.schema_id, routine.name, routine.signature)
    if old is None or (not routine.library and make_way(env, old)):
        acl = initial_acl(env, "f", routine.schema_id)
        routine = replace(routine, id=env.overlay.allocate_id(), owner=env.catalog.user_id, acl=acl)
    elif or_replace:
        require_owner(env, old)
        _check_replacement(env, old, routine)
        has_same_body = (old.source, old.standard_body) == (routine.source, routine.standard_body)
        routine = replace(
            routine,
            id=old.id,
            owner=old.owner,
            version=old.version,
            acl=old.acl,
            comment=old.comment,
            postgres=old.postgres if has_same_body else routine.postgres,
        )
    else:
        raise DuplicateFunction(
            f'function "{routine.name}" already exists with same argument types'
        )
    env.overlay.put(routine)
    return routine


def _check_replacement(env: DdlCatalog, old: Routine, new: Routine) -> None:
    """Refuse what would change the meaning of calls that are stored somewhere."""
    if old.kind != new.kind:
        nouns = {"aggregate": "an aggregate function", "window": "a window function"}
        noun = nouns.get(old.kind, f"a {old.kind}")
        raise WrongObjectType("cannot change routine kind", detail=f'"{old.name}" is {noun}.')

    def refusal(message: str, detail: str = "") -> InvalidFunctionDefinition:
        word = "FUNCTION" if old.kind == "window" else old.kind.upper()
        hint = f"Use DROP {word} {signature_text(env.catalog, old)} first."
        return InvalidFunctionDefinition(message, detail=detail, hint=hint)

    other_result = "cannot change return type of existing function"
    if (old.result_oid, old.returns_set) != (new.result_oid, new.returns_set):
        if old.kind == "procedure":
            raise refusal("cannot change whether a procedure has output parameters")
        raise refusal(other_result)
    if old.result_oid == RECORD.oid and _result_row(old) != _result_row(new):
        raise refusal(other_result, "Row type defined by OUT parameters is different.")
    pairs = list(zip(old.inputs, new.inputs, strict=True))
    for before, after in pairs:
        if before.name and before.name != after.name:
            raise refusal(f'cannot change name of input parameter "{before.name}"')
    for before, after in pairs:
        if before.default is None:
            continue
        if after.default is None:
            raise refusal("cannot remove parameter defaults from existing function")
        declared = known_type(before.type_oid)
        if (
            len(
                {
                    bind_argument_default(env, d, declared).type
                    for d in (before.default, after.default)
                }
            )
            > 1
        ):
            raise refusal("cannot change data type of existing parameter default value")


def _result_row(routine: Routine) -> list[tuple[str, int]]:
    return [(a.name or f"column{n}", a.type_oid) for n, a in enumerate(routine.outputs, 1)]


HANDLERS: Final[Handlers] = {CreateRoutine: create_routine, AlterRoutine: alter_routine}
