"""The operators of INSERT, UPDATE, DELETE and MERGE, and the tables that they write."""
