"""Stages tables for an existing database, as ``nodedb import --add`` does.

The tables are loaded in a schema of their own, and one transaction then moves them all out of it.
"""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING

from nodedb.cli.importer.findings import ImportStopped
from nodedb.cli.importer.loader import patiently
from nodedb.cli.importer.staging import StagingDatabase
from nodedb.cli.sql_client import ConnectionFailed, SqlFailed
from sql.ast.deparse_names import quote_literal, quoted_name

if TYPE_CHECKING:
    from collections.abc import Iterator


class StagingSchema(StagingDatabase):
    """Here ``name`` is that of the schema, and ``final_name`` that of the existing database."""

    what = "Schema"

    @contextlib.contextmanager
    def opened(self, jobs: int) -> Iterator[None]:
        """Make the schema; it is dropped after the block."""
        schema = quoted_name(self.name)
        with contextlib.ExitStack() as stack:
            self._outside = self._connect(self.final_name)
            stack.callback(self._outside.close)
            self._destination = self._find_destination()
            path = self._outside.run("SELECT pg_catalog.unnest(pg_catalog.current_schemas(false))")
            self._users_path = [quoted_name(each or "") for (each,) in path.rows]
            self._lock()
            stack.callback(self._discard)
            self._outside.run(f"DROP SCHEMA IF EXISTS {schema} CASCADE; CREATE SCHEMA {schema}")
            self.is_left_behind = True
            self._copy_default_privileges()
            # Other schemas stay out, so that no other user's function runs with our rights.
            self.search_path = schema
            self._open_inside(self.final_name, jobs, stack)
            yield

    def reserve_table(self, name: str) -> None:
        """Raise ImportStopped before the rows are loaded if the name is taken."""
        full_name = quote_literal(f"{self._destination}.{quoted_name(name)}")
        if self.query(f"SELECT to_regclass({full_name})") != [[None]]:
            raise ImportStopped(
                f'"{name}" exists in database "{self.final_name}": name the new table by --table'
            )

    def reachable_type(self, name: str) -> str:
        """Qualify a type that only the user's own search path finds."""
        for each in (name, *(f"{schema}.{name}" for schema in self._users_path)):
            with contextlib.suppress(SqlFailed):  # CREATE TABLE will report a malformed name.
                if self.query(f"SELECT to_regtype({quote_literal(each)})") != [[None]]:
                    return each
        return name

    def publish(self) -> None:
        """Move all tables to the user's current schema at once."""
        moves = [f"ALTER TABLE {table} SET SCHEMA {self._destination}" for table in self._tables()]
        self.query("; ".join([*moves, f"DROP SCHEMA {quoted_name(self.name)}"]))
        self.is_left_behind = False

    def _find_destination(self) -> str:
        [[schema]] = self._outside.run("SELECT pg_catalog.current_schema()").rows
        if schema is None:
            raise ImportStopped("search_path names no schema that the tables could be added to")
        return quoted_name(schema)

    def _copy_default_privileges(self) -> None:
        """Give the tables the grants that they would get if they were made at their destination."""
        for privilege, grantee, is_grantable in self._outside.run(
            "SELECT privilege_type, nullif(grantee, 0)::regrole, is_grantable "
            "FROM pg_default_acl, aclexplode(defaclacl) WHERE defaclobjtype = 'r' "
            f"AND defaclnamespace = {quote_literal(self._destination)}::regnamespace "
            "AND pg_get_userbyid(defaclrole) = current_user"
        ).rows:
            self._outside.run(
                f"ALTER DEFAULT PRIVILEGES IN SCHEMA {quoted_name(self.name)} GRANT {privilege} "
                f"ON TABLES TO {grantee or 'PUBLIC'}{' WITH GRANT OPTION' * (is_grantable == 't')}"
            )

    def _tables(self) -> list[str]:
        sql = f"SELECT tablename FROM pg_tables WHERE schemaname = {quote_literal(self.name)}"
        return [f"{self.search_path}.{quoted_name(name or '')}" for (name,) in self.query(sql)]

    def _analyze(self) -> None:
        for table in self._tables():
            self.query(f"ANALYZE {table}")
            self.table_count += 1

    def _discard(self) -> None:
        with contextlib.suppress(ConnectionFailed, SqlFailed, ImportStopped):
            with contextlib.closing(self._connect(self.final_name)) as client:
                drop = f"DROP SCHEMA IF EXISTS {quoted_name(self.name)} CASCADE"
                patiently(lambda: client.run(drop))
            self.is_left_behind = False
