"""Proxy: the only way from a client to a real node, with the faults that a case asks for."""

import json
import sys
import threading
from contextlib import closing, suppress
from dataclasses import dataclass
from http.client import HTTPConnection, IncompleteRead
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import kinds


@dataclass
class Fault:
    """What becomes of the node's answer to one request. The node always gets the request."""

    status: int = 0  # With `body`, replaces the answer.
    body: object = "<html>Sorry</html>"
    delay: float = 0  # Seconds.
    cut: bool = False  # Closes the connection within the answer, or after one message of a topic.


def problem(status, **members):
    """An error as nodes write it."""
    return Fault(status, {"title": "Error", "status": status, "detail": "no", **members})


class Proxy(ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self, node, prefix=""):
        super().__init__(("127.0.0.1", 0), _Handler)
        self.node = node.removeprefix("http://")
        self.prefix = prefix
        self.url = f"http://127.0.0.1:{self.server_port}{prefix}"
        self.faults = {}  # For the last part of a path, the faults of its next requests.
        self.requests = []  # The last part of the path, and the headers.
        self.identity = {}  # Replaces members of the answer to /identity.
        self.era = 0  # Connections of an earlier era stay open, but nothing passes.
        self.ended = threading.Event()
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def __exit__(self, *_):
        self.ended.set()
        self.shutdown()
        self.server_close()

    def handle_error(self, *request):
        if not isinstance(sys.exc_info()[1], OSError):  # Clients may hang up.
            super().handle_error(*request)


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def setup(self):
        super().setup()
        self.era = self.server.era

    def log_message(self, *_):
        pass

    def do_POST(self):
        proxy = self.server
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.era != proxy.era:
            return proxy.ended.wait()
        if not self.path.startswith(proxy.prefix):
            return self._answer(200, b"", Fault(404))
        path, name = self.path.removeprefix(proxy.prefix), self.path.rpartition("/")[2]
        proxy.requests.append((name, self.headers))
        fault = next(proxy.faults.get(name, iter([])), Fault())
        if path.startswith("/actors/Kinds/"):
            return self._answer(200, body, fault)
        with closing(HTTPConnection(proxy.node)) as node:
            node.request(self.command, path, body or None, dict(self.headers))
            answer = node.getresponse()
            if answer.headers["Content-Type"] == "text/event-stream" and not fault.status:
                return self._events(answer, fault)
            body = b"" if fault.status else answer.read()
        if body and answer.status == 200 and name in ("identity", "openapi.json"):
            document = json.loads(body)
            if name == "identity":
                document["nodes"] = ["127.0.0.1:1", "node2.invalid:7100"]  # Out of reach.
                document.update(proxy.identity)
            else:
                kinds.add_to(document)
            body = json.dumps(document).encode()
        return self._answer(answer.status, body, fault)

    do_GET = do_POST

    def _answer(self, status, body, fault):
        self.server.ended.wait(fault.delay)
        if fault.status:
            text = fault.body if isinstance(fault.body, str) else json.dumps(fault.body)
            status, body = fault.status, text.encode()
        self.send_response(status)
        if status != 204:
            self.send_header("Content-Length", len(body))
        if status // 100 == 3:
            self.send_header("Location", "/health")
        self.end_headers()
        self.wfile.write(body[:3] if fault.cut else body)
        self.close_connection = fault.cut

    def _events(self, answer, fault):
        self.send_response(200)
        self.send_header("Content-Type", "text/event-stream; charset=utf-8")
        self.send_header("Connection", "close")
        self.end_headers()
        with suppress(IncompleteRead):
            for line in answer:
                self.wfile.write(line)
                if fault.cut and line.startswith(b"data:"):
                    self.wfile.write(b"\nid: 1-1\nevent: sa")
                    return
