"""Connection: a connection to a node, for one HTTP request at a time (RFC 9112)."""

from __future__ import annotations

import re
import time
from typing import List, Optional, Union

from ._io import Stream

_LINE_BYTES_MAX = 64 << 10  # Also of a whole head.
_END_OF_HEAD = re.compile(rb"\n\r?\n").search
_STATUS = re.compile(rb"HTTP/1\.[^ \n]* (\d{3})").match
_HEADERS = re.compile(rb"\n(content-type|content-length|transfer-encoding|connection):(.*)").findall


class Connection:
    """Sends requests, and reads the answers in pieces. All errors are OSErrors.

    After an error, and after an answer that was not read to its end, close the connection.
    """

    def __init__(self, stream: Stream) -> None:
        self.stream = stream
        self.reusable = True
        self.status = 0  # Of the last answer.
        self.content_type = b""
        self._received = bytearray()
        self._chunked = False
        self._left: Optional[int] = 0  # Bytes of the body or chunk. None: until the end.

    async def send(self, message: bytes, deadline: float) -> None:
        """Sends a request, whose answer must have arrived by the deadline (time.monotonic())."""
        self.stream.expire_at(deadline)
        await self.stream.send(message)

    async def answers_within(self, seconds: float) -> bool:
        """Reads the head of the answer, if it begins within this time."""
        data = await self.stream.receive_within(seconds)
        if data is not None:
            self._received += data
            await self.head()
        return data is not None

    async def head(self) -> None:
        """Reads the status and the headers of the answer."""
        self.status = 0
        while self.status < 200:  # Proxies may send interim answers.
            while not (end := _END_OF_HEAD(self._received)):
                if b"\n" in self._received:
                    _status_in(self._received)
                await self._receive_more_of_line()
            head = bytes(self._received[: end.start()])
            del self._received[: end.end()]
            self.status = _status_in(head)
        headers = dict(_HEADERS(head.lower()))
        self.content_type = headers.get(b"content-type", b"").strip()
        self._chunked = headers.get(b"transfer-encoding", b"").strip() == b"chunked"
        length = b"0" if self.status in (204, 304) else headers.get(b"content-length")
        self._left = 0 if self._chunked else _number(length, 10) if length is not None else None
        closes = headers.get(b"connection", b"").strip() == b"close"
        self.reusable = self._left is not None and not closes

    def whole_body(self) -> Optional[bytes]:
        """Returns the body, if all of it has come with the head, as that of most answers does."""
        if self._chunked or self._left != len(self._received):
            return None
        body, self._left = bytes(self._received), 0
        self._received.clear()
        return body

    async def piece(self) -> bytes:
        """Returns the next part of the body, or no bytes at its end."""
        if self._chunked and self._left == 0:
            self._left = _number((await self._line()).partition(b";")[0], 16)
            if self._left == 0:
                while await self._line():  # Skips the trailer.
                    pass
                self._chunked = False
        if self._left == 0:
            return b""
        if not self._received and not await self._receive():
            return b""
        size = len(self._received) if self._left is None else min(self._left, len(self._received))
        piece = bytes(self._received[:size])
        del self._received[:size]
        if self._left is not None:
            self._left -= size
            if self._chunked and self._left == 0:
                await self._line()  # The end of the chunk.
        return piece

    async def body(self, silence: Optional[float] = None) -> bytes:
        """Returns the rest of the body. `silence` replaces the deadline by a limit for each piece."""
        pieces: List[bytes] = []
        while True:
            if silence is not None and (self._left != 0 or self._chunked):
                self.stream.expire_at(time.monotonic() + silence)
            if not (piece := await self.piece()):
                return b"".join(pieces)
            pieces.append(piece)

    async def _line(self) -> bytes:
        while (end := self._received.find(b"\n")) < 0:
            await self._receive_more_of_line()
        line = bytes(self._received[:end]).rstrip(b"\r")
        del self._received[: end + 1]
        return line

    async def _receive_more_of_line(self) -> None:
        if len(self._received) > _LINE_BYTES_MAX:
            raise ConnectionError("the answer has a line that is too long")
        if not await self._receive():
            raise ConnectionError("the node has closed the connection")

    async def _receive(self) -> bool:
        data = await self.stream.receive()
        if not data and self._left is not None:
            raise ConnectionError("the node has closed the connection")
        self._received += data
        return bool(data)


def _status_in(head: Union[bytes, bytearray]) -> int:
    if not (found := _STATUS(head)):
        raise ConnectionError("the answer is not HTTP")
    return int(found[1])


def _number(text: bytes, base: int) -> int:
    try:
        return int(text, base)
    except ValueError:
        raise ConnectionError("the answer is not HTTP") from None
