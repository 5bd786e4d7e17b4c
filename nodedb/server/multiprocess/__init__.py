"""A multi-process node: several members behind one SQL port, under a supervisor (docs/adr/0060).

``driver.NodeSupervisor`` starts the processes, accepts clients, and passes each connection to the
process that the ``Dispatcher`` chooses. The ``ProcessTable`` decides what follows when a process
ends. Each ``SupervisedProcess`` is a full member with its own store and node id. The processes
share their connection counts in memory, and a ``machine_id`` that tells placement that they fail
together.

Limits and differences: Several processes

* A client goes to the process with the fewest; one that does not answer within 0.5 s is passed
  over. Limits on connections count those of all.
* Process 0 has ``STORE`` and the node's id; process N has ``STORE/processes/N`` and an id from 512
  down, which ``SHOW RAFT GROUPS`` shows.
* Without ``--join`` they take free ports on loopback, and prove ``STORE/processes/secret`` to each
  other.
* ``/health/ready`` is 200 if it is for every process, and metrics have the label ``process``. Other
  HTTP paths go to the first that answers, or to the one named by ``?process=N``.
* Signals go to the supervisor. All drain together and die with it; a failed write, fsync or
  checksum in one stops the node. While process 0 of a standalone node restarts, all rows wait.
* Surplus processes take no clients and run until their rows have moved; then their stores are
  removed. A store that has had several is that of a cluster's member from then on.
* DECOMMISSION, RECOMMISSION, FORGET NODE and ``may_lead`` concern all processes of a node.
"""
