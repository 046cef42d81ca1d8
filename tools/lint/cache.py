"""Cache: remembers which checks have passed, by the content of all that they depend on.

The path of the clone is no part of any key, so all clones of one user share the results. Threads
and processes may use the cache at the same time.
"""
import hashlib
import json
import os
import tempfile
import time
from collections.abc import Iterable
from contextlib import suppress
from functools import cache
from pathlib import Path

UNUSED_SECONDS_MAX = 30 * 24 * 3600  # Longer than a branch usually rests. Older entries are deleted.


def without_root(data: bytes) -> bytes:
    """Removes the path of the clone, which commands and generated headers contain."""
    return data.replace(os.getcwdb() + b"/", b"<root>/")


@cache
def digest_of_version(path: Path, _version: tuple[int, int]) -> str:
    return hashlib.sha256(without_root(path.read_bytes())).hexdigest()


def digest(path: Path) -> str:
    try:
        status = path.stat()
        return digest_of_version(path, (status.st_ctime_ns, status.st_size))
    except FileNotFoundError:
        return "missing"


def key_of(words: Iterable[str], files: Iterable[Path] = ()) -> str:
    """Returns a hash of `words`, and of the names and contents of `files`."""
    parts = [*words, *(f"{path} {digest(path)}" for path in files)]
    return hashlib.sha256(without_root(os.fsencode("\0".join(parts)))).hexdigest()


class Cache:
    def __init__(self) -> None:
        self.folder = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "troupe", "lint")
        self.folder.mkdir(parents=True, exist_ok=True)

    def get(self, key: str) -> list[str] | None:
        try:
            os.utime(self.folder / key)
            return [str(word) for word in json.loads((self.folder / key).read_text())]
        except (FileNotFoundError, ValueError):
            return None

    def has(self, key: str) -> bool:
        return self.get(key) is not None

    def put(self, key: str, words: Iterable[str] = ()) -> None:
        with tempfile.NamedTemporaryFile("w", dir=self.folder, delete=False) as file:
            json.dump(list(words), file)
        os.replace(file.name, self.folder / key)

    def prune(self) -> None:
        for entry in self.folder.iterdir():
            with suppress(FileNotFoundError):
                if entry.stat().st_mtime < time.time() - UNUSED_SECONDS_MAX:
                    entry.unlink()
