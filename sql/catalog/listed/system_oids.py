"""OIDs of PostgreSQL's catalogs and languages, and OIDs made up for what nodedb does not store.

Source: PostgreSQL docs, "System Catalogs".
"""

from collections.abc import Iterator
from typing import Final

from sql.catalog.descriptor import Descriptor
from sql.catalog.descriptors.foreign import (
    SERVER_CATALOG_OID,
    USER_MAPPING_CATALOG_OID,
    WRAPPER_CATALOG_OID,
)
from sql.catalog.descriptors.routines import PYTHON_LANGUAGE

PG_DEFAULT_ACL: Final = 826
PG_TYPE: Final = 1247
PG_PROC: Final = 1255
PG_CLASS: Final = 1259
PG_AUTHID: Final = 1260
PG_DATABASE: Final = 1262
PG_AM: Final = 2601
PG_AMOP: Final = 2602
PG_AMPROC: Final = 2603
PG_ATTRDEF: Final = 2604
PG_CAST: Final = 2605
PG_CONSTRAINT: Final = 2606
PG_LANGUAGE: Final = 2612
PG_LARGEOBJECT: Final = 2613
PG_NAMESPACE: Final = 2615
PG_OPCLASS: Final = 2616
PG_OPERATOR: Final = 2617
PG_REWRITE: Final = 2618
PG_TRIGGER: Final = 2620
PG_OPFAMILY: Final = 2753
PG_EXTENSION: Final = 3079
PG_POLICY: Final = 3256
PG_STATISTIC_EXT: Final = 3381
PG_COLLATION: Final = 3456
PG_EVENT_TRIGGER: Final = 3466
PG_TS_DICT: Final = 3600
PG_TS_PARSER: Final = 3601
PG_TS_CONFIG: Final = 3602
PG_TS_TEMPLATE: Final = 3764
PG_SUBSCRIPTION: Final = 6100
PG_PUBLICATION: Final = 6104
PG_PUBLICATION_REL: Final = 6106
PG_PUBLICATION_NAMESPACE: Final = 6237
_CATALOGS: Final = {
    "access method": PG_AM,
    "cast": PG_CAST,
    "collation": PG_COLLATION,
    "database": PG_DATABASE,
    "event trigger": PG_EVENT_TRIGGER,
    "extension": PG_EXTENSION,
    "foreign-data wrapper": WRAPPER_CATALOG_OID,
    "function": PG_PROC,
    "operator": PG_OPERATOR,
    "operator class": PG_OPCLASS,
    "publication": PG_PUBLICATION,
    "publication namespace": PG_PUBLICATION_NAMESPACE,
    "publication relation": PG_PUBLICATION_REL,
    "relation": PG_CLASS,
    "role": PG_AUTHID,
    "schema": PG_NAMESPACE,
    "server": SERVER_CATALOG_OID,
    "subscription": PG_SUBSCRIPTION,
    "text search configuration": PG_TS_CONFIG,
    "text search dictionary": PG_TS_DICT,
    "text search parser": PG_TS_PARSER,
    "text search template": PG_TS_TEMPLATE,
    "type": PG_TYPE,
    "user mapping": USER_MAPPING_CATALOG_OID,
}

LANGUAGE_OIDS: Final = {
    "internal": 12,
    "c": 13,
    "sql": 14,
    "plpgsql": 13563,
    PYTHON_LANGUAGE: 13564,
}
LANGUAGE_NAMES: Final = {oid: name for name, oid in LANGUAGE_OIDS.items()}
PLPGSQL_EXTENSION: Final = 13625

MADE_UP_OID_MIN: Final = 0x40000000
"""OIDs from here on are made of others: of defaults, rules of views, triggers of foreign keys."""
VIEW_RULE_OID_MIN: Final = 0x80000000
KEY_TRIGGER_OID_MIN: Final = 0xC0000000
_COLUMN_NUMBERS: Final = 1601
_COLUMN_OIDS: Final = 0x3FFFFFFF


def catalog_of(descriptor: Descriptor) -> int:
    """Return the OID of the catalog that lists an object; 0 for a kind that PostgreSQL lacks."""
    return _CATALOGS.get(descriptor.NAMES, 0)


def default_oid(relation_id: int, number: int) -> int:
    """Return the OID of a column's default."""
    return MADE_UP_OID_MIN + (relation_id * _COLUMN_NUMBERS + number) % _COLUMN_OIDS


def default_place(oid: int) -> tuple[int, int]:
    """Return the relation and the column's number of a default, unless its OID has wrapped."""
    return divmod(oid - MADE_UP_OID_MIN, _COLUMN_NUMBERS)


def not_null_oid(owner_id: int, number: int) -> int:
    """Return the OID of a NOT NULL constraint. They count down where defaults count up."""
    return default_oid(owner_id, _COLUMN_NUMBERS - 1 - number)


def not_null_owner_ids(oid: int) -> Iterator[int]:
    """Yield the ids that such an OID may be made of, which are several because it may wrap."""
    if MADE_UP_OID_MIN <= oid < VIEW_RULE_OID_MIN:
        for whole in range(oid - MADE_UP_OID_MIN, MADE_UP_OID_MIN * _COLUMN_NUMBERS, _COLUMN_OIDS):
            yield whole // _COLUMN_NUMBERS


def rule_oid(view_id: int) -> int:
    """Return the OID of a view's _RETURN rule."""
    return VIEW_RULE_OID_MIN + view_id
