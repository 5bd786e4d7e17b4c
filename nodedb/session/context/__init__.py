"""The state of one session, and the services that all sessions of a node share.

``context.SessionContext`` holds a session's roles, variables, prepared statements and portals, and
its ``TransactionBlock``. ``node_services.NodeServices`` holds what is shared, such as the plan
cache and the ``session_list.SessionList``. A feature adds state of its own to a block, a session or
the node through ``attachments``. ``api`` defines the interface that front ends use. The packages
that run statements import this one, and it does not import them.

``limits`` has the ceilings, timeouts and time slices that bound a session or a database.
``statistics`` has what a process counts about statements, databases, tenants and vshards.
"""
