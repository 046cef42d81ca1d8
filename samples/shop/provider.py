#!/usr/bin/env python3
"""provider.py HOST:PORT: a stand-in for a payment provider, which prints each charge and refund.

It declines more than 100.00. Like a real one, it does each request once for its Idempotency-Key.
And it pretends to lose each first answer, so that you can see that a retry costs nothing more.
"""

import http.server
import json
import sys

charged = {}  # The cents of each payment that has not been refunded.
statuses = {}  # The answer to each Idempotency-Key.


def perform(path, payment, cents):
    if path == "/charges" and cents > 10000:
        return 402
    if path == "/charges":
        charged[payment] = cents
        print("charged", cents, flush=True)
        return 201
    if path == "/refunds" and payment in charged:
        print("refunded", charged.pop(payment), flush=True)
        return 201
    return 404


class Provider(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        key = self.headers["Idempotency-Key"]
        is_retry = key in statuses
        if not is_retry:
            statuses[key] = perform(self.path, body["payment"], body["cents"])
        self.send_response(statuses[key] if is_retry else 503)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass  # The charges and refunds are all that matters.


host, port = sys.argv[1].split(":")
http.server.HTTPServer((host, int(port)), Provider).serve_forever()
