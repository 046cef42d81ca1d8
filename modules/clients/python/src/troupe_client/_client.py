"""Client, AsyncClient: call the actors of a cluster, and read and write its topics."""

from __future__ import annotations

import asyncio
import json
import os
import re
import time
from contextlib import suppress
from numbers import Real
from typing import Any, AsyncIterator, Callable, Coroutine, Dict, Iterator, Mapping, Optional, cast
from urllib.parse import quote, urlencode

from ._actor import Actor, Named, Page, bytes_of
from ._errors import BadRequest, CallFailed, DeclaredError, TroupeError, declared_error
from ._io import AsyncIo, BlockingIo, run
from ._nodes import Nodes, Request
from ._schema import Schema
from ._tokens import AsyncToken, Token, Tokens
from ._topics import Feed, Message
from ._types import Record

_TIMEOUT_DEFAULT = 30.0
_TIMEOUT_MAX = 300.0  # Nodes allow no more.
_TO_JSON = json.JSONEncoder(separators=(",", ":"), check_circular=False).encode
_IS_PLAIN = re.compile("[-.0-9A-Z_a-z~]*").fullmatch  # Says whether a URL can have a text as it is.


class _Client:
    """What Client and AsyncClient have in common."""

    def __init__(self, nodes: Nodes, timeout: Optional[float]) -> None:
        self._timeout = _TIMEOUT_DEFAULT if timeout is None else _checked(timeout)
        self._is_patient = timeout is None
        self._nodes = nodes
        self._schema: Optional[Schema] = None

    def actor(self, type: str, key: str) -> Any:
        """Returns an `Actor`. Sends nothing: an actor exists as soon as it is called."""
        return Actor(self._start, type, key)

    def find(
        self,
        type: str,
        index: str,
        by: Optional[Mapping[str, Any]] = None,
        *,
        descending: bool = False,
        from_: Any = None,
        until: Any = None,
        limit: int = 100,
        after: Optional[str] = None,
        timeout: Optional[float] = None,
    ) -> Any:
        """Returns a `Page` of the actors whose states have the values `by`.

        `from_` and `until` are values of the index's field `order`: the page begins with the one,
        and ends before the other. `after` is the `next` of the page before.
        """
        values = {"by": by or {}, "from": from_, "until": until}
        query = {"descending": descending, "limit": limit, "after": after}
        return self._run(self._find, type, index, _given(values), _given(query), timeout)

    def _start(self, *call: Any) -> Any:
        """Makes a call: see _call()."""
        return self._run(self._call, *call)

    def _run(self, work: Callable[..., Coroutine[Any, Any, Any]], *arguments: Any) -> Any:
        """Returns the result of the work, or something to await."""
        raise NotImplementedError

    async def _find(
        self,
        type: str,
        index: str,
        values: Dict[str, Any],
        query: Dict[str, Any],
        timeout: Optional[float],
    ) -> Page:
        deadline = time.monotonic() + (self._timeout if timeout is None else _checked(timeout))
        schema = await self._schema_with("indexes", type, index, deadline)
        if not schema.has("indexes", type, index):
            # A node says whether the name is wrong, or keeps the client waiting during an update.
            try:
                await self._nodes.ask(Request("GET", _path("indexes", type, index), deadline))
            except BadRequest as e:
                if e.status != 400:  # That only misses the values.
                    raise
            schema = await self._schema_with("indexes", type, index, deadline)
        name, known = schema.find("indexes", type, index)
        query.update(schema.to_json(known.params, values, f"{type}.{name}"))
        texts = {part: one if isinstance(one, str) else _TO_JSON(one) for part, one in query.items()}
        path = f"{_path('indexes', type, name)}?{urlencode(texts, quote_via=quote)}"
        page = schema.from_json(known.results, await self._nodes.ask(Request("GET", path, deadline)))
        return Page([one.actor for one in page.actors], page.next)

    async def _call(
        self,
        area: str,
        type: str,
        key: str,
        method: str,
        params: Dict[str, Any],
        timeout: Optional[float],
        idempotency_key: Optional[str],
    ) -> Record:
        if idempotency_key is not None and not re.fullmatch("[!-~][ -~]*", idempotency_key):
            raise ValueError(f"idempotency_key: expected printable ASCII, got {idempotency_key!r}")
        # Only the schema says whether `timeout` is the time limit, or a parameter of the method.
        begun = time.monotonic()
        limit = timeout if timeout is not None and _is_limit(timeout) else self._timeout
        schema = self._schema
        if schema is None or not schema.has(area, type, method):
            schema = await self._schema_with(area, type, method, begun + limit)
        name, known = schema.find(area, type, method)
        if timeout is not None and "timeout" in known.params.fields and "timeout_" not in params:
            params, timeout = {**params, "timeout": timeout}, None
        deadline = begun + (self._timeout if timeout is None else _checked(timeout))
        body = _TO_JSON(schema.to_json(known.params, params, f"{type}.{name}"))
        once = idempotency_key or os.urandom(16).hex()
        headers = {} if known.read_only else {"Idempotency-Key": once}
        path = f"{_path(area, type, key)}/{_quoted(name)}"
        patient = self._is_patient and timeout is None
        request = Request("POST", path, deadline, headers, body.encode(), patient)
        in_session = not known.read_only and idempotency_key is None
        try:
            answer = await (self._nodes.ask_in_session if in_session else self._nodes.ask)(request)
        except CallFailed as e:
            if "error" not in e._problem:
                raise
            raise await self._declared(e, schema, deadline) from None
        results: Record = schema.from_json(known.results, answer)
        return results

    async def _declared(self, failed: CallFailed, schema: Schema, deadline: float) -> DeclaredError:
        name = failed._problem["error"]
        if name not in schema.errors:  # The program of the node is newer than the schema.
            with suppress(TroupeError):
                schema = self._schema = await self._load_schema(deadline)
        error = declared_error(name)(failed.detail, failed.status)
        error.value = schema.from_json(schema.errors.get(name), failed._problem.get("value", {}))
        return error

    async def _schema_with(
        self, area: str, type: str, method: Optional[str], deadline: float
    ) -> Schema:
        """Returns the schema. Gets it from a node if it is not known or lacks the method."""
        schema = self._schema
        if schema is not None and schema.has(area, type, method):
            return schema
        if self._nodes.tokens.is_asking:
            return await self._load_schema(deadline)
        async with self._nodes.io.lock:
            if self._schema is schema:  # Else another call has got it in the meantime.
                self._schema = await self._load_schema(deadline)
            assert self._schema is not None
            return self._schema

    async def _load_schema(self, deadline: float) -> Schema:
        answer = await self._nodes.ask(Request("GET", "/openapi.json", deadline))
        return Schema(answer, self._start)

    async def _feed(self, type: str, key: str, after: str) -> Feed:
        deadline = time.monotonic() + self._timeout
        schema = await self._schema_with("topics", type, None, deadline)
        messages = schema.methods.get(("topics", type), {})

        def read(name: str, params: Any) -> Any:
            return schema.from_json(messages[name].params if name in messages else None, params)

        feed = Feed(self._nodes, _path("topics", type, key), after, self._timeout, read)
        await feed.open()
        return feed


