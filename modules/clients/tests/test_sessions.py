"""Sessions of HTTP on real nodes (docs/channels.md C25): first by plain requests, then by the clients."""

import json
import subprocess
import time
import unittest
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from http.client import HTTPConnection
from pathlib import Path

from cluster import Cluster
from test_cases import jwt, start_plaza
from troupe_client import Client

ADD = "/actors/Counter/visits/add"


def ask(url, method, path, headers):
    with closing(HTTPConnection(url.removeprefix("http://"), timeout=60)) as node:
        node.request(method, path, headers=headers)
        answer = node.getresponse()
        return answer.status, answer.headers, answer.read()


def founded(cluster):
    for url in cluster.urls:
        with Client(url) as client:
            client.actor("Counter", "visits").value()
    return cluster


class Requests(unittest.TestCase):
    def setUp(self):
        self.stack = ExitStack()
        self.addCleanup(self.stack.close)
        self.session = uuid.uuid4().hex

    def start(self, nodes=1):
        return founded(self.stack.enter_context(Cluster("troupe-counter", nodes)))

    def send(self, url, number, oldest, path=ADD, **more):
        """Retries as a client does. Returns the results, or else the status."""
        headers = {
            "Idempotency-Key": f"{self.session}-{number}",
            "Troupe-Session": f"{self.session} {number} {oldest}",
            **{name.replace("_", "-"): value for name, value in more.items()},
        }
        for _ in range(300):
            status, _, body = ask(url, "POST", path, headers)
            if status not in (503, 504):
                break
            time.sleep(0.1)
        return json.loads(body) if status == 200 else status

    def test_calls_come_in_any_order_through_any_node(self):
        urls = self.start(3).urls
        for turn in range(3):
            for value, number in enumerate((3, 1, 2), 1):
                self.assertEqual(self.send(urls[(turn + value) % 3], number, 1), {"value": value})

    def test_a_retry_gets_its_answer_and_an_ended_call_is_refused_whichever_node_is_killed(self):
        cluster = self.start(3)
        paths = [f"/actors/Counter/{key}/add" for key in range(40)]  # Some are on each node.
        for number, path in enumerate(paths, 1):
            self.assertEqual(self.send(cluster.urls[0], number, 1, path), {"value": 1})
        for number, path in enumerate(paths, 101):
            self.assertEqual(self.send(cluster.urls[0], number, 101, path), {"value": 2})
        cluster.kill(0)
        for number, path in enumerate(paths, 1):
            self.assertEqual(self.send(cluster.urls[1], number, 1, path), 409)
            self.assertEqual(self.send(cluster.urls[2], number + 100, 101, path), {"value": 2})

    def test_a_number_belongs_to_one_key(self):
        url = self.start().urls[0]
        self.assertEqual(self.send(url, 1, 1), {"value": 1})
        self.assertEqual(self.send(url, 1, 1, Idempotency_Key="another"), 409)
        self.assertEqual(self.send(url, 1, 1), {"value": 1})

    def test_a_session_belongs_to_its_token(self):
        url = self.start().urls[0]
        self.assertEqual(self.send(url, 1, 1, Authorization="Bearer ann"), {"value": 1})
        self.assertEqual(self.send(url, 1, 1, Authorization="Bearer eve"), {"value": 2})
        self.assertEqual(self.send(url, 9, 9, Authorization="Bearer eve"), {"value": 3})
        self.assertEqual(self.send(url, 9, 9), {"value": 4})
        self.assertEqual(self.send(url, 1, 1, Authorization="Bearer ann"), {"value": 1})

    def test_at_a_public_port_a_session_belongs_to_its_user(self):
        url = start_plaza(self.stack, 1).public_urls[0]

        def publish(number, user, seconds=600):
            token = f"Bearer {jwt(user, seconds)}"
            return self.send(url, number, number, "/topics/Crier/all/said", Authorization=token)

        self.assertEqual(publish(1, "ann"), {"number": 1})
        self.assertEqual([publish(1, "eve"), publish(9, "eve")], [{"number": 2}, {"number": 3}])
        self.assertEqual(publish(1, "ann", seconds=700), {"number": 1})
        self.assertEqual([publish(2, "ann"), publish(1, "ann")], [{"number": 4}, 409])

    def test_a_wrong_header_is_refused(self):
        url = self.start().urls[0]
        for numbers in ("", "1", "0 0", "1 2", "1025 1", "+1 1", "1 1 1", f"{2**53} {2**53}"):
            self.assertEqual(self.send(url, 1, 1, Troupe_Session=f"{self.session} {numbers}"), 400, numbers)
        for header in ("", "short 1 1", "x" * 65 + " 1 1"):
            self.assertEqual(self.send(url, 1, 1, Troupe_Session=header), 400, header)
        self.assertEqual(ask(url, "POST", ADD, {"Troupe-Session": f"{self.session} 1 1"})[0], 400)
        self.assertEqual(self.send(url, 1024, 1), {"value": 1})

    def test_pages_of_other_sites_may_send_the_header(self):
        site = "https://shop.example"
        with Cluster("troupe-counter", settings=("--http-origins", site)) as cluster:
            _, headers, _ = ask(founded(cluster).urls[0], "OPTIONS", ADD, {"Origin": site})
        self.assertIn("Troupe-Session", headers["Access-Control-Allow-Headers"])


class Clients(unittest.TestCase):
    """A node of 64 MiB has room for fewer than 16,384 idempotency keys."""

    def setUp(self):
        cluster = Cluster("troupe-counter", settings=("--memory", "64MiB"))
        self.addCleanup(cluster.stop)
        self.url = founded(cluster).urls[0]

    def total(self):
        with Client(self.url) as client:
            return sum(client.actor("Counter", str(key)).value().value for key in range(8))

    def test_python_writes_more_often_than_keys_would_allow(self):
        def count(key):
            for _ in range(2_500):
                client.actor("Counter", str(key)).add()

        with Client(self.url) as client, ThreadPoolExecutor(8) as threads:
            list(threads.map(count, range(8)))
        self.assertEqual(self.total(), 20_000)

    def test_javascript_writes_more_often_than_keys_would_allow(self):
        program = """
          const { Client } = await import(process.argv[1]);
          const client = new Client(process.argv[2]);
          await Promise.all(Array.from({ length: 8 }, async (_, key) => {
            for (let i = 0; i < 2_500; ++i) await client.actor("Counter", key).add();
          }));"""
        library = Path(__file__).resolve().parents[1] / "javascript/index.js"
        subprocess.run(["node", "--input-type=module", "-e", program, library, self.url], check=True)
        self.assertEqual(self.total(), 20_000)
