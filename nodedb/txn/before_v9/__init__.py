"""What central coordination needs: several data groups below version 9, with one coordinator.

A cluster that an older release has created is in this state until its version is raised.
``nodedb.txn.coordination.before_v9.central`` is its class.
``gateway_transactions`` lets the other nodes run simple statements themselves. ``requests`` records
the answers of forwarded requests; distributed coordination still reads and sweeps these records,
because a request may be repeated across the switch.
"""
