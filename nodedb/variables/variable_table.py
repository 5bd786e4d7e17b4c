"""The session variables: names, types, bounds and defaults as PostgreSQL 15 has them, and nodedb's own.

Shape: ``(name, type, default, unit, minimum, maximum, values, context, category, description)``; defaults of
integers are in the unit. ``context`` is PostgreSQL's: internal, postmaster, sighup, backend, superuser-backend, superuser, user.
"""

from typing import Final

VARIABLES: Final = (
    ("allow_in_place_tablespaces", "bool", "off", "", "", "", "", "superuser", "Developer Options", "Allows tablespaces directly inside pg_tblspc, for testing."),
    ("allow_system_table_mods", "bool", "off", "", "", "", "", "superuser", "Developer Options", "Allows modifications of the structure of system tables."),
    ("application_name", "string", "", "", "", "", "", "user", "Reporting and Logging / What to Log", "Sets the application name to be reported in statistics and logs."),
    ("archive_cleanup_command", "string", "", "", "", "", "", "sighup", "Write-Ahead Log / Archive Recovery", "Sets the shell command that will be executed at every restart point."),
    ("archive_command", "string", "", "", "", "", "", "sighup", "Write-Ahead Log / Archiving", "Sets the shell command that will be called to archive a WAL file."),
    ("archive_library", "string", "", "", "", "", "", "sighup", "Write-Ahead Log / Archiving", "Sets the library that will be called to archive a WAL file."),
    ("archive_mode", "enum", "off", "", "", "", "always/on/off", "postmaster", "Write-Ahead Log / Archiving", "Allows archiving of WAL files using archive_command."),
    ("archive_timeout", "integer", "0", "s", "0", "1073741823", "", "sighup", "Write-Ahead Log / Archiving", "Sets the amount of time to wait before forcing a switch to the next WAL file."),
    ("array_nulls", "bool", "on", "", "", "", "", "user", "Version and Platform Compatibility / Previous PostgreSQL Versions", "Enable input of NULL elements in arrays."),
    ("authentication_timeout", "integer", "60", "s", "1", "600", "", "sighup", "Connections and Authentication / Authentication", "Sets the maximum allowed time to complete client authentication."),
    ("auto_explain.log_analyze", "bool", "off", "", "", "", "", "superuser", "Customized Options", "Use EXPLAIN ANALYZE for plan logging."),
    ("auto_explain.log_buffers", "bool", "off", "", "", "", "", "superuser", "Customized Options", "Log buffers usage."),
    ("auto_explain.log_format", "enum", "text", "", "", "", "text/xml/json/yaml", "superuser", "Customized Options", "EXPLAIN format to be used for plan logging."),
    ("auto_explain.log_level", "enum", "log", "", "", "", "debug5/debug4/debug3/debug2/debug1/info/notice/warning/log", "superuser", "Customized Options", "Log level for the plan."),
    ("auto_explain.log_min_duration", "integer", "-1", "ms", "-1", "2147483647", "", "superuser", "Customized Options", "Sets the minimum execution time above which plans will be logged."),
    ("auto_explain.log_nested_statements", "bool", "off", "", "", "", "", "superuser", "Customized Options", "Log nested statements."),
    ("auto_explain.log_parameter_max_length", "integer", "-1", "B", "-1", "2147483647", "", "superuser", "Customized Options", "Sets the maximum length of query parameters to log."),
    ("auto_explain.log_settings", "bool", "off", "", "", "", "", "superuser", "Customized Options", "Log modified configuration parameters affecting query planning."),
    ("auto_explain.log_timing", "bool", "on", "", "", "", "", "superuser", "Customized Options", "Collect timing data, not just row counts."),
    ("auto_explain.log_triggers", "bool", "off", "", "", "", "", "superuser", "Customized Options", "Include trigger statistics in plans."),
    ("auto_explain.log_verbose", "bool", "off", "", "", "", "", "superuser", "Customized Options", "Use EXPLAIN VERBOSE for plan logging."),
    ("auto_explain.log_wal", "bool", "off", "", "", "", "", "superuser", "Customized Options", "Log WAL usage."),
    ("auto_explain.sample_rate", "real", "1", "", "0", "1", "", "superuser", "Customized Options", "Fraction of queries to process."),
    ("autovacuum", "bool", "on", "", "", "", "", "sighup", "Autovacuum", "Starts the autovacuum subprocess."),
    ("autovacuum_analyze_scale_factor", "real", "0.1", "", "0", "100", "", "sighup", "Autovacuum", "Number of tuple inserts, updates, or deletes prior to analyze as a fraction of reltuples."),
    ("autovacuum_analyze_threshold", "integer", "50", "", "0", "2147483647", "", "sighup", "Autovacuum", "Minimum number of tuple inserts, updates, or deletes prior to analyze."),
    ("autovacuum_freeze_max_age", "integer", "200000000", "", "100000", "2000000000", "", "postmaster", "Autovacuum", "Age at which to autovacuum a table to prevent transaction ID wraparound."),
    ("autovacuum_max_workers", "integer", "3", "", "1", "262143", "", "postmaster", "Autovacuum", "Sets the maximum number of simultaneously running autovacuum worker processes."),
    ("autovacuum_multixact_freeze_max_age", "integer", "400000000", "", "10000", "2000000000", "", "postmaster", "Autovacuum", "Multixact age at which to autovacuum a table to prevent multixact wraparound."),
    ("autovacuum_naptime", "integer", "60", "s", "1", "2147483", "", "sighup", "Autovacuum", "Time to sleep between autovacuum runs."),
    ("autovacuum_vacuum_cost_delay", "real", "2", "ms", "-1", "100", "", "sighup", "Autovacuum", "Vacuum cost delay in milliseconds, for autovacuum."),
    ("autovacuum_vacuum_cost_limit", "integer", "-1", "", "-1", "10000", "", "sighup", "Autovacuum", "Vacuum cost amount available before napping, for autovacuum."),
    ("autovacuum_vacuum_insert_scale_factor", "real", "0.2", "", "0", "100", "", "sighup", "Autovacuum", "Number of tuple inserts prior to vacuum as a fraction of reltuples."),
    ("autovacuum_vacuum_insert_threshold", "integer", "1000", "", "-1", "2147483647", "", "sighup", "Autovacuum", "Minimum number of tuple inserts prior to vacuum, or -1 to disable insert vacuums."),
    ("autovacuum_vacuum_scale_factor", "real", "0.2", "", "0", "100", "", "sighup", "Autovacuum", "Number of tuple updates or deletes prior to vacuum as a fraction of reltuples."),
    ("autovacuum_vacuum_threshold", "integer", "50", "", "0", "2147483647", "", "sighup", "Autovacuum", "Minimum number of tuple updates or deletes prior to vacuum."),
    ("autovacuum_work_mem", "integer", "-1", "kB", "-1", "2147483647", "", "sighup", "Resource Usage / Memory", "Sets the maximum memory to be used by each autovacuum worker process."),
    ("backend_flush_after", "integer", "0", "8kB", "0", "256", "", "user", "Resource Usage / Asynchronous Behavior", "Number of pages after which previously performed writes are flushed to disk."),
    ("backslash_quote", "enum", "safe_encoding", "", "", "", "safe_encoding/on/off", "user", "Version and Platform Compatibility / Previous PostgreSQL Versions", "Sets whether \"\\'\" is allowed in string literals."),
    ("backtrace_functions", "string", "", "", "", "", "", "superuser", "Developer Options", "Log backtrace for errors in these functions."),
    ("bgwriter_delay", "integer", "200", "ms", "10", "10000", "", "sighup", "Resource Usage / Background Writer", "Background writer sleep time between rounds."),
    ("bgwriter_flush_after", "integer", "64", "8kB", "0", "256", "", "sighup", "Resource Usage / Background Writer", "Number of pages after which previously performed writes are flushed to disk."),
    ("bgwriter_lru_maxpages", "integer", "100", "", "0", "1073741823", "", "sighup", "Resource Usage / Background Writer", "Background writer maximum number of LRU pages to flush per round."),
    ("bgwriter_lru_multiplier", "real", "2", "", "0", "10", "", "sighup", "Resource Usage / Background Writer", "Multiple of the average buffer usage to free per round."),
    ("block_size", "integer", "8192", "", "8192", "8192", "", "internal", "Preset Options", "Shows the size of a disk block."),
    ("bonjour", "bool", "off", "", "", "", "", "postmaster", "Connections and Authentication / Connection Settings", "Enables advertising the server via Bonjour."),
    ("bonjour_name", "string", "", "", "", "", "", "postmaster", "Connections and Authentication / Connection Settings", "Sets the Bonjour service name."),
    ("bytea_output", "enum", "hex", "", "", "", "escape/hex", "user", "Client Connection Defaults / Statement Behavior", "Sets the output format for bytea."),
    ("check_function_bodies", "bool", "on", "", "", "", "", "user", "Client Connection Defaults / Statement Behavior", "Check routine bodies during CREATE FUNCTION and CREATE PROCEDURE."),
    ("checkpoint_completion_target", "real", "0.9", "", "0", "1", "", "sighup", "Write-Ahead Log / Checkpoints", "Time spent flushing dirty buffers during checkpoint, as fraction of checkpoint interval."),
    ("checkpoint_flush_after", "integer", "32", "8kB", "0", "256", "", "sighup", "Write-Ahead Log / Checkpoints", "Number of pages after which previously performed writes are flushed to disk."),
    ("checkpoint_timeout", "integer", "300", "s", "30", "86400", "", "sighup", "Write-Ahead Log / Checkpoints", "Sets the maximum time between automatic WAL checkpoints."),
    ("checkpoint_warning", "integer", "30", "s", "0", "2147483647", "", "sighup", "Write-Ahead Log / Checkpoints", "Sets the maximum time before warning if checkpoints triggered by WAL volume happen too frequently."),
    ("client_connection_check_interval", "integer", "0", "ms", "0", "2147483647", "", "user", "Connections and Authentication / Connection Settings", "Sets the time interval between checks for disconnection while running queries."),
    ("client_encoding", "string", "UTF8", "", "", "", "", "user", "Client Connection Defaults / Locale and Formatting", "Sets the client's character set encoding."),
    ("client_min_messages", "enum", "notice", "", "", "", "debug5/debug4/debug3/debug2/debug1/log/notice/warning/error", "user", "Client Connection Defaults / Statement Behavior", "Sets the message levels that are sent to the client."),
    ("cluster_name", "string", "", "", "", "", "", "postmaster", "Reporting and Logging / Process Title", "Sets the name of the cluster, which is included in the process title."),
    ("commit_delay", "integer", "0", "", "0", "100000", "", "superuser", "Write-Ahead Log / Settings", "Sets the delay in microseconds between transaction commit and flushing WAL to disk."),
    ("commit_siblings", "integer", "5", "", "0", "1000", "", "user", "Write-Ahead Log / Settings", "Sets the minimum number of concurrent open transactions required before performing commit_delay."),
    ("compute_query_id", "enum", "auto", "", "", "", "auto/regress/on/off", "superuser", "Statistics / Monitoring", "Enables in-core computation of query identifiers."),
    ("config_file", "string", "", "", "", "", "", "postmaster", "File Locations", "Sets the server's main configuration file."),
    ("constraint_exclusion", "enum", "partition", "", "", "", "partition/on/off", "user", "Query Tuning / Other Planner Options", "Enables the planner to use constraints to optimize queries."),
    ("cpu_index_tuple_cost", "real", "0.005", "", "0", "1.79769e+308", "", "user", "Query Tuning / Planner Cost Constants", "Sets the planner's estimate of the cost of processing each index entry during an index scan."),
    ("cpu_operator_cost", "real", "0.0025", "", "0", "1.79769e+308", "", "user", "Query Tuning / Planner Cost Constants", "Sets the planner's estimate of the cost of processing each operator or function call."),
    ("cpu_tuple_cost", "real", "0.01", "", "0", "1.79769e+308", "", "user", "Query Tuning / Planner Cost Constants", "Sets the planner's estimate of the cost of processing each tuple (row)."),
    ("cursor_tuple_fraction", "real", "0.1", "", "0", "1", "", "user", "Query Tuning / Other Planner Options", "Sets the planner's estimate of the fraction of a cursor's rows that will be retrieved."),
    ("data_checksums", "bool", "off", "", "", "", "", "internal", "Preset Options", "Shows whether data checksums are turned on for this cluster."),
    ("data_directory", "string", "", "", "", "", "", "postmaster", "File Locations", "Sets the server's data directory."),
    ("data_directory_mode", "integer", "448", "", "0", "511", "", "internal", "Preset Options", "Shows the mode of the data directory."),
    ("data_sync_retry", "bool", "off", "", "", "", "", "postmaster", "Error Handling", "Whether to continue running after a failure to sync data files."),
    ("DateStyle", "string", "ISO, MDY", "", "", "", "", "user", "Client Connection Defaults / Locale and Formatting", "Sets the display format for date and time values."),
    ("db_user_namespace", "bool", "off", "", "", "", "", "sighup", "Connections and Authentication / Authentication", "Enables per-database user names."),
    ("deadlock_timeout", "integer", "1000", "ms", "1", "2147483647", "", "superuser", "Lock Management", "Sets the time to wait on a lock before checking for deadlock."),
    ("debug_assertions", "bool", "off", "", "", "", "", "internal", "Preset Options", "Shows whether the running server has assertion checks enabled."),
    ("debug_discard_caches", "integer", "0", "", "0", "0", "", "superuser", "Developer Options", "Aggressively flush system caches for debugging purposes."),
    ("debug_pretty_print", "bool", "on", "", "", "", "", "user", "Reporting and Logging / What to Log", "Indents parse and plan tree displays."),
    ("debug_print_parse", "bool", "off", "", "", "", "", "user", "Reporting and Logging / What to Log", "Logs each query's parse tree."),
    ("debug_print_plan", "bool", "off", "", "", "", "", "user", "Reporting and Logging / What to Log", "Logs each query's execution plan."),
    ("debug_print_rewritten", "bool", "off", "", "", "", "", "user", "Reporting and Logging / What to Log", "Logs each query's rewritten parse tree."),
    ("default_read_consistency", "string", "strong", "", "", "", "", "user", "nodedb", "Another name of nodedb.read_consistency."),
    ("default_statistics_target", "integer", "100", "", "1", "10000", "", "user", "Query Tuning / Other Planner Options", "Sets the default statistics target."),
    ("default_table_access_method", "string", "heap", "", "", "", "", "user", "Client Connection Defaults / Statement Behavior", "Sets the default table access method for new tables."),
    ("default_tablespace", "string", "", "", "", "", "", "user", "Client Connection Defaults / Statement Behavior", "Sets the default tablespace to create tables and indexes in."),
    ("default_text_search_config", "string", "pg_catalog.simple", "", "", "", "", "user", "Client Connection Defaults / Locale and Formatting", "Sets default text search configuration."),
    ("default_toast_compression", "enum", "pglz", "", "", "", "pglz/lz4", "user", "Client Connection Defaults / Statement Behavior", "Sets the default compression method for compressible values."),
    ("default_transaction_deferrable", "bool", "off", "", "", "", "", "user", "Client Connection Defaults / Statement Behavior", "Sets the default deferrable status of new transactions."),
    ("default_transaction_isolation", "enum", "read committed", "", "", "", "serializable/repeatable read/read committed/read uncommitted", "user", "Client Connection Defaults / Statement Behavior", "Sets the transaction isolation level of each new transaction."),
    ("default_transaction_read_only", "bool", "off", "", "", "", "", "user", "Client Connection Defaults / Statement Behavior", "Sets the default read-only status of new transactions."),
    ("default_with_oids", "bool", "off", "", "", "", "", "user", "", "Scripts of PostgreSQL 11 and before set it; not listed."),
    ("dynamic_library_path", "string", "$libdir", "", "", "", "", "superuser", "Client Connection Defaults / Other Defaults", "Sets the path for dynamically loadable modules."),
    ("dynamic_shared_memory_type", "enum", "posix", "", "", "", "posix/sysv/mmap", "postmaster", "Resource Usage / Memory", "Selects the dynamic shared memory implementation used."),
    ("effective_cache_size", "integer", "524288", "8kB", "1", "2147483647", "", "user", "Query Tuning / Planner Cost Constants", "Sets the planner's assumption about the total size of the data caches."),
    ("effective_io_concurrency", "integer", "1", "", "0", "1000", "", "user", "Resource Usage / Asynchronous Behavior", "Number of simultaneous requests that can be handled efficiently by the disk subsystem."),
    ("enable_async_append", "bool", "on", "", "", "", "", "user", "Query Tuning / Planner Method Configuration", "Enables the planner's use of async append plans."),
    ("enable_bitmapscan", "bool", "on", "", "", "", "", "user", "Query Tuning / Planner Method Configuration", "Enables the planner's use of bitmap-scan plans."),
    ("enable_gathermerge", "bool", "on", "", "", "", "", "user", "Query Tuning / Planner Method Configuration", "Enables the planner's use of gather merge plans."),
    ("enable_hashagg", "bool", "on", "", "", "", "", "user", "Query Tuning / Planner Method Configuration", "Enables the planner's use of hashed aggregation plans."),
    ("enable_hashjoin", "bool", "on", "", "", "", "", "user", "Query Tuning / Planner Method Configuration", "Enables the planner's use of hash join plans."),
    ("enable_incremental_sort", "bool", "on", "", "", "", "", "user", "Query Tuning / Planner Method Configuration", "Enables the planner's use of incremental sort steps."),
    ("enable_indexonlyscan", "bool", "on", "", "", "", "", "user", "Query Tuning / Planner Method Configuration", "Enables the planner's use of index-only-scan plans."),
    ("enable_indexscan", "bool", "on", "", "", "", "", "user", "Query Tuning / Planner Method Configuration", "Enables the planner's use of index-scan plans."),
    ("enable_material", "bool", "on", "", "", "", "", "user", "Query Tuning / Planner Method Configuration", "Enables the planner's use of materialization."),
    ("enable_memoize", "bool", "on", "", "", "", "", "user", "Query Tuning / Planner Method Configuration", "Enables the planner's use of memoization."),
    ("enable_mergejoin", "bool", "on", "", "", "", "", "user", "Query Tuning / Planner Method Configuration", "Enables the planner's use of merge join plans."),
    ("enable_nestloop", "bool", "on", "", "", "", "", "user", "Query Tuning / Planner Method Configuration", "Enables the planner's use of nested-loop join plans."),
    ("enable_parallel_append", "bool", "on", "", "", "", "", "user", "Query Tuning / Planner Method Configuration", "Enables the planner's use of parallel append plans."),
    ("enable_parallel_hash", "bool", "on", "", "", "", "", "user", "Query Tuning / Planner Method Configuration", "Enables the planner's use of parallel hash plans."),
    ("enable_partition_pruning", "bool", "on", "", "", "", "", "user", "Query Tuning / Planner Method Configuration", "Enables plan-time and execution-time partition pruning."),
    ("enable_partitionwise_aggregate", "bool", "off", "", "", "", "", "user", "Query Tuning / Planner Method Configuration", "Enables partitionwise aggregation and grouping."),
    ("enable_partitionwise_join", "bool", "off", "", "", "", "", "user", "Query Tuning / Planner Method Configuration", "Enables partitionwise join."),
    ("enable_seqscan", "bool", "on", "", "", "", "", "user", "Query Tuning / Planner Method Configuration", "Enables the planner's use of sequential-scan plans."),
    ("enable_sort", "bool", "on", "", "", "", "", "user", "Query Tuning / Planner Method Configuration", "Enables the planner's use of explicit sort steps."),
    ("enable_tidscan", "bool", "on", "", "", "", "", "user", "Query Tuning / Planner Method Configuration", "Enables the planner's use of TID scan plans."),
    ("escape_string_warning", "bool", "on", "", "", "", "", "user", "Version and Platform Compatibility / Previous PostgreSQL Versions", "Warn about backslash escapes in ordinary string literals."),
    ("event_source", "string", "PostgreSQL", "", "", "", "", "postmaster", "Reporting and Logging / Where to Log", "Sets the application name used to identify PostgreSQL messages in the event log."),
    ("exit_on_error", "bool", "off", "", "", "", "", "user", "Error Handling", "Terminate session on any error."),
    ("extension_destdir", "string", "", "", "", "", "", "superuser", "File Locations", "Path to prepend for extension loading."),
    ("external_pid_file", "string", "", "", "", "", "", "postmaster", "File Locations", "Writes the postmaster PID to the specified file."),
    ("extra_float_digits", "integer", "1", "", "-15", "3", "", "user", "Client Connection Defaults / Locale and Formatting", "Sets the number of digits displayed for floating-point values."),
    ("force_parallel_mode", "enum", "off", "", "", "", "off/on/regress", "user", "Developer Options", "Forces use of parallel query facilities."),
    ("from_collapse_limit", "integer", "8", "", "1", "2147483647", "", "user", "Query Tuning / Other Planner Options", "Sets the FROM-list size beyond which subqueries are not collapsed."),
    ("fsync", "bool", "on", "", "", "", "", "sighup", "Write-Ahead Log / Settings", "Forces synchronization of updates to disk."),
    ("full_page_writes", "bool", "on", "", "", "", "", "sighup", "Write-Ahead Log / Settings", "Writes full pages to WAL when first modified after a checkpoint."),
    ("geqo", "bool", "on", "", "", "", "", "user", "Query Tuning / Genetic Query Optimizer", "Enables genetic query optimization."),
    ("geqo_effort", "integer", "5", "", "1", "10", "", "user", "Query Tuning / Genetic Query Optimizer", "GEQO: effort is used to set the default for other GEQO parameters."),
    ("geqo_generations", "integer", "0", "", "0", "2147483647", "", "user", "Query Tuning / Genetic Query Optimizer", "GEQO: number of iterations of the algorithm."),
    ("geqo_pool_size", "integer", "0", "", "0", "2147483647", "", "user", "Query Tuning / Genetic Query Optimizer", "GEQO: number of individuals in the population."),
    ("geqo_seed", "real", "0", "", "0", "1", "", "user", "Query Tuning / Genetic Query Optimizer", "GEQO: seed for random path selection."),
    ("geqo_selection_bias", "real", "2", "", "1.5", "2", "", "user", "Query Tuning / Genetic Query Optimizer", "GEQO: selective pressure within the population."),
    ("geqo_threshold", "integer", "12", "", "2", "2147483647", "", "user", "Query Tuning / Genetic Query Optimizer", "Sets the threshold of FROM items beyond which GEQO is used."),
    ("gin_fuzzy_search_limit", "integer", "0", "", "0", "2147483647", "", "user", "Client Connection Defaults / Other Defaults", "Sets the maximum allowed result for exact search by GIN."),
    ("gin_pending_list_limit", "integer", "4096", "kB", "64", "2147483647", "", "user", "Client Connection Defaults / Statement Behavior", "Sets the maximum size of the pending list for GIN index."),
    ("hash_mem_multiplier", "real", "2", "", "1", "1000", "", "user", "Resource Usage / Memory", "Multiple of work_mem to use for hash tables."),
    ("hba_file", "string", "", "", "", "", "", "postmaster", "File Locations", "Sets the server's \"hba\" configuration file."),
    ("hot_standby", "bool", "on", "", "", "", "", "postmaster", "Replication / Standby Servers", "Allows connections and queries during recovery."),
    ("hot_standby_feedback", "bool", "off", "", "", "", "", "sighup", "Replication / Standby Servers", "Allows feedback from a hot standby to the primary that will avoid query conflicts."),
    ("huge_page_size", "integer", "0", "kB", "0", "2147483647", "", "postmaster", "Resource Usage / Memory", "The size of huge page that should be requested."),
    ("huge_pages", "enum", "try", "", "", "", "off/on/try", "postmaster", "Resource Usage / Memory", "Use of huge pages on Linux or Windows."),
    ("ident_file", "string", "", "", "", "", "", "postmaster", "File Locations", "Sets the server's \"ident\" configuration file."),
    ("idle_in_transaction_session_timeout", "integer", "0", "ms", "0", "2147483647", "", "user", "Client Connection Defaults / Statement Behavior", "Sets the maximum allowed idle time between queries, when in a transaction."),
    ("idle_session_timeout", "integer", "0", "ms", "0", "2147483647", "", "user", "Client Connection Defaults / Statement Behavior", "Sets the maximum allowed idle time between queries, when not in a transaction."),
    ("ignore_checksum_failure", "bool", "off", "", "", "", "", "superuser", "Developer Options", "Continues processing after a checksum failure."),
    ("ignore_invalid_pages", "bool", "off", "", "", "", "", "postmaster", "Developer Options", "Continues recovery after an invalid pages failure."),
    ("ignore_system_indexes", "bool", "off", "", "", "", "", "backend", "Developer Options", "Disables reading from system indexes."),
    ("in_hot_standby", "bool", "off", "", "", "", "", "internal", "Preset Options", "Shows whether hot standby is currently active."),
    ("integer_datetimes", "bool", "on", "", "", "", "", "internal", "Preset Options", "Shows whether datetimes are integer based."),
    ("IntervalStyle", "enum", "postgres", "", "", "", "postgres/postgres_verbose/sql_standard/iso_8601", "user", "Client Connection Defaults / Locale and Formatting", "Sets the display format for interval values."),
    ("is_superuser", "bool", "on", "", "", "", "", "internal", "Reporting and Logging", "Shows whether the current user is a superuser."),
    ("jit", "bool", "off", "", "", "", "", "user", "Query Tuning / Other Planner Options", "Allow JIT compilation."),
    ("jit_above_cost", "real", "100000", "", "-1", "1.79769e+308", "", "user", "Query Tuning / Planner Cost Constants", "Perform JIT compilation if query is more expensive."),
    ("jit_debugging_support", "bool", "off", "", "", "", "", "superuser-backend", "Developer Options", "Register JIT-compiled functions with debugger."),
    ("jit_dump_bitcode", "bool", "off", "", "", "", "", "superuser", "Developer Options", "Write out LLVM bitcode to facilitate JIT debugging."),
    ("jit_expressions", "bool", "on", "", "", "", "", "user", "Developer Options", "Allow JIT compilation of expressions."),
    ("jit_inline_above_cost", "real", "500000", "", "-1", "1.79769e+308", "", "user", "Query Tuning / Planner Cost Constants", "Perform JIT inlining if query is more expensive."),
    ("jit_optimize_above_cost", "real", "500000", "", "-1", "1.79769e+308", "", "user", "Query Tuning / Planner Cost Constants", "Optimize JIT-compiled functions if query is more expensive."),
    ("jit_profiling_support", "bool", "off", "", "", "", "", "superuser-backend", "Developer Options", "Register JIT-compiled functions with perf profiler."),
    ("jit_provider", "string", "llvmjit", "", "", "", "", "postmaster", "Client Connection Defaults / Shared Library Preloading", "JIT provider to use."),
    ("jit_tuple_deforming", "bool", "on", "", "", "", "", "user", "Developer Options", "Allow JIT compilation of tuple deforming."),
    ("join_collapse_limit", "integer", "8", "", "1", "2147483647", "", "user", "Query Tuning / Other Planner Options", "Sets the FROM-list size beyond which JOIN constructs are not flattened."),
    ("krb_caseins_users", "bool", "off", "", "", "", "", "sighup", "Connections and Authentication / Authentication", "Sets whether Kerberos and GSSAPI user names should be treated as case-insensitive."),
    ("krb_server_keyfile", "string", "FILE:/etc/postgresql-common/krb5.keytab", "", "", "", "", "sighup", "Connections and Authentication / Authentication", "Sets the location of the Kerberos server key file."),
    ("lc_collate", "string", "C.UTF-8", "", "", "", "", "internal", "Preset Options", "Shows the collation order locale."),
    ("lc_ctype", "string", "C.UTF-8", "", "", "", "", "internal", "Preset Options", "Shows the character classification and case conversion locale."),
    ("lc_messages", "string", "C.UTF-8", "", "", "", "", "superuser", "Client Connection Defaults / Locale and Formatting", "Sets the language in which messages are displayed."),
    ("lc_monetary", "string", "C.UTF-8", "", "", "", "", "user", "Client Connection Defaults / Locale and Formatting", "Sets the locale for formatting monetary amounts."),
    ("lc_numeric", "string", "C.UTF-8", "", "", "", "", "user", "Client Connection Defaults / Locale and Formatting", "Sets the locale for formatting numbers."),
    ("lc_time", "string", "C.UTF-8", "", "", "", "", "user", "Client Connection Defaults / Locale and Formatting", "Sets the locale for formatting date and time values."),
    ("listen_addresses", "string", "localhost", "", "", "", "", "postmaster", "Connections and Authentication / Connection Settings", "Sets the host name or IP address(es) to listen to."),
    ("lo_compat_privileges", "bool", "off", "", "", "", "", "superuser", "Version and Platform Compatibility / Previous PostgreSQL Versions", "Enables backward compatibility mode for privilege checks on large objects."),
    ("local_preload_libraries", "string", "", "", "", "", "", "user", "Client Connection Defaults / Shared Library Preloading", "Lists unprivileged shared libraries to preload into each backend."),
    ("lock_timeout", "integer", "0", "ms", "0", "2147483647", "", "user", "Client Connection Defaults / Statement Behavior", "Sets the maximum allowed duration of any wait for a lock."),
    ("log_autovacuum_min_duration", "integer", "600000", "ms", "-1", "2147483647", "", "sighup", "Reporting and Logging / What to Log", "Sets the minimum execution time above which autovacuum actions will be logged."),
    ("log_checkpoints", "bool", "on", "", "", "", "", "sighup", "Reporting and Logging / What to Log", "Logs each checkpoint."),
    ("log_connections", "bool", "off", "", "", "", "", "superuser-backend", "Reporting and Logging / What to Log", "Logs each successful connection."),
    ("log_destination", "string", "stderr", "", "", "", "", "sighup", "Reporting and Logging / Where to Log", "Sets the destination for server log output."),
    ("log_directory", "string", "log", "", "", "", "", "sighup", "Reporting and Logging / Where to Log", "Sets the destination directory for log files."),
    ("log_disconnections", "bool", "off", "", "", "", "", "superuser-backend", "Reporting and Logging / What to Log", "Logs end of a session, including duration."),
    ("log_duration", "bool", "off", "", "", "", "", "superuser", "Reporting and Logging / What to Log", "Logs the duration of each completed SQL statement."),
    ("log_error_verbosity", "enum", "default", "", "", "", "terse/default/verbose", "superuser", "Reporting and Logging / What to Log", "Sets the verbosity of logged messages."),
    ("log_executor_stats", "bool", "off", "", "", "", "", "superuser", "Statistics / Monitoring", "Writes executor performance statistics to the server log."),
    ("log_file_mode", "integer", "384", "", "0", "511", "", "sighup", "Reporting and Logging / Where to Log", "Sets the file permissions for log files."),
    ("log_filename", "string", "postgresql-%Y-%m-%d_%H%M%S.log", "", "", "", "", "sighup", "Reporting and Logging / Where to Log", "Sets the file name pattern for log files."),
    ("log_hostname", "bool", "off", "", "", "", "", "sighup", "Reporting and Logging / What to Log", "Logs the host name in the connection logs."),
    ("log_line_prefix", "string", "%m [%p] ", "", "", "", "", "sighup", "Reporting and Logging / What to Log", "Controls information prefixed to each log line."),
    ("log_lock_waits", "bool", "off", "", "", "", "", "superuser", "Reporting and Logging / What to Log", "Logs long lock waits."),
    ("log_min_duration_sample", "integer", "-1", "ms", "-1", "2147483647", "", "superuser", "Reporting and Logging / When to Log", "Sets the minimum execution time above which a sample of statements will be logged. Sampling is determined by log_statement_sample_rate."),
    ("log_min_duration_statement", "integer", "-1", "ms", "-1", "2147483647", "", "superuser", "Reporting and Logging / When to Log", "Sets the minimum execution time above which all statements will be logged."),
    ("log_min_error_statement", "enum", "panic", "", "", "", "debug5/debug4/debug3/debug2/debug1/info/notice/warning/error/log/fatal/panic", "superuser", "Reporting and Logging / When to Log", "Causes all statements generating error at or above this level to be logged."),
    ("log_min_messages", "enum", "warning", "", "", "", "debug5/debug4/debug3/debug2/debug1/info/notice/warning/error/log/fatal/panic", "superuser", "Reporting and Logging / When to Log", "Sets the message levels that are logged."),
    ("log_parameter_max_length", "integer", "-1", "B", "-1", "1073741823", "", "superuser", "Reporting and Logging / What to Log", "Sets the maximum length in bytes of data logged for bind parameter values when logging statements."),
    ("log_parameter_max_length_on_error", "integer", "0", "B", "-1", "1073741823", "", "user", "Reporting and Logging / What to Log", "Sets the maximum length in bytes of data logged for bind parameter values when logging statements, on error."),
    ("log_parser_stats", "bool", "off", "", "", "", "", "superuser", "Statistics / Monitoring", "Writes parser performance statistics to the server log."),
    ("log_planner_stats", "bool", "off", "", "", "", "", "superuser", "Statistics / Monitoring", "Writes planner performance statistics to the server log."),
    ("log_recovery_conflict_waits", "bool", "off", "", "", "", "", "sighup", "Reporting and Logging / What to Log", "Logs standby recovery conflict waits."),
    ("log_replication_commands", "bool", "off", "", "", "", "", "superuser", "Reporting and Logging / What to Log", "Logs each replication command."),
    ("log_rotation_age", "integer", "1440", "min", "0", "35791394", "", "sighup", "Reporting and Logging / Where to Log", "Sets the amount of time to wait before forcing log file rotation."),
    ("log_rotation_size", "integer", "10240", "kB", "0", "2097151", "", "sighup", "Reporting and Logging / Where to Log", "Sets the maximum size a log file can reach before being rotated."),
    ("log_startup_progress_interval", "integer", "10000", "ms", "0", "2147483647", "", "sighup", "Reporting and Logging / When to Log", "Time between progress updates for long-running startup operations."),
    ("log_statement", "enum", "none", "", "", "", "none/ddl/mod/all", "superuser", "Reporting and Logging / What to Log", "Sets the type of statements logged."),
    ("log_statement_sample_rate", "real", "1", "", "0", "1", "", "superuser", "Reporting and Logging / When to Log", "Fraction of statements exceeding log_min_duration_sample to be logged."),
    ("log_statement_stats", "bool", "off", "", "", "", "", "superuser", "Statistics / Monitoring", "Writes cumulative performance statistics to the server log."),
    ("log_temp_files", "integer", "-1", "kB", "-1", "2147483647", "", "superuser", "Reporting and Logging / What to Log", "Log the use of temporary files larger than this number of kilobytes."),
    ("log_timezone", "string", "UTC", "", "", "", "", "sighup", "Reporting and Logging / What to Log", "Sets the time zone to use in log messages."),
    ("log_transaction_sample_rate", "real", "0", "", "0", "1", "", "superuser", "Reporting and Logging / When to Log", "Sets the fraction of transactions from which to log all statements."),
    ("log_truncate_on_rotation", "bool", "off", "", "", "", "", "sighup", "Reporting and Logging / Where to Log", "Truncate existing log files of same name during log rotation."),
    ("logging_collector", "bool", "off", "", "", "", "", "postmaster", "Reporting and Logging / Where to Log", "Start a subprocess to capture stderr, csvlog and/or jsonlog into log files."),
    ("logical_decoding_work_mem", "integer", "65536", "kB", "64", "2147483647", "", "user", "Resource Usage / Memory", "Sets the maximum memory to be used for logical decoding."),
    ("maintenance_io_concurrency", "integer", "10", "", "0", "1000", "", "user", "Resource Usage / Asynchronous Behavior", "A variant of effective_io_concurrency that is used for maintenance work."),
    ("maintenance_work_mem", "integer", "65536", "kB", "1024", "2147483647", "", "user", "Resource Usage / Memory", "Sets the maximum memory to be used for maintenance operations."),
    ("max_connections", "integer", "1000", "", "1", "262143", "", "postmaster", "Connections and Authentication / Connection Settings", "Sets the maximum number of concurrent connections."),
    ("max_files_per_process", "integer", "1000", "", "64", "2147483647", "", "postmaster", "Resource Usage / Kernel Resources", "Sets the maximum number of simultaneously open files for each server process."),
    ("max_function_args", "integer", "100", "", "100", "100", "", "internal", "Preset Options", "Shows the maximum number of function arguments."),
    ("max_identifier_length", "integer", "63", "", "63", "63", "", "internal", "Preset Options", "Shows the maximum identifier length."),
    ("max_index_keys", "integer", "32", "", "32", "32", "", "internal", "Preset Options", "Shows the maximum number of index keys."),
    ("max_locks_per_transaction", "integer", "64", "", "10", "2147483647", "", "postmaster", "Lock Management", "Sets the maximum number of locks per transaction."),
    ("max_logical_replication_workers", "integer", "4", "", "0", "262143", "", "postmaster", "Replication / Subscribers", "Maximum number of logical replication worker processes."),
    ("max_parallel_maintenance_workers", "integer", "2", "", "0", "1024", "", "user", "Resource Usage / Asynchronous Behavior", "Sets the maximum number of parallel processes per maintenance operation."),
    ("max_parallel_workers", "integer", "8", "", "0", "1024", "", "user", "Resource Usage / Asynchronous Behavior", "Sets the maximum number of parallel workers that can be active at one time."),
    ("max_parallel_workers_per_gather", "integer", "2", "", "0", "1024", "", "user", "Resource Usage / Asynchronous Behavior", "Sets the maximum number of parallel processes per executor node."),
    ("max_pred_locks_per_page", "integer", "2", "", "0", "2147483647", "", "sighup", "Lock Management", "Sets the maximum number of predicate-locked tuples per page."),
    ("max_pred_locks_per_relation", "integer", "-2", "", "-2147483648", "2147483647", "", "sighup", "Lock Management", "Sets the maximum number of predicate-locked pages and tuples per relation."),
    ("max_pred_locks_per_transaction", "integer", "64", "", "10", "2147483647", "", "postmaster", "Lock Management", "Sets the maximum number of predicate locks per transaction."),
    ("max_prepared_transactions", "integer", "0", "", "0", "262143", "", "postmaster", "Resource Usage / Memory", "Sets the maximum number of simultaneously prepared transactions."),
    ("max_replication_slots", "integer", "10", "", "0", "262143", "", "postmaster", "Replication / Sending Servers", "Sets the maximum number of simultaneously defined replication slots."),
    ("max_slot_wal_keep_size", "integer", "-1", "MB", "-1", "2147483647", "", "sighup", "Replication / Sending Servers", "Sets the maximum WAL size that can be reserved by replication slots."),
    ("max_snapshot_age", "integer", "3600000", "ms", "1", "2147483647", "", "sighup", "nodedb", "Sets for how long a transaction's snapshot keeps old versions of rows from being removed."),
    ("max_stack_depth", "integer", "100", "kB", "100", "2147483647", "", "superuser", "Resource Usage / Memory", "Sets the maximum stack depth, in kilobytes."),
    ("max_standby_archive_delay", "integer", "30000", "ms", "-1", "2147483647", "", "sighup", "Replication / Standby Servers", "Sets the maximum delay before canceling queries when a hot standby server is processing archived WAL data."),
    ("max_standby_streaming_delay", "integer", "30000", "ms", "-1", "2147483647", "", "sighup", "Replication / Standby Servers", "Sets the maximum delay before canceling queries when a hot standby server is processing streamed WAL data."),
    ("max_sync_workers_per_subscription", "integer", "2", "", "0", "262143", "", "sighup", "Replication / Subscribers", "Maximum number of table synchronization workers per subscription."),
    ("max_transaction_bytes", "integer", "1048576", "kB", "64", "2147483647", "", "superuser", "Resource Usage / Memory", "Bytes one transaction may write."),
    ("max_wal_senders", "integer", "10", "", "0", "262143", "", "postmaster", "Replication / Sending Servers", "Sets the maximum number of simultaneously running WAL sender processes."),
    ("max_wal_size", "integer", "1024", "MB", "2", "2147483647", "", "sighup", "Write-Ahead Log / Checkpoints", "Sets the WAL size that triggers a checkpoint."),
    ("max_worker_processes", "integer", "8", "", "0", "262143", "", "postmaster", "Resource Usage / Asynchronous Behavior", "Maximum number of concurrent worker processes."),
    ("min_dynamic_shared_memory", "integer", "0", "MB", "0", "2147483647", "", "postmaster", "Resource Usage / Memory", "Amount of dynamic shared memory reserved at startup."),
    ("min_parallel_index_scan_size", "integer", "64", "8kB", "0", "715827882", "", "user", "Query Tuning / Planner Cost Constants", "Sets the minimum amount of index data for a parallel scan."),
    ("min_parallel_table_scan_size", "integer", "1024", "8kB", "0", "715827882", "", "user", "Query Tuning / Planner Cost Constants", "Sets the minimum amount of table data for a parallel scan."),
    ("min_wal_size", "integer", "80", "MB", "2", "2147483647", "", "sighup", "Write-Ahead Log / Checkpoints", "Sets the minimum size to shrink the WAL to."),
    ("nodedb.as_of_system_time", "string", "", "", "", "", "", "user", "nodedb", "Has all transactions read as of a time, as AS OF SYSTEM TIME does."),
    ("nodedb.columns", "enum", "on", "", "", "", "on/off/always", "user", "nodedb", "Lets workers compute large queries on columnar copies of their tables; always: small ones too."),
    ("nodedb.inject_retry_errors", "bool", "off", "", "", "", "", "user", "nodedb", "Fails the first statement of transaction blocks with 40001, to test an application's retry loop."),
    ("nodedb.read_consistency", "string", "strong", "", "", "", "", "user", "nodedb", "Read consistency: strong, bounded_staleness:<secs> or eventual."),
    ("old_snapshot_threshold", "integer", "-1", "min", "-1", "86400", "", "postmaster", "Resource Usage / Asynchronous Behavior", "Time before a snapshot is too old to read pages changed after the snapshot was taken."),
    ("parallel_leader_participation", "bool", "on", "", "", "", "", "user", "Resource Usage / Asynchronous Behavior", "Controls whether Gather and Gather Merge also run subplans."),
    ("parallel_setup_cost", "real", "1000", "", "0", "1.79769e+308", "", "user", "Query Tuning / Planner Cost Constants", "Sets the planner's estimate of the cost of starting up worker processes for parallel query."),
    ("parallel_tuple_cost", "real", "0.1", "", "0", "1.79769e+308", "", "user", "Query Tuning / Planner Cost Constants", "Sets the planner's estimate of the cost of passing each tuple (row) from worker to leader backend."),
    ("password_encryption", "enum", "scram-sha-256", "", "", "", "md5/scram-sha-256", "user", "Connections and Authentication / Authentication", "Chooses the algorithm for encrypting passwords."),
    ("plan_cache_mode", "enum", "auto", "", "", "", "auto/force_generic_plan/force_custom_plan", "user", "Query Tuning / Other Planner Options", "Controls the planner's selection of custom or generic plan."),
    ("plpgsql.check_asserts", "bool", "on", "", "", "", "", "user", "Customized Options", "Perform checks given in ASSERT statements."),
    ("plpgsql.extra_errors", "string", "none", "", "", "", "", "user", "Customized Options", "List of programming constructs that should produce an error."),
    ("plpgsql.extra_warnings", "string", "none", "", "", "", "", "user", "Customized Options", "List of programming constructs that should produce a warning."),
    ("plpgsql.print_strict_params", "bool", "off", "", "", "", "", "user", "Customized Options", "Print the parameters in the DETAIL of the errors of INTO STRICT."),
    ("plpgsql.variable_conflict", "enum", "error", "", "", "", "error/use_variable/use_column", "superuser", "Customized Options", "Sets handling of conflicts between PL/pgSQL variable names and table column names."),
    ("port", "integer", "6432", "", "1", "65535", "", "postmaster", "Connections and Authentication / Connection Settings", "Sets the TCP port the server listens on."),
    ("post_auth_delay", "integer", "0", "s", "0", "2147", "", "backend", "Developer Options", "Sets the amount of time to wait after authentication on connection startup."),
    ("pre_auth_delay", "integer", "0", "s", "0", "60", "", "sighup", "Developer Options", "Sets the amount of time to wait before authentication on connection startup."),
    ("primary_conninfo", "string", "", "", "", "", "", "sighup", "Replication / Standby Servers", "Sets the connection string to be used to connect to the sending server."),
    ("primary_slot_name", "string", "", "", "", "", "", "sighup", "Replication / Standby Servers", "Sets the name of the replication slot to use on the sending server."),
    ("promote_trigger_file", "string", "", "", "", "", "", "sighup", "Replication / Standby Servers", "Specifies a file name whose presence ends recovery in the standby."),
    ("query_memory_limit", "integer", "262144", "kB", "64", "2147483647", "", "user", "Resource Usage / Memory", "Memory one query may use for sorts, hashes, aggregates and results."),
    ("quote_all_identifiers", "bool", "off", "", "", "", "", "user", "Version and Platform Compatibility / Previous PostgreSQL Versions", "When generating SQL fragments, quote all identifiers."),
    ("random_page_cost", "real", "4", "", "0", "1.79769e+308", "", "user", "Query Tuning / Planner Cost Constants", "Sets the planner's estimate of the cost of a nonsequentially fetched disk page."),
    ("random_seed", "real", "0", "", "-1", "1", "", "user", "nodedb", "Seed of random()."),
    ("recovery_end_command", "string", "", "", "", "", "", "sighup", "Write-Ahead Log / Archive Recovery", "Sets the shell command that will be executed once at the end of recovery."),
    ("recovery_init_sync_method", "enum", "fsync", "", "", "", "fsync/syncfs", "sighup", "Error Handling", "Sets the method for synchronizing the data directory before crash recovery."),
    ("recovery_min_apply_delay", "integer", "0", "ms", "0", "2147483647", "", "sighup", "Replication / Standby Servers", "Sets the minimum delay for applying changes during recovery."),
    ("recovery_prefetch", "enum", "try", "", "", "", "off/on/try", "sighup", "Write-Ahead Log / Recovery", "Prefetch referenced blocks during recovery."),
    ("recovery_target", "string", "", "", "", "", "", "postmaster", "Write-Ahead Log / Recovery Target", "Set to \"immediate\" to end recovery as soon as a consistent state is reached."),
    ("recovery_target_action", "enum", "pause", "", "", "", "pause/promote/shutdown", "postmaster", "Write-Ahead Log / Recovery Target", "Sets the action to perform upon reaching the recovery target."),
    ("recovery_target_inclusive", "bool", "on", "", "", "", "", "postmaster", "Write-Ahead Log / Recovery Target", "Sets whether to include or exclude transaction with recovery target."),
    ("recovery_target_lsn", "string", "", "", "", "", "", "postmaster", "Write-Ahead Log / Recovery Target", "Sets the LSN of the write-ahead log location up to which recovery will proceed."),
    ("recovery_target_name", "string", "", "", "", "", "", "postmaster", "Write-Ahead Log / Recovery Target", "Sets the named restore point up to which recovery will proceed."),
    ("recovery_target_time", "string", "", "", "", "", "", "postmaster", "Write-Ahead Log / Recovery Target", "Sets the time stamp up to which recovery will proceed."),
    ("recovery_target_timeline", "string", "latest", "", "", "", "", "postmaster", "Write-Ahead Log / Recovery Target", "Specifies the timeline to recover into."),
    ("recovery_target_xid", "string", "", "", "", "", "", "postmaster", "Write-Ahead Log / Recovery Target", "Sets the transaction ID up to which recovery will proceed."),
    ("recursive_worktable_factor", "real", "10", "", "0.001", "1e+06", "", "user", "Query Tuning / Other Planner Options", "Sets the planner's estimate of the average size of a recursive query's working table."),
    ("remove_temp_files_after_crash", "bool", "on", "", "", "", "", "sighup", "Developer Options", "Remove temporary files after backend crash."),
    ("restart_after_crash", "bool", "on", "", "", "", "", "sighup", "Error Handling", "Reinitialize server after backend crash."),
    ("restore_command", "string", "", "", "", "", "", "sighup", "Write-Ahead Log / Archive Recovery", "Sets the shell command that will be called to retrieve an archived WAL file."),
    ("role", "string", "none", "", "", "", "", "user", "Client Connection Defaults", "Sets the current role."),
    ("row_security", "bool", "on", "", "", "", "", "user", "Client Connection Defaults / Statement Behavior", "Enable row security."),
    ("search_path", "string", "\"$user\", public", "", "", "", "", "user", "Client Connection Defaults / Statement Behavior", "Sets the schema search order for names that are not schema-qualified."),
    ("seed", "real", "0", "", "-1", "1", "", "user", "", "Seed of random(), as setseed() has it; not listed."),
    ("segment_size", "integer", "131072", "8kB", "131072", "131072", "", "internal", "Preset Options", "Shows the number of pages per disk file."),
    ("seq_page_cost", "real", "1", "", "0", "1.79769e+308", "", "user", "Query Tuning / Planner Cost Constants", "Sets the planner's estimate of the cost of a sequentially fetched disk page."),
    ("server_encoding", "string", "UTF8", "", "", "", "", "internal", "Preset Options", "Shows the server (database) character set encoding."),
    ("server_version", "string", "15.0 (nodedb 0.1.0)", "", "", "", "", "internal", "Preset Options", "Shows the server version."),
    ("server_version_num", "integer", "150000", "", "150018", "150018", "", "internal", "Preset Options", "Shows the server version as an integer."),
    ("session_authorization", "string", "", "", "", "", "", "user", "Client Connection Defaults", "Sets the session user name."),
    ("session_preload_libraries", "string", "", "", "", "", "", "superuser", "Client Connection Defaults / Shared Library Preloading", "Lists shared libraries to preload into each backend."),
    ("session_replication_role", "enum", "origin", "", "", "", "origin/replica/local", "superuser", "Client Connection Defaults / Statement Behavior", "Sets the session's behavior for triggers and rewrite rules."),
    ("shared_buffers", "integer", "16384", "8kB", "16", "1073741823", "", "postmaster", "Resource Usage / Memory", "Sets the number of shared memory buffers used by the server."),
    ("shared_memory_size", "integer", "0", "MB", "0", "2147483647", "", "internal", "Preset Options", "Shows the size of the server's main shared memory area (rounded up to the nearest MB)."),
    ("shared_memory_size_in_huge_pages", "integer", "-1", "", "-1", "2147483647", "", "internal", "Preset Options", "Shows the number of huge pages needed for the main shared memory area."),
    ("shared_memory_type", "enum", "mmap", "", "", "", "sysv/mmap", "postmaster", "Resource Usage / Memory", "Selects the shared memory implementation used for the main shared memory region."),
    ("shared_preload_libraries", "string", "", "", "", "", "", "postmaster", "Client Connection Defaults / Shared Library Preloading", "Lists shared libraries to preload into server."),
    ("ssl", "bool", "off", "", "", "", "", "sighup", "Connections and Authentication / SSL", "Enables SSL connections."),
    ("ssl_ca_file", "string", "", "", "", "", "", "sighup", "Connections and Authentication / SSL", "Location of the SSL certificate authority file."),
    ("ssl_cert_file", "string", "", "", "", "", "", "sighup", "Connections and Authentication / SSL", "Location of the SSL server certificate file."),
    ("ssl_ciphers", "string", "HIGH:MEDIUM:+3DES:!aNULL", "", "", "", "", "sighup", "Connections and Authentication / SSL", "Sets the list of allowed SSL ciphers."),
    ("ssl_crl_dir", "string", "", "", "", "", "", "sighup", "Connections and Authentication / SSL", "Location of the SSL certificate revocation list directory."),
    ("ssl_crl_file", "string", "", "", "", "", "", "sighup", "Connections and Authentication / SSL", "Location of the SSL certificate revocation list file."),
    ("ssl_dh_params_file", "string", "", "", "", "", "", "sighup", "Connections and Authentication / SSL", "Location of the SSL DH parameters file."),
    ("ssl_ecdh_curve", "string", "prime256v1", "", "", "", "", "sighup", "Connections and Authentication / SSL", "Sets the curve to use for ECDH."),
    ("ssl_key_file", "string", "", "", "", "", "", "sighup", "Connections and Authentication / SSL", "Location of the SSL server private key file."),
    ("ssl_library", "string", "OpenSSL", "", "", "", "", "internal", "Preset Options", "Shows the name of the SSL library."),
    ("ssl_max_protocol_version", "enum", "", "", "", "", "/TLSv1/TLSv1.1/TLSv1.2/TLSv1.3", "sighup", "Connections and Authentication / SSL", "Sets the maximum SSL/TLS protocol version to use."),
    ("ssl_min_protocol_version", "enum", "TLSv1.2", "", "", "", "TLSv1/TLSv1.1/TLSv1.2/TLSv1.3", "sighup", "Connections and Authentication / SSL", "Sets the minimum SSL/TLS protocol version to use."),
    ("ssl_passphrase_command", "string", "", "", "", "", "", "sighup", "Connections and Authentication / SSL", "Command to obtain passphrases for SSL."),
    ("ssl_passphrase_command_supports_reload", "bool", "off", "", "", "", "", "sighup", "Connections and Authentication / SSL", "Controls whether ssl_passphrase_command is called during server reload."),
    ("ssl_prefer_server_ciphers", "bool", "on", "", "", "", "", "sighup", "Connections and Authentication / SSL", "Give priority to server ciphersuite order."),
    ("standard_conforming_strings", "bool", "on", "", "", "", "", "user", "Version and Platform Compatibility / Previous PostgreSQL Versions", "Causes '...' strings to treat backslashes literally."),
    ("statement_timeout", "integer", "0", "ms", "0", "2147483647", "", "user", "Client Connection Defaults / Statement Behavior", "Sets the maximum allowed duration of any statement."),
    ("stats_fetch_consistency", "enum", "cache", "", "", "", "none/cache/snapshot", "user", "Statistics / Cumulative Query and Index Statistics", "Sets the consistency of accesses to statistics data."),
    ("superuser_reserved_connections", "integer", "3", "", "0", "262143", "", "postmaster", "Connections and Authentication / Connection Settings", "Sets the number of connection slots reserved for superusers."),
    ("synchronize_seqscans", "bool", "on", "", "", "", "", "user", "Version and Platform Compatibility / Previous PostgreSQL Versions", "Enable synchronized sequential scans."),
    ("synchronous_commit", "enum", "on", "", "", "", "local/remote_write/remote_apply/on/off", "user", "Write-Ahead Log / Settings", "Sets the current transaction's synchronization level."),
    ("synchronous_standby_names", "string", "", "", "", "", "", "sighup", "Replication / Primary Server", "Number of synchronous standbys and list of names of potential synchronous ones."),
    ("syslog_facility", "enum", "local0", "", "", "", "local0/local1/local2/local3/local4/local5/local6/local7", "sighup", "Reporting and Logging / Where to Log", "Sets the syslog \"facility\" to be used when syslog enabled."),
    ("syslog_ident", "string", "postgres", "", "", "", "", "sighup", "Reporting and Logging / Where to Log", "Sets the program name used to identify PostgreSQL messages in syslog."),
    ("syslog_sequence_numbers", "bool", "on", "", "", "", "", "sighup", "Reporting and Logging / Where to Log", "Add sequence number to syslog messages to avoid duplicate suppression."),
    ("syslog_split_messages", "bool", "on", "", "", "", "", "sighup", "Reporting and Logging / Where to Log", "Split messages sent to syslog by lines and to fit into 1024 bytes."),
    ("tcp_keepalives_count", "integer", "0", "", "0", "2147483647", "", "user", "Connections and Authentication / Connection Settings", "Maximum number of TCP keepalive retransmits."),
    ("tcp_keepalives_idle", "integer", "0", "s", "0", "2147483647", "", "user", "Connections and Authentication / Connection Settings", "Time between issuing TCP keepalives."),
    ("tcp_keepalives_interval", "integer", "0", "s", "0", "2147483647", "", "user", "Connections and Authentication / Connection Settings", "Time between TCP keepalive retransmits."),
    ("tcp_user_timeout", "integer", "0", "ms", "0", "2147483647", "", "user", "Connections and Authentication / Connection Settings", "TCP user timeout."),
    ("temp_buffers", "integer", "1024", "8kB", "100", "1073741823", "", "user", "Resource Usage / Memory", "Sets the maximum number of temporary buffers used by each session."),
    ("temp_file_limit", "integer", "-1", "kB", "-1", "2147483647", "", "superuser", "Resource Usage / Disk", "Limits the total size of all temporary files used by each process."),
    ("temp_tablespaces", "string", "", "", "", "", "", "user", "Client Connection Defaults / Statement Behavior", "Sets the tablespace(s) to use for temporary tables and sort files."),
    ("TimeZone", "string", "UTC", "", "", "", "", "user", "Client Connection Defaults / Locale and Formatting", "Sets the time zone for displaying and interpreting time stamps."),
    ("timezone_abbreviations", "string", "Default", "", "", "", "", "user", "Client Connection Defaults / Locale and Formatting", "Selects a file of time zone abbreviations."),
    ("trace_notify", "bool", "off", "", "", "", "", "user", "Developer Options", "Generates debugging output for LISTEN and NOTIFY."),
    ("trace_recovery_messages", "enum", "log", "", "", "", "debug5/debug4/debug3/debug2/debug1/log/notice/warning/error", "sighup", "Developer Options", "Enables logging of recovery-related debugging information."),
    ("trace_sort", "bool", "off", "", "", "", "", "user", "Developer Options", "Emit information about resource usage in sorting."),
    ("track_activities", "bool", "on", "", "", "", "", "superuser", "Statistics / Cumulative Query and Index Statistics", "Collects information about executing commands."),
    ("track_activity_query_size", "integer", "1024", "B", "100", "1048576", "", "postmaster", "Statistics / Cumulative Query and Index Statistics", "Sets the size reserved for pg_stat_activity.query, in bytes."),
    ("track_commit_timestamp", "bool", "off", "", "", "", "", "postmaster", "Replication / Sending Servers", "Collects transaction commit time."),
    ("track_counts", "bool", "on", "", "", "", "", "superuser", "Statistics / Cumulative Query and Index Statistics", "Collects statistics on database activity."),
    ("track_functions", "enum", "none", "", "", "", "none/pl/all", "superuser", "Statistics / Cumulative Query and Index Statistics", "Collects function-level statistics on database activity."),
    ("track_io_timing", "bool", "off", "", "", "", "", "superuser", "Statistics / Cumulative Query and Index Statistics", "Collects timing statistics for database I/O activity."),
    ("track_wal_io_timing", "bool", "off", "", "", "", "", "superuser", "Statistics / Cumulative Query and Index Statistics", "Collects timing statistics for WAL I/O activity."),
    ("transaction_deferrable", "bool", "off", "", "", "", "", "user", "Client Connection Defaults / Statement Behavior", "Whether to defer a read-only serializable transaction until it can be executed with no possible serialization failures."),
    ("transaction_isolation", "enum", "read committed", "", "", "", "serializable/repeatable read/read committed/read uncommitted", "user", "Client Connection Defaults / Statement Behavior", "Sets the current transaction's isolation level."),
    ("transaction_read_only", "bool", "off", "", "", "", "", "user", "Client Connection Defaults / Statement Behavior", "Sets the current transaction's read-only status."),
    ("transform_null_equals", "bool", "off", "", "", "", "", "user", "Version and Platform Compatibility / Other Platforms and Clients", "Treats \"expr=NULL\" as \"expr IS NULL\"."),
    ("unix_socket_directories", "string", "", "", "", "", "", "postmaster", "Connections and Authentication / Connection Settings", "Sets the directories where Unix-domain sockets will be created."),
    ("unix_socket_group", "string", "", "", "", "", "", "postmaster", "Connections and Authentication / Connection Settings", "Sets the owning group of the Unix-domain socket."),
    ("unix_socket_permissions", "integer", "511", "", "0", "511", "", "postmaster", "Connections and Authentication / Connection Settings", "Sets the access permissions of the Unix-domain socket."),
    ("update_process_title", "bool", "on", "", "", "", "", "superuser", "Reporting and Logging / Process Title", "Updates the process title to show the active SQL command."),
    ("vacuum_cost_delay", "real", "0", "ms", "0", "100", "", "user", "Resource Usage / Cost-Based Vacuum Delay", "Vacuum cost delay in milliseconds."),
    ("vacuum_cost_limit", "integer", "200", "", "1", "10000", "", "user", "Resource Usage / Cost-Based Vacuum Delay", "Vacuum cost amount available before napping."),
    ("vacuum_cost_page_dirty", "integer", "20", "", "0", "10000", "", "user", "Resource Usage / Cost-Based Vacuum Delay", "Vacuum cost for a page dirtied by vacuum."),
    ("vacuum_cost_page_hit", "integer", "1", "", "0", "10000", "", "user", "Resource Usage / Cost-Based Vacuum Delay", "Vacuum cost for a page found in the buffer cache."),
    ("vacuum_cost_page_miss", "integer", "2", "", "0", "10000", "", "user", "Resource Usage / Cost-Based Vacuum Delay", "Vacuum cost for a page not found in the buffer cache."),
    ("vacuum_defer_cleanup_age", "integer", "0", "", "0", "1000000", "", "sighup", "Replication / Primary Server", "Number of transactions by which VACUUM and HOT cleanup should be deferred, if any."),
    ("vacuum_failsafe_age", "integer", "1600000000", "", "0", "2100000000", "", "user", "Client Connection Defaults / Statement Behavior", "Age at which VACUUM should trigger failsafe to avoid a wraparound outage."),
    ("vacuum_freeze_min_age", "integer", "50000000", "", "0", "1000000000", "", "user", "Client Connection Defaults / Statement Behavior", "Minimum age at which VACUUM should freeze a table row."),
    ("vacuum_freeze_table_age", "integer", "150000000", "", "0", "2000000000", "", "user", "Client Connection Defaults / Statement Behavior", "Age at which VACUUM should scan whole table to freeze tuples."),
    ("vacuum_multixact_failsafe_age", "integer", "1600000000", "", "0", "2100000000", "", "user", "Client Connection Defaults / Statement Behavior", "Multixact age at which VACUUM should trigger failsafe to avoid a wraparound outage."),
    ("vacuum_multixact_freeze_min_age", "integer", "5000000", "", "0", "1000000000", "", "user", "Client Connection Defaults / Statement Behavior", "Minimum age at which VACUUM should freeze a MultiXactId in a table row."),
    ("vacuum_multixact_freeze_table_age", "integer", "150000000", "", "0", "2000000000", "", "user", "Client Connection Defaults / Statement Behavior", "Multixact age at which VACUUM should scan whole table to freeze tuples."),
    ("wal_block_size", "integer", "8192", "", "8192", "8192", "", "internal", "Preset Options", "Shows the block size in the write ahead log."),
    ("wal_buffers", "integer", "-1", "8kB", "-1", "262143", "", "postmaster", "Write-Ahead Log / Settings", "Sets the number of disk-page buffers in shared memory for WAL."),
    ("wal_compression", "enum", "off", "", "", "", "pglz/lz4/zstd/on/off", "superuser", "Write-Ahead Log / Settings", "Compresses full-page writes written in WAL file with specified method."),
    ("wal_consistency_checking", "string", "", "", "", "", "", "superuser", "Developer Options", "Sets the WAL resource managers for which WAL consistency checks are done."),
    ("wal_decode_buffer_size", "integer", "524288", "B", "65536", "1073741823", "", "postmaster", "Write-Ahead Log / Recovery", "Buffer size for reading ahead in the WAL during recovery."),
    ("wal_init_zero", "bool", "on", "", "", "", "", "superuser", "Write-Ahead Log / Settings", "Writes zeroes to new WAL files before first use."),
    ("wal_keep_size", "integer", "0", "MB", "0", "2147483647", "", "sighup", "Replication / Sending Servers", "Sets the size of WAL files held for standby servers."),
    ("wal_level", "enum", "replica", "", "", "", "minimal/replica/logical", "postmaster", "Write-Ahead Log / Settings", "Sets the level of information written to the WAL."),
    ("wal_log_hints", "bool", "off", "", "", "", "", "postmaster", "Write-Ahead Log / Settings", "Writes full pages to WAL when first modified after a checkpoint, even for a non-critical modification."),
    ("wal_receiver_create_temp_slot", "bool", "off", "", "", "", "", "sighup", "Replication / Standby Servers", "Sets whether a WAL receiver should create a temporary replication slot if no permanent slot is configured."),
    ("wal_receiver_status_interval", "integer", "10", "s", "0", "2147483", "", "sighup", "Replication / Standby Servers", "Sets the maximum interval between WAL receiver status reports to the sending server."),
    ("wal_receiver_timeout", "integer", "60000", "ms", "0", "2147483647", "", "sighup", "Replication / Standby Servers", "Sets the maximum wait time to receive data from the sending server."),
    ("wal_recycle", "bool", "on", "", "", "", "", "superuser", "Write-Ahead Log / Settings", "Recycles WAL files by renaming them."),
    ("wal_retrieve_retry_interval", "integer", "5000", "ms", "1", "2147483647", "", "sighup", "Replication / Standby Servers", "Sets the time to wait before retrying to retrieve WAL after a failed attempt."),
    ("wal_segment_size", "integer", "16777216", "B", "1048576", "1073741824", "", "internal", "Preset Options", "Shows the size of write ahead log segments."),
    ("wal_sender_timeout", "integer", "60000", "ms", "0", "2147483647", "", "user", "Replication / Sending Servers", "Sets the maximum time to wait for WAL replication."),
    ("wal_skip_threshold", "integer", "2048", "kB", "0", "2147483647", "", "user", "Write-Ahead Log / Settings", "Minimum size of new file to fsync instead of writing WAL."),
    ("wal_sync_method", "enum", "fdatasync", "", "", "", "fsync/fdatasync/open_sync/open_datasync", "sighup", "Write-Ahead Log / Settings", "Selects the method used for forcing WAL updates to disk."),
    ("wal_writer_delay", "integer", "200", "ms", "1", "10000", "", "sighup", "Write-Ahead Log / Settings", "Time between WAL flushes performed in the WAL writer."),
    ("wal_writer_flush_after", "integer", "128", "8kB", "0", "2147483647", "", "sighup", "Write-Ahead Log / Settings", "Amount of WAL written out by WAL writer that triggers a flush."),
    ("work_mem", "integer", "4096", "kB", "64", "2147483647", "", "user", "Resource Usage / Memory", "Sets the maximum memory to be used for query workspaces."),
    ("xmlbinary", "enum", "base64", "", "", "", "base64/hex", "user", "Client Connection Defaults / Statement Behavior", "Sets how binary values are to be encoded in XML."),
    ("xmloption", "enum", "content", "", "", "", "content/document", "user", "Client Connection Defaults / Statement Behavior", "Sets whether XML data in implicit parsing and serialization operations is to be considered as documents or content fragments."),
    ("zero_damaged_pages", "bool", "off", "", "", "", "", "superuser", "Developer Options", "Continues processing past damaged page headers."),
)

