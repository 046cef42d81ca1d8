"""Connections, pauses and locks: the only code that Client and AsyncClient do not share.

All other code consists of coroutines. AsyncClient awaits them in an event loop. For Client, run()
runs them at once: they await only the functions of BlockingIo, which block instead of suspending.
"""

from __future__ import annotations

import asyncio
import math
import os
import socket
import ssl
import threading
import time
from functools import cached_property
from typing import Any, Coroutine, List, Optional, TypeVar, Union, cast

_PIECE_BYTES = 64 << 10
_BUFFERED_BYTES = 2_048  # An idle connection takes so much without waiting.
_CONNECT_SECONDS = 3.0  # Then another node is tried.
_ASYNC_CALLS_MAX = 100  # Each call that is under way has a connection of its own.

T = TypeVar("T")


def run(coroutine: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine that never suspends, and returns its result."""
    try:
        coroutine.send(None)
    except StopIteration as done:
        result: T = done.value
        return result
    raise RuntimeError("a coroutine of the blocking client has suspended")


def _notice_dead_peer(sock: Any) -> None:
    """Lets the connection fail after about 10 s if the other machine has vanished."""
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    options = {
        "TCP_KEEPIDLE": 4,
        "TCP_KEEPINTVL": 2,
        "TCP_KEEPCNT": 3,
        "TCP_USER_TIMEOUT": 10_000,  # Milliseconds, for data that was not acknowledged.
    }
    for name, value in options.items():
        if hasattr(socket, name):
            sock.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)


class BlockingStream:
    """A connection for Client."""

    def __init__(self, sock: socket.socket) -> None:
        self._sock = sock
        self._deadline: Optional[float] = None

    def tls(self) -> ssl.SSLSocket:
        """Only for a connection with TLS."""
        return cast(ssl.SSLSocket, self._sock)

    def expire_at(self, deadline: Optional[float]) -> None:
        """Sets the time (time.monotonic()) after which sending and receiving fail."""
        self._deadline = deadline

    async def send(self, data: bytes) -> None:
        if len(data) > _BUFFERED_BYTES:
            self._wait_at_most()
        self._sock.sendall(data)

    async def receive(self) -> bytes:
        """Returns the next bytes, or none if the other side has closed the connection."""
        self._wait_at_most()
        return self._sock.recv(_PIECE_BYTES)

    async def receive_within(self, seconds: float) -> Optional[bytes]:
        """Like receive(), but returns None after so many seconds of silence."""
        if self._deadline is not None and self._deadline < time.monotonic() + seconds:
            return await self.receive()
        if self._sock.gettimeout() != seconds:  # Setting it takes a system call.
            self._sock.settimeout(seconds)
        try:
            return self._sock.recv(_PIECE_BYTES)
        except socket.timeout as e:
            if e.errno is not None:  # The system has given up the connection.
                raise
            return None

    def close(self) -> None:
        try:
            self._sock.shutdown(socket.SHUT_RDWR)  # Wakes a thread that receives.
        except OSError:
            pass
        self._sock.close()

    def abandon(self) -> None:
        """After fork(): gives up the child's part of the connection. The parent notices nothing."""
        self._sock.close()

    def _wait_at_most(self) -> None:
        if self._deadline is not None:
            self._sock.settimeout(max(self._deadline - time.monotonic(), 0.001))


class BlockingLock:
    """threading.Lock, for `async with`."""

    def __init__(self) -> None:
        self._lock = threading.Lock()

    async def __aenter__(self) -> None:
        self._lock.acquire()

    async def __aexit__(self, *_: object) -> None:
        self._lock.release()


class BlockingIo:
    """What Client does while it waits."""

    def __init__(self) -> None:
        self.lock = BlockingLock()
        self.token_lock = BlockingLock()

    async def connect(
        self, host: str, port: int, tls: Optional[ssl.SSLContext], tls_name: str, deadline: float
    ) -> BlockingStream:
        limit = max(min(deadline - time.monotonic(), _CONNECT_SECONDS), 0.001)
        sock = socket.create_connection((host, port), limit)
        try:
            _notice_dead_peer(sock)
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if tls is not None:
                sock = tls.wrap_socket(sock, server_hostname=tls_name)
        except BaseException:
            sock.close()
            raise
        return BlockingStream(sock)

    async def sleep(self, seconds: float) -> None:
        time.sleep(seconds)


class AsyncStream(asyncio.Protocol):
    """A connection for AsyncClient. One task at a time may use it."""

    _transport: asyncio.Transport

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._deadline: Optional[float] = None
        self._received: List[bytes] = []
        self._received_bytes = 0
        self._is_sending = False  # The system has not taken all data yet.
        self._has_ended = False
        self._error: Optional[Exception] = None
        self._waiter: Optional[asyncio.Future[None]] = None

    def tls(self) -> ssl.SSLObject:
        """Only for a connection with TLS."""
        if self._has_ended:  # The transport has then forgotten it.
            raise self._error or ConnectionResetError("the node has closed the connection")
        return cast(ssl.SSLObject, self._transport.get_extra_info("ssl_object"))

    def expire_at(self, deadline: Optional[float]) -> None:
        """Sets the time (time.monotonic()) after which sending and receiving fail."""
        self._deadline = deadline

    async def send(self, data: bytes) -> None:
        if self._has_ended:
            raise self._error or ConnectionResetError("the node has closed the connection")
        self._transport.write(data)
        while self._is_sending and not self._has_ended:
            await self._wait(math.inf)

    async def receive(self) -> bytes:
        """Returns the next bytes, or none if the other side has closed the connection."""
        return await self.receive_within(math.inf) or b""

    async def receive_within(self, seconds: float) -> Optional[bytes]:
        """Like receive(), but returns None after so many seconds of silence."""
        until = time.monotonic() + seconds
        while not self._received:
            if self._error is not None:
                raise self._error
            if self._has_ended:
                return b""
            if not await self._wait(until):
                return None
        data = b"".join(self._received)
        if self._received_bytes > _PIECE_BYTES and not self._has_ended:
            self._transport.resume_reading()
        self._received, self._received_bytes = [], 0
        return data

    def close(self) -> None:
        self._transport.close()

    def abandon(self) -> None:
        """After fork(): gives up the child's part of the connection. The parent notices nothing."""
        # Closing the transport, as the garbage collector may, would remove the socket from the
        # epoll object that both processes share. So another file takes the place of the socket.
        sock = self._transport.get_extra_info("socket")
        if sock is not None and sock.fileno() >= 0:
            with open(os.devnull, "rb") as nothing:
                os.dup2(nothing.fileno(), sock.fileno(), inheritable=False)

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)

    def data_received(self, data: bytes) -> None:
        self._received.append(data)
        self._received_bytes += len(data)
        if self._received_bytes > _PIECE_BYTES:  # The reader of a topic may be slow.
            self._transport.pause_reading()
        self._wake()

    def eof_received(self) -> None:
        self.connection_lost(None)

    def connection_lost(self, exc: Optional[Exception]) -> None:
        self._has_ended, self._error = True, exc
        self._wake()

    def pause_writing(self) -> None:
        self._is_sending = True

    def resume_writing(self) -> None:
        self._is_sending = False
        self._wake()

    async def _wait(self, until: float) -> bool:
        """Waits for any event. Returns False at once from `until` on, and fails at the deadline."""
        now = time.monotonic()
        if self._deadline is not None:
            if now >= self._deadline:
                self._transport.abort()
                raise socket.timeout("timed out")
            until = min(until, self._deadline)
        if now >= until:
            return False
        self._waiter = self._loop.create_future()
        timer = self._loop.call_later(until - now, self._wake) if until < math.inf else None
        try:
            await self._waiter
        finally:
            if timer is not None:
                timer.cancel()
        return True

    def _wake(self) -> None:
        if self._waiter is not None and not self._waiter.done():
            self._waiter.set_result(None)


