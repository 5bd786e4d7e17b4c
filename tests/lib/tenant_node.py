"""``nodedb`` that shards each new hashed table by a column outside its primary key.

That is its last suitable column if it has one, and otherwise a hidden one, in which each row gets a
number of its own. The option is not set, so catalogs and dumps look as the tests expect them.
Run as ``python tests/lib/tenant_node.py [--nullable] start``; with that flag, nullable columns suit too.
"""

import sys
from contextlib import suppress

from msgspec.structs import replace

from nodedb.cli.main import main
from nodedb.session.programs.nested_points import NestedPoint
from sql.catalog.keys import has_rowid, key_positions
from sql.catalog.tenants import TenantKey
from sql.ddl.distribution.distribution_key import (
    NamedColumn,
    named_tenant,
    with_first_distribution_key,
)
from sql.ddl.distribution.row_layout import follow_primary_key, laid_out, with_rowid
from sql.ddl.relations import table as create_table
from sql.errors import InvalidTableDefinition

NULLABLE = sys.argv[1:2] == ["--nullable"]


def _with_tenant(env, table):
    for column in reversed(table.visible_columns):
        if column.position not in key_positions(table):
            with suppress(InvalidTableDefinition):
                option = NamedColumn(column.name, is_nullable=NULLABLE)
                return table, named_tenant(env, table, str(option))
    if not has_rowid(table):
        table = replace(table, columns=with_rowid(table).columns)
    return table, TenantKey((len(table.columns) - 1,))


def _sharded(env, table):
    if table.home or table.foreign or "distribute_by" in dict(table.options):
        return with_first_distribution_key(env, table)
    return follow_primary_key(env, table, laid_out(env, *_with_tenant(env, table)))


def _note_numbered(point, key, usual=NestedPoint._note_tenant):
    """Unlike a real tenant, a hidden one is unknown until its row is written."""
    if key[0] is not None:
        usual(point, key)


if __name__ == "__main__":
    create_table.with_first_distribution_key = _sharded
    NestedPoint._note_tenant = _note_numbered
    sys.exit(main(sys.argv[1 + NULLABLE :]))
