"""The roles that PostgreSQL 16 to 18 predefine, and nodedb's own.

Every snapshot finds them without their being stored, so older stores have them too.
"""

from typing import Final

from sql.catalog.descriptor import Role

PG_USE_RESERVED_CONNECTIONS: Final = 4550
PG_CREATE_SUBSCRIPTION: Final = 6304
PG_MAINTAIN: Final = 6337
PG_READ_PAST: Final = 9901
"""Its members may read AS OF SYSTEM TIME. PostgreSQL has no such role."""
NEWER_ROLES: Final = {
    role.id: role
    for role in (
        Role(id=PG_USE_RESERVED_CONNECTIONS, name="pg_use_reserved_connections"),
        Role(id=PG_CREATE_SUBSCRIPTION, name="pg_create_subscription"),
        Role(id=PG_MAINTAIN, name="pg_maintain"),
        Role(id=6392, name="pg_signal_autovacuum_worker"),
        Role(id=PG_READ_PAST, name="pg_read_past"),
    )
}
NEWER_ROLES_BY_NAME: Final = {role.name: role for role in NEWER_ROLES.values()}
