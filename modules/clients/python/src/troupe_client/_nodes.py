"""Nodes: sends requests to the nodes of a cluster, and retries them until one has answered."""

from __future__ import annotations

import logging
import os
import random
import re
import socket
import ssl
import threading
import time
import weakref
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Awaitable, Callable, Dict, List, Optional, Sequence, Set, Tuple, TypeVar
from urllib.parse import urlsplit

from ._errors import NoAnswer, NotAllowed, Overloaded, TroupeError, error_of, object_in
from ._http import Connection
from ._io import Io
from ._revocations import Revocations
from ._sessions import Sessions
from ._silence import Patience, first_answer
from ._tokens import Tokens, claims_of

_IDLE_SECONDS = 60.0  # Proxies close idle connections soon after this.
_PAUSE_SECONDS = (0.02, 1.0)  # The first and the longest pause before a request is retried.
_IDENTITY_SECONDS = 1.0  # How long a node may take at first to say in which cluster it is.
# How long a silent node may take to say that it is ready. It gets the longer time if another has
# just failed to, because the network or the client itself may be slow.
_READY_SECONDS = (0.3, 1.0)
# A line that this client's large requests or answers fill delays such questions, and loses some.
_FULL_LINE_SECONDS = 4.0
_FULL_LINE_TRIES = 3
_STALLED_SECONDS = 10.0  # How long an answer may stop in its middle.
_TOKEN_PAUSE_SECONDS = 3.0  # The longest pause before the token function is asked again.
_LATE_SECONDS = 0.3  # An answer may be so late, so that the node can say who was slow.
_SLOW_SECONDS = 2.0  # What counts as "just".
_GIVES_UP_SECONDS = 10.0  # After so long without its cluster, one node is enough to replace it.
_CERTIFICATE_NAME = "troupe-node"  # The DNS name in the certificates of all nodes.
_LOST = (ssl.SSLEOFError, ssl.SSLZeroReturnError)  # The connection was closed.
_IDENTITY = "/identity"
_MEMBERS = {_IDENTITY: ("cluster", "nodes"), "/openapi.json": ("paths", "components")}
_LOG = logging.getLogger("troupe_client")

T = TypeVar("T")


class Node:
    """The address of a node, and the connections to it that are not in use."""

    def __init__(self, url: str, certs: Optional[str]) -> None:
        expected = "https" if certs else "https?"
        if not re.fullmatch(expected + r"://[^/?#@\s]+(/[^?#\s]*)?", url):
            example = "https://HOST:7100, because of certs=" if certs else "http://HOST:7100"
            raise ValueError(f"expected the URL of a node, such as {example}, got {url!r}")
        self.url = url.rstrip("/")
        parts = urlsplit(self.url)
        self.host = parts.hostname or ""
        self.port = parts.port or (443 if parts.scheme == "https" else 80)
        self.authority = parts.netloc
        self.prefix = parts.path  # Under which a proxy serves the node.
        self.idle: List[Tuple[float, Connection]] = []  # With the time since when it is idle.


@dataclass
class Request:
    """A request, through all its attempts."""

    method: str
    path: str
    deadline: float  # By time.monotonic().
    headers: Dict[str, str] = field(default_factory=dict)
    body: bytes = b""
    patient: bool = False  # An answer that begins by the deadline may take longer.
    token: str = ""
    session: str = ""  # The header Troupe-Session, for a cluster that has sessions.
    may_have_run: bool = False  # An attempt has had no certain outcome.

    def __post_init__(self) -> None:
        self._wall_deadline = time.time() + self.deadline - time.monotonic()

    def is_over(self, grace: float = 0) -> bool:
        """Says by the wall clock whether the deadline has passed, by more than `grace` seconds.

        The other clock stops while the machine sleeps, but the cluster forgets a key meanwhile.
        """
        return time.time() >= self._wall_deadline + grace


