"""Backups, log archiving and pruning as the cluster runs them itself (docs/adr/0088).

The node that runs the schedules starts a backup process (``nodedb.server.cron.backups``) and sends
it ``BackupOrders``; ``work.ScheduledWork`` carries them out. The cluster stores no position in the
timetable. ``timetable`` derives what is due from the repository's contents, so that another node
can take over at any time.
"""
