"""Objects in a bucket, by boto3, which also finds credentials, region and endpoint as AWS tools do.

Requests are repeated here and not by boto3: it does not repeat one whose answer breaks off in the
body, and its timeouts never end one that trickles. An attempt has the location's timeout, and more
for each byte to move; one that is given up on is left to its thread.
"""

import base64
import contextlib
import hashlib
import http.client
import re
import secrets
import time
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import wait
from email.utils import parsedate_to_datetime
from functools import partial
from typing import Any, Final, TypeVar

import boto3
import urllib3.exceptions
from botocore import exceptions
from botocore.config import Config
from botocore.parsers import ResponseParserError

from nodedb.backup.errors import ObjectMissing, StoreFailed, StoreFull, StoreRefused
from nodedb.backup.location import S3Location
from nodedb.backup.object_store import StoredObject
from nodedb.backup.parallel import TRANSFERS_MAX, in_background

BYTES_PER_SECOND_MIN: Final = 32 << 10
"""For each of the transfers that run side by side."""
_PAUSE_SECONDS_FIRST: Final = 0.5
_PAUSE_SECONDS_MAX: Final = 15.0
_TRANSIENT_STATUS: Final = (408, 409, 429, 500, 502, 503, 504, 509, *range(520, 525))
"""Those from 520 on come from a proxy that has not reached the store."""
_TRANSIENT_CODE: Final = re.compile(
    r"Throttl|SlowDown|TooManyRequests|(Request|Bandwidth|Rate)LimitExceeded|ThroughputExceeded"
    r"|RequestTimeout|PriorRequestNotComplete|InternalError|ServiceUnavailable"
    r"|BadDigest|IncompleteBody|IDPCommunicationError"
)
"""These count with any status. S3 passes on the throttling of its key service as 400."""
_NO_SPACE: Final = re.compile(
    r"quota|storage ?(full|cap|limit)|insufficient ?(storage|capacity)", re.I
)
"""S3 itself is never full, so each other store has a status, a code and words of its own."""
_BROKEN: Final = (
    exceptions.ConnectionError,
    exceptions.HTTPClientError,
    exceptions.IncompleteReadError,
    exceptions.FlexibleChecksumError,
    urllib3.exceptions.HTTPError,
    http.client.HTTPException,
    OSError,
)
_Value = TypeVar("_Value")
_Allow = Callable[[int], None]
"""Gives an attempt the time for so many bytes."""


class _BadListing(http.client.HTTPException):
    """A listing that may lack objects. The message continues a sentence about the endpoint."""


