"""Query code for three ORMs, and the command that records their SQL.

Each ORM has a program that runs its queries on the shop in the database that libpq's variables
name. For each statement it prints a JSON array of the topic and the text. A query with LIMIT or
ORDER BY must leave no doubt about its rows or their order, and none may depend on an earlier write.
"""
