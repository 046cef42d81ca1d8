"""Errors: why a call was not made, has failed or was not answered."""

from __future__ import annotations

import json
from typing import Any, Dict, Optional, Tuple, Type


class TroupeError(Exception):
    """A call has failed. The subclasses say what to do about it.

    `detail` says what went wrong. `status` is the HTTP status of the answer, or None if there was
    no answer.
    """

    def __init__(self, detail: str, status: Optional[int] = None) -> None:
        super().__init__(detail)
        self.detail = detail
        self.status = status
        self._problem: Dict[str, Any] = {}  # The answer, if it is from a node.

    @property
    def reason(self) -> Optional[str]:
        """Why a public port has refused, such as "bad-token" or "expired-token"."""
        return self._problem.get("reason")

    @property
    def code(self) -> Optional[str]:
        """Names an error of troupe, such as "workflow-ended" or "workflow-cancelled"."""
        return self._problem.get("code")


class BadRequest(TroupeError):
    """The call does not fit the schema, or a proxy has refused it. The call had no effect."""


class NotAllowed(TroupeError):
    """The permissions of the cluster do not allow the call. Use a token that allows it."""


class CallFailed(TroupeError):
    """The method has failed with the error in `detail`."""


class DeclaredError(CallFailed):
    """The method has failed with an error that its schema declares.

    `error` is the name of the error's struct, and `value` is a Record with its fields.
    """

    error: str
    value: Any

    def __reduce__(self) -> Tuple[Any, ...]:  # pickle cannot import the subclasses.
        return _unpickled, (self.error, self.detail), vars(self)


_DECLARED: Dict[str, Type[DeclaredError]] = {}


def declared_error(name: str) -> Type[DeclaredError]:
    """Returns the class of a declared error: `except declared_error("Overdrawn") as e`."""
    if name not in _DECLARED:
        _DECLARED.setdefault(name, type(name, (DeclaredError,), {"error": name}))
    return _DECLARED[name]


def _unpickled(name: str, detail: str) -> DeclaredError:
    return declared_error(name)(detail)


class NoAnswer(TroupeError):
    """No node answered within the time limit. The call may have taken effect."""


class Overloaded(NoAnswer):
    """A node has refused the call because of its load. An earlier attempt may have taken effect."""


def is_passing(status: int) -> bool:
    """Says whether a request that has failed with this status may succeed if it is retried."""
    return status < 300 or status in (408, 421, 425, 429, 499) or (status >= 500 and status != 501)


def object_in(body: bytes, *members: str) -> Optional[Dict[str, Any]]:
    """Returns the JSON object in an answer, or None if it has none with these members."""
    try:
        value = json.loads(body)
    except ValueError:
        return None
    return value if isinstance(value, dict) and all(map(value.__contains__, members)) else None


def error_of(url: str, status: int, body: bytes) -> TroupeError:
    """Returns the error for an answer without results. It is from a node (RFC 9457) or a proxy."""
    problem = object_in(body, "title", "status", "detail") or {}
    words = " ".join(body[:200].decode(errors="replace").split())
    detail = str(problem.get("detail", f"{url}: unexpected answer with status {status}: {words}"))
    kind: Type[TroupeError] = TroupeError
    if status == 429 or (status == 503 and problem.get("kind") == "overloaded"):
        kind = Overloaded
    elif is_passing(status):
        kind = NoAnswer
    elif status in (401, 403, 407):
        kind = NotAllowed
    elif status == 422 and problem:
        kind = CallFailed
    elif status < 500:
        kind = BadRequest
    error = kind(detail, status)
    error._problem = problem
    return error
