"""Errors of work on a repository. Each message is a sentence for the operator, without secrets."""


class BackupFailed(Exception):
    """A backup could not be taken, read or removed."""


class StoreFailed(BackupFailed):
    """The folder or object store did not do what was asked, however often."""


class StoreRefused(StoreFailed):
    """It answered that we may not: the credentials are wrong, or only good for reading."""


class StoreFull(StoreFailed):
    """The store has no space: the disk is full, or a quota is reached."""


class NoRepository(BackupFailed):
    """The location has no repository, or another one than expected."""


class ObjectMissing(BackupFailed):
    """An object is not there."""


class ObjectDamaged(BackupFailed):
    """An object is not what was written under its name."""
