"""What a member needs only for central coordination: several data groups below cluster version 9.

In that state the metadata leader is the one coordinator. A cluster passes through it when it is
upgraded from an older release. ``fencing`` makes the groups refuse an earlier coordinator, and
``gateway_statements`` lets another node run a single statement itself. Both do nothing under
distributed coordination.
"""
