"""Sessions: a slow call holds back only a bounded number of answers."""

import unittest

from troupe_client._sessions import Sessions


class SlowCalls(unittest.TestCase):
    def test_send_later_calls_to_another_session_until_they_end(self):
        sessions = Sessions()

        def call():
            begun, header = sessions.begin()
            sessions.end(begun)
            return header.split()

        slow, header = sessions.begin()
        name = header.split()[0]
        later = [call() for _ in range(1000)]
        self.assertEqual(later[254], [name, "256", "1"])
        self.assertNotEqual(later[255][0], name)
        self.assertEqual(later[999], [later[255][0], "745", "745"])
        sessions.end(slow)
        self.assertEqual(call(), [name, "257", "257"])
