"""The statements and transactions of ``nodedb workload tpcc``, and three reads beside them.

Clients and routines run the same texts.
"""

import runpy
from pathlib import Path
from types import SimpleNamespace

_SPEC = Path(__file__).parents[2] / "nodedb" / "cli" / "workload" / "tpcc_spec.py"
spec = SimpleNamespace(**runpy.run_path(str(_SPEC)))
"""Not imported, because ``nodedb`` may be the package of an older commit that is being measured."""

# The benchmark's new order reads one row with each statement. The workload reads them in batches.
WAREHOUSE_TAX = "SELECT w_tax FROM warehouse WHERE w_id = $1"
DISCOUNT = """SELECT c_discount, c_last, c_credit FROM customer
    WHERE c_w_id = $1 AND c_d_id = $2 AND c_id = $3"""
ITEM = "SELECT i_price, i_name, i_data FROM item WHERE i_id = $1"
