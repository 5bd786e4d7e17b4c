"""Physical operators over batches of rows, and what they need of storage.

A physical plan is a tree of ``node.PlanNode``. A node's ``run`` is an asynchronous generator of
batches, each a non-empty list of tuples, which its parent pulls. For ``UPDATE t SET n = n + 1 WHERE
a > 5`` a ``scan.TableScanNode`` yields the rows that pass its filter. The
``writes.modify.ChangeNode`` above it locks them, tests the condition again on those that another
transaction has changed, and has its ``UpdateAction`` write them.

* All executions of a plan share its nodes, so the state of one execution belongs in the generator
  or in ``context.cache``. Runs of one sub-plan may take turns (``lanes``), so the state of one
  run belongs in the generator or in the slots.
* Rows are read and written only through the interfaces of ``store``.
* A node that holds rows charges them to the statement's memory budget (``node.RowMeter``).
  What a write keeps for later belongs in a ``spilling.backlog.Spool``.
* A long loop awaits ``context.checkpoint()``, where the statement can be cancelled and other
  sessions run. No node awaits while it closes.

The larger families of operators have folders: ``joins``, ``windows``, ``searches`` (inverted
indexes and nearest rows) and ``writes``. ``constraints`` checks foreign keys and exclusion
constraints, and ``spilling`` has the external sort and whatever else goes to temporary files.
``explaining`` implements EXPLAIN, and ``statistics`` ANALYZE.
"""
