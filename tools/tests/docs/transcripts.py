#!/usr/bin/env python3
"""transcripts.py BIN PAGE...: runs the commands that the pages show, and compares their output.

In a block that begins with "```console", each line after "$ " is a command, and the lines up to the
next one are what it prints. All commands of a page run in one shell, in an empty folder, with the
programs of the folder BIN. In an output, "…" stands for any text. Times and random ids may
differ, too.

A reader types more slowly than this script, so a command whose output differs is tried again for a
while: a one-way call or a workflow may still be under way.

`troupe dev` has a terminal of its own, so it runs in the background. Its output is its own
lines so far, without the logs of the nodes.

Only TEST_SIZE=full waits for `sleep 60`. Otherwise that command notes the time, and a later
`--at -1m` stands for this time.
"""

import concurrent.futures
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
BLOCK = re.compile(r"^```console\n(.*?)^```$", re.S | re.M)
STEP = re.compile(r"^\$ ((?:.*\\\n)*.*)\n((?:(?!\$ ).*\n)*)", re.M)
VARYING = re.compile(r"\d{4}-\d\d-\d\d[T ][\d:.]+Z?|\b[0-9a-f]{32}\b")
STARTS_NODE = re.compile(r"(troupe-|build/)[^&]* &( |$)")
AWAIT_NODE = "until (: </dev/tcp/127.0.0.1/7100) || ! kill -0 $!; do sleep 0.05; done 2>/dev/null"
RUN_DEV = "[[ -e dev.log ]] || { : >dev.log; troupe dev >>dev.log 2>&1 & }; grep ^troupe dev.log"
PATIENCE_SECONDS = 30
END = "-- end of the command --"


def matches(expected, output):
    expected, output = (" ".join(VARYING.sub("~", text).split()) for text in (expected, output))
    return re.fullmatch(".*".join(map(re.escape, expected.split("…"))), output)


class Terminal:
    """A shell in which 127.0.0.1 is another loopback address, so that its ports are free."""

    def __init__(self, programs, number, text):
        self.host = f"127.{1 + os.getpid() // 256 % 250}.{os.getpid() % 256}.{1 + number}"
        self.folder = Path(tempfile.mkdtemp(), "counter")
        # The folder looks like the projects of the tutorials, and like troupe's source tree.
        shutil.copytree(ROOT / "samples/shop", self.folder, dirs_exist_ok=True)
        Path(self.folder, "samples").symlink_to(ROOT / "samples")
        Path(self.folder, "build").mkdir()
        for name in ("shop", "counter", "count"):
            Path(self.folder, "build", name).symlink_to(programs / f"troupe-{name}")
        Path(self.folder, ".curlrc").write_text("silent")  # As curl is in a real terminal.
        variables = {"PATH": f"{programs}:{os.environ['PATH']}", "CURL_HOME": str(self.folder),
                     "no_proxy": self.host, "TROUPE_LISTEN": f"{self.host}:7100",
                     "TROUPE_NODES": f"{self.host}:7100"}
        if "provider.py" in text:  # Other nodes would refuse this variable.
            variables["TROUPE_PAYMENTS"] = f"http://{self.host}:8900"
        self.shell = subprocess.Popen(
            ["bash"], cwd=self.folder, env=os.environ | variables, text=True, start_new_session=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def run(self, command):
        if os.environ.get("TEST_SIZE") != "full":
            command = re.sub(r"^sleep 60$", "minute_ago=$(date +%s.%3N)", command)
            command = command.replace("--at -1m", "--at @$minute_ago")
        if command == "troupe dev":
            command = RUN_DEV
        if STARTS_NODE.match(command):
            command += f"\n{AWAIT_NODE}"
        self.shell.stdin.write(f"{command.replace('127.0.0.1', self.host)}\necho '{END}'\n")
        self.shell.stdin.flush()
        output = ""
        while END not in output:
            line = self.shell.stdout.readline()
            if not line:
                raise EOFError(f"the shell has ended at: {command}")
            output += line
        return output.split(END)[0].replace(self.host, "127.0.0.1")

    def close(self):
        os.killpg(self.shell.pid, signal.SIGKILL)
        self.shell.wait()
        shutil.rmtree(self.folder.parent, ignore_errors=True)


def check(programs, number, page):
    """Returns the first difference on the page, or None."""
    steps = [step for block in BLOCK.findall(page.read_text()) for step in STEP.findall(block)]
    if not steps:
        return f"{page} has no commands"
    terminal = Terminal(programs, number, page.read_text())
    try:
        for command, expected in steps:
            deadline = time.monotonic() + PATIENCE_SECONDS
            outputs = [terminal.run(command)]
            while not matches(expected, outputs[-1]):
                if time.monotonic() > deadline:
                    return (f"{page}: $ {command}\nexpected:\n{expected}"
                            f"got at first:\n{outputs[0]}and at last:\n{outputs[-1]}")
                time.sleep(0.2)
                outputs.append(terminal.run(command))
        return None
    finally:
        terminal.close()


def main(programs, *pages):
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        checks = [pool.submit(check, Path(programs).resolve(), number, ROOT / page)
                  for number, page in enumerate(pages)]
    differences = [each.result() for each in checks if each.result()]
    sys.exit("\n".join(differences) or None)


if __name__ == "__main__":
    main(*sys.argv[1:]) if len(sys.argv) > 2 else sys.exit(__doc__)