class Client(_Client):
    """Calls the actors of a cluster. Thread-safe, and both processes may use it after fork().

        with Client("http://node1:7100", "http://node2:7100") as client:
            print(client.actor("Counter", "visits").add(by=5).value)

    Each call takes effect once: if a node dies or does not answer, the client sends the call to the
    next node, until the time limit.
    """

    def __init__(
        self,
        *nodes: str,
        timeout: Optional[float] = None,
        token: Token = None,
        certs: Optional[str] = None,
        fail_fast: bool = False,
    ) -> None:
        """`nodes` are the URLs of one or more nodes of one cluster.

        `timeout` is the time limit of a call in seconds, at most 300. By default, the answer must
        begin within 30 seconds, and may then take as long as the line needs.

        `token` says who calls. If it is a function, the client keeps what that returns, and asks
        again shortly before the token expires, or if a node refuses it. The function may sign in
        through this client: its own calls are anonymous.

        `certs` is a folder with the files ca.crt, tls.crt and tls.key, for nodes with certificates.
        With `fail_fast`, a call raises Overloaded instead of waiting for its turn at an overloaded
        node.
        """
        super().__init__(Nodes(nodes, BlockingIo(), Tokens(token), certs, fail_fast), timeout)

    def topic(self, type: str, name: str, *, after: str = "") -> Any:
        """Returns a `Topic`. `after` is the id of the last message that was read before."""
        return Topic(self, type, name, after)

    def close(self) -> None:
        """Closes all connections. Loops that read topics end."""
        self._nodes.close()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _run(self, work: Callable[..., Coroutine[Any, Any, Any]], *arguments: Any) -> Any:
        return run(work(*arguments))


