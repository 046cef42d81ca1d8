#!/usr/bin/env python3
"""provider.py HOST:PORT: a stand-in for a payment provider, which prints each charge and refund.

It declines more than 100.00. Like a real one, it does each request once for its Idempotency-Key,
takes a moment for that, and answers 409 meanwhile. It stores each answer, also an error, and forgets
it after a day. And it loses each first answer, so that you can see that a retry costs nothing more.
"""

import http.server
import json
import sys
import threading
import time

TAKES_SECONDS = 0.2
KEEPS_KEYS_SECONDS = 24 * 3600

lock = threading.Lock()
charged = {}  # The cents of each payment that has not been refunded.
keys = {}  # For each Idempotency-Key: when it has come, and its status, or None until there is one.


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
        key, now = self.headers["Idempotency-Key"], time.monotonic()
        with lock:
            is_retry = key in keys and now - keys[key][0] < KEEPS_KEYS_SECONDS
            if not is_retry:
                keys[key] = (now, None)
            status = keys[key][1]
        if is_retry:
            self.send_response(status or 409)
            if status:
                self.send_header("Idempotent-Replayed", "true")
            self.send_header("Content-Length", "0")
            self.end_headers()
            return
        self.connection.shutdown(2)
        time.sleep(TAKES_SECONDS)
        with lock:
            keys[key] = (now, perform(self.path, body["payment"], body["cents"]))

    def log_message(self, *_):
        pass  # The charges and refunds are all that matters.


host, port = sys.argv[1].split(":")
http.server.ThreadingHTTPServer((host, int(port)), Provider).serve_forever()
