"""The cases that all clients must pass, each through a proxy in front of one real node.

A driver makes the calls in the client's language. Values that JSON lacks have tags such as "$big".
"""

import base64
import hmac
import json
import select
import shutil
import subprocess
import sys
import tempfile
import threading
import time
import unittest
import uuid
from contextlib import ExitStack, closing
from http.client import HTTPConnection
from itertools import repeat
from pathlib import Path

from cluster import Cluster, program
from proxy import Fault, Proxy, problem
from troupe_client import Client

HERE = Path(__file__).parent
BIG = str(2**64 - 1)
# What a proxy may answer although the node has done its work.
PASSING = [Fault(status) for status in (200, 408, 429, 500, 502, 503, 504, 522)] + [
    Fault(204, ""),
    Fault(200, "null"),
    Fault(502, "null"),
    Fault(504, {"detail": "upstream"}),
]
SECRET = "the secret of these tests, long enough"
nodes = {}


def setUpModule():
    for name in ("bank", "chat-node"):
        cluster = Cluster(f"troupe-{name}")
        unittest.addModuleCleanup(cluster.stop)
        nodes[name] = cluster.urls[0]
    stack = ExitStack()
    unittest.addModuleCleanup(stack.close)
    nodes["public"] = start_plaza(stack, 1).public_urls[0]
    with Client(nodes["bank"]) as bank, Client(nodes["chat-node"]) as chat:
        bank.actor("Account", "first").deposit()  # Waits until the cluster is founded.
        chat.topic("Guest", "first").said()


def start_plaza(stack, count):
    """Returns a Cluster with public ports, once it is founded."""
    folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
    (folder / "secret").write_text(SECRET)
    (folder / "rules").write_text('allow = ["Stall/{user}", "read Crier/*", "publish Crier/*"]')
    settings = (f"--public-rules={folder}/rules", f"--public-jwt-secret-file={folder}/secret")
    cluster = stack.enter_context(Cluster("troupe-plaza", count, public=settings))
    for url in cluster.public_urls:
        with Client(url, token=jwt("first")) as client:
            client.actor("Stall", "first").add()
    return cluster


def jwt(user, seconds=600, secret=SECRET):
    def encoded(data):
        return base64.urlsafe_b64encode(data).decode().rstrip("=")

    parts = {"alg": "HS256"}, {"sub": user, "exp": int(time.time()) + seconds}
    text = ".".join(encoded(json.dumps(part).encode()) for part in parts)
    return f"{text}.{encoded(hmac.digest(secret.encode(), text.encode(), 'sha256'))}"


def error(kind, status, **more):
    return {"kind": kind, "status": status, **more}


