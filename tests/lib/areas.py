"""Which slower tests concern which folder of the product.

Nearly every test starts a node, and a node imports nearly every file, so imports cannot tell. The
names of test files can: each area lists the words that the paths of its tests contain, the most
telling first. Its own unit tests need no word.
"""

from pathlib import PurePosixPath

_COMMITS = (
    *("commit", "histories", "list_append", "kill", "_races", "transaction", "lost_messages"),
    *("isolation", "promises", "serializable", "brief_homes", "whole/test_seeds"),
)
_LOCKS = (
    "_lock",
    "deadlock",
    "_races",
    "isolation",
    "hot_keys",
    "hand_overs",
    "job_queue",
    "drain",
)
_SNAPSHOTS = (
    *("snapshot", "as_of", "follower_reads", "monotonic", "readers", "clock", "timestamps"),
    *("histories", "isolation", "list_append", "collection"),
)
_FORWARDING = (
    *("forward", "batches", "clients_node", "lost_leader", "random_sessions"),
    *("outside_effects", "home_leaders", "round_trips", "led_tenants", "upstreams", "histories"),
)
_STORAGE = (
    *("storage", "power_loss", "kill", "log_and_engine", "full_disk", "damage", "restarts"),
    *("_store", "spill", "long_values", "checksums", "test_rolling"),
)
_PLACEMENT = ("moves", "placement", "placing", "relocation", "decommission", "spreading", "growth")
_SHARDING = ("tenant", "distribution", "sharding", "remote_rows", "batched_", "replicated_tables")
_CONSENSUS = (
    *("raft", "simulation/test_simulation", "cluster_kill", "cluster_partition", "cluster_change"),
    *("cluster_snapshot", "formation", "hand_overs", "partial_failures", "unfit", "histories"),
)
_QUERIES = (
    *("oracle", "rows_read", "predicates", "test_fuzz", "query_plans", "property/indexes"),
    *("partition_reads", "query_parts", "policies", "row_security", "unit/sql"),
)
_DEFINITIONS = ("ddl", "dump", "oracle", "changes", "definitions", "older_readers", "catalog")
_WIRE = ("clients/", "protocol", "portals", "pipelines", "bad_input", "test_fuzz", "psql")

WORDS = {
    "cluster": _CONSENSUS,
    "cluster/follower_read": _SNAPSHOTS,
    "cluster/rebalance": _PLACEMENT,
    "cluster/transport": ("transport", "certificates", "partial_failures", "far_and_cut"),
    "deploy": ("deploy/",),
    "docs": ("manual/",),
    "examples": ("test_example",),
    "nodedb": ("embedded", "test_process", "manual/"),
    "nodedb/backup": ("backup", "restore", "archived", "repository", "standby"),
    "nodedb/cli": ("_cli_", "commands", "manual/", "workload"),
    "nodedb/cli/backup": ("backup", "restore"),
    "nodedb/cli/doctor": ("doctor",),
    "nodedb/cli/importer": ("moving/", "live_move"),
    "nodedb/cli/kubernetes": ("deploy/",),
    "nodedb/derived": ("index", "fills", "builds", "changes", "test_check", "changing_"),
    "nodedb/derived/columns": ("column", "copies"),
    "nodedb/derived/feed": ("change_feed", "subscri", "replication", "slots", "cdc"),
    "nodedb/derived/vectors": ("vector", "search_i"),
    "nodedb/kv": (*_COMMITS, *_STORAGE),
    "nodedb/kv/locks": _LOCKS,
    "nodedb/kv/reads": _SNAPSHOTS,
    "nodedb/kv/replication": _CONSENSUS,
    "nodedb/kv/verification": ("test_check", "damage", "test_rot"),
    "nodedb/kv/versions": _SNAPSHOTS,
    "nodedb/kv/vshards": _PLACEMENT,
    "nodedb/parquet": ("parquet", "file_fdw"),
    "nodedb/pgwire": _WIRE,
    "nodedb/pgwire/forwarding": _FORWARDING,
    "nodedb/runtime": ("long_calls", "short_turns", "memory", "setting", "shares", "ceilings"),
    "nodedb/server": ("formation", "test_process", "health", "drain", "rejoin", "test_rolling"),
    "nodedb/server/console": ("console", "browser/"),
    "nodedb/server/cron": ("cron", "schedule"),
    "nodedb/server/member": (*_CONSENSUS, *_PLACEMENT),
    "nodedb/server/member/reads": _SNAPSHOTS,
    "nodedb/server/member/repair": ("damage", "test_rot", "old_stores"),
    "nodedb/server/member/transactions": (*_COMMITS, *_LOCKS),
    "nodedb/server/metrics": ("metrics", "monitors", "alert_rules"),
    "nodedb/server/subscriptions": ("subscri", "applying", "standby"),
    "nodedb/session": (
        "session",
        "forward",
        "isolation",
        "oracle",
        "fast_path",
        "rights",
        "cursors",
    ),
    "nodedb/session/foreign": ("_fdw",),
    "nodedb/session/peers": _FORWARDING,
    "nodedb/session/programs": ("programs", "triggers", "plpython", "routine"),
    "nodedb/storage": _STORAGE,
    "nodedb/txn": (*_COMMITS, *_LOCKS, *_SNAPSHOTS),
    "nodedb/txn/atomic_commit": _COMMITS,
    "nodedb/txn/commit": _COMMITS,
    "nodedb/txn/global_locks": _LOCKS,
    "nodedb/txn/ids": ("transaction_ids", "system_columns"),
    "nodedb/txn/liveness": ("liveness", "lost_locks", "lock_holders"),
    "nodedb/txn/locking": _LOCKS,
    "nodedb/txn/sequences": ("sequences",),
    "nodedb/txn/sharding": _SHARDING,
    "nodedb/txn/snapshots": _SNAPSHOTS,
    "sql": _QUERIES,
    "sql/access": ("rights", "security", "roles", "policies", "database_boundaries"),
    "sql/catalog": _DEFINITIONS,
    "sql/ddl": _DEFINITIONS,
    "sql/ddl/distribution": _SHARDING,
    "sql/extensions": ("extension", "pgcrypto", "trigrams", "vectors", "oracle"),
    "sql/plpgsql": ("programs", "triggers", "oracle"),
    "sql/system_catalogs": ("catalogs", "dump", "clients/", "oracle"),
}


def area_of(file: str) -> str | None:
    """Return the nearest folder above a file that ``WORDS`` has."""
    return next((str(each) for each in PurePosixPath(file).parents if str(each) in WORDS), None)
