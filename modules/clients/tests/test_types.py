"""mypy and tsc check the READMEs' examples and the files in typed/, with the clients' own stubs."""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from itertools import repeat
from pathlib import Path
from urllib.request import ProxyHandler, build_opener

import kinds
from cluster import Cluster
from proxy import Fault, Proxy
from troupe_client import Client

CLIENTS = Path(__file__).resolve().parent.parent


def examples(client, language):
    readme = (CLIENTS / client / "README.md").read_text(encoding="utf-8")
    return re.findall(rf"```{language}\n(.*?)```", readme, re.S)


class Types(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        """Serves one document with the types of two samples, of Twin and of Kinds."""
        document = {"paths": {}, "components": {"schemas": {}}}
        for name, first_call in [
            ("troupe-counter", lambda client: client.actor("Counter", "first").add()),
            ("troupe-chat-node", lambda client: client.topic("Guest", "first").said()),
            ("troupe-twin", lambda client: client.actor("Twin", "first").get()),
        ]:
            cluster = Cluster(name)
            cls.addClassCleanup(cluster.stop)
            with Client(*cluster.urls) as client:
                first_call(client)
            with build_opener(ProxyHandler({})).open(f"{cluster.urls[0]}/openapi.json") as answer:
                one = json.load(answer)
            document["paths"].update(one["paths"])
            document["components"]["schemas"].update(one["components"]["schemas"])
        kinds.add_to(document)
        cls.proxy = Proxy(cluster.urls[0], "/api")
        cls.addClassCleanup(cls.proxy.__exit__)
        cls.proxy.faults["openapi.json"] = repeat(Fault(200, document))

    def setUp(self):
        self.folder = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.folder)
        shutil.copytree(CLIENTS / "tests/typed", self.folder, dirs_exist_ok=True)

    def output(self, *command):
        done = subprocess.run(command, cwd=self.folder, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def write(self, name, text):
        (self.folder / name).write_text(text, encoding="utf-8")

    def test_python(self):
        shutil.copytree(CLIENTS / "python/src", self.folder, dirs_exist_ok=True)
        stubs = self.output(sys.executable, "-m", "troupe_client", "stubs", self.proxy.url)
        self.write("my_actors.py", stubs)
        self.write("readme.py", "".join(examples("python", "python")))
        self.output("mypy", "--strict", "--cache-dir", os.devnull, ".")
        self.output(sys.executable, "use.py")

    def test_typescript(self):
        package = self.folder / "node_modules/troupe-client"
        shutil.copytree(CLIENTS / "javascript", package)
        self.write("actors.d.ts", self.output("node", package / "cli.js", "types", self.proxy.url))
        self.write("readme.ts", "".join(examples("javascript", "js")))
        self.write("package.json", '{"type": "module"}')
        options = ["--strict", "--noEmit", "--target", "es2022", "--module", "node16"]
        self.output("tsc", *options, "--skipDefaultLibCheck", "actors.d.ts", "readme.ts", "use.ts")
