r"""Extensions: each module has a ``MODULE``, which the catalog loads by the module's name.

A ``sql.catalog.packaging.modules.Module`` declares an extension's types, functions, operators and
operator classes. CREATE EXTENSION makes ordinary descriptors for them, which name their Python code
by module and symbol. So those names are stored, and must not change.

To add an extension:

1. ``sql/catalog/packaging/extensions.py``: its version, comment, whether it is trusted, what it
   requires. Its variables go into ``sql/catalog/packaging/extension_variables.py``.
2. A module or package of that name in ``sql/extensions/``, with a ``MODULE``
   (``sql.catalog.packaging.modules.Module``). ``uuid_ossp.py`` is the shortest, ``hstore/`` has
   everything.
3. Types: ``MODULE.types[name]``, a ``sql.types.methods.TypeMethods``; ``MODULE.comparisons(name)``
   if it has an order. Its functions for input and output are made for it.
4. ``@MODULE.function(...)``, ``MODULE.operator(...)``, ``MODULE.operator_classes``; any other DDL
   in ``MODULE.script``. Declarations, stored forms, key bytes and tokens are formats on disk: never
   change what is there. Put what a later version brings under ``with MODULE.update(version)``.
5. Tests: a corpus file recorded from PostgreSQL.
   ``tests/unit/nodedb/session/statements/ddl/test_extensions.py`` creates, moves and drops every
   extension.
6. If PostgreSQL has it, run ``tools/gen_symbol_table.py``. Put its name in
   ``docs/reference/sql/search.md``.
"""

# It computes from values alone, and shares nothing with other sessions.
__suspension_class__ = "values"
