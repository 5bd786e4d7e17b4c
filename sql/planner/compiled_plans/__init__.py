"""Compiled plans: a whole physical plan as one generated, synchronous function (ADR 0114).

The function calls the same generated loops as the operators, on the same batches, so it gives the
same rows in the same order. But it has no generators, meters or checkpoints, which cost a short
statement more than its rows do. ``SELECT a FROM t WHERE b = $1 ORDER BY a`` becomes about this::

    def run(context):
        t1 = []
        for t2 in store.scan_now(c0, c1(context), None, allowance):
            t1 += c2(t2, context)
        return c3(t1, c4(t1, context))

``plan.WholePlan`` decides when a plan is compiled and tried, ``writer.PlanWriter`` holds the text,
and each class of node has an *emitter* in ``plan.EMITTERS``. ``steps`` has what the text calls. A
plan with a node of any other class is left to operators.

**Giving up.** The function never waits. It raises ``GivesUp`` (``sql.executor.at_once``) when it
would have to, or when its allowance of rows is used up. Its caller
(``nodedb.session.execution.compiled``) treats that and every other error alike: it takes back what
was done, and operators run the statement from the start. So only operators report errors.

**Writes.** ``writes`` has the emitters of INSERT, UPDATE and DELETE, and ``foreign_keys`` what
follows their rows. A write takes a lock only if it is free, and else gives up. Then
``nodedb.session.execution.tentative`` takes back its rows, its locks and its sequence values.
``locking`` has the emitter of FOR UPDATE, which gives up in the same way.
"""