class Cases:
    # ---- Values

    def test_every_kind_of_value_comes_back(self):
        values = {
            "bytes": -128,
            "int": {"$big": BIG},
            "from": {"$big": str(-(2**63))},
            "real": {"$float": "-Infinity"},
            "self": True,
            "timeout": "ü" + BIG,
            "data": {"$data": [0, 255]},
            "colour": "blue",
            "items": [[{"$big": BIG}], []],
            "friend": {"$actor": ["Kinds", "a/é \\x41"]},
            "anyone": None,
            "message": {"size": 1, "next": {"size": 2**53, "next": None}},
            "choice": {"nothing": None},
        }
        self.assertEqual(self.call("Kinds.echo", values), values)

    def test_a_returned_ref_has_its_key(self):
        self.faults("echo", [Fault(200, {"friend": r"Kinds/é\x5cx41"})])
        self.assertEqual(self.call("Kinds.echo"), {"friend": {"$actor": ["Kinds", r"é\x41"]}})

    def test_calls_with_one_idempotency_key_count_once(self):
        for _ in range(2):
            self.assertEqual(self.deposit(idempotency_key=self.key), {"balance": 1})

    # ---- Sessions

    def sessions(self, name):
        """Returns the session, the number and the oldest open call of each request."""
        parts = (headers["Troupe-Session"].split() for headers in self.sent(name))
        return [(session, int(number), int(oldest)) for session, number, oldest in parts]

    def test_a_retry_keeps_its_number_and_the_next_call_frees_its_answer(self):
        self.faults("deposit", [Fault(502)])
        self.assertEqual([self.deposit(), self.deposit()], [{"balance": 1}, {"balance": 2}])
        name = self.sessions("deposit")[0][0]
        self.assertEqual(set(self.sessions("deposit")), {(name, 1, 1), (name, 2, 2)})

    def test_a_call_that_was_given_up_holds_nothing_back(self):
        self.deposit()
        self.faults("deposit", repeat(Fault(502)))
        self.assertEqual(self.deposit(timeout=0.2)["kind"], "disconnected")
        self.faults("deposit", [])
        self.deposit()
        self.assertEqual(max(self.sessions("deposit"))[1:], (3, 3))

    def test_a_key_of_the_program_has_no_session(self):
        self.deposit(idempotency_key=self.key)
        self.assertNotIn("Troupe-Session", self.sent("deposit")[0])

    def test_a_cluster_without_sessions_gets_only_keys(self):
        self.proxy.identity = {"sessions": None}
        self.faults("deposit", [Fault(502)])
        self.assertEqual(self.deposit(), {"balance": 1})
        self.assertFalse(any("Troupe-Session" in headers for headers in self.sent("deposit")))

    def test_a_session_that_another_process_uses_too_is_left(self):
        self.deposit()
        self.faults("deposit", [problem(409)])
        self.assertEqual(self.deposit(), error("disconnected", 409))
        self.deposit()
        self.assertEqual(len({session for session, _, _ in self.sessions("deposit")}), 2)

    # ---- Errors

    def test_the_error_of_a_method_is_final(self):
        params = {"to": {"$actor": ["Account", "bob"]}, "amount": 1}
        self.assertEqual(self.call("Account.transfer", params)["kind"], "failed")

    def test_a_declared_error_has_its_class_and_its_value(self):
        for name, sent, value in [
            ("TooLow", {"missing": BIG}, {"missing": {"$big": BIG}}),
            ("Closed", {}, {}),
            ("NotInTheSchema", {"days": 2}, {"days": 2}),
        ]:
            self.faults("echo", [problem(422, kind="failed", error=name, value=sent)])
            self.assertEqual(self.call("Kinds.echo"), error("failed", 422, error=name, value=value))

    def test_an_error_of_troupe_has_its_code(self):
        self.faults("echo", [problem(422, code="workflow-ended")])
        self.assertEqual(self.call("Kinds.echo"), error("failed", 422, code="workflow-ended"))

    def test_a_node_sends_a_declared_error(self):
        self.assertEqual(
            self.call("Account.transfer", {"amount": 5}),
            error("failed", 422, error="Overdrawn", value={"missing": 5}),
        )

    def test_a_refusal_is_final(self):
        refusals = [(Fault(status), "refused") for status in (302, 401, 403, 404, 413, 422)]
        for fault, kind in refusals + [(problem(422), "failed"), (problem(501), "unimplemented")]:
            self.faults("echo", [fault])
            self.assertEqual(self.call("Kinds.echo"), error(kind, fault.status))

    def test_a_call_waits_for_an_overloaded_node_unless_it_is_to_fail_fast(self):
        for busy in (problem(503, kind="overloaded"), Fault(429)):
            for fail_fast, outcome in ((False, {}), (True, error("overloaded", busy.status))):
                self.connect(fail_fast=fail_fast)
                self.faults("echo", [busy])
                self.assertEqual(self.call("Kinds.echo"), outcome)
                self.assertIn("Request-Timeout", self.sent("echo")[-1])
                self.assertEqual("Troupe-Fail-Fast" in self.sent("echo")[-1], fail_fast)

    # ---- Proxies and forwarded ports

    def test_a_call_counts_once_whatever_becomes_of_its_answer(self):
        for count, fault in enumerate(PASSING + [Fault(cut=True)], 1):
            self.faults("deposit", [fault])
            self.assertEqual(self.deposit(), {"balance": count}, fault)

    def test_a_client_starts_although_the_proxy_fails(self):
        for fault in (Fault(502), Fault(200), Fault(200, {"message": "Log in"})):
            self.connect()
            self.faults("identity", [fault])
            self.faults("openapi.json", [fault])
            self.assertEqual(self.deposit(), {"balance": 1}, fault)

    def test_a_proxy_cannot_refuse_a_call_that_may_have_taken_effect(self):
        self.faults("deposit", [Fault(502), Fault(404)])
        self.assertEqual(self.deposit(), {"balance": 1})

    def test_the_outcome_is_unknown_if_the_proxy_keeps_failing(self):
        self.deposit()
        self.faults("deposit", repeat(Fault(502)))
        self.assertEqual(self.deposit(timeout=0.2)["kind"], "disconnected")

    def test_a_url_may_have_a_path(self):
        self.connect(prefix="/api/v1")
        self.assertEqual(self.deposit(), {"balance": 1})

    def test_one_url_that_works_is_enough(self):
        broken = self.stack.enter_context(Proxy(nodes["bank"], "/elsewhere"))
        urls = [broken.url.removesuffix(broken.prefix), "http://127.0.0.1:1", self.proxy.url]
        self.ask("connect", urls=urls)
        self.assertEqual(self.deposit(), {"balance": 1})

    def test_a_certificate_need_not_have_the_name_in_the_url(self):
        ours, others = (self.stack.enter_context(tempfile.TemporaryDirectory()) for _ in range(2))
        for folder in (ours, others):
            subprocess.run([program("troupe"), "certs", folder], check=True, capture_output=True)
        with Cluster("troupe-bank", certs=ours) as cluster:
            urls = [cluster.urls[0].replace("127.0.0.1", "0.0.0.0")]  # Leads to loopback, too.
            self.ask("connect", urls=urls, certs=f"{ours}/client")
            self.assertEqual(self.deposit(), {"balance": 1})
            self.ask("connect", urls=urls, certs=f"{others}/client")
            self.assertIn("kind", self.deposit(timeout=0.2))

    def test_a_node_with_a_revoked_certificate_gets_no_call(self) -> None:
        folder = Path(self.stack.enter_context(tempfile.TemporaryDirectory()))
        ours, old = folder / "ours", folder / "old"

        def certs(*words: str) -> None:
            subprocess.run([program("troupe"), "certs", *words, ours], check=True, capture_output=True)

        certs("--client", "ann")
        certs()
        certs("revoke", "ann")
        shutil.copytree(ours, old)
        with Cluster("troupe-bank", certs=str(old)) as cluster:
            self.ask("connect", urls=cluster.urls, certs=f"{ours}/client")
            self.assertEqual(self.deposit(), {"balance": 1})  # The list has only another certificate.

            self.ask("connect", urls=cluster.urls, certs=f"{ours}/client")
            certs("revoke", "node")  # After the client's start, but before its first connection.
            self.assertIn("kind", self.deposit(timeout=0.5))
            self.ask("connect", urls=cluster.urls, certs=f"{ours}/client")
            (ours / "client/ca.crl").write_text("")  # As while it is copied.
            self.assertIn("kind", self.deposit(timeout=0.5))

            self.assertIsNotNone(self.ask("connect", urls=cluster.urls, certs=f"{ours}/client"))
            self.ask("connect", urls=cluster.urls, certs=f"{old}/client")
            self.assertEqual(self.deposit(), {"balance": 2})

    # ---- Silence

    def test_forgotten_connections_are_replaced_soon(self):
        self.faults("balance", repeat(Fault(delay=0.1)))
        self.call("Account.balance", at_once=8)  # Opens several connections.
        self.proxy.era += 1
        self.assertEqual(self.deposit(timeout=3.5), {"balance": 1})
        self.assertEqual(self.deposit(timeout=3.5), {"balance": 2})

    def test_a_slow_answer_is_awaited_and_then_expected(self):
        self.faults("deposit", [Fault(delay=1.5), Fault(502)])
        self.assertEqual(self.deposit(), {"balance": 1})
        before = len(self.sent("deposit"))
        self.assertLessEqual(before, 2)
        self.faults("deposit", [Fault(delay=1.3)])
        self.assertEqual(self.deposit(), {"balance": 2})
        self.assertEqual(len(self.sent("deposit")), before + 1)

    # ---- The public port

    def sign_in(self, *tokens):
        """Connects as the user `self.key`. Each argument has the arguments for one of its JWTs."""
        self.connect("public")
        tokens = [jwt(**{"user": self.key, **one}) for one in tokens]
        self.ask("connect", urls=[self.proxy.url], tokens=tokens)

    def add(self):
        return self.call("Stall.add", {"by": 1})

    def test_a_token_is_kept_until_it_is_refused(self):
        self.sign_in({"seconds": -600}, {"seconds": -500}, {}, {"secret": "wrong"})
        self.assertEqual([self.add(), self.add()], [{"value": 1}, {"value": 2}])

    def test_a_wrong_token_fails_at_once(self):
        self.sign_in({"secret": "wrong"})
        self.assertEqual(self.add(), error("refused", 401))
        self.assertEqual(len(self.sent("add")), 2)

    def test_a_call_counts_once_although_its_token_expires_between_attempts(self):
        self.sign_in({}, {"seconds": 700})
        self.faults("add", [Fault(502), problem(401, reason="expired-token")])
        self.assertEqual(self.add(), {"value": 1})
        self.assertEqual(len({headers["Authorization"] for headers in self.sent("add")}), 2)

    def test_a_call_that_may_have_run_is_not_retried_as_another_caller(self):
        self.sign_in({}, {"user": "another"})
        self.faults("add", [Fault(502), problem(401)])
        self.assertEqual(self.add()["kind"], "disconnected")
        self.connect(tokens=["old", "new"])  # At the cluster's port, a token is a caller.
        self.faults("deposit", [Fault(502), problem(401)])
        self.assertEqual(self.deposit()["kind"], "disconnected")

    def test_a_call_at_a_public_port_counts_once_through_a_kill(self):
        cluster = start_plaza(self.stack, 3)
        balancer = self.stack.enter_context(Proxy(cluster.public_urls[0]))
        self.ask("connect", urls=[balancer.url], tokens=[jwt(self.key)])
        self.assertEqual(self.add(), {"value": 1})

        def kill():
            balancer.node = cluster.public_urls[1].removeprefix("http://")
            cluster.kill(0)

        killer = threading.Timer(0.2, kill)
        killer.start()
        self.assertEqual(self.call("Stall.slow", {"ms": 500}), {"value": 2})
        killer.join()
        self.assertEqual(self.add(), {"value": 3})

    def test_public_ports_of_two_clusters_are_refused(self):
        urls = [nodes["public"], *start_plaza(self.stack, 1).public_urls]
        self.ask("connect", urls=urls, tokens=[jwt(self.key)])
        self.assertIn("kind", self.add())

    # ---- Topics

    def test_each_message_is_published_and_read_once_although_the_proxy_fails(self):
        self.connect("chat-node")
        with closing(HTTPConnection(self.proxy.node)) as node:
            node.request("GET", f"/topics/Guest/{self.key}")
            start = node.getresponse().readline().split()[1].decode()
        faults = [Fault(502), Fault(200), Fault(429), Fault(504)]
        messages = [["said", {"who": "ann", "text": str(fault.status)}] for fault in faults]
        for number, (fault, (_, params)) in enumerate(zip(faults, messages), 1):
            self.faults("said", [fault])
            self.assertEqual(self.call("Guest.said", params, "topic"), {"number": number})
        self.faults(self.key, [one for fault in faults for one in (fault, Fault(cut=True))])
        got = self.ask("read", type="Guest", key=self.key, after=start, count=len(messages))
        self.assertEqual(got, messages)


