"""Runs schedules on the node that leads, so that each due time takes effect once in the cluster.

The ``Scheduler`` sleeps until a run is due or has ended. A ``SchedulingRound`` then records the
finished runs and claims the due ones, in a transaction that commits before any of them starts. A
``ScheduledRun`` executes one claim in a session of the schedule's owner. Claims are durable, so a
new leader runs those that its predecessor left. ``BackupScheduler`` runs automatic backups on the
same node. ``SideStorages`` and ``OutgrownTables`` are the rounds that look after distributions.
``DatabaseSizes`` measures the databases that have a size ceiling. ``OutdatedKeys`` rebuilds
indexes after an upgrade.

Limits and differences: Schedules

* The expression has cron's five fields, or six with seconds first; ``$`` is a month's last day.
  Also: ``@hourly``, ``@daily``, ``@weekly``, ``@monthly``, ``@yearly``, and ``1 second`` to ``59
  seconds``. The zone is an IANA name, UTC by default. With five fields, a time of day that a change
  of the clocks skips runs right after it, and one that it repeats runs once.
* A run is a session of the owner, who need not have LOGIN, with the settings of that role and
  database: not with the ``search_path`` of the role that made the schedule.
  ``current_setting('cron.scheduled_at')`` is the time that it is for. ``pg_stat_activity`` shows
  it, and ``pg_cancel_backend`` or DROP SCHEDULE ends it.
* A job is a schedule with ``missed = skip`` and no timeout. Unlike in pg_cron its id is an OID, its
  history is bounded and goes with it, and there are neither ``@reboot``, INSERT into ``cron.job``,
  nor settings such as ``cron.timezone``: use ALTER SCHEDULE.
* ``database``: default: its own; meaning: where it runs; kept as a name, so it follows no RENAME,
  and a restored copy of the schedule runs there too.
* ``catch_up`` makes the runs of the last 7 days, at least the newest. ``allow`` has 8 runs at a
  time, ``history`` 10,000 rows at most; a stretch of skipped times is one row.
* With ``pg_cron``, a role that may use the schema ``cron`` may make schedules. One that exists is
  used if a superuser owns it, and outlasts the extension. ``cron.job`` takes UPDATE and DELETE,
  ``cron.job_run_details`` DELETE.
* A command that commits on its way, such as a procedure, runs at most once: interrupted after its
  first commit, it is recorded as failed.
* What no rollback undoes (``nextval``, a request that Python sends) happens once for each attempt.
* At most 32 runs go on at a time, and 32 more of owners that have fewer than four in a database.
  All run at the leader and by its clock. If that is set back,
  schedules wait until it is where it was.
* Times count from when the leader has noted a new schedule, expression or zone, or ENABLE: a moment
  after the commit.
* ``nodedb backup`` has schedules without their history. pg_dump has neither; it writes ``CREATE
  EXTENSION pg_cron`` only for a database that has it.
"""
