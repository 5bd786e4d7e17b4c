"""Options that are accepted as PostgreSQL accepts them, and change nothing here; each with its reason."""

from typing import Final

OPTIONS: Final = """
## Options without effect

| options | why |
| --- | --- |
| `VACUUM (FREEZE, VERBOSE, DISABLE_PAGE_SKIPPING, INDEX_CLEANUP, PROCESS_TOAST, TRUNCATE, PARALLEL)`, `ANALYZE (VERBOSE)` | there are no pages to freeze or skip |
| `ANALYZE t (a)` | statistics of all columns are gathered |
| `REINDEX (VERBOSE, TABLESPACE)`; `CONCURRENTLY` for an exclusion or deferrable constraint | there is one tablespace; a second index would refuse rows at another moment |
| `CREATE DATABASE ... STRATEGY, OID` | there is one way to copy a template, and a new database gets the next OID |
| storage parameters of tables and indexes (`fillfactor`, `autovacuum_vacuum_...`, `toast....`, `deduplicate_items`), but for [`distribution`](../tasks/distribution.md), `distribute_by`, `writer_node`, `autovacuum_enabled`, `autovacuum_analyze_...` and `log_autovacuum_min_duration` | rows lie in one ordered store; `pg_class.reloptions` shows the parameters, and dumps keep them |
| `ALTER TABLE ... ALTER COLUMN SET STATISTICS, SET COMPRESSION` | the catalog shows them, and dumps keep them; long values are always compressed by Zstandard |
| options of postgres_fdw: `use_remote_estimate`, `async_capable`, `parallel_commit`, `extensions` | planning asks no server, servers are asked one after the other, and only built-in functions are sent; results are the same |
| `TABLESPACE pg_default`, `USING heap` | there are no others |
| `nodedb start --locality, --election-timeout-ms-min, --election-timeout-ms-max, --heartbeat-ms, --join-retry-..., --join-budget-seconds, --cluster-secret-file` without `--join` | they are about a node's place in a cluster |
"""
