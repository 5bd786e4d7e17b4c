"""Why the node may read far more rows than PostgreSQL for some queries of ``tests.fuzz.plans``."""

import re
from typing import Final

from tests.fuzz.plan_worlds import PlanQuery

_INDEX_SCAN: Final = re.compile(r"_(at|grp)_(?:id|at)_idx.*\n *Index Cond: (.*)")
"""Of an index with two keys: the first of them, and the conditions."""


def reason_for(query: PlanQuery, own_plan: str, other_plan: str, *, has_rows: bool) -> str:
    """Return the reason by the node's plan and PostgreSQL's, "" if none is known."""
    if re.search(r"Merge( \w+)? Join", other_plan) and "Hash " in own_plan:
        return "a merge join ends with its shorter side, and the node has no merge joins"
    is_hashed = query.kind.startswith("in_") and "hashed SubPlan" in own_plan
    if is_hashed and has_rows and re.search(r"Loop Semi Join.*Seq Scan", other_plan, re.DOTALL):
        return "PostgreSQL scans the table of an IN for each row, and happens on an early match"
    if re.search("Hash (Semi|Anti)|hashed", own_plan) and _probes_dates(query, other_plan):
        return "the search for a date's first row takes the node as long as hashing fifty rows"
    if "Seq Scan" in own_plan and _later_key_scans(other_plan) > _later_key_scans(own_plan):
        return "PostgreSQL goes through a whole index for its second key, and counts only matches"
    return ""


def _probes_dates(query: PlanQuery, plan: str) -> bool:
    """Tell whether a semi- or anti-join searches an index of dates for each outer row."""
    last_scan = plan.rpartition("->")[2]
    is_loop = "at=at" in query.kind and re.search("Loop (Semi|Anti) Join", plan)
    return bool(is_loop and re.search(r"(?<!grp)_at(_id)?_idx", last_scan))


def _later_key_scans(plan: str) -> int:
    scans = _INDEX_SCAN.findall(plan)
    return sum(not re.search(rf"\b{first}\b", conditions) for first, conditions in scans)