class Driven(unittest.TestCase):
    """Runs `command`, the driver."""

    @classmethod
    def setUpClass(cls):
        pipe = subprocess.PIPE
        cls.driver = subprocess.Popen(cls.command, stdin=pipe, stdout=pipe, encoding="utf-8")
        cls.addClassCleanup(cls.driver.communicate)
        cls.addClassCleanup(cls.driver.kill)

    def setUp(self):
        self.stack = ExitStack()
        self.addCleanup(self.stack.close)
        self.connect()

    def connect(self, node="bank", prefix="", **options):
        """Begins again, with another proxy, client and key."""
        self.proxy = self.stack.enter_context(Proxy(nodes[node], prefix))
        self.key = uuid.uuid4().hex
        self.assertIsNone(self.ask("connect", urls=[self.proxy.url], **options))

    def ask(self, command, **arguments):
        print(json.dumps([command, arguments]), file=self.driver.stdin, flush=True)
        if not select.select([self.driver.stdout], [], [], 40)[0]:
            self.driver.kill()
            self.fail("the driver hangs")
        return json.loads(self.driver.stdout.readline())

    def call(self, name, params=None, area="actor", **options):
        type, method = name.split(".")
        options.update(area=area, type=type, key=self.key, method=method, params=params or {})
        return self.ask("call", **options)

    def deposit(self, **options):
        return self.call("Account.deposit", {"amount": 1}, **options)

    def faults(self, name, faults):
        self.proxy.faults[name] = iter(faults)

    def sent(self, name):
        return [headers for one, headers in self.proxy.requests if one == name]


class Python(Cases, Driven):
    command = [sys.executable, HERE / "driver.py", "Client"]


class AsyncPython(Cases, Driven):
    command = [sys.executable, HERE / "driver.py", "AsyncClient"]


class JavaScript(Cases, Driven):
    command = ["node", HERE / "driver.mjs"]