class AsyncIo:
    """What AsyncClient does while it waits."""

    @cached_property
    def lock(self) -> asyncio.Lock:
        """Made when it is first used, because it then belongs to the running event loop."""
        return asyncio.Lock()

    @cached_property
    def token_lock(self) -> asyncio.Lock:
        return asyncio.Lock()

    @cached_property
    def turns(self) -> asyncio.Semaphore:
        """Limits the calls that are under way."""
        return asyncio.Semaphore(_ASYNC_CALLS_MAX)

    async def connect(
        self, host: str, port: int, tls: Optional[ssl.SSLContext], tls_name: str, deadline: float
    ) -> AsyncStream:
        limit = max(min(deadline - time.monotonic(), _CONNECT_SECONDS), 0.001)
        opening = asyncio.get_running_loop().create_connection(
            AsyncStream, host, port, ssl=tls, server_hostname=tls_name if tls else None
        )
        try:
            transport, stream = await asyncio.wait_for(opening, limit)
        except asyncio.TimeoutError:  # Not an OSError before Python 3.11.
            raise socket.timeout("timed out") from None
        _notice_dead_peer(transport.get_extra_info("socket"))
        return stream

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)


Io = Union[BlockingIo, AsyncIo]
Stream = Union[BlockingStream, AsyncStream]
