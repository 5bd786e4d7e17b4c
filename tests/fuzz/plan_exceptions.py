"""Why the node may read far more rows than PostgreSQL for some queries of ``tests.fuzz.plans``."""

import re

from tests.fuzz.plan_worlds import PlanQuery


def reason_for(query: PlanQuery, own_plan: str, other_plan: str, *, has_rows: bool) -> str:
    """Return the reason by the node's plan and PostgreSQL's, "" if none is known."""
    if "One-Time Filter: false" in other_plan and re.search(r"optional|list|either", query.kind):
        return "lists, ORs or what is left of optional filters contradict each other"
    if "list(at)" in query.kind and len(set(query.values)) * 2 < len(query.values):
        return "the node's estimate counts a value of a list as often as it is repeated"
    if re.search(r"Merge( \w+)? Join", other_plan) and "Hash " in own_plan:
        return "a merge join ends with its shorter side, and the node has no merge joins"
    if "Hash Join" in own_plan and "Hash" not in other_plan and not has_rows:
        return "the side that was estimated to be larger has no row, and the other is hashed first"
    if re.search(r"Nested Loop Semi Join.*Seq Scan", other_plan, re.DOTALL) and has_rows:
        return "PostgreSQL scans a sub-query's table for each row, and happens on an early match"
    if "Nested Loop Semi Join" in other_plan and query.kind.startswith("in_table at=at"):
        return "a look-up fetches all rows of a date, not only the first, so the node hashes them"
    is_led_from_inside = query.kind.startswith(("in_subquery", "exists_selective"))
    if is_led_from_inside and re.search(r"Nested Loop Semi Join\n.*Index.*\n.*Cond", other_plan):
        return "PostgreSQL carries a sub-query's equality with a value over to the outer table"
    if is_led_from_inside and "barrier" in query.kind:
        return "a sub-query's values do not reach an index behind a security barrier"
    return ""
