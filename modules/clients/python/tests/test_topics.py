"""Topics: readers get each message once and in order, also when their node dies."""

import asyncio
import threading
import time
import unittest

from cluster import Cluster
from troupe_client import AsyncClient, BadRequest, Client

_MESSAGES = 60
_SECONDS_MAX = 30


class Topics(unittest.TestCase):
    def test_readers_miss_nothing_when_their_node_is_killed(self):
        with Cluster("troupe-chat-node", nodes=3) as cluster, cluster.client(Client) as client:
            lobby = client.topic("Guest", "lobby")
            messages = iter(lobby)
            self.assertEqual(lobby.said(who="ann", text="0").number, 1)
            first = next(messages)
            self.assertEqual((first.name, first.params.who), ("said", "ann"))

            def publish():
                for i in range(1, _MESSAGES):
                    lobby.said(who="ann", text=str(i))
                    if i == _MESSAGES // 2:
                        cluster.kill(0)

            async def read():
                async with cluster.client(AsyncClient) as other:
                    texts = []
                    async for message in other.topic("Guest", "lobby", after=first.id):
                        texts.append(message.params.text)
                        if texts[-1] == expected[-1]:
                            return texts

            expected = [str(i) for i in range(1, _MESSAGES)]
            publisher = threading.Thread(target=publish)
            publisher.start()
            self.assertEqual(asyncio.run(asyncio.wait_for(read(), _SECONDS_MAX)), expected)
            publisher.join()
            limit = threading.Timer(_SECONDS_MAX, client.close)  # Ends the loop below.
            limit.start()
            texts = []
            for message in messages:
                texts.append(message.params.text)
                if texts[-1] == expected[-1]:
                    break
            limit.cancel()
            self.assertEqual(texts, expected)

    def test_loops_end_when_the_client_is_closed(self):
        with Cluster("troupe-chat-node") as cluster, Client(*cluster.urls) as client:
            messages = iter(client.topic("Guest", "lobby"))
            threading.Timer(0.1, client.close).start()
            started = time.monotonic()
            self.assertEqual(list(messages), [])
            self.assertLess(time.monotonic() - started, 5)

    def test_an_unknown_type_is_an_error(self):
        with Cluster("troupe-chat-node") as cluster, Client(*cluster.urls) as client:
            with self.assertRaisesRegex(BadRequest, "Gast"):
                iter(client.topic("Gast", "lobby"))


if __name__ == "__main__":
    unittest.main()
