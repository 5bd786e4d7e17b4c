"""A session's access to the catalog: name resolution and privileges.

``session_catalog.SessionCatalog`` is the ``Catalog`` that the binder and planner ask: one snapshot,
seen along one search path by one role. ``acl`` evaluates access control lists. Neither changes a
descriptor; GRANT and REVOKE are in ``sql.ddl``.
"""

# Nothing that it has called is suspended.
__suspension_class__ = "node"
