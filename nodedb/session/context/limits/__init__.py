"""The ceilings and time limits that bound what a session or a database may use."""
