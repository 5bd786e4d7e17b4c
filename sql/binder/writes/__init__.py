"""INSERT, UPDATE, DELETE and MERGE, with their targets, policies and rules."""
