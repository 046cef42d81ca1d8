#!/usr/bin/env python3
"""provider.py FOLDER: the web service that teller.cc calls, on a free port of loopback.

It writes that port to FOLDER/port, and answers 503 while FOLDER/down exists. For each request, it
appends the path, the Idempotency-Key and the status of its answer to FOLDER/requests.
"""

import http.server
import pathlib
import socketserver
import sys

folder = pathlib.Path(sys.argv[1])


class Provider(http.server.BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        status = 503 if (folder / "down").exists() else 200
        with (folder / "requests").open("a") as requests:
            requests.write(f"{self.path} {self.headers['Idempotency-Key']} {status}\n")
        self.send_response(status)
        self.send_header("Content-Length", "0")
        self.end_headers()


class Server(socketserver.ThreadingTCPServer):
    """Unlike HTTPServer, it does not look up the name of its address."""

    request_queue_size = 64


with Server(("127.0.0.1", 0), Provider) as server:
    (folder / "port").write_text(str(server.server_address[1]))
    server.serve_forever()
