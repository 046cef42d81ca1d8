"""Errors: why a call was not made, has failed or was not answered."""

from __future__ import annotations

import json
from typing import Dict, Optional, Type


class TroupeError(Exception):
    """A call has failed. The subclasses say what to do about it.

    `detail` says what went wrong. `status` is the HTTP status of the answer, or None if there was
    no answer.
    """

    def __init__(self, detail: str, status: Optional[int] = None) -> None:
        super().__init__(detail)
        self.detail = detail
        self.status = status


class BadRequest(TroupeError):
    """The call does not fit the schema. `detail` says what would. The call had no effect."""


class NotAllowed(TroupeError):
    """The permissions of the cluster do not allow the call. Use a token that allows it."""


class CallFailed(TroupeError):
    """The method has failed with the error in `detail`."""


class NoAnswer(TroupeError):
    """No node answered within the time limit. The call may have taken effect."""


class Overloaded(NoAnswer):
    """A node has refused the call because of its load. An earlier attempt may have taken effect."""


_CLASSES: Dict[int, Type[TroupeError]] = {
    400: BadRequest,
    401: NotAllowed,
    403: NotAllowed,
    404: BadRequest,
    405: BadRequest,
    413: BadRequest,
    415: BadRequest,
    421: NoAnswer,  # The node is in another cluster.
    422: CallFailed,
    503: NoAnswer,
    504: NoAnswer,
}


def error_of(status: int, body: bytes) -> TroupeError:
    """Returns the error that an answer describes (RFC 9457)."""
    try:
        problem = json.loads(body)
        detail = str(problem["detail"])
        if status == 503 and problem.get("kind") == "overloaded":
            return Overloaded(detail, status)
    except (ValueError, KeyError, TypeError):  # The answer is not from a node, but from a proxy.
        detail = f"HTTP status {status}"
    return _CLASSES.get(status, TroupeError)(detail, status)
