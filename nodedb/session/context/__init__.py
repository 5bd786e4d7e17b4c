"""The state of one session, and the services that all sessions of a node share.

``context.SessionContext`` holds a session's roles, variables, prepared statements and portals, and
its ``TransactionBlock``. ``node_services.NodeServices`` holds what is shared, such as the plan
cache and the list of sessions. ``api`` defines the interface that front ends use. The packages that
run statements import this one, and it does not import them.
"""
