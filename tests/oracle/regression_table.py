"""The sections of the pages on compatibility about PostgreSQL's own regression suite."""

from typing import Final

REGRESSION: Final = """
## PostgreSQL's regression suite

**31,650 of 32,394 statements (97.7 %) are answered alike**: with the same rows, command tag or
SQLSTATE as by PostgreSQL 15.20. They are those of 153 files of its `src/test/regress`, run one by
one in the order of its schedule. Not counted are EXPLAIN, ANALYZE, VACUUM and SHOW, what needs
psql's variables, what PostgreSQL answers differently in two runs, and the files about its own
internals, such as tablespaces, parallel plans and the sanity of its catalogs.

The rest have these causes, the common ones first (model-labelled).

| cause | mostly in |
| --- | --- |
| base types made of input and output functions, and shell types, are refused | create_type |
| operator families, and classes other than for hash partitions, are refused | alter_generic |
| no pages: `ctid`, TOAST tables, file nodes, the rows of TABLESAMPLE, CLUSTER | tidscan |
| rows without a full ORDER BY, and an UPDATE's rows, come in another order | portals, window |
| internal functions, such as `hashint4` or `array_in`, cannot be called | hash_func |
| catalogs, locks and plans show nodedb's own objects | alter_table |
| 15 refuses what 18 and nodedb accept | indexing |
| conversions and languages of one's own are refused | alter_generic |
| a definition is printed with other aliases or casts | create_view |
| catalogs cannot be written | create_view |
| both fail, with different SQLSTATEs; 11 are PREPARE TRANSACTION | temp |
| accepted here, refused there | |
| refused here: a whole row as partition key, operators that return sets, and others | |
| another answer: rules that return rows, numerics of 1,000 digits, and others | |
| the suite's runner fails on both servers | |
"""

REGRESSION_18: Final = """
## PostgreSQL's regression suite

In sessions that speak PostgreSQL 18, **37,592 of 38,492 statements (97.7 %) are answered alike**. They are those of 167
files of PostgreSQL 18.6, counted [as for 15](compatibility.md#postgresqls-regression-suite).

| files | alike | of |
| --- | --- | --- |
| sqljson, sqljson_queryfuncs, sqljson_jsontable | 629 | 637 |
| merge | 551 | 562 |
| generated_stored, generated_virtual | 881 | 881 |
| without_overlaps | 658 | 658 |
"""
