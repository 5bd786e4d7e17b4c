"""The grammar of DDL, and of the statements that operators use."""
