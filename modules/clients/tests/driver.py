"""Does what test_cases.py asks with a Python client. Each line of input and output is JSON."""

import asyncio
import inspect
import json
import math
import sys
from itertools import islice

import troupe_client as troupe

_KINDS = {
    troupe.CallFailed: "failed",
    troupe.BadRequest: "refused",
    troupe.NotAllowed: "refused",
    troupe.Overloaded: "overloaded",
    troupe.NoAnswer: "disconnected",
    troupe.TroupeError: "unimplemented",
}
client = None


def native(value):
    forms = {"$big": int, "$float": float, "$data": bytes, "$actor": lambda a: client.actor(*a)}
    return next((make(value[tag]) for tag, make in forms.items() if tag in value), value)


def tagged(value):
    if isinstance(value, troupe.Record):
        return {name: tagged(value[name]) for name in value}
    if isinstance(value, list):
        return [tagged(one) for one in value]
    if isinstance(value, troupe.Actor):
        return {"$actor": [value.type, value.key]}
    if isinstance(value, bytes):
        return {"$data": list(value)}
    if isinstance(value, float) and not math.isfinite(value):
        return {"$float": json.dumps(value)}
    return {"$big": str(value)} if isinstance(value, int) and abs(value) > 2**53 else value


async def invoke(function, /, *args, **params):
    result = await asyncio.to_thread(lambda: function(*args, **params))
    return await result if inspect.isawaitable(result) else result


async def connect(urls, tokens=None, **options):
    global client

    def token():
        return tokens.pop(0) if len(tokens) > 1 else tokens[0]

    async def async_token():
        return token()

    if tokens:
        options["token"] = token if sys.argv[1] == "Client" else async_token
    if client:
        await invoke(client.close)
    client = getattr(troupe, sys.argv[1])(*urls, timeout=10, **options)


async def call(area, type, key, method, params, at_once=1, **options):
    function = getattr(getattr(client, area)(type, key), method)
    params = {f"{name}_": value for name, value in params.items()}
    calls = [invoke(function, **params, **options) for _ in range(at_once)]
    return tagged((await asyncio.gather(*calls))[0])


async def read(type, key, after, count):
    topic = client.topic(type, key, after=after)
    if isinstance(topic, troupe.Topic):
        messages = list(islice(topic, count))
    else:
        loop = topic.__aiter__()
        messages = [await loop.__anext__() for _ in range(count)]
    return [[message.name, tagged(message.params)] for message in messages]


async def main():
    for line in sys.stdin:
        command, arguments = json.loads(line, object_hook=native)
        try:
            out = await {"connect": connect, "call": call, "read": read}[command](**arguments)
        except troupe.TroupeError as e:
            kind = next(name for one, name in _KINDS.items() if isinstance(e, one))
            out = {"kind": kind, "status": e.status}
            if e.code:
                out["code"] = e.code
            if hasattr(e, "error") and isinstance(e, troupe.declared_error(e.error)):
                assert not isinstance(e, troupe.declared_error("Another"))
                out.update(error=e.error, value=tagged(e.value))
        except Exception as e:
            out = {"crash": repr(e)}
        print(json.dumps(out), flush=True)


asyncio.run(main())
