"""Where a repository is: ``PATH``, or ``s3://BUCKET[/PREFIX][?OPTION=VALUE&...]``.

Options: ``endpoint``, ``region`` and ``profile``, which go before the AWS variables and files;
``timeout``, the seconds that the store may be silent; ``attempts`` for each request. Credentials
are never part of a location, so it may be shown and logged.
"""

import re
import urllib.parse
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from nodedb.backup.errors import BackupFailed

DESCRIPTION: Final = "repository.json"
"""The object that makes a location a repository."""
_OPTIONS: Final = ("endpoint", "region", "profile", "timeout", "attempts")
_BUCKET: Final = re.compile(r"[A-Za-z0-9._-]{1,255}")
_NO_CREDENTIALS: Final = (
    "a location holds no credentials: give them in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, "
    "or in ~/.aws/credentials"
)


@dataclass(frozen=True, slots=True)
class S3Location:
    """A prefix in a bucket; it is empty or ends with a slash."""

    bucket: str
    prefix: str
    endpoint: str | None = None
    region: str | None = None
    profile: str | None = None
    timeout_seconds: float = 30.0
    attempts_max: int = 6

    def __str__(self) -> str:
        """Return it without its options."""
        return f"s3://{self.bucket}/{self.prefix}".rstrip("/")


def parse_location(text: str) -> Path | S3Location:
    """Read a location. Raises BackupFailed, which does not repeat what may be a secret."""
    scheme, separator, rest = text.partition("://")
    if not text:
        raise BackupFailed("the location of the repository is empty")
    if not separator:
        return Path(text)
    if scheme != "s3":
        raise BackupFailed(f"a repository is at a PATH or at s3://BUCKET/PREFIX, not {scheme}://")
    path, _, query = rest.partition("?")
    bucket, _, prefix = path.partition("/")
    options = dict(urllib.parse.parse_qsl(query, keep_blank_values=True))
    endpoint = options.get("endpoint")
    if ":" in bucket or "@" in bucket + (endpoint or ""):
        raise BackupFailed(f"expected s3://BUCKET/PREFIX?endpoint=URL; {_NO_CREDENTIALS}")
    if not _BUCKET.fullmatch(bucket):
        raise BackupFailed(f"{bucket!r} is no name of a bucket: expected s3://BUCKET/PREFIX")
    if unknown := sorted(options.keys() - _OPTIONS):
        raise BackupFailed(
            f"a location has no option {unknown[0]!r}, only {', '.join(_OPTIONS)}; "
            + _NO_CREDENTIALS
        )
    if endpoint is not None and not endpoint.startswith(("http://", "https://")):
        raise BackupFailed("the endpoint of a location begins with https:// or http://")
    prefix = prefix.strip("/")
    defaults = S3Location(bucket, prefix)
    return S3Location(
        bucket,
        prefix and prefix + "/",
        endpoint,
        options.get("region") or None,
        options.get("profile") or None,
        _number(options, "timeout", defaults.timeout_seconds, 0.1, 3600),
        int(_number(options, "attempts", defaults.attempts_max, 1, 100)),
    )


def _number(options: dict[str, str], name: str, default: float, low: float, high: float) -> float:
    try:
        if low <= (value := float(options.get(name, default))) <= high:
            return value
    except ValueError:
        pass
    raise BackupFailed(f"the option {name} of a location is a number from {low} to {high}")
