"""Rows about live state: system views, and the SHOW statements about the cluster.

``nodedb.session.statements.system_rows`` and ``cluster_rows`` dispatch to modules that compute the
rows of one subject when it is queried. Views that cover the cluster combine the reports of all
processes (``nodedb.session.statements.admin.node_reports``). Columns and their values are a public
interface. Views of the catalog are in ``sql.system_catalogs``.
"""
