"""Uses the stubs of kinds.py. mypy must refuse exactly the lines that have an ignore comment."""

import pickle
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Dict, List, Literal, Optional, Set

from my_actors import AsyncKinds, AsyncKindsTopic, Counter, Kinds, KindsTopic, Message, TooLowError
from my_actors import Twin
from troupe_client import CallFailed, declared_error

if TYPE_CHECKING:
    from typing_extensions import assert_type


def calls(kinds: Kinds, counter: Counter) -> None:
    kinds.echo(bytes=1, int=2**60, from_=-1, real=1, self=True, timeout_="", timeout=1, data=b"")
    kinds.echo(colour="red", items=[[1]], friend=kinds, anyone=counter, idempotency_key="a")
    got = kinds.echo(message={"next": {"size": 1}}, choice={"nothing": None})
    kinds.echo(message=got.message, friend=got.friend, items=got.items_)
    assert_type(got.bytes + got.int + got.from_, int)
    assert_type(got.real, float)
    assert_type(got.self, bool)
    assert_type(got.data, bytes)
    assert_type(got.colour, Literal["red", "blue"])
    assert_type(got.items_, List[List[int]])
    assert_type(got.friend, Optional[Kinds])
    assert_type(got.message, Optional[Message])
    assert_type(got.choice.text, str)
    kinds.echo(cuont=1)  # type: ignore[call-arg]
    kinds.echo(int="1")  # type: ignore[arg-type]
    kinds.echo(colour="pink")  # type: ignore[arg-type]
    kinds.echo(friend=counter)  # type: ignore[arg-type]
    kinds.echo(choice={"text": 1})  # type: ignore
    got.cuont  # type: ignore[attr-defined]


def plain_values(twin: Twin, now: datetime) -> None:
    twin.put(twin={"reported": {"heat": 1.5}, "tags": {"a"}, "peers": {twin: None}, "seen": now})
    assert_type(twin.later(time=now, by=timedelta(1), times=None).time, datetime)
    got = twin.get().twin
    twin.put(twin={"places": got.places, "modes": got.modes, "peers": got.peers})
    assert_type(got.reported, Dict[str, float])
    assert_type(got.places[1].visits, List[datetime])
    assert_type(got.outages, Dict[datetime, timedelta])
    assert_type(got.modes, Set[Literal["eco", "boost"]])
    assert_type(got.battery, Optional[int])
    twin.later(by=30)  # type: ignore[arg-type]
    twin.put(twin={"tags": "abc"})  # type: ignore


def messages(topic: KindsTopic) -> None:
    assert_type(topic.echo(int=1).number, int)
    for message in topic:
        if message.name == "missed":
            assert_type(message.params.count, int)
        else:
            assert_type(message.params.message, Optional[Message])


async def coroutines(kinds: AsyncKinds, topic: AsyncKindsTopic) -> None:
    try:
        assert_type((await kinds.echo()).friend, Optional[AsyncKinds])
    except TooLowError as e:
        assert_type(e.value.missing, int)
    async for message in topic:
        if message.name == "echo" and message.params.message:
            assert_type(message.params.message.by, Optional[AsyncKinds])


error = pickle.loads(pickle.dumps(declared_error("TooLow")("no", 422)))
assert isinstance(error, CallFailed) and isinstance(error, TooLowError) and error.status == 422
