"""Calls: take effect once, also while nodes die, and fail with errors that help."""

import asyncio
import gc
import os
import signal
import subprocess
import tempfile
import threading
import time
import unittest
from unittest import mock

from cluster import Cluster, program
from troupe_client import AsyncClient, BadRequest, CallFailed, Client, NoAnswer, TroupeError


class DeadNodes(unittest.TestCase):
    def test_each_call_counts_once_while_a_node_is_killed(self):
        # With several counters, some are on the node that is killed.
        keys = [str(i) for i in range(8)]
        with Cluster("troupe-counter", nodes=3) as cluster, cluster.client(Client) as client:
            for key in keys:
                client.actor("Counter", key).add(by=0)  # Waits until the cluster is founded.
            done = threading.Event()
            counts = []

            def call_from_a_thread():
                calls = 0
                while not done.is_set():
                    client.actor("Counter", keys[calls % len(keys)]).add()
                    calls += 1
                counts.append(calls)

            async def call_from_a_coroutine(client):
                calls = 0
                while not done.is_set():
                    await client.actor("Counter", keys[calls % len(keys)]).add(by=1)
                    calls += 1
                counts.append(calls)

            async def call_from_coroutines():
                async with cluster.client(AsyncClient) as client:
                    await asyncio.gather(*[call_from_a_coroutine(client) for _ in range(60)])

            threads = [threading.Thread(target=call_from_a_thread) for _ in range(4)]
            threads.append(threading.Thread(target=lambda: asyncio.run(call_from_coroutines())))
            for thread in threads:
                thread.start()
            time.sleep(0.3)
            cluster.kill(0)
            for key in keys:
                client.actor("Counter", key).add(by=0)  # Waits until another node has taken over.
            cluster.restart(0)
            time.sleep(0.5)
            done.set()
            for thread in threads:
                thread.join()
            self.assertEqual(len(counts), 64)
            values = [client.actor("Counter", key).value().value for key in keys]
            self.assertEqual(sum(values), sum(counts))

    def test_a_call_goes_to_the_next_node_if_one_is_silent(self):
        with Cluster("troupe-counter", nodes=3, patient=False) as cluster:

            async def add_twice(blocking):
                async with cluster.client(AsyncClient) as client:
                    await client.actor("Counter", "visits").add(by=1)
                    cluster.freeze(0)
                    await asyncio.sleep(0.2)  # Until then, some threads of the node may still run.
                    blocking.add(by=1, timeout=20)
                    return await client.actor("Counter", "visits").add(by=1, timeout=20)

            with cluster.client(Client) as client:
                visits = client.actor("Counter", "visits")
                visits.add(by=1)
                self.assertEqual(asyncio.run(add_twice(visits)).value, 4)

    def test_without_nodes_a_call_fails_after_its_time_limit(self):
        with Cluster("troupe-counter") as cluster, Client(*cluster.urls) as client:
            visits = client.actor("Counter", "visits")
            visits.add()
            cluster.kill(0)
            started = time.monotonic()
            with self.assertRaisesRegex(NoAnswer, "Connection refused"):
                visits.add(timeout=0.5)
            self.assertLess(time.monotonic() - started, 1)

    def test_a_call_is_not_sent_again_after_its_machine_has_slept(self):
        async def sleep(original, patience, send_copy, check):
            clock.return_value += 3600
            with self.assertRaises(OSError):
                await send_copy()
            raise ConnectionResetError()

        with Cluster("troupe-counter") as cluster, Client(*cluster.urls) as client:
            visits = client.actor("Counter", "visits")
            visits.add()
            with mock.patch("time.time", return_value=0) as clock:
                with mock.patch("troupe_client._nodes.first_answer", sleep):
                    self.assertRaises(NoAnswer, visits.add, timeout=5)
            self.assertEqual(clock.return_value, 3600)


def in_child(work):
    """Runs `work` in a forked child. Returns a function that says whether it has succeeded."""
    pid = os.fork()
    if pid == 0:
        signal.alarm(20)
        try:
            work()
            os._exit(0)
        finally:
            os._exit(1)
    return lambda: os.waitpid(pid, 0)[1] == 0


