"""Transactions.

Write buffer, snapshot reads, locks taken when statements run, one decision at commit.

Limits and differences: Isolation and locks

* READ COMMITTED follows a row whose key was changed meanwhile. If a transaction has changed more
  than 16,384 keys, an older statement that meets a changed row of such a table gets 40001 instead,
  and so may one whose row has got another leader since. ``WHERE CURRENT OF`` gets 54000 for a row
  that its own transaction has moved or deleted after so many.
* The catalog is always the newest one, at every level. As in PostgreSQL, a snapshot older than a
  TRUNCATE or a rewriting ALTER TABLE finds the table empty, or rewritten. One older than a REFRESH
  MATERIALIZED VIEW gets 40001, unless that was CONCURRENTLY.
* A statement outside a block that gets 40001 is run again, unless rows of it have left, or it has
  drawn from a sequence or taken or released a session's advisory lock.
* With one data group, a single SELECT at a node that does not lead does not wait behind another
  session's LOCK TABLE: it reads what was committed before.
* Rows of a ROLLBACK are free when it is answered, unless their leader takes more than 1 s.
* ``pg_locks`` does not list a row's lock by itself: its holder has its ``transactionid``, the first
  in line waits for that, the others for the ``tuple``; pages and tuple numbers stand for keys.
  ``deadlock_timeout`` only says when ``log_lock_waits`` logs.
* With several data groups, while a transaction of more than 50,000 keys or 16 MB commits, others
  wait for the keys between its first and last one in each index; old versions are kept for 10 s at
  least; and a session takes ``CACHE`` values of a sequence at a time.
* A vshard does not move while a transaction holds a lock in it. A serializable transaction that
  read before the move and writes after it gets 40001, as may one of REPEATABLE READ that changes a
  moved row.
"""
