r"""Execution of data definition statements, in folders by subject.

``execute.execute_ddl`` checks a statement and writes the changed descriptors into the transaction's
``sql.catalog.changes.CatalogOverlay``. Other sessions see them only after the commit, and a
rollback discards them. What needs the node, such as locks or rewriting rows, goes through
the ``services`` of ``environment.DdlEnvironment``.

* Tables: ``relations`` creates them and ``alter_table`` changes them. Both build on ``tables``,
  ``partitions``, ``keys`` and ``distribution``.
* Other objects: ``databases``, ``user_types``, ``programs``, ``triggers``, ``extensions``,
  ``replication`` and ``subscriptions``.
* Statements for many kinds of object: ``drop``, ``privileges`` and ``any_object``.
* What all of them use: ``naming``, ``clauses``, ``expressions`` and ``upgrades``.

To add a DDL statement:

1. ``sql/ast/``: a frozen subclass of ``ObjectDdl``, syntax only; its ``command`` is the command
   tag.
2. ``sql/parser/``: a function for the production, under its first words in the module's
   ``PRODUCTIONS``. A new module's table joins ``_PRODUCTIONS`` in ``statements.py``. Put cases into
   ``tests/golden/parser/accepted.sql`` and ``rejected.sql``, and record them with
   ``tools/gen_parser_golden.py``.
3. ``sql/catalog/``: what the catalog must remember; older descriptors must still decode. A new kind
   builds on ``sql/catalog/base.py``, joins ``AnyDescriptor`` in ``descriptor.py``, and says by
   ``needs`` what it depends on. ``sql/ddl/upgrades.py`` refuses, during an upgrade, what the
   previous release cannot read.
4. ``sql/ddl/``: a handler that checks privileges, dependencies and conflicts with concurrent
   commits, and changes the overlay. List it in the module's ``HANDLERS``; a new module's table
   joins ``_HANDLERS`` in ``execute.py``. ``privileges/policies.py`` is a short example.
5. If rows must be rewritten or checked: ``services.DdlRows``, which
   ``nodedb.session.statements.ddl.row_work`` implements.
6. ``sql/system_catalogs/``: how pg_catalog shows it, and by which columns one relation's rows are
   found (``by_relation.py``); try psql's ``\d``.
7. Tests: unit, undo by ROLLBACK and ROLLBACK TO, a restart, the oracle. Record the new tags in
   ``tests/golden/names``.
"""

# Nothing that it has called is suspended.
__suspension_class__ = "node"
