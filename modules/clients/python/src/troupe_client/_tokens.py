"""Tokens: the token of a client, which is a text or comes from a function."""

from __future__ import annotations

import base64
import inspect
import math
import re
import time
from contextvars import ContextVar
from typing import Any, Awaitable, Callable, Dict, Optional, Tuple, Union

from ._errors import object_in
from ._io import AsyncIo, Io

Token = Union[str, None, Callable[[], Optional[str]]]
AsyncToken = Union[Token, Callable[[], Awaitable[Optional[str]]]]

# Those whose function is running in this thread or task.
_ASKING: ContextVar[Tuple[Tokens, ...]] = ContextVar("troupe_asking", default=())


class Tokens:
    """Keeps what the function returns, until it is old or a node has refused it. Thread-safe."""

    def __init__(self, source: AsyncToken) -> None:
        self._function = source if callable(source) else None
        self._token = "" if callable(source) else _checked(source)
        self._old_at = math.inf  # By time.time().

    @property
    def can_renew(self) -> bool:
        return self._function is not None and not self.is_asking

    @property
    def is_asking(self) -> bool:
        """Says whether the caller is the function itself, which may sign in through its client.

        Its calls are anonymous, and must not wait for other calls, because these wait for it.
        """
        return self in _ASKING.get()

    async def get(self, io: Io) -> str:
        """Returns the token, or "" for an anonymous user."""
        if self.is_asking:
            return ""
        if self._function is None:
            return self._token
        async with io.token_lock:
            if not self._token or time.time() >= self._old_at:
                self._token = await self._ask(self._function, io)
                # If this machine's clock is wrong, a refusal says when the token has expired.
                end = claims_of(self._token).get("exp")
                left = end - time.time() if isinstance(end, (int, float)) else 0
                self._old_at = time.time() + 0.8 * left if left > 0 else math.inf
            return self._token

    def on_refused(self, token: str) -> None:
        """Many calls may be refused for the same token, and one new token is enough for all."""
        if self.can_renew and token == self._token:
            self._old_at = 0

    async def _ask(self, function: Callable[[], Any], io: Io) -> str:
        before = _ASKING.set((*_ASKING.get(), self))
        try:
            token = function()
            if isinstance(io, AsyncIo) and inspect.isawaitable(token):
                token = await token
            return _checked(token)
        finally:
            _ASKING.reset(before)


def claims_of(token: str) -> Dict[str, Any]:
    """Returns the claims of a JWT without checking them, or none for another kind of token."""
    try:
        return object_in(base64.urlsafe_b64decode(token.split(".")[1] + "==")) or {}
    except (IndexError, ValueError):
        return {}


def _checked(token: object) -> str:
    if token is None:
        return ""
    if not isinstance(token, str) or not re.fullmatch("[!-~]*", token):
        raise ValueError("token: expected a string of printable ASCII characters without spaces")
    return token
