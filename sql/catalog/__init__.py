"""Descriptors of what the catalog knows, and the snapshot that statements are bound to.

A ``base.Descriptor`` is an immutable value for one object, such as a table, type or role;
``descriptor.AnyDescriptor`` lists all kinds. A ``snapshot.CatalogSnapshot`` holds all descriptors
at one moment, and is replaced as a whole when a change commits. A transaction's uncommitted DDL is
in a ``changes.CatalogOverlay``, which only that transaction sees. ``catalog.Catalog`` is the
interface that the binder and planner use.

* ``descriptors`` has those of objects other than tables, and ``options`` parses the values that
  they store as text. ``listed`` has the parts that pg_catalog shows as objects of their own.
* ``lookup`` finds types, collations and text search objects along a search path.
* ``inheritance`` has what partitions and child tables share with their parents, and ``replication``
  what a publication means for a table.
* ``key_versions`` records what stored keys depend on, so that a change is noticed.
* ``packaging`` describes extensions, and ``symbols`` has PostgreSQL's names for their code.
* ``structures`` has the immutable collections that make a changed snapshot cheap.

Descriptors are stored as MessagePack arrays, tagged with their class names. Never rename such a
class or reorder its fields; a new field goes last and has a default.
"""

# A catalog builds its indexes on first use, and sessions share them.
__suspension_class__ = "catalog"