class Forks(unittest.TestCase):
    def test_each_process_gets_its_own_answers(self):
        with Cluster("troupe-counter") as cluster, Client(*cluster.urls, timeout=5) as client:

            def count(by):
                for i in range(1, 101):
                    self.assertEqual(client.actor("Counter", str(by)).add(by=by).value, i * by)

            count(1)
            with client._nodes._lock:  # As if another thread were in the middle of a call.
                children = [in_child(lambda by=by: count(by)) for by in (1000, 1001, 1002)]
            count(2)
            self.assertEqual([succeeded() for succeeded in children], [True] * 3)

    def test_a_child_leaves_the_connections_of_an_async_parent_alone(self):
        async def add(client, key):
            return (await client.actor("Counter", key).add(by=1)).value

        async def child(client):
            self.assertEqual(await add(client, "child"), 1)
            await client.close()
            gc.collect()

        with Cluster("troupe-counter") as cluster:
            loop = asyncio.new_event_loop()
            client = AsyncClient(*cluster.urls, timeout=5)
            self.assertEqual(loop.run_until_complete(add(client, "parent")), 1)
            self.assertTrue(in_child(lambda: asyncio.run(child(client)))())
            with mock.patch.object(loop, "create_connection", side_effect=AssertionError):
                self.assertEqual(loop.run_until_complete(add(client, "parent")), 2)
            loop.run_until_complete(client.close())
            loop.close()


class TwoClusters(unittest.TestCase):
    def setUp(self):
        self.one, self.other = Cluster("troupe-counter"), Cluster("troupe-counter")
        for cluster in (self.one, self.other):
            self.addCleanup(cluster.stop)
            self.assertEqual(self.value_in(cluster), 0)

    def value_in(self, cluster):
        with Client(*cluster.urls) as client:
            return client.actor("Counter", "visits").value().value

    def test_get_no_calls_from_a_client_that_is_given_both(self):
        for _ in range(10):
            with Client(*self.one.urls, *self.other.urls) as client:
                with self.assertRaisesRegex(TroupeError, "was given nodes of two clusters"):
                    client.actor("Counter", "visits").add(by=1)

    def test_a_client_does_not_fail_over_to_the_other_but_follows_a_restart(self):
        self.other.kill(0)
        with Client(*self.one.urls, *self.other.urls) as client:
            visits = client.actor("Counter", "visits")
            visits.add(by=1)
            self.other.restart(0)
            self.assertEqual(self.value_in(self.other), 0)
            self.one.kill(0)
            with self.assertRaises(NoAnswer):
                visits.add(by=1, timeout=1)
            self.assertEqual(self.value_in(self.other), 0)
            self.other.kill(0)
            self.one.restart(0)
            with self.assertLogs("troupe_client", "WARNING"):
                self.assertEqual(visits.add(by=1).value, 1)


class Errors(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cluster = Cluster("troupe-bank")
        cls.addClassCleanup(cluster.stop)
        cls.client = Client(*cluster.urls)
        cls.addClassCleanup(cls.client.close)

    def test_names_what_exists(self):
        account = self.client.actor("Account", "ann")
        with self.assertRaisesRegex(BadRequest, "type Acount; expected Account"):
            self.client.actor("Acount", "ann").balance()
        with self.assertRaisesRegex(BadRequest, "pay; expected one of balance, deposit, transfer"):
            account.pay()
        with self.assertRaisesRegex(BadRequest, "deposit has no field sum; expected amount"):
            account.deposit(sum=5)

    def test_has_the_error_of_the_method(self):
        with self.assertRaises(CallFailed) as caught:
            self.client.actor("Account", "poor").transfer(
                to=self.client.actor("Account", "ann"), amount=5
            )
        self.assertEqual(caught.exception.status, 422)
        self.assertEqual(caught.exception.detail, "Overdrawn(missing = 5)")


class Certificates(unittest.TestCase):
    def test_are_shown_and_checked(self):
        with tempfile.TemporaryDirectory() as certs, tempfile.TemporaryDirectory() as others:
            for folder in (certs, others):
                command = [program("troupe"), "certs", folder]
                subprocess.run(command, check=True, capture_output=True)
            with Cluster("troupe-counter", certs=certs) as cluster:
                # A name that is not in the certificates of the nodes. Clients expect troupe-node.
                urls = [url.replace("127.0.0.1", "127.1") for url in cluster.urls]
                with Client(*urls, certs=f"{certs}/client") as client:
                    self.assertEqual(client.actor("Counter", "visits").add(by=1).value, 1)
                with Client(*urls, certs=f"{others}/client") as client:
                    with self.assertRaisesRegex(TroupeError, "certificate verify failed"):
                        client.actor("Counter", "visits").add()

                async def add():
                    async with AsyncClient(*urls, certs=f"{certs}/client") as client:
                        return await client.actor("Counter", "visits").add(by=1)

                self.assertEqual(asyncio.run(add()).value, 2)


if __name__ == "__main__":
    unittest.main()
