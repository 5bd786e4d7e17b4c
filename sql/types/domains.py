"""Domains: another type's values under a name of their own.

A ``DomainType`` has only what no DDL changes. Constraints and the default are in the descriptor,
so each transaction sees its own.

Source: PostgreSQL docs, "Domain Types".
"""

from typing import Final

from sql.types.base import NO_TYPMOD, SqlType
from sql.types.catalog import INT4, NAME, TIMESTAMPTZ, VARCHAR, remember_type


class DomainType(SqlType):
    """A domain over ``parent``, which may be one too; ``typmod`` is that of its ``base``."""

    __slots__ = ("collation", "parent", "typmod")

    def __init__(
        self, oid: int, name: str, display_name: str, parent: SqlType, typmod: int, collation: str
    ) -> None:
        super().__init__(
            oid,
            name,
            parent.length,
            parent.category,
            display_name=display_name,
            kind="d",
            element=parent.element,
            subtype=parent.subtype,
            member=parent.member,
        )
        self.base = parent.base
        self.delimiter = parent.delimiter
        self.parent = parent
        self.typmod: int = base_typmod(parent, typmod)
        self.collation: str = collation or type_collation(parent)

    def made_of(self) -> tuple[object, ...]:
        """Return what the domain is over."""
        return self.parent, self.typmod, self.collation


def base_typmod(sql_type: SqlType, typmod: int) -> int:
    """Return the typmod that goes with ``sql_type.base``."""
    return sql_type.typmod if isinstance(sql_type, DomainType) else typmod


def type_collation(sql_type: SqlType) -> str:
    """Return the collation that a domain, or an array of one, brings along; else ""."""
    if isinstance(sql_type, DomainType):
        return sql_type.collation
    return "" if sql_type.element is None else type_collation(sql_type.element)


def _standard(
    oid: int, name: str, parent: SqlType, typmod: int = NO_TYPMOD, collation: str = ""
) -> DomainType:
    """Make a domain of information_schema, under the OIDs that it has in PostgreSQL 15."""
    made = DomainType(oid, name, f"information_schema.{name}", parent, typmod, collation)
    remember_type(made, oid - 1, oid)
    return made


CARDINAL_NUMBER: Final = _standard(13221, "cardinal_number", INT4)
CHARACTER_DATA: Final = _standard(13224, "character_data", VARCHAR, collation="C")
SQL_IDENTIFIER: Final = _standard(13226, "sql_identifier", NAME)
TIME_STAMP: Final = _standard(13232, "time_stamp", TIMESTAMPTZ, 2)
YES_OR_NO: Final = _standard(13234, "yes_or_no", VARCHAR, 3 + 4, "C")
