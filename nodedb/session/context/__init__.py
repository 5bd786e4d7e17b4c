"""A session's state (role, block, portals), and what the sessions of a node share."""