class AsyncClient(_Client):
    """Calls the actors of a cluster from coroutines. For one event loop in each process.

        async with AsyncClient("http://node1:7100", "http://node2:7100") as client:
            print((await client.actor("Counter", "visits").add(by=5)).value)

    Otherwise as Client. If more than 100 calls are started at once, the others wait for their turn.
    The time limit of a call begins with its turn.
    """

    def __init__(
        self,
        *nodes: str,
        timeout: Optional[float] = None,
        token: AsyncToken = None,
        certs: Optional[str] = None,
        fail_fast: bool = False,
    ) -> None:
        """See Client. `token` may also be a coroutine function."""
        super().__init__(Nodes(nodes, AsyncIo(), Tokens(token), certs, fail_fast), timeout)

    def topic(self, type: str, name: str, *, after: str = "") -> Any:
        """Returns an `AsyncTopic`. `after` is the id of the last message that was read before."""
        return AsyncTopic(self, type, name, after)

    async def close(self) -> None:
        """Closes all connections. Loops that read topics end."""
        self._nodes.close()
        await asyncio.sleep(0)  # Lets the event loop close them.

    async def __aenter__(self) -> AsyncClient:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def _run(self, work: Callable[..., Coroutine[Any, Any, Any]], *arguments: Any) -> Any:
        if self._nodes.tokens.is_asking:
            return await work(*arguments)
        async with cast(AsyncIo, self._nodes.io).turns:
            return await work(*arguments)


class Topic(Named):
    """A topic of a `Client`. It has the methods of its type, which publish messages.

        client.topic("Guest", "lobby").said(who="ann", text="hi")
        for message in client.topic("Guest", "lobby"):
            print(message.name, message.params.text)

    A loop gets each `Message` once, and all messages after its start. It waits for new messages
    until it is left or the client is closed. It raises NoAnswer if no node answers any more.
    """

    _area = "topics"

    def __init__(self, client: Client, type: str, key: str, after: str) -> None:
        super().__init__(client._start, type, key)
        self._client = client
        self._after = after

    def __iter__(self) -> Iterator[Message]:
        messages = self._messages()
        next(messages)
        return messages  # type: ignore[return-value]

    def _messages(self) -> Iterator[Optional[Message]]:
        feed = run(self._client._feed(self.type, self.key, self._after))
        try:
            yield None  # Connected.
            while message := run(feed.next()):
                yield message
        finally:
            feed.close()


class AsyncTopic(Named):
    """A topic of an `AsyncClient`: as Topic, but with `await` and `async for`."""

    _area = "topics"

    def __init__(self, client: AsyncClient, type: str, key: str, after: str) -> None:
        super().__init__(client._start, type, key)
        self._client = client
        self._after = after

    async def __aiter__(self) -> AsyncIterator[Message]:
        feed = await self._client._feed(self.type, self.key, self._after)
        try:
            while message := await feed.next():
                yield message
        finally:
            feed.close()


def _path(area: str, type: str, key: str) -> str:
    return f"/{area}/{_quoted(type)}/{_quoted(key)}"


def _given(values: Dict[str, Any]) -> Dict[str, Any]:
    return {name: value for name, value in values.items() if value is not None}


def _quoted(text: str) -> str:
    return text if _IS_PLAIN(text) else quote(bytes_of(text), safe="")


def _is_limit(timeout: object) -> bool:
    return isinstance(timeout, Real) and 0 < float(timeout) <= _TIMEOUT_MAX


def _checked(timeout: float) -> float:
    if not _is_limit(timeout):
        raise ValueError(f"timeout: expected seconds from 0 to {_TIMEOUT_MAX:g}, got {timeout!r}")
    return timeout