WITHOUT_EFFECT: Final = (
    (
        "The planner chooses by its own costs, and runs in one process.",
        """
        cpu_index_tuple_cost cpu_operator_cost cpu_tuple_cost
        cursor_tuple_fraction default_statistics_target effective_cache_size enable_async_append
        enable_gathermerge enable_hashagg enable_incremental_sort
        enable_material enable_memoize enable_mergejoin
        enable_parallel_append enable_parallel_hash
        enable_tidscan force_parallel_mode from_collapse_limit geqo geqo_effort geqo_generations
        geqo_pool_size geqo_seed geqo_selection_bias geqo_threshold gin_fuzzy_search_limit jit
        jit_above_cost jit_debugging_support jit_dump_bitcode jit_expressions jit_inline_above_cost
        jit_optimize_above_cost jit_profiling_support jit_provider jit_tuple_deforming
        join_collapse_limit max_parallel_maintenance_workers max_parallel_workers
        max_parallel_workers_per_gather max_worker_processes min_parallel_index_scan_size
        min_parallel_table_scan_size parallel_leader_participation parallel_setup_cost
        parallel_tuple_cost random_page_cost recursive_worktable_factor
        seq_page_cost synchronize_seqscans
        """,
    ),
    (
        "`query_memory_limit`, `max_transaction_bytes` and `--memory-bytes` bound memory, whatever "
        "operation needs it, and statements may nest some thousand levels deep.",
        """
        autovacuum_work_mem backend_flush_after dynamic_shared_memory_type effective_io_concurrency
        gin_pending_list_limit hash_mem_multiplier huge_page_size huge_pages
        logical_decoding_work_mem maintenance_io_concurrency maintenance_work_mem
        max_files_per_process max_locks_per_transaction max_pred_locks_per_page
        max_pred_locks_per_relation max_pred_locks_per_transaction max_stack_depth
        min_dynamic_shared_memory shared_buffers shared_memory_size
        shared_memory_size_in_huge_pages shared_memory_type temp_buffers work_mem
        """,
    ),
    (
        "Old versions of rows are collected as `--gc-ttl-seconds` says.",
        """
        autovacuum_freeze_max_age autovacuum_max_workers autovacuum_multixact_freeze_max_age
        autovacuum_vacuum_cost_delay autovacuum_vacuum_cost_limit
        autovacuum_vacuum_insert_scale_factor autovacuum_vacuum_insert_threshold
        autovacuum_vacuum_scale_factor autovacuum_vacuum_threshold
        old_snapshot_threshold vacuum_cost_delay vacuum_cost_limit vacuum_cost_page_dirty
        vacuum_cost_page_hit vacuum_cost_page_miss vacuum_defer_cleanup_age vacuum_failsafe_age
        vacuum_freeze_min_age vacuum_freeze_table_age vacuum_multixact_failsafe_age
        vacuum_multixact_freeze_min_age vacuum_multixact_freeze_table_age
        """,
    ),
    (
        "A commit is answered when it is on the disk, in a cluster on those of most voters.",
        """
        bgwriter_delay bgwriter_flush_after bgwriter_lru_maxpages bgwriter_lru_multiplier
        checkpoint_completion_target checkpoint_flush_after checkpoint_timeout checkpoint_warning
        commit_delay commit_siblings data_sync_retry fsync full_page_writes log_checkpoints
        max_wal_size min_wal_size synchronous_commit wal_buffers wal_compression
        wal_consistency_checking wal_decode_buffer_size wal_init_zero wal_log_hints wal_recycle
        wal_skip_threshold wal_sync_method wal_writer_delay wal_writer_flush_after
        """,
    ),
    (
        "Nodes replicate by Raft, and `nodedb backup` backs up.",
        """
        archive_cleanup_command archive_command archive_library archive_mode archive_timeout
        hot_standby hot_standby_feedback log_recovery_conflict_waits log_replication_commands
        log_startup_progress_interval max_logical_replication_workers max_replication_slots
        max_slot_wal_keep_size max_standby_archive_delay max_standby_streaming_delay
        max_sync_workers_per_subscription max_wal_senders primary_conninfo primary_slot_name
        promote_trigger_file recovery_end_command recovery_init_sync_method
        recovery_min_apply_delay recovery_prefetch recovery_target recovery_target_action
        recovery_target_inclusive recovery_target_lsn recovery_target_name recovery_target_time
        recovery_target_timeline recovery_target_xid restore_command synchronous_standby_names
        track_commit_timestamp wal_keep_size wal_level wal_receiver_create_temp_slot
        wal_receiver_status_interval wal_receiver_timeout wal_retrieve_retry_interval
        wal_sender_timeout
        """,
    ),
    (
        "The log goes to standard error, a line per event (`--log-format`); of statements it has what "
        "`log_statement`, `log_duration`, `log_min_duration_statement`, `log_min_error_statement` and "
        "`log_lock_waits` ask for.",
        """
        cluster_name debug_pretty_print debug_print_parse debug_print_plan debug_print_rewritten
        event_source log_connections log_destination log_directory log_disconnections
        log_error_verbosity log_executor_stats log_file_mode log_filename log_hostname
        log_line_prefix log_min_duration_sample log_min_messages log_parameter_max_length_on_error
        log_parser_stats log_planner_stats log_rotation_age log_rotation_size log_statement_sample_rate
        log_statement_stats log_temp_files log_timezone log_transaction_sample_rate
        log_truncate_on_rotation logging_collector syslog_facility syslog_ident
        syslog_sequence_numbers syslog_split_messages trace_notify trace_recovery_messages trace_sort
        update_process_title
        """,
    ),
    (
        "EXPLAIN shows nothing of them, so neither do the plans in the log.",
        """
        auto_explain.log_buffers auto_explain.log_nested_statements auto_explain.log_settings
        auto_explain.log_triggers auto_explain.log_wal
        """,
    ),
    (
        "`/metrics` and `pg_stat_statements` count always.",
        """
        compute_query_id stats_fetch_consistency track_counts track_functions track_io_timing
        track_wal_io_timing
        """,
    ),
    (
        "What they are about does not exist: row security policies, "
        "large objects, tablespaces, loadable libraries, compressed values.",
        """
        allow_in_place_tablespaces default_table_access_method default_tablespace
        default_with_oids
        default_toast_compression dynamic_library_path extension_destdir
        lo_compat_privileges local_preload_libraries row_security session_preload_libraries
        shared_preload_libraries temp_tablespaces
        """,
    ),
    (
        "Messages are English, money is in dollars; other locales are refused.",
        "lc_messages lc_monetary lc_numeric lc_time",
    ),
    (
        "Passwords are kept as SCRAM-SHA-256 secrets, whatever it says; who may connect, and how, "
        "`--hba`, `--certs-dir` and `--insecure` say.",
        """
        bonjour bonjour_name db_user_namespace krb_caseins_users krb_server_keyfile
        password_encryption ssl_ciphers ssl_crl_dir ssl_crl_file ssl_dh_params_file ssl_ecdh_curve
        ssl_passphrase_command ssl_passphrase_command_supports_reload ssl_prefer_server_ciphers
        unix_socket_group
        """,
    ),
    (
        "For PostgreSQL's own developers.",
        """
        allow_system_table_mods backtrace_functions debug_discard_caches ignore_checksum_failure ignore_invalid_pages
        ignore_system_indexes jit_debugging_support post_auth_delay pre_auth_delay
        remove_temp_files_after_crash restart_after_crash zero_damaged_pages
        """,
    ),
)
"""Why variables that are accepted change nothing, and which. ``docs/compatibility.md`` shows it."""
