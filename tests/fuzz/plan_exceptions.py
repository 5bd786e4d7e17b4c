"""Why the node may read far more rows than PostgreSQL for some queries of ``tests.fuzz.plans``."""

import re

from tests.fuzz.plan_worlds import PlanQuery


def reason_for(query: PlanQuery, own_plan: str, other_plan: str, *, has_rows: bool) -> str:
    """Return the reason by the node's plan and PostgreSQL's, "" if none is known."""
    if "One-Time Filter: false" in other_plan and "Append" in own_plan:
        return "PostgreSQL sees that the conditions on an appended table contradict each other"
    if re.search(r"Merge( \w+)? Join", other_plan) and "Hash " in own_plan:
        return "a merge join ends with its shorter side, and the node has no merge joins"
    if "Hash Join" in own_plan and "Hash" not in other_plan and not has_rows:
        return "the side that was estimated to be larger has no row, and the other is hashed first"
    if re.search(r"Nested Loop Semi Join.*Seq Scan", other_plan, re.DOTALL) and has_rows:
        return "PostgreSQL scans a sub-query's table for each row, and happens on an early match"
    if "Nested Loop Semi Join" in other_plan and query.kind.startswith("in_table at=at"):
        return "a look-up fetches all rows of a date, not only the first, so the node hashes them"
    if query.kind.startswith(("in_subquery", "exists_selective")) and "barrier" in query.kind:
        return "a sub-query's values do not reach an index behind a security barrier"
    return ""
