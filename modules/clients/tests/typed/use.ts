// Uses the types of kinds.py. tsc must refuse exactly the lines where an error is expected.
import { Client, Duration, SocketClient, declaredError } from "troupe-client";
import type { Ref } from "troupe-client";

// is<T>()(value) compiles if the value is a T, and is neither `any` nor `never`.
type Vague<V> = 0 extends 1 & V ? [never] : [V] extends [never] ? [never] : [];
declare function is<T>(): <V extends T>(value: V, ...vague: Vague<V>) => void;

const client = new Client("http://127.0.0.1:7100");
const kinds = client.actor("Kinds", "a");
const counter = client.actor("Counter", "a");

await kinds.echo({ bytes: 1, int: 2n ** 60n, from: -1, self: true, data: Uint8Array.of(1) });
await kinds.echo({ colour: "red", items: [[1]], friend: kinds, anyone: counter });
const got = await kinds.echo({ message: { next: { size: 1 } }, choice: { nothing: null } });
await kinds.echo(got);
is<bigint>()(got.int);
is<number>()(got.real);
is<Uint8Array>()(got.data);
is<"red" | "blue" | number>()(got.colour);
is<bigint[][]>()(got.items);
is<Ref<"Kinds"> | null>()(got.friend);
is<number>()(got.message!.next!.size);
is<string | undefined>()(got.choice.text);
// @ts-expect-error
await kinds.echo({ cuont: 1 });
// @ts-expect-error
await kinds.echo({ int: "1" });
// @ts-expect-error
await kinds.echo({ colour: "pink" });
// @ts-expect-error
await kinds.echo({ friend: counter });
// @ts-expect-error
got.cuont;

const twin = client.actor("Twin", "a");
await twin.put({ twin: { reported: { heat: 1.5 }, tags: ["a"], battery: null, period: "1h30m" } });
await twin.put({ twin: { places: { 1: { name: "hall" } }, peers: new Map([[twin, null]]) } });
is<Date>()((await twin.later({ time: new Date(), by: Duration.hours(1) })).time);
const state = (await twin.get()).twin;
await twin.put({ twin: state });
is<Map<string, number>>()(state.reported);
is<Date[]>()(state.places.get(1n)!.visits);
is<Map<Date, Duration>>()(state.outages);
is<Set<string>>()(state.tags);
is<number | null>()(state.battery);
is<number>()((await twin.square({ of: 3 })).square + 1);
is<bigint[]>()((await twin.square({ id: 3n })).ids);
// @ts-expect-error
await twin.square({ of: 3n });
// @ts-expect-error
got.message.size;
// @ts-expect-error
state.battery.toFixed();
// @ts-expect-error
await twin.later({ by: 30 });
// @ts-expect-error
await twin.later({ by: "30" });
// @ts-expect-error
await twin.put({ twin: { reported: { heat: "hot" } } });

const page = await client.find("Twin", "byBattery", { battery: null }, { from: new Date() });
is<Ref<"Twin">[]>()(page.actors);
// @ts-expect-error
await client.find("Twin", "byBattery", {});
// @ts-expect-error
await client.find("Twin", "byBattery", { battery: 1 }, { from: 1 });
// @ts-expect-error
await client.find("Twin", "byColour", { battery: 1 });

const topic = client.topic("Kinds", "a");
is<number>()((await topic.echo({ int: 1 })).number);
for await (const { method, params } of topic) {
  if (method === "missed") {
    is<number>()(params.count);
  } else {
    is<number>()(params.message!.size);
    is<Ref<"Kinds"> | null>()(params.friend);
    // @ts-expect-error
    params.choice.text.length;
  }
}

const socket = new SocketClient("wss://example.com", { token: async () => "", WebSocket });
is<bigint>()((await socket.actor("Kinds", "a").echo()).int);
for await (const { method, params } of await socket.subscribe("Kinds", "a")) {
  if (method === "echo") is<bigint>()(params.int);
}

try {
  await kinds.echo();
} catch (e) {
  if (e instanceof declaredError("Closed")) is<"Closed">()(e.error);
  else if (e instanceof declaredError("TooLow")) is<bigint>()(e.value.missing);
}
// @ts-expect-error
declaredError("TooHigh");
