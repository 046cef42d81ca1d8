"""Calls the actors of a troupe cluster, from threads (Client) or coroutines (AsyncClient)."""

from ._actor import Actor, Page
from ._client import AsyncClient, AsyncTopic, Client, Topic
from ._errors import (
    BadRequest,
    CallFailed,
    DeclaredError,
    NoAnswer,
    NotAllowed,
    Overloaded,
    TroupeError,
    declared_error,
)
from ._topics import Message
from ._types import Record

__all__ = [
    "Actor",
    "AsyncClient",
    "AsyncTopic",
    "BadRequest",
    "CallFailed",
    "Client",
    "DeclaredError",
    "Message",
    "NoAnswer",
    "NotAllowed",
    "Overloaded",
    "Page",
    "Record",
    "Topic",
    "TroupeError",
    "declared_error",
]
