"""Makes the bytes that troupe-bench-load sends, for each protocol.

For each call, the load generator overwrites the marks below with as many digits, so all lengths stay right.
"""

import json
import struct

KEY = "{key...}"  # A random one of the keys, the same in the whole request.
PICK = "{pick..}"  # Each of these is a random number of its own.
ID = "{id............}"  # Unique and rising. A retry keeps it.


def http(request, *headers):
    """`request` is "METHOD PATH" or "METHOD PATH JSON"."""
    method, path, *body = request.split(" ", 2)
    if body:
        headers += "Content-Type: application/json", f"Content-Length: {len(body[0])}"
    return "\r\n".join([f"{method} {path} HTTP/1.1", "Host: localhost", *headers, "", "".join(body)]).encode()


def websocket(kind, **members):
    """Returns a frame with a message for the public port. Its mask is zero, so that the marks stay readable."""
    text = json.dumps({"type": kind, **members}, separators=(",", ":")).replace(f'"{ID}"', ID).encode()
    if len(text) < 126:
        head = struct.pack("!BB", 0x81, 0x80 | len(text))
    else:
        head = struct.pack("!BBH", 0x81, 0x80 | 126, len(text))
    return head + bytes(4) + text


def websocket_greetings(token):
    upgrade = http("GET /socket", "Connection: Upgrade", "Upgrade: websocket", "Sec-WebSocket-Version: 13",
                   "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==")
    return [upgrade, websocket("hello", token=token)]


def redis(command):
    words = command.split()
    return "".join([f"*{len(words)}\r\n", *(f"${len(word)}\r\n{word}\r\n" for word in words)]).encode()


def postgres_message(kind, *parts):
    body = b"".join(parts)
    return kind + struct.pack("!I", 4 + len(body)) + body


POSTGRES_SYNC = postgres_message(b"S")  # Commits, and asks for an answer.


def postgres_greetings(statement):
    """Signs in, and prepares the statement."""
    return [postgres_message(b"", struct.pack("!HH", 3, 0), b"user\0postgres\0\0"),
            postgres_message(b"P", b"work\0", statement.encode(), b"\0", struct.pack("!H", 0)) + POSTGRES_SYNC]


def postgres_transaction(*runs):
    """Runs the prepared statement once for each list of parameters, in one transaction and one round trip."""
    def run(parameters):
        values = [struct.pack("!I", len(text)) + text.encode() for text in map(str, parameters)]
        bind = postgres_message(b"B", b"\0work\0", struct.pack("!HH", 0, len(values)), *values, struct.pack("!H", 0))
        return bind + postgres_message(b"E", b"\0", struct.pack("!I", 0))

    return b"".join(map(run, runs)) + POSTGRES_SYNC


def nats_greeting(subject):
    """Subscribes to the subject. The answer to the ping shows that the server has read this."""
    return f'CONNECT {{"verbose":false}}\r\nSUB {subject} 1\r\nPING\r\n'.encode()


def nats_publication(subject, reply_to, text):
    return f"PUB {subject} {reply_to} {len(text)}\r\n{text}\r\n".encode()
