"""Sessions: numbers the calls of a client, so that nodes can drop the answers that it has got.

The rule is C25 in docs/channels.md.
"""

from __future__ import annotations

import os
import threading
from typing import Dict, List, Tuple

# Nodes keep the answers from a session's oldest open call on. So a session that a slow call holds
# back takes only so many further calls, and the later ones go to another. Nodes allow 1,024.
_WINDOW = 256


class _Session:
    def __init__(self) -> None:
        self.name = os.urandom(16).hex()
        self.next = 1
        self.open: Dict[int, None] = {}  # The numbers of its open calls, in rising order.


Call = Tuple[_Session, int]


class Sessions:
    """The sessions of one process, which must make a new object after fork(). Thread-safe."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._sessions: List[_Session] = []

    def begin(self) -> Tuple[Call, str]:
        """Returns a new call, and the value of the header Troupe-Session for all its attempts."""
        with self._lock:
            for session in self._sessions:
                oldest = next(iter(session.open), session.next)
                if session.next - oldest < _WINDOW:
                    break
            else:
                session, oldest = _Session(), 1
                self._sessions.append(session)
            number = session.next
            session.next += 1
            session.open[number] = None
        return (session, number), f"{session.name} {number} {oldest}"

    def end(self, call: Call) -> None:
        """Says that the call is answered or given up, and will not be sent again."""
        with self._lock:
            call[0].open.pop(call[1], None)

    def leave(self, call: Call) -> None:
        """Begins no more calls in the session of this one."""
        with self._lock:
            self._sessions = [session for session in self._sessions if session is not call[0]]