class S3Store:
    """A ``RepositoryStore`` in a bucket, which must exist."""

    def __init__(self, place: S3Location) -> None:
        self._place = place
        self.location = str(place)
        config = Config(
            connect_timeout=place.timeout_seconds,
            read_timeout=place.timeout_seconds,
            retries={"total_max_attempts": 1},
            max_pool_connections=2 * TRANSFERS_MAX,
            # Not every store knows the newer checksums. All know Content-MD5.
            request_checksum_calculation="when_required",
            response_checksum_validation="when_required",
        )
        try:
            session = boto3.Session(profile_name=place.profile, region_name=place.region)
            self._client: Any = session.client("s3", endpoint_url=place.endpoint, config=config)
        except (exceptions.BotoCoreError, ValueError) as error:
            raise StoreFailed(f"cannot use {place}: {error}") from error

    def put(self, name: str, data: bytes, *, if_absent: bool = False) -> None:
        """Write an object; the store checks that it has arrived as it was sent."""
        digest = base64.b64encode(hashlib.md5(data, usedforsecurity=False).digest()).decode()
        send = partial(self._client.put_object, **self._key(name), Body=data, ContentMD5=digest)

        def request(allow: _Allow) -> None:
            allow(len(data))
            try:
                send(**({"IfNoneMatch": "*"} if if_absent else {}))
            except exceptions.ClientError as error:
                if not if_absent or _status(error) not in {412, 501}:
                    raise
                if _status(error) == 501 and not self._has(name):  # It knows no conditions.
                    send()

        self._persist("write", name, request)

    def get(self, name: str) -> bytes:
        """Read an object."""

        def request(allow: _Allow) -> bytes:
            answer = self._client.get_object(**self._key(name))
            allow(answer.get("ContentLength", 0))
            return bytes(answer["Body"].read())

        return self._persist("read", name, request)

    def list(self, folder: str, after: str = "") -> Iterator[StoredObject]:
        """Yield objects, asking for a page at a time."""
        prefix = self._place.prefix
        where = {"StartAfter": prefix + after} if after else {}
        last = ""
        while True:
            page = self._persist("list", folder, partial(self._page, folder, where, last=last))
            for each in page.get("Contents", ()):
                last = each["Key"]
                name = each["Key"].removeprefix(prefix)
                if name and not name.endswith("/"):  # Consoles make such objects for folders.
                    yield StoredObject(name, each["Size"], each["LastModified"].timestamp())
            if not page["IsTruncated"]:
                return
            where = _next_page(page)

    def delete(self, name: str) -> None:
        """Remove an object. Unlike S3, some stores answer 404 if it is gone already."""
        with contextlib.suppress(ObjectMissing):
            self._persist("remove", name, lambda _: self._client.delete_object(**self._key(name)))

    def now(self) -> float:
        """Return the date of an answer."""
        page = self._persist("list", "", partial(self._page, "", {"MaxKeys": 1}))
        try:
            date = page["ResponseMetadata"]["HTTPHeaders"]["date"]
            return parsedate_to_datetime(date).timestamp()
        except (KeyError, ValueError):
            raise StoreFailed(f"{self.location} does not tell its time") from None

    def sweep(self, before: float) -> None:
        """Do nothing: an object is written by one request, which leaves nothing when it fails."""

    def _key(self, name: str) -> dict[str, str]:
        return {"Bucket": self._place.bucket, "Key": self._place.prefix + name}

    def _has(self, name: str) -> bool:
        return bool(self._page(name, {}, lambda _: None).get("Contents"))

    def _page(self, folder: str, where: Mapping[str, object], allow: _Allow, last: str = "") -> Any:
        """Return a page that is whole, and goes on after the key ``last``."""
        allow(BYTES_PER_SECOND_MIN)
        prefix = self._place.prefix + folder
        page = self._client.list_objects_v2(Bucket=self._place.bucket, Prefix=prefix, **where)
        if "IsTruncated" not in page:  # Taken for an empty listing, it would hide backups.
            raise http.client.HTTPException("the answer is no listing")
        contents = page.get("Contents", ())
        if not all(each.keys() >= {"Key", "Size", "LastModified"} for each in contents):
            raise _BadListing("lists an object without its name, size or time")
        if any(each["Key"] == last for each in contents):
            raise _BadListing("repeats a page of its listing")
        if page["IsTruncated"] and _next_page(page) in ({}, where):
            raise _BadListing("truncates its listing, and does not say where it goes on")
        return page

    def _persist(self, verb: str, name: str, request: Callable[[_Allow], _Value]) -> _Value:
        """Make a request until it succeeds, cannot succeed, or the attempts are used up."""
        what = f"cannot {verb} {self.location}/{name}"
        reason = ""
        for attempt in range(self._place.attempts_max):
            if attempt:
                pause = min(_PAUSE_SECONDS_FIRST * 2 ** (attempt - 1), _PAUSE_SECONDS_MAX)
                time.sleep(pause * secrets.SystemRandom().uniform(0.5, 1))
            try:
                return self._attempt(request)
            except exceptions.ClientError as error:
                code = error.response.get("Error", {}).get("Code", "")
                reason = f"{error.response.get('Error', {}).get('Message') or 'error'} ({code})"
                status = _status(error)
                if code == "NoSuchKey" or (verb == "remove" and code in ("404", "NotFound")):
                    raise ObjectMissing(f"{self.location}/{name} is missing") from None
                if status not in _TRANSIENT_STATUS and not _TRANSIENT_CODE.search(code or ""):
                    if verb == "write" and (status == 507 or _NO_SPACE.search(reason)):
                        raise StoreFull(f"{what}: {reason}") from None
                    kind = StoreRefused if status in {401, 403} else StoreFailed
                    raise kind(f"{what}: {reason}") from None
            except exceptions.NoCredentialsError:
                raise StoreRefused(
                    f"{what}: no credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, "
                    "or AWS_PROFILE"
                ) from None
            except (*_BROKEN, ResponseParserError) as error:
                reason = f"{self._client.meta.endpoint_url} {_in_words(error)}"
            except exceptions.BotoCoreError as error:
                raise StoreFailed(f"{what}: {error}") from None
        raise StoreFailed(f"{what} in {self._place.attempts_max} attempts: {reason}")

    def _attempt(self, request: Callable[[_Allow], _Value]) -> _Value:
        seconds = [self._place.timeout_seconds]
        future = in_background(
            lambda: request(lambda size: seconds.append(size / BYTES_PER_SECOND_MIN))
        )
        while seconds:
            if wait([future], seconds.pop(0)).done:
                return future.result()
        raise TimeoutError


def _next_page(page: Any) -> dict[str, str]:
    """Return the parameters that continue a listing. Some stores give no token for that."""
    if token := page.get("NextContinuationToken"):
        return {"ContinuationToken": token}
    return {"StartAfter": page["Contents"][-1]["Key"]} if page.get("Contents") else {}


def _status(error: Any) -> int:
    return int(error.response.get("ResponseMetadata", {}).get("HTTPStatusCode", 0))


def _in_words(error: BaseException) -> str:
    match error:
        case _BadListing():
            return str(error)
        case TimeoutError() | exceptions.ReadTimeoutError() | exceptions.ConnectTimeoutError():
            return "does not answer in time"
        case exceptions.SSLError():
            return f"is not trusted (see AWS_CA_BUNDLE): {error.kwargs.get('error')}"
        case exceptions.ConnectionError():
            return "cannot be reached"
        case _:
            return "broke off its answer, or does not speak S3"
