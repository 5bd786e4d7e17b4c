"""Backup repositories, in a folder or an object store (docs/adr/0085).

A ``repository.Repository`` holds the backups of one cluster and its archived log. It compresses and
seals every object (``sealing``), and keeps it in a ``RepositoryStore``: a ``FolderStore`` or an
``S3Store``. A backup is a manifest that names *chunks* of rows. Rows are split by their content
(``chunks``), so after one UPDATE in a large table the next backup uploads only the chunk around
that row.

``taking`` makes a backup, ``backups`` reads one, and ``verifying`` and ``pruning`` maintain the
repository. Repository code blocks, so it runs in a command or in the node's backup process, never
on the event loop. It talks to a server through COPY (``stream``, ``log_stream``); the server's side
is ``nodedb.session.statements.copy.backup``.

Invariants:

* A backup's summary is written last and removed first, so a backup that is listed is complete.
* A client writes its lease before it lists the others' (``lease``), so pruning spares what is in
  use.
"""