class Nodes:
    """The nodes of a cluster. Thread-safe.

    Uses one node until it fails, then the next one. Starts with a random node, so that many clients
    spread over the nodes. Each request names the cluster, so that no node of another one takes it.
    """

    def __init__(
        self,
        urls: Sequence[str],
        io: Io,
        tokens: Tokens,
        certs: Optional[str],
        fail_fast: bool = False,
    ) -> None:
        if not urls:
            raise ValueError("expected the URL of at least one node")
        self.tokens = tokens
        self._io = io
        self._fail_fast = fail_fast
        self._nodes = [Node(url, certs) for url in urls]
        self._at = random.randrange(len(urls))
        self._tls: Optional[ssl.SSLContext] = None
        if any(node.url.startswith("https") for node in self._nodes):
            self._tls = _tls_context(certs)
        self._revocations = Revocations(Path(certs, "ca.crl")) if certs else None
        self._tls_name = _CERTIFICATE_NAME if certs else ""
        self._open: Dict[int, Connection] = {}
        self._closed = False
        self._lock = threading.Lock()  # Never held while waiting.
        self._cluster = ""  # The id of the cluster, once it is known.
        self._is_public = False  # The URLs lead to public ports.
        self._sessions = Sessions()
        # By the id of a cluster. It never changes, because a call that is sent both with and
        # without its session would run twice.
        self._has_sessions: Dict[str, bool] = {}
        self._downloads: Set[Connection] = set()  # Their answers have begun to arrive.
        self._members: Set[Node] = set()  # The nodes that are known to have been in the cluster.
        self._left: Set[str] = set()  # The clusters that the client has taken to have ended.
        self._doubted: Optional[float] = None  # When a node said that it is in another cluster.
        self._slow_until = 0.0
        self._patience = Patience()
        self._pid = os.getpid()
        _ALL.add(self)

    @property
    def io(self) -> Io:
        self._notice_fork()
        return self._io

    @property
    def closed(self) -> bool:
        return self._closed

    async def ask(self, request: Request) -> Dict[str, Any]:
        """Sends a request until a node answers it, and returns the answer.

        It may take effect more than once, unless it only reads or has an idempotency key. Raises
        the error in the answer, or NoAnswer after the deadline.
        """
        sent = 0

        async def attempt(node: Node) -> Dict[str, Any]:
            nonlocal sent
            sent += 1
            try:
                return await self._ask(node, request, request.deadline + _LATE_SECONDS)
            except (NoAnswer, OSError):
                request.may_have_run |= request.method == "POST"
                raise
            except TroupeError as e:
                if sent == 1 or e._problem:
                    raise
                # A proxy that refuses now does not know what became of the earlier attempts.
                raise NoAnswer(e.detail, e.status) from None

        return await self._with_token(request, attempt, self._fail_fast)

    async def ask_in_session(self, request: Request) -> Dict[str, Any]:
        """Like ask(), for a call with an idempotency key that nobody uses once this has ended."""
        self._notice_fork()
        call, request.session = self._sessions.begin()
        try:
            return await self.ask(request)
        except TroupeError as e:
            if e.status != 409 or not e._problem:
                raise
            # A copy of this process, as from the snapshot of a machine, uses the session, too.
            self._sessions.leave(call)
            raise NoAnswer(e.detail, e.status) from None
        finally:
            self._sessions.end(call)

    async def stream(self, request: Request) -> Connection:
        """Reads a path until a node answers. Returns the connection, which then has the answer.

        The caller drops the connection. Raises what ask() raises.
        """

        async def attempt(node: Node) -> Connection:
            connection = await self._send(node, request, request.deadline)
            status = connection.status
            if status != 200 or not connection.content_type.startswith(b"text/event-stream"):
                raise error_of(node.url, status, await self._body(node, connection, request))
            connection.stream.expire_at(None)
            return connection

        return await self._with_token(request, attempt, fail_fast=False)

    def owns(self, connection: Connection) -> bool:
        """Returns False if the connection was dropped, or belongs to the parent process."""
        self._notice_fork()
        return id(connection) in self._open

    def drop(self, connection: Connection) -> None:
        """Closes a connection."""
        self._notice_fork()
        with self._lock:
            owned = self._open.pop(id(connection), None)
        if owned:
            connection.stream.close()

    def close(self) -> None:
        """Closes all connections. Requests that are under way fail."""
        self._notice_fork()
        with self._lock:
            self._closed = True
            connections = list(self._open.values())
        for connection in connections:
            self.drop(connection)

    def _notice_fork(self) -> None:
        """For servers that fork in C, and so do not run the hooks of os.register_at_fork()."""
        if self._pid != os.getpid():
            self._leave_parent()

    def _leave_parent(self) -> None:
        """After fork(): the parent keeps the connections, and its threads may hold the locks."""
        inherited, self._open = self._open, {}
        for node in self._nodes:
            node.idle = []
        for connection in inherited.values():
            connection.stream.abandon()
        self._downloads = set()
        self._sessions = Sessions()
        self._lock = threading.Lock()
        self._io = type(self._io)()
        self._pid = os.getpid()

    async def _find_cluster(self, patience: float, deadline: float, token: str) -> None:
        """Asks the nodes in which cluster they are (docs/protocol.md P1.11)."""
        answers: Dict[Node, Any] = {}
        errors = []
        at = self._at
        for node in self._nodes[at:] + self._nodes[:at]:
            if not self._cluster and any(node.authority in a["nodes"] for a in answers.values()):
                continue
            now = time.monotonic()
            limit = now + min(patience, (deadline - now) / 2)  # Leaves time for the call.
            try:
                request = Request("GET", _IDENTITY, limit, token=token)
                answers[node] = await self._ask(node, request, limit)
            except (TroupeError, OSError) as e:
                errors.append(e)
                continue
            if answers[node]["cluster"] == self._cluster:
                self._at, self._doubted = self._nodes.index(node), None
                return
        if not answers:
            raise next((e for e in errors if isinstance(e, (NoAnswer, OSError))), errors[0])
        where = ", ".join(f"{node.url} is in cluster {a['cluster']}" for node, a in answers.items())
        if self._cluster:
            changed = len(self._members & answers.keys())
            long = time.monotonic() - (self._doubted or time.monotonic()) > _GIVES_UP_SECONDS
            if 2 * changed <= (0 if long else len(self._members)):
                raise NoAnswer(f"no node of cluster {self._cluster} answers, and {where}")
        # A node that has lost its cluster and is alone does not count.
        chosen = {
            a["cluster"]: (node, a["nodes"])
            for node, a in answers.items()
            if all(
                b["cluster"] == a["cluster"] or other.authority in a["nodes"]
                for other, b in answers.items()
            )
        }
        # One name may lead to two clusters. That shows when one that seemed to have ended answers.
        if self._left & chosen.keys():
            where += f", but the client has found cluster {self._cluster} there since"
        if len(chosen) != 1 or self._left & chosen.keys():
            raise TroupeError(
                f"this client was given nodes of two clusters: {where}. Give it nodes of only one"
            )
        cluster, (node, addresses) = chosen.popitem()
        if self._cluster not in ("", cluster):
            _LOG.warning("cluster %s has ended; the client goes on with %s", self._cluster, cluster)
            self._left.add(self._cluster)
        self._is_public = answers[node].get("public") is True
        self._has_sessions.setdefault(cluster, answers[node].get("sessions") is True)
        self._members = {n for n in self._nodes if n in answers or n.authority in addresses}
        self._at, self._doubted, self._cluster = self._nodes.index(node), None, cluster

    async def _ask(self, node: Node, request: Request, deadline: float) -> Dict[str, Any]:
        connection = await self._send(node, request, deadline)
        status = connection.status
        answer = await self._body(node, connection, request)
        if status != 200 or (found := object_in(answer, *_MEMBERS.get(request.path, ()))) is None:
            raise error_of(node.url, status, answer)
        return found

    async def _body(self, node: Node, connection: Connection, request: Request) -> bytes:
        """Reads the rest of an answer, and frees its connection."""
        answer = connection.whole_body()
        if answer is None:
            self._downloads.add(connection)
            try:
                answer = await connection.body(_STALLED_SECONDS if request.patient else None)
            except BaseException:
                self.drop(connection)
                raise
            finally:
                self._downloads.discard(connection)
        self._put_back(node, connection)
        return answer

    async def _with_token(
        self, request: Request, attempt: Callable[[Node], Awaitable[T]], fail_fast: bool
    ) -> T:
        """Retries a request, with a new token if a node refuses the old one."""
        request.token = await self.tokens.get(self.io)
        pause = 0.0
        while True:
            try:
                return await self._retry(request, attempt, fail_fast)
            except NotAllowed as e:
                if e.status != 401 or not e._problem:
                    raise
                refusal = e
            try:
                old = request.token
                self.tokens.on_refused(old)
                # A login library may return an expired token from its cache for a while.
                may_pass = pause == 0 or refusal.reason == "expired-token"
                in_time = time.monotonic() + pause < request.deadline
                if not (self.tokens.can_renew and may_pass and in_time):
                    raise refusal
                await self.io.sleep(pause)
                pause = min(2 * pause + 0.1, _TOKEN_PAUSE_SECONDS)
                request.token = await self.tokens.get(self.io)
                # At a public port, an idempotency key belongs to the user. Elsewhere it may belong
                # to the token, and the call would run again.
                same_user = claims_of(old).get("sub") == claims_of(request.token).get("sub")
                if request.is_over() or (request.may_have_run and not (self._is_public and same_user)):
                    raise refusal
            except Exception as e:
                if request.may_have_run:
                    raise NoAnswer(f"the call may have run; then: {e}") from e
                raise

    async def _retry(
        self, request: Request, attempt: Callable[[Node], Awaitable[T]], fail_fast: bool
    ) -> T:
        deadline = request.deadline
        pause, pause_max = _PAUSE_SECONDS
        tried = 0
        while True:
            if self._closed:
                raise TroupeError("the client is closed")
            node = self._nodes[self._at]
            tried += 1
            error: TroupeError
            try:
                if not self._cluster or self._doubted is not None:
                    await self._find_cluster(tried * _IDENTITY_SECONDS, deadline, request.token)
                    node = self._nodes[self._at]
                    if request.is_over():
                        raise TimeoutError("timed out")
                result = await attempt(node)
                self._members.add(node)
                return result
            except NoAnswer as e:
                if fail_fast and isinstance(e, Overloaded):
                    raise
                error = e
                if e.status == 421 and self._doubted is None:
                    self._doubted = time.monotonic()
            except OSError as e:
                error = NoAnswer(f"{node.url}: {e.strerror or e or type(e).__name__}")
                for _, connection in self._take_all(node):
                    self.drop(connection)
                if isinstance(e, ssl.SSLError) and not isinstance(e, _LOST):
                    error = TroupeError(error.detail)
                    if tried >= len(self._nodes):  # Certificates do not get better by waiting.
                        raise error from e
            with self._lock:
                if self._nodes[self._at] is node:
                    self._at = (self._at + 1) % len(self._nodes)
            seconds = pause * random.uniform(0.5, 1)
            if time.monotonic() + seconds >= deadline:
                raise error
            await self.io.sleep(seconds)
            if request.is_over():
                raise error
            pause = min(2 * pause, pause_max)

    async def _send(self, node: Node, request: Request, deadline: float) -> Connection:
        """Sends a request. Returns a connection on which the head of the answer has arrived."""
        used: List[Connection] = []

        async def send(idle: Optional[Connection] = None) -> Connection:
            request.may_have_run |= bool(used) and request.method == "POST"
            used.append(idle or await self._connect(node, deadline))
            if request.is_over(deadline - request.deadline):
                raise TimeoutError("timed out")
            await used[-1].send(self._text(node, request, deadline), deadline)
            return used[-1]

        check = self._checker(node, deadline) if len(self._nodes) > 1 else None
        try:
            with self._patience.waiting(request.path, len(request.body)) as patience:
                original = await send(self._take(node))
                answered, seconds = await first_answer(original, patience, send, check)
            self._patience.learn(request.path, seconds)
            used.remove(answered)
            if answered is not original:  # The idle connections may be forgotten, too.
                used.extend(connection for _, connection in self._take_all(node))
            return answered
        finally:
            for connection in used:
                self.drop(connection)

    def _text(self, node: Node, request: Request, deadline: float) -> bytes:
        cluster, body = self._cluster, request.body
        head = f"{request.method} {node.prefix}{request.path} HTTP/1.1\r\nHost: {node.authority}\r\n"
        if request.path != _IDENTITY:
            head += f"Troupe-Cluster: {cluster}\r\n"
        if request.session and self._has_sessions[cluster]:
            head += f"Troupe-Session: {request.session}\r\n"
        if request.token:
            head += f"Authorization: Bearer {request.token}\r\n"
        if request.method != "GET":
            left = max(deadline - _LATE_SECONDS - time.monotonic(), 0.001)
            head += (
                f"Content-Type: application/json\r\nContent-Length: {len(body)}\r\n"
                f"Request-Timeout: {left:.3f}\r\n"
            )
            if self._fail_fast:
                head += "Troupe-Fail-Fast: true\r\n"
        for name, value in request.headers.items():
            head += f"{name}: {value}\r\n"
        return f"{head}\r\n".encode() + body

    def _checker(self, node: Node, deadline: float) -> Callable[[], Awaitable[None]]:
        """Returns a function that raises OSError unless a node just waits for a slow method."""
        is_line_full = False
        silences = 0

        async def answers(whom: Node, seconds: float) -> bool:
            try:
                await self._ask_if_ready(whom, min(time.monotonic() + seconds, deadline))
            except socket.timeout:
                return False
            except OSError:
                if whom is node:
                    raise
            return True

        async def check() -> None:
            nonlocal is_line_full, silences
            seconds = _READY_SECONDS[time.monotonic() < self._slow_until]
            if is_line_full:
                silences = 0 if await answers(node, _FULL_LINE_SECONDS) else silences + 1
                if silences < _FULL_LINE_TRIES:
                    return
            elif await answers(node, seconds):
                return
            elif self._downloads or self._patience.has_large_requests:
                # If another node is as silent, the line is to blame, and starting again is useless.
                other = self._nodes[self._nodes.index(node) - 1]
                is_line_full = not await answers(other, _READY_SECONDS[0])
                if is_line_full or await answers(node, seconds):
                    return
            self._slow_until = time.monotonic() + _SLOW_SECONDS
            raise socket.timeout("the node does not answer")

        return check

    async def _ask_if_ready(self, node: Node, limit: float) -> None:
        connection = await self._connect(node, limit)  # Older ones may lead to a blocked worker.
        try:
            question = f"GET {node.prefix}/ready HTTP/1.1\r\nHost: {node.authority}\r\n\r\n"
            await connection.send(question.encode(), limit)
            await connection.head()
            if connection.status == 503:
                raise ConnectionError("no answer, and the node is not ready")
        finally:
            self.drop(connection)

    async def _connect(self, node: Node, deadline: float) -> Connection:
        tls = self._tls if node.url.startswith("https") else None
        name = self._tls_name or node.host
        stream = await self.io.connect(node.host, node.port, tls, name, deadline)
        if self._revocations is not None:
            try:
                self._revocations.check(stream.tls())
            except BaseException:
                stream.close()
                raise
        connection = Connection(stream)
        with self._lock:
            self._open[id(connection)] = connection
            closed = self._closed
        if closed:
            self.drop(connection)
        return connection

    def _take(self, node: Node) -> Optional[Connection]:
        """Returns a connection that can be used again, or None."""
        while True:
            with self._lock:
                if not node.idle:
                    return None
                since, connection = node.idle.pop()
            if time.monotonic() - since < _IDLE_SECONDS:
                return connection
            self.drop(connection)

    def _take_all(self, node: Node) -> List[Tuple[float, Connection]]:
        with self._lock:
            idle, node.idle = node.idle, []
        return idle

    def _put_back(self, node: Node, connection: Connection) -> None:
        connection.stream.expire_at(None)
        if connection.reusable and not self._closed:
            with self._lock:
                node.idle.append((time.monotonic(), connection))
        else:
            self.drop(connection)


_ALL: weakref.WeakSet[Nodes] = weakref.WeakSet()


def _after_fork() -> None:
    for nodes in list(_ALL):
        nodes._leave_parent()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)


def _tls_context(certs: Optional[str]) -> ssl.SSLContext:
    if certs is None:
        return ssl.create_default_context()
    authority, certificate, key = (Path(certs, name) for name in ("ca.crt", "tls.crt", "tls.key"))
    for path in (authority, certificate, key):
        if not path.is_file():
            raise ValueError(f"certs: there is no file {path}")
    context = ssl.create_default_context(cafile=str(authority))
    context.load_cert_chain(certificate, key)
    return context
