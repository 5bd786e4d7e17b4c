"""An S3 server in this process (moto's), and a proxy before it that is slow, cuts or is gone."""

import contextlib
import http.client
import itertools
import logging
import re
import threading
from collections.abc import Callable, Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

# Only our own server is ever asked, whatever the machine's files and variables say.
ENVIRONMENT = {
    "AWS_ACCESS_KEY_ID": "testing",
    "AWS_SECRET_ACCESS_KEY": "secret-of-the-tests",
    "AWS_DEFAULT_REGION": "us-east-1",
    "AWS_EC2_METADATA_DISABLED": "true",
    "AWS_CONFIG_FILE": "/dev/null",
    "AWS_SHARED_CREDENTIALS_FILE": "/dev/null",
    "NO_PROXY": "127.0.0.1",
    "no_proxy": "127.0.0.1",
}
_BUCKET_NUMBERS = itertools.count()
_ERRORS = {
    "busy": (503, "SlowDown"),
    "refuse": (403, "AccessDenied"),
    "full": (507, "XMinioStorageFull"),
    "quota": (403, "QuotaExceeded"),
    "hard quota": (400, "XMinioAdminBucketQuotaExceeded"),
    "gone": (404, "NoSuchKey"),
    "no bucket": (404, "NoSuchBucket"),
    "old": (501, "NotImplemented"),
    "throttled": (400, "ThrottlingException"),
    "key throttled": (400, "KMS.ThrottlingException"),
    "request quota": (403, "RequestLimitExceeded"),
}


class S3Server:
    """``port`` is where it listens; ``client`` is boto3's, to look at objects and damage them."""

    def __init__(self, port: int) -> None:
        import boto3

        self.port = port
        self.client: Any = boto3.Session("testing", "testing", region_name="us-east-1").client(
            "s3", endpoint_url=f"http://127.0.0.1:{port}"
        )

    def new_bucket(self) -> str:
        name = f"bucket-{next(_BUCKET_NUMBERS)}"
        self.client.create_bucket(Bucket=name)
        return name

    def objects(self, bucket: str) -> dict[str, bytes]:
        listed = self.client.list_objects_v2(Bucket=bucket).get("Contents", ())
        return {
            each["Key"]: self.client.get_object(Bucket=bucket, Key=each["Key"])["Body"].read()
            for each in listed
        }


@contextlib.contextmanager
def running_s3() -> Iterator[S3Server]:
    """Run a server; put ``ENVIRONMENT`` into the environment of whoever uses it."""
    from moto.server import ThreadedMotoServer

    logging.getLogger("werkzeug").setLevel(logging.ERROR)
    server = ThreadedMotoServer("127.0.0.1", 0, verbose=False)
    server.start()
    try:
        yield S3Server(server.get_host_and_port()[1])
    finally:
        server.stop()


class FaultyProxy(ThreadingHTTPServer):
    """``rule(method, path)`` says what becomes of each request.

    "" passes it. "drop" closes without passing it, "lose" after the server has done it. "cut" sends
    half of the body, "trickle" a byte now and then, "hang" nothing. "page" answers as a web server
    does. "busy", "refuse" and "old" are S3's 503, 403 and 501. "full", "quota" and "hard quota"
    are how other stores say that they have no space; "gone" and "no bucket" are 404.
    "without A|B" removes those XML elements from the answer. "restart" ignores ``start-after``.
    """

    def __init__(self, target_port: int) -> None:
        super().__init__(("127.0.0.1", 0), _Passing)
        self.target_port = target_port
        self.port = self.server_address[1]
        self.rule: Callable[[str, str], str] = lambda method, path: ""
        self.requests: list[tuple[str, str]] = []
        self.is_over = threading.Event()

    def __enter__(self) -> "FaultyProxy":
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.is_over.set()
        self.shutdown()
        self.server_close()

    def handle_error(self, *_: object) -> None:
        """Clients that have given up are what it is for."""


class _Passing(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: FaultyProxy

    def _pass(self) -> None:
        self.close_connection = True
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.requests.append((self.command, self.path))
        fault = self.server.rule(self.command, self.path)
        if fault == "hang":
            self.server.is_over.wait(120)
        elif fault == "page":
            self._answer(200, [], b"<html><body>Welcome</body></html>", "")
        elif fault in _ERRORS:
            status, code = _ERRORS[fault]
            text = f"<Error><Code>{code}</Code><Message>{fault}</Message></Error>"
            self._answer(status, [], text.encode(), "")
        elif fault != "drop":
            headers = {k: v for k, v in self.headers.items() if k.lower() != "expect"}
            target = http.client.HTTPConnection("127.0.0.1", self.server.target_port, timeout=60)
            with contextlib.closing(target):
                path = self.path
                if fault == "restart":
                    path = re.sub(r"&start-after=[^&]*", "", path)
                target.request(self.command, path, body, headers)
                answer = target.getresponse()
                data = answer.read()
            if fault.startswith("without "):
                data = re.sub(rb"(?s)<(%b)>.*?</\1>" % fault.split()[1].encode(), b"", data)
            if fault != "lose":
                self._answer(answer.status, answer.getheaders(), data, fault)

    do_GET = do_PUT = do_DELETE = _pass  # noqa: N815

    def _answer(self, status: int, headers: list[tuple[str, str]], data: bytes, fault: str) -> None:
        self.send_response_only(status)
        for name, value in headers:
            if name.lower() not in ("content-length", "connection", "transfer-encoding"):
                self.send_header(name, value)
        self.send_header("Content-Length", str(len(data)))
        self.send_header("Connection", "close")
        self.end_headers()
        if fault == "trickle":
            for byte in data:
                if self.server.is_over.wait(0.05):
                    return
                self.wfile.write(bytes([byte]))
        else:
            self.wfile.write(data[: len(data) // 2] if fault == "cut" else data)

    def log_message(self, *_: object) -> None:
        pass
