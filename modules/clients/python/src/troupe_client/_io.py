"""Connections, pauses and locks: the only code that Client and AsyncClient do not share.

All other code consists of coroutines. AsyncClient awaits them in an event loop. For Client, run()
runs them at once: they await only the functions of BlockingIo, which block instead of suspending.
"""

from __future__ import annotations

import asyncio
import os
import socket
import ssl
import threading
import time
from functools import cached_property
from typing import Any, Coroutine, Optional, TypeVar, Union

_PIECE_BYTES = 64 << 10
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

    def expire_at(self, deadline: Optional[float]) -> None:
        """Sets the time (time.monotonic()) after which sending and receiving fail."""
        self._deadline = deadline

    async def send(self, data: bytes) -> None:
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


class AsyncStream:
    """A connection for AsyncClient."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer
        self._timer: Optional[asyncio.TimerHandle] = None
        self._expired = False

    def expire_at(self, deadline: Optional[float]) -> None:
        """Sets the time (time.monotonic()) after which sending and receiving fail."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        if deadline is not None:
            left = max(deadline - time.monotonic(), 0)
            self._timer = asyncio.get_running_loop().call_later(left, self._expire)

    async def send(self, data: bytes) -> None:
        self._writer.write(data)
        await self._writer.drain()

    async def receive(self) -> bytes:
        """Returns the next bytes, or none if the other side has closed the connection."""
        data = await self._reader.read(_PIECE_BYTES)
        if self._expired:
            raise socket.timeout("timed out")
        return data

    async def receive_within(self, seconds: float) -> Optional[bytes]:
        """Like receive(), but returns None after so many seconds of silence."""
        receiving = asyncio.ensure_future(self.receive())
        try:
            await asyncio.wait([receiving], timeout=seconds)
        finally:
            receiving.cancel()
        if not receiving.done():
            await asyncio.wait([receiving])  # Only one task may read at a time.
        return None if receiving.cancelled() else receiving.result()

    def close(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._writer.close()

    def abandon(self) -> None:
        """After fork(): gives up the child's part of the connection. The parent notices nothing."""
        # Closing the writer, as the garbage collector may, would remove the socket from the epoll
        # object that both processes share. So another file takes the place of the socket.
        sock = self._writer.get_extra_info("socket")
        if sock is not None and sock.fileno() >= 0:
            with open(os.devnull, "rb") as nothing:
                os.dup2(nothing.fileno(), sock.fileno(), inheritable=False)

    def _expire(self) -> None:
        self._expired = True
        self._writer.transport.abort()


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
        opening = asyncio.open_connection(
            host, port, ssl=tls, server_hostname=tls_name if tls else None
        )
        try:
            reader, writer = await asyncio.wait_for(opening, limit)
        except asyncio.TimeoutError:  # Not an OSError before Python 3.11.
            raise socket.timeout("timed out") from None
        _notice_dead_peer(writer.get_extra_info("socket"))
        return AsyncStream(reader, writer)

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)


Io = Union[BlockingIo, AsyncIo]
Stream = Union[BlockingStream, AsyncStream]
