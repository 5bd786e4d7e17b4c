"""A mock of Kubernetes' API server, with the directory of a service account that it lets in."""

import contextlib
import http.server
import json
import ssl
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from nodedb.cli.kubernetes.api import KubernetesApi
from tests.lib.authority import Authority


@contextlib.contextmanager
def serving(account: Path, objects: dict[str, Any]) -> Iterator[KubernetesApi]:
    """Serve objects by their paths; a patch changes them in place. A number is a bare status."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            found = objects.get(self.path)
            is_known = self.headers["Authorization"] == "Bearer word"
            status = found if isinstance(found, int) else 404 if found is None else 200
            self.send_response(status if is_known else 401)
            self.end_headers()
            self.wfile.write(json.dumps(found).encode())

        def do_PATCH(self) -> None:
            patch = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            for part, changes in patch.items():
                objects[self.path].setdefault(part, {}).update(changes)
            self.do_GET()

    Authority("green").issue(account)
    (account / "token").write_text("word")
    (account / "namespace").write_text("prod")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(account / "node.crt", account / "node.key")
    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.02,)).start()
        try:
            yield KubernetesApi(f"https://localhost:{server.server_port}", account)
        finally:
            server.shutdown()
