"""The command `python -m troupe_client stubs URL`, which writes types for editors."""

from __future__ import annotations

import argparse
import sys
import time

from . import Client, TroupeError
from ._io import run
from ._stubs import module_of


def main() -> int:
    parser = argparse.ArgumentParser("python -m troupe_client")
    commands = parser.add_subparsers(metavar="COMMAND", required=True)
    about = "prints a module with the actor types of a cluster, for editors and type checkers"
    stubs = commands.add_parser("stubs", help=about, description=about)
    stubs.add_argument("url", metavar="URL", help="a node, such as http://127.0.0.1:7100")
    stubs.add_argument("--certs", metavar="DIR", help="a folder with certificates of a client")
    arguments = parser.parse_args()
    try:
        with Client(arguments.url, certs=arguments.certs) as client:
            schema = run(client._load_schema(time.monotonic() + 10))
    except (TroupeError, ValueError, OSError) as e:
        print(f"troupe_client: {e}", file=sys.stderr)
        return 1
    print(module_of(schema), end="")
    return 0


if __name__ == "__main__":
    sys.exit(main())
