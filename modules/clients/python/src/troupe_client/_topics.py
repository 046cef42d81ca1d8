"""Feed: reads the messages of a topic, and connects again if it loses the connection."""

from __future__ import annotations

import json
import time
from collections import deque
from dataclasses import dataclass
from typing import Any, Callable, Deque, Optional

from ._errors import TroupeError
from ._http import Connection
from ._nodes import Nodes, Request
from ._types import Record

_QUIET_SECONDS = 20.0  # Nodes send something at least every 15 s.
_PAUSE_SECONDS = 0.05


@dataclass(frozen=True)
class Message:
    """A message of a topic.

    `name` is the name of the message's method, and `params` is a Record with its parameters. A
    message named "missed" says that the topic no longer had `params.count` messages. `id` is the
    place of the message in the topic. `user` has published it through a public port, and is "" for
    an anonymous user, or None for the service.
    """

    name: str
    params: Any
    id: str
    user: Optional[str] = None


class Feed:
    """The messages of a topic as server-sent events (the EventSource section of HTML)."""

    def __init__(
        self,
        nodes: Nodes,
        path: str,
        after: str,
        timeout: float,
        read: Callable[[str, Any], Record],
    ) -> None:
        """`read` converts the parameters of the message with this name."""
        self._nodes = nodes
        self._path = path
        self._after = after  # The id of the last event.
        self._timeout = timeout
        self._read = read
        self._connection: Optional[Connection] = None
        self._text = b""
        self._messages: Deque[Message] = deque()

    async def open(self) -> None:
        """Connects. From then on, no message is missed."""
        headers = {"Accept": "text/event-stream"}
        if self._after:
            headers["Last-Event-ID"] = self._after
        deadline = time.monotonic() + self._timeout
        self._text = b""
        self._connection = await self._nodes.stream(Request("GET", self._path, deadline, headers))

    async def next(self) -> Optional[Message]:
        """Returns the next message, or None if the client was closed."""
        while not self._messages:
            if self._connection is None or not self._nodes.owns(self._connection):
                try:
                    await self.open()
                except TroupeError:
                    if self._nodes.closed:
                        return None
                    raise
            assert self._connection is not None
            try:
                self._connection.stream.expire_at(time.monotonic() + _QUIET_SECONDS)
                piece = await self._connection.piece()
                self._connection.stream.expire_at(None)
            except OSError:
                piece = b""
            if piece:
                self._take(piece)
            else:
                self.close()
                await self._nodes.io.sleep(_PAUSE_SECONDS)
        return self._messages.popleft()

    def close(self) -> None:
        if self._connection is not None:
            self._nodes.drop(self._connection)
            self._connection = None

    def _take(self, piece: bytes) -> None:
        *events, self._text = (self._text + piece).split(b"\n\n")
        for event in events:
            fields = {}
            for line in event.decode().split("\n"):
                name, _, value = line.partition(": ")
                fields[name] = value
            self._after = fields.get("id", self._after)
            # After "troupe-end", the next request renews the token, or says why not.
            if "data" in fields and fields.get("event") != "troupe-end":
                name = fields.get("event", "message")
                params = self._read(name, json.loads(fields["data"]))
                user = json.loads(fields.get("user", "null"))
                self._messages.append(Message(name, params, self._after, user))

