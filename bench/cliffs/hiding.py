"""Hides statements behind views, WITH, sub-queries, policies and another order of conditions."""

import random
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from typing import Final

import sqlglot
from sqlglot import exp

from bench.cliffs.statements import Statement
from bench.cliffs.tables import SHOP, TABLES

_POLICIES: Final = {"policy_call": "{column} < f()", "policy_subquery": "(SELECT f()) = 9"}
"""Conditions by the role to which they apply. The first hides a tenth of the shop's rows."""
DISGUISES: Final = ("view", "with", "subquery", *_POLICIES, "reordered", "mixed")
_Cover = Callable[[exp.Table, exp.Expression], None]


def definitions() -> Iterator[str]:
    """Yield the statements that make the views, the roles and their policies."""
    for role in _POLICIES:
        yield f"CREATE ROLE {role}"
    for table in TABLES:
        yield f"CREATE VIEW {table}_view WITH (security_invoker) AS SELECT * FROM {table}"
        yield f"ALTER TABLE {table} ENABLE ROW LEVEL SECURITY"
        for role, condition in _POLICIES.items():
            using = condition.format(column="region" if table in SHOP else "g")
            yield f"CREATE POLICY {role} ON {table} TO {role} USING ({using}) WITH CHECK (true)"
    yield "CREATE POLICY known_roles ON a TO below_f, if_f, either USING (true)"
    yield "GRANT ALL ON ALL TABLES IN SCHEMA public TO PUBLIC"


def hide(statement: Statement, disguise: str, seed: int) -> Statement | None:
    """Return a statement in a disguise, or None if that does not change it.

    The result does not depend on which other statements are hidden with the same seed.
    """
    if disguise in _POLICIES:
        return None if statement.role else replace(statement, role=disguise, disguise=disguise)
    rng = random.Random(f"{seed} {statement.name} {disguise}")
    tree = sqlglot.parse_one(statement.text, read="postgres")
    before, role = tree.sql("postgres"), statement.role
    if disguise in ("reordered", "mixed"):
        _reorder(tree, rng)
    if disguise in _COVERS:
        _cover_tables(tree, [_COVERS[disguise]], rng)
    if disguise == "mixed":
        _cover_tables(tree, list(_COVERS.values()), rng)
        role = role or rng.choice(("", *_POLICIES))
    text = tree.sql("postgres")
    return None if text == before else Statement(statement.name, text, role, disguise)


def _reorder(tree: exp.Expression, rng: random.Random) -> None:
    """Shuffle each chain of AND or of OR, and turn some equalities round."""
    for chain in reversed(list(tree.find_all(exp.And, exp.Or))):
        if type(chain.parent) is not type(chain):
            first, *others = _shuffled(list(chain.flatten(unnest=False)), rng)
            for other in others:
                first = type(chain)(this=first, expression=other)
            chain.replace(first)
    for equality in list(tree.find_all(exp.EQ)):
        left, right = equality.left, equality.right
        is_condition = isinstance(equality.parent, exp.Where | exp.Join | exp.Connector | exp.Paren)
        if is_condition and not isinstance(right, exp.Any | exp.All) and rng.getrandbits(1):
            equality.set("this", right)
            equality.set("expression", left)


def _shuffled(parts: list[exp.Expression], rng: random.Random) -> list[exp.Expression]:
    """Return the parts in an order in which another one comes first."""
    first = parts.pop(rng.randrange(1, len(parts)))
    rng.shuffle(parts)
    return [first, *parts]


def _cover_tables(tree: exp.Expression, covers: Sequence[_Cover], rng: random.Random) -> None:
    """Put one of the covers over each table that is read and not written."""
    for table in list(tree.find_all(exp.Table)):
        is_read = isinstance(table.parent, exp.From | exp.Join) or table.arg_key == "using"
        if is_read and table.name in TABLES:
            table.set("alias", exp.TableAlias(this=exp.to_identifier(table.alias_or_name)))
            rng.choice(covers)(table, tree)
    for select in tree.find_all(exp.Select):
        _group_by_all_columns(select)


def _group_by_all_columns(select: exp.Select) -> None:
    """Add the selected columns to GROUP BY, as only a table's own key can stand for them."""
    group = select.args.get("group")
    if group is not None and not group.find(exp.Rollup, exp.Cube, exp.GroupingSets):
        for column in (each.unalias() for each in select.expressions):
            if isinstance(column, exp.Column) and column not in group.expressions:
                group.append("expressions", column.copy())


def _everything_of(table: exp.Table) -> exp.Select:
    return exp.select("*").from_(table.name)


def _by_view(table: exp.Table, tree: exp.Expression) -> None:
    table.set("this", exp.to_identifier(f"{table.name}_view"))


def _by_with(table: exp.Table, tree: exp.Expression) -> None:
    """Give each mention a query of its own, since PostgreSQL inlines only what is read once."""
    queries = tree.args.get("with_") or exp.With(expressions=[])
    name = f"{table.name}_with_{len(queries.expressions)}"
    query = exp.CTE(this=_everything_of(table), alias=exp.TableAlias(this=exp.to_identifier(name)))
    queries.set("expressions", [query, *queries.expressions])
    tree.set("with_", queries)
    table.set("this", exp.to_identifier(name))


def _by_subquery(table: exp.Table, tree: exp.Expression) -> None:
    kept = {name: table.args.get(name) for name in ("alias", "joins")}
    table.replace(exp.Subquery(this=_everything_of(table), **kept))


_COVERS: Final[dict[str, _Cover]] = {"view": _by_view, "with": _by_with, "subquery": _by_subquery}
