"""``nodedb import`` creates a database from a dump or a live database of another system (ADR 0091).

Each source has a folder: ``postgresql`` (which also reads CockroachDB's dumps), ``mysql``,
``sqlite``, and ``tables`` for CSV files, Parquet files and workbooks. A source reads the input and
tells ``staging`` what to define and to load. The import fills a database under a temporary name,
which it renames on success and drops otherwise, so clients never see half an import. ``findings``
records what could not be taken unchanged, and decides whether that stops the import.

``functions`` translates the functions of MySQL and SQLite, and ``follow`` moves a PostgreSQL
database while it is in use.
"""
