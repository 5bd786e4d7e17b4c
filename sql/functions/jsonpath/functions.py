"""The functions and operators of ``jsonpath``.

``silent``, and the operators always, give NULL or what was found so far instead of an error about
the document's structure, numbers or dates. The ``_tz`` forms may use the session's time zone.

Source: PostgreSQL docs, "JSON Functions and Operators", table "JSON Processing Functions".
"""

from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

from sql.errors import InvalidParameterValue, SingletonJsonItemRequired, StatementTooComplex
from sql.functions.context import ExecutionContext
from sql.functions.implementation import FUNCTIONS, register
from sql.functions.jsonpath.datetimes import Convert, JsonDatetime
from sql.functions.jsonpath.evaluation import SILENCED, Evaluation, Item, compile_pattern
from sql.types.base import Datum, SqlType
from sql.types.json.text import jsonb_canonical, jsonb_tree
from sql.types.jsonpath import jsonpath_send, parse_jsonpath
from sql.types.jsonpath.parser import PATTERN_CHECKS

_NO_VARIABLES = "{}"


def _evaluation(document: str, path: str, variables: str, convert: Convert | None) -> Evaluation:
    tree = jsonb_tree(variables) if variables != _NO_VARIABLES else {}
    if not isinstance(tree, dict):
        raise InvalidParameterValue(
            '"vars" argument is not an object',
            detail='Jsonpath parameters should be encoded as key-value pairs of "vars" object.',
        )
    return Evaluation(parse_jsonpath(path), jsonb_tree(document), tree, convert)


def _found(evaluation: Evaluation, *, silent: bool) -> Iterator[Item]:
    """Return the items up to the first error, which is raised unless ``silent``."""
    try:
        yield from evaluation.items()
    except SILENCED:
        if not silent:
            raise
    except RecursionError:
        raise StatementTooComplex("stack depth limit exceeded") from None


def _exists(evaluation: Evaluation, *, silent: bool) -> bool | None:
    try:
        return evaluation.exists()
    except SILENCED:
        if not silent:
            raise
        return None
    except RecursionError:
        raise StatementTooComplex("stack depth limit exceeded") from None


def _match(evaluation: Evaluation, *, silent: bool) -> bool | None:
    found = list(_found(evaluation, silent=silent))
    if len(found) == 1 and (found[0] is None or isinstance(found[0], bool)):
        return found[0]
    if silent:
        return None
    raise SingletonJsonItemRequired("single boolean result is expected")


def _query(evaluation: Evaluation, *, silent: bool) -> list[str]:
    return [jsonb_canonical(as_json(item)) for item in _found(evaluation, silent=silent)]


def _query_array(evaluation: Evaluation, *, silent: bool) -> str:
    return jsonb_canonical([as_json(item) for item in _found(evaluation, silent=silent)])


def _query_first(evaluation: Evaluation, *, silent: bool) -> str | None:
    # All of them are looked at: an error behind the first one counts.
    return next(iter(_query(evaluation, silent=silent)), None)


def as_json(item: Item) -> Any:
    """Return an item as a JSON tree, in which a date or time is a string."""
    return item.text if isinstance(item, JsonDatetime) else item


Answer = Callable[..., Any]


def _plain(answer: Answer) -> Callable[..., Any]:
    def call(
        document: str,
        path: str,
        variables: str = _NO_VARIABLES,
        silent: bool = False,  # noqa: FBT001, FBT002 - SQL's argument
    ) -> Any:
        return answer(_evaluation(document, path, variables, None), silent=silent)

    return call


def _in_time_zone(answer: Answer) -> Callable[..., Any]:
    def call(
        context: ExecutionContext,
        document: str,
        path: str,
        variables: str = _NO_VARIABLES,
        silent: bool = False,  # noqa: FBT001, FBT002 - SQL's argument
    ) -> Any:
        convert = partial(in_session_zone, context)
        return answer(_evaluation(document, path, variables, convert), silent=silent)

    return call


def in_session_zone(
    context: ExecutionContext, source: SqlType, target: SqlType, value: Datum
) -> Datum:
    """Cast between types of dates and times, of which one has a time zone."""
    return FUNCTIONS[f"{target.name}({source.name})"].function(context, value)


def _operator(answer: Answer) -> Callable[[str, str], Any]:
    return lambda document, path: answer(
        _evaluation(document, path, _NO_VARIABLES, None), silent=True
    )


for _name, _answer in (
    ("exists", _exists),
    ("match", _match),
    ("query", _query),
    ("query_array", _query_array),
    ("query_first", _query_first),
):
    register(f"jsonb_path_{_name}(jsonb,jsonpath,jsonb,bool)", _plain(_answer))
    register(
        f"jsonb_path_{_name}_tz(jsonb,jsonpath,jsonb,bool)", _in_time_zone(_answer), context=True
    )
register("jsonb_path_exists_opr(jsonb,jsonpath)", _operator(_exists))
register("jsonb_path_match_opr(jsonb,jsonpath)", _operator(_match))
register("jsonpath_send(jsonpath)", jsonpath_send)
PATTERN_CHECKS.append(compile_pattern)
