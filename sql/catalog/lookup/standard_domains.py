"""The domains of information_schema, which every database has and no snapshot holds.

They are in no snapshot so that DDL cannot reach them. Source: PostgreSQL docs, "The Information
Schema", "Data Types".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.ast.query import Select
from sql.catalog.base import Check
from sql.catalog.descriptor import INFORMATION_SCHEMA_ID
from sql.catalog.descriptors.user_types import Domain
from sql.parser import parse_statements
from sql.types import domains as types

if TYPE_CHECKING:
    from sql.ast.query import Expression
    from sql.catalog.snapshot import CatalogSnapshot


def _parsed(text: str) -> Expression:
    statement = parse_statements(f"SELECT {text}")[0].statement
    assert isinstance(statement, Select), text
    return statement.targets[0].expression


def _domain(
    made: types.DomainType, check: tuple[str, str] | None = None, default: str = ""
) -> Domain:
    assert made.array is not None
    checks = [Check(id=made.oid + 1, name=check[0], expression=_parsed(check[1]))] if check else []
    return Domain(
        id=made.oid,
        name=made.name,
        schema_id=INFORMATION_SCHEMA_ID,
        array_id=made.array.oid,
        base_oid=made.parent.oid,
        typmod=made.typmod,
        collation=made.collation,
        default=_parsed(default) if default else None,
        checks=tuple(checks),
    )


STANDARD_DOMAINS: Final = (
    _domain(types.CARDINAL_NUMBER, ("cardinal_number_domain_check", "value >= 0")),
    _domain(types.CHARACTER_DATA),
    _domain(types.SQL_IDENTIFIER),
    _domain(types.TIME_STAMP, default="CURRENT_TIMESTAMP(2)"),
    _domain(
        types.YES_OR_NO,
        ("yes_or_no_check", "value::text = ANY (ARRAY['YES'::varchar, 'NO'::varchar]::text[])"),
    ),
)
_BY_NAME: Final = {each.name: each for each in STANDARD_DOMAINS}
_BY_OID: Final = {oid: each for each in STANDARD_DOMAINS for oid in each.type_oids}
_BY_CHECK: Final = {check.id: each for each in STANDARD_DOMAINS for check in each.checks}


def standard_domain(schema_id: int | None, name: str) -> Domain | None:
    """Return the one that a name means in a schema."""
    return _BY_NAME.get(name) if schema_id == INFORMATION_SCHEMA_ID else None


def standard_domain_with(oid: int) -> Domain | None:
    """Return the one that has an OID itself, or for its arrays."""
    return _BY_OID.get(oid)


def standard_domain_of_check(oid: int) -> Domain | None:
    """Return the one whose check has an OID."""
    return _BY_CHECK.get(oid)


def domain_of(snapshot: CatalogSnapshot, oid: int) -> Domain | None:
    """Return the domain of an OID, a user's or one of these."""
    found = snapshot.get(oid) or _BY_OID.get(oid)
    return found if isinstance(found, Domain) and found.id == oid else None
