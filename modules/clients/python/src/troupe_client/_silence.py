"""What a client does while a request is not answered (see "Silence" in the clients' README)."""

from __future__ import annotations

import time
from contextlib import contextmanager, nullcontext, suppress
from typing import Awaitable, Callable, ContextManager, Dict, Iterator, Optional, Tuple

from ._errors import is_passing
from ._http import Connection

_COPY_SECONDS = 1.0  # The least silence before a copy of a request is sent.
_COPY_GROWTH = 2  # Further copies follow after 2 s, 4 s and so on.
# A large request first gets the time that a slow line needs, and less once one has been fast.
_BYTES_PER_SECOND = (8_000.0, 100_000.0)
_SMALL_BYTES = 2_048  # What is smaller does not fill a line.
_CHECK_SECONDS = (0.2, 1.0)  # The first and the longest wait before the node is checked.
_TURN_SECONDS = 0.02  # Several connections are watched in turn.
# How long the error of a copy waits for the answer to the original, which may be on a slow line.
_GRACE_SECONDS = 2.0


class Patience:
    """How long each method may be silent. Slow methods and busy clusters so get few copies."""

    def __init__(self) -> None:
        self._seconds: Dict[str, float] = {}  # Of the methods that get more than the least.
        self._bytes_per_second = _BYTES_PER_SECOND[0]
        self._large: Dict[object, int] = {}  # The sizes of large requests that are not answered yet.

    @property
    def has_large_requests(self) -> bool:
        return bool(self._large)

    def waiting(self, path: str, body_bytes: int) -> ContextManager[float]:
        """Gives the seconds after which a copy is sent. Must last until the answer begins."""
        usual = self._seconds.get(_without_key(path), _COPY_SECONDS) if self._seconds else _COPY_SECONDS
        return nullcontext(usual) if body_bytes <= _SMALL_BYTES else self._sending(usual, body_bytes)

    @contextmanager
    def _sending(self, usual: float, body_bytes: int) -> Iterator[float]:
        request, started = object(), time.monotonic()
        self._large[request] = body_bytes
        try:
            yield usual + sum(self._large.copy().values()) / self._bytes_per_second
        finally:
            del self._large[request]
        least, most = _BYTES_PER_SECOND
        measured = body_bytes / max(time.monotonic() - started, 0.001)
        self._bytes_per_second = min(max(measured / 2, least), most)

    def learn(self, path: str, answer_seconds: float) -> None:
        if not self._seconds and 2 * answer_seconds <= _COPY_SECONDS:
            return
        method = _without_key(path)
        seconds = max(2 * answer_seconds, 0.9 * self._seconds.pop(method, 0))
        if seconds > _COPY_SECONDS:
            self._seconds[method] = seconds


def _without_key(path: str) -> str:
    parts = path.split("/")
    return "/".join(parts[:3] + parts[4:])


async def first_answer(
    original: Connection,
    patience: float,
    send_copy: Callable[[], Awaitable[Connection]],
    check: Optional[Callable[[], Awaitable[None]]],
) -> Tuple[Connection, float]:
    """Returns the connection that is answered first, and the seconds that its answer has taken.

    Calls `check` again and again, which may raise to end the wait. A copy that fails does not.
    """
    started = time.monotonic()
    copies: Dict[Connection, float] = {}  # With the time at which each was sent.
    wait, wait_max = _CHECK_SECONDS
    check_at = started + wait
    while not await original.answers_within(_TURN_SECONDS if copies else _CHECK_SECONDS[0]):
        for copy, sent in list(copies.items()):
            try:
                if not await copy.answers_within(_TURN_SECONDS):
                    continue
                counts = copy.status == 200 or not is_passing(copy.status)
            except OSError:
                counts = False
            del copies[copy]
            if counts:
                # Only the original gets a result that is too large for nodes to keep.
                grace = _TURN_SECONDS if copy.status == 200 else _GRACE_SECONDS
                if await original.answers_within(grace):
                    return original, time.monotonic() - started
                return copy, time.monotonic() - sent
        if check is not None and time.monotonic() >= check_at:
            try:
                await check()
            except OSError:
                # The answer may have begun meanwhile, and have filled the line.
                if await original.answers_within(_TURN_SECONDS):
                    break
                raise
            wait = min(2 * wait, wait_max)
            check_at = time.monotonic() + wait
        if time.monotonic() >= started + patience:
            patience *= _COPY_GROWTH
            with suppress(OSError):
                copies[await send_copy()] = time.monotonic()
    return original, time.monotonic() - started
