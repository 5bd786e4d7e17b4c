"""Applies the changes of subscriptions, each transaction exactly once (ADR 0127).

The ``launcher`` of the process that leads a database's home keeps a ``worker`` for each of its
subscriptions. A worker makes attempts. In each it claims the subscription's ``progress``, runs the
``first_copy`` of new tables, and then reads the ``stream``, whose ``pgoutput`` messages become
``changes`` of ``target`` tables in a ``local_session``. Every commit checks the claim and records
the position, so it does no harm if two workers overlap for a while.

Limits and differences: Applying subscriptions

* One worker copies a subscription's tables one after the other, and applies no changes meanwhile.
* A large copy into an empty table commits in pieces, which other sessions see. Do not write to the
  table until it is ready. A copy is one transaction if the table has rows, if another subscription
  writes to it, or if it fires a statement trigger or one with a transition table. A copy that
  fires a constraint trigger commits in pieces only if it does not fit into one transaction.
  The copy is always in text format.
* A copy fails with 42501 if row security applies to the role at the publisher, where PostgreSQL
  leaves out the hidden rows. To copy only the visible rows, connect with
  ``options=-crow_security=on``.
* Each transaction has to fit ``max_transaction_bytes``, which ALTER ROLE can raise for the
  subscription's owner. It is applied after its commit, whatever ``streaming`` says.
* Several waiting transactions are committed as one. Every commit is durable, whatever
  ``synchronous_commit`` says.
* Deferrable unique and exclusion constraints are checked at the commit.
* Unless ``run_as_owner`` is set, changes run as the table's owner, who needs USAGE on its schema.
  So do deferred triggers, which PostgreSQL 18 refuses there.
* A process runs at most ``max_connections`` workers, beside its clients.
* ``disable_on_error`` ignores lost connections, lost leaders and deadlocks.
* Of the conflicts in ``pg_stat_subscription_stats``, those of differing origins are not detected,
  and one over several unique keys counts as one over a single key.
* Connection strings cannot use ``passfile``, ``service``, ``require_auth``, ``requirepeer``,
  ``sslcrldir``, GSSAPI or ``channel_binding=require``. Environment variables are not read.
"""
