"""caller.py PLAN: calls troupe from Python, in rounds. sides.py describes the plan and the rounds.

A single caller blocks, and several use asyncio. Each way below returns a coroutine function that makes one call, and
returns the number by which the answer is checked.
"""

import asyncio
import json
import random
import socket
import sys
import time
import types
from pathlib import Path

from troupe_client import AsyncClient, Client

PLAN = types.SimpleNamespace(**json.loads(Path(sys.argv[1]).read_text()))
URLS = [f"http://{server}" for server in PLAN.servers]
HOST, PORT = PLAN.servers[0].split(":")


def by_client(client, key):
    return getattr(client.actor(PLAN.type, key), PLAN.method)(**PLAN.params)


def value_of_client(results):
    return results["items"][-1].id if PLAN.method == "list" else results.value


async def client_callers():
    blocking, awaiting = Client(*URLS), AsyncClient(*URLS)

    async def call(key):
        return value_of_client(by_client(blocking, key) if PLAN.callers == 1 else await by_client(awaiting, key))

    return [call] * PLAN.callers


def request_for(key):
    body = json.dumps(PLAN.params, separators=(",", ":"))
    return (f"POST /actors/{PLAN.type}/{key}/{PLAN.method} HTTP/1.1\r\nHost: {HOST}\r\n"
            f"Content-Type: application/json\r\nContent-Length: {len(body)}\r\n\r\n{body}").encode()


def length_of_body(head):
    if not head.startswith(b"HTTP/1.1 200"):
        raise RuntimeError(head)
    return int(head.partition(b"Content-Length:")[2].partition(b"\r")[0])


def value_of_body(body):
    results = json.loads(body)
    return results["items"][-1]["id"] if PLAN.method == "list" else results["value"]


def blocking_socket():
    connection = socket.create_connection((HOST, PORT))
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    reader = connection.makefile("rb")

    async def call(key):
        connection.sendall(request_for(key))
        head = b""
        while (line := reader.readline()).strip():
            head += line
        return value_of_body(reader.read(length_of_body(head)))

    return call


async def asyncio_stream():
    reader, writer = await asyncio.open_connection(HOST, PORT)

    async def call(key):
        writer.write(request_for(key))
        head = await reader.readuntil(b"\r\n\r\n")
        return value_of_body(await reader.readexactly(length_of_body(head)))

    return call


async def bare_callers():
    return [blocking_socket()] if PLAN.callers == 1 else [await asyncio_stream() for _ in range(PLAN.callers)]


async def run_round(calls, seconds):
    began, latencies = time.monotonic(), []

    async def caller(call):
        total, sent = 0, time.monotonic()
        while sent < began + seconds:
            total += await call(f"{random.randrange(PLAN.keys):08}")
            answered = time.monotonic()
            latencies.append(answered - sent)
            sent = answered
        return total

    totals = await asyncio.gather(*map(caller, calls))
    elapsed = time.monotonic() - began
    latencies.sort()
    return len(latencies), elapsed, *(latencies[len(latencies) * part // 100] for part in (50, 99)), sum(totals)


async def main():
    calls = await (bare_callers() if PLAN.way == "bare" else client_callers())
    print("ready", flush=True)
    while line := await asyncio.to_thread(sys.stdin.readline):
        print(*await run_round(calls, float(line)), flush=True)


asyncio.run(main())
