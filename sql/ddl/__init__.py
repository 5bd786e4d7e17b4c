r"""Execution of data definition statements: one module per family of objects.

To add a DDL statement:

1. ``sql/ast/``: a frozen node, syntax only. For a new kind of object it is an ``ObjectDdl``, with a
   line in the parser's ``PRODUCTIONS`` and one in DDL's ``HANDLERS``.
2. ``sql/parser/``: one function per production; cases in ``tests/golden/parser/accepted.sql`` and
   ``rejected.sql``, recorded with ``tools/gen_parser_golden.py``.
3. ``sql/catalog/descriptor.py``: what the catalog must remember; decoding of older descriptors must
   still work. A new kind builds on ``sql/catalog/base.py``, and says by ``needs`` what it depends
   on.
4. ``sql/ddl/``: the change, on a ``sql.catalog.changes.CatalogOverlay``: privileges,
   dependencies, conflicts with what others committed meanwhile.
5. If rows must be rewritten or checked:
   ``nodedb.session.statements.ddl.ddl_environment.SessionDdlEnvironment``.
6. ``sql/system_catalogs/``: how pg_catalog shows it, and by which columns one relation's rows
   are found (``by_relation.py``); try psql's ``\d``.
7. Tests: unit, undo by ROLLBACK and ROLLBACK TO, a restart, the oracle.
"""
