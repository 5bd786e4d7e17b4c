"""The forms of SQL/XML: calls whose arguments are parallel to those of ``sql.parser.xml``.

Source: PostgreSQL docs, "XML Functions".
"""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from sql.ast.query import TypeCast
from sql.binder.bound import CallExpr, Const
from sql.binder.coerce import coerce, coerce_to_required, with_typmod
from sql.binder.dispatch import bind
from sql.binder.tree import called_function, walk
from sql.catalog.lookup.type_names import resolve_type
from sql.errors import CannotCoerce, FeatureNotSupported
from sql.functions.registry import Function
from sql.functions.xml.constructors import FORMS
from sql.functions.xml.paths import COLUMN_ARGUMENTS, table_rows
from sql.types.catalog import ANY, RECORD, TEXT, XML

if TYPE_CHECKING:
    from sql.ast.query import Expression, FunctionCall
    from sql.binder.bound import BoundExpr
    from sql.binder.plan_columns import RecordShape
    from sql.binder.scopes.scope import Scope
    from sql.binder.state import BindState
    from sql.catalog.catalog import Catalog


def bind_xml(state: BindState, node: FunctionCall, scope: Scope) -> BoundExpr:
    """Bind any form but XMLEXISTS, which is a function's call."""
    form = node.name[-1]
    if form == "xmltable":
        return _table(state, node, scope)
    is_serialized = form == "xmlserialize"
    args = [bind(state, each, scope) for each in node.args[: -1 if is_serialized else None]]
    wanted = {
        "xmlconcat": [XML] * len(args),
        "xmlparse": [TEXT, TEXT],
        "xmlpi": [TEXT, TEXT],
        "xmlroot": [XML, TEXT],
        "xmlserialize": [TEXT, XML],
        "is_document": [XML],
    }.get(form, [])
    for at, (arg, sql_type) in enumerate(zip(args, wanted, strict=False)):
        args[at] = coerce_to_required(state, arg, sql_type, form.upper().replace("_", " "))
    if is_serialized:
        args.append(_null(state.catalog, node.args[-1]))
    function = FORMS[form]
    call = CallExpr(function, tuple(args), function.return_type, span=node.span)
    if not is_serialized:
        return call
    target = args[-1]
    cast = state.resolver.registry.find_cast(TEXT, target.type.base)
    if target.type.base is not TEXT and (cast is None or cast.context != "implicit"):
        raise CannotCoerce(
            f"cannot cast XMLSERIALIZE result to {target.type.display_name}", span=node.span
        )
    return with_typmod(coerce(state, call, target.type), target.typmod, explicit=False)


def _null(catalog: Catalog, node: Expression) -> Const:
    """Bind what stands for a type; a domain is not asked whether it takes NULL."""
    assert isinstance(node, TypeCast), "the parser makes it one"
    return Const(None, *resolve_type(catalog, node.type_name))


def _table(state: BindState, node: FunctionCall, scope: Scope) -> BoundExpr:
    def typed(each: Expression, like: Const) -> BoundExpr:
        bound = coerce_to_required(state, bind(state, each, scope), like.type, "XMLTABLE")
        return with_typmod(bound, like.typmod, explicit=False)

    count = bind(state, node.args[0], scope)
    assert type(count) is Const
    start, text = 3 + 2 * count.value, Const(None, TEXT)
    args = [count, *(typed(each, text) for each in node.args[1 : start - 1])]
    args.append(typed(node.args[start - 1], Const(None, XML)))
    for at in range(start, len(node.args), COLUMN_ARGUMENTS):
        name, flags, of_type, path, default = node.args[at : at + COLUMN_ARGUMENTS]
        null, has = _null(state.catalog, of_type), typed(flags, text)
        assert type(has) is Const
        value = typed(default, null) if "d" in has.value else null
        if any((f := called_function(n)) and f.volatility == "volatile" for n in walk(value)):
            raise FeatureNotSupported(
                "a volatile DEFAULT in XMLTABLE is not supported", span=default.span
            )
        args += (typed(name, text), has, null, typed(path, text), value)
    function = Function(0, "xmltable", (ANY,), RECORD, table_rows, strict=False)
    call = CallExpr(function, tuple(args), RECORD, span=node.span)
    shape = table_shape(call)
    function = replace(
        function,
        implementation=partial(table_rows, shape),
        volatility="stable",
        needs_context=True,
        returns_set=True,
        columns=tuple(field[:2] for field in shape),
    )
    return replace(call, function=function)


def table_shape(call: CallExpr) -> RecordShape:
    """Return the columns of XMLTABLE."""
    count = call.args[0]
    assert type(count) is Const
    columns = call.args[3 + 2 * count.value :]
    pairs = zip(columns[::COLUMN_ARGUMENTS], columns[2::COLUMN_ARGUMENTS], strict=True)
    return tuple((n.value, null.type, null.typmod) for n, null in pairs if type(n) is Const)
