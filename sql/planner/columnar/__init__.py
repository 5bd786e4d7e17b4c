"""Parts of a logical plan as queries of an engine for columns (docs/adr/0061).

Only what is listed here is translated, and each entry computes exactly what PostgreSQL does or
fails. ``choice`` decides where that is worth it, and ``parts`` what each node of a cluster does.
"""
