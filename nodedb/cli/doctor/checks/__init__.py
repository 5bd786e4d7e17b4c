"""Doctor's checks: pure functions of the gathered facts, in one module for each kind of fault.

A check yields a finding for each fault that it sees, with advice or a command that fixes it. A fact
may be None because doctor could not learn it, and a check must allow for that. Scripts rely on the
names of the checks, so these do not change.
"""
