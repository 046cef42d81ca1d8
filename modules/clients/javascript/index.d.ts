/** Calls the actors of a troupe cluster, and publishes and reads the messages of topics. */
export class Client {
  /**
   * @param nodes URLs of nodes, such as `"http://127.0.0.1:7100"`. The client uses the first node
   *   until it fails, then the next one. Each node passes on calls of actors on other nodes.
   */
  constructor(nodes: string | string[], options?: ClientOptions);

  /**
   * Returns the actor with a type and a key. The actor has all methods of its type. An actor exists
   * as soon as somebody calls it.
   */
  actor<T extends ActorType>(type: T, key: string): Ref<T>;

  /** Returns a page of the actors whose states have the values `by`, in the order of the index. */
  find<T extends IndexedType, I extends keyof IndexesOf<T> & string>(
    type: T,
    index: I,
    by?: Part<IndexesOf<T>[I], "by">,
    options?: FindOptions<Part<IndexesOf<T>[I], "order">>,
  ): Promise<Page<T>>;

  /** Returns the topic with a name. `type` is the interface whose methods are its messages. */
  topic<T extends TopicType>(
    type: T,
    name: string,
    options?: TopicOptions,
  ): Topic<Known<Topics, T>, Known<TopicMessages, T>>;

  /** Replaces the option `token` for all later calls, for example after the user has signed in. */
  setToken(token: Token): void;
  /** Asks the `token` function now, for new claims. */
  renew(): Promise<void>;
}

/**
 * Says who calls. Nothing, or `""`, stands for an anonymous user.
 *
 * The client keeps what a function returns, and asks again shortly before the token expires, or if a
 * node refuses it. All its tokens must be of one user. It can sign in through `anonymous`, which
 * calls the same cluster without a token.
 */
export type Token =
  | string
  | undefined
  | ((anonymous: Pick<Client, "actor">) => string | undefined | Promise<string | undefined>);

export interface ClientOptions {
  /**
   * How long a call may take, in milliseconds, up to five minutes. By default, its answer must begin
   * within the deadline in the schema, but at most 30 seconds, and may then take as long as the line
   * needs.
   */
  timeout?: number;
  /** Makes a call fail at once if a node is overloaded, instead of waiting for its turn. */
  failFast?: boolean;
  token?: Token;
  /**
   * Sends all requests, for example to use certificates (`troupe-client/node`). By default, that is
   * `node:http` under Node.js, and the global `fetch` elsewhere.
   */
  fetch?: typeof fetch;
}

/** Options of one call. */
export interface CallOptions {
  /** Replaces the `timeout` of the client. */
  timeout?: number;
  /** Replaces `failFast` of the client. */
  failFast?: boolean;
  /** Replaces the `token` of a `Client`. A `SocketClient` has only one user. */
  token?: string;
  /** Stops waiting for the answer. The call may take effect nevertheless. */
  signal?: AbortSignal;
  /**
   * Two calls with the same key and the same parameters take effect once. By default, each call has
   * a key of its own. Set the key, for example to the number of an order, if your program may make
   * the same call again after a restart. Nodes usually remember a key for ten minutes.
   */
  idempotencyKey?: string;
}

/** `Order` is the type of the index's field `order`. */
export interface FindOptions<Order> extends Omit<CallOptions, "idempotencyKey"> {
  descending?: boolean;
  /** The page begins with this value, or the next one. */
  from?: Order;
  /** The page ends before this value. */
  until?: Order;
  /** At most 1,000. The default is 100. */
  limit?: number;
  /** The `next` of the page before. */
  after?: string | null;
}

export interface Page<T> {
  actors: Array<Ref<T>>;
  keys: string[];
  /** `null` on the last page. */
  next: string | null;
}

export interface TopicOptions {
  /** Begins after the message with this `id`. By default, only new messages are read. */
  after?: string;
  /** Ends the reading of messages. The loop then throws the reason of the signal. */
  signal?: AbortSignal;
}

/** The codes that docs/guide/http.md explains. A newer node may send further ones. */
export type ErrorCode =
  | "workflow-unknown"
  | "workflow-ending"
  | "workflow-ended"
  | "workflow-cancelled"
  | "workflow-running"
  | "workflow-id-taken"
  | "terminated"
  | "index-incomplete"
  | "result-gone"
  | "state-lost"
  | (string & {});

/** The error of a call. `message` says what went wrong. */
export class TroupeError extends Error {
  /**
   * - `failed`: the method of the actor has failed.
   * - `refused`: the call does not fit the schema, or the permissions do not allow it.
   * - `unimplemented`: the program on the node does not know the method yet.
   * - `overloaded`, `disconnected`: the cluster did not answer in time. The call may have taken
   *   effect.
   */
  readonly kind: "failed" | "refused" | "unimplemented" | "overloaded" | "disconnected";
  /** The HTTP status of the answer, or undefined if no node has answered. */
  readonly status?: number;
  /** Why a public port has refused, such as `"origin"` or `"expired-token"`. */
  readonly reason?: string;
  /** Names an error of troupe that a program may have to tell from others. */
  readonly code?: ErrorCode;
}

/** The method has failed with an error that its schema declares. */
export class DeclaredError<Name extends string = string> extends TroupeError {
  readonly kind: "failed";
  /** The name of the error's struct. */
  readonly error: Name;
  /** The fields of the struct. */
  readonly value: Name extends keyof Errors ? Errors[Name] : any;
}

/** Returns the class of a declared error: `e instanceof declaredError("Overdrawn")`. */
export function declaredError<Name extends ErrorName>(
  name: Name,
): new (message: string, error: Name, value: DeclaredError<Name>["value"]) => DeclaredError<Name>;

/** What all actors have besides their methods. */
export interface Actor {
  /** Returns the type and the key of the actor, such as `"Account/alice"`. */
  toString(): string;
  toJSON(): string;
}

/** Calls a method. All parameters have default values. */
export type Method<Params, Results> = (params?: Params, options?: CallOptions) => Promise<Results>;

/** An actor whose type TypeScript does not know. */
export type AnyActor = Actor & { [method: string]: Method<any, any> };

/**
 * A topic. `for await` reads its messages, and each of its methods publishes a message. If the loop
 * loses the connection, it connects again and continues after the last message it has received.
 */
export type Topic<Messages, Received = Messages> = AsyncIterable<Message<Received>> & {
  [M in keyof Messages]: Method<Messages[M], { number: number }>;
};

/**
 * `missed` says how many messages the topic had already deleted when the client asked for them. With
 * `error`, it stands for one message that has an integer beyond 2^53 in a field for a `number`.
 */
export type Message<Messages> = {
  /** Who has published it through the public port: `""` for an anonymous user. Missing if the service has. */
  user?: string;
} & (
  | { [M in keyof Messages]: { id: string; method: M; params: Messages[M] } }[keyof Messages]
  | { id: string; method: "missed"; params: { count: number }; error?: RangeError }
);

/** An actor in results. `T` is its interface. */
export type Ref<T> = T extends keyof Actors ? Actors[T] : AnyActor;
/** An actor in parameters: the actor itself, or its type and key, such as `"Account/alice"`. */
export type RefParam<T> = (T extends keyof Actors ? Actors[T] : Actor) | string;

/** A length of time. In parameters, you can also write a string, such as `"90s"` or `"1h30m"`. */
export class Duration {
  constructor(milliseconds: number);
  static milliseconds(count: number): Duration;
  static seconds(count: number): Duration;
  static minutes(count: number): Duration;
  static hours(count: number): Duration;
  /** May have a fraction, or be infinite. */
  readonly milliseconds: number;
  readonly seconds: number;
  /** Returns the milliseconds, so that you can compare durations with `<`. */
  valueOf(): number;
  /** Returns a text such as `"1.5s"`. */
  toString(): string;
  toJSON(): string;
}
/** A duration in parameters. */
export type DurationParam = Duration | `${number}${string}${"s" | "m" | "h"}` | `${number}${"s" | "m" | "h"}`;
/** A map in parameters: a `Map`, or an object whose names are the keys. */
export type MapParam<Key, Value> =
  | ReadonlyMap<Key, Value>
  | { readonly [Name in Extract<Key, string | number>]?: Value };
/** A set in parameters: a `Set`, or an array without repeated items. */
export type SetParam<Key> = ReadonlySet<Key> | ReadonlyArray<Key>;

/** The actor types of your cluster. `troupe-client types URL` writes them. */
export interface Actors {}
/** For each interface of topics, the messages and their parameters. */
export interface Topics {}
/** The same messages as readers get them. */
export interface TopicMessages {}
/** For each type with indexes, their values `by` and `order`. */
export interface Indexes {}
/** The errors that methods declare. */
export interface Errors {}

type ErrorName = [keyof Errors] extends [never] ? string : keyof Errors;
type ActorType = [keyof Actors] extends [never] ? string : keyof Actors;
type TopicType = [keyof Topics] extends [never] ? string : keyof Topics;
type IndexedType = [keyof Indexes] extends [never] ? string : keyof Indexes;
type IndexesOf<T> = Known<Indexes, T>;
type Part<Index, Name> = Name extends keyof Index ? Index[Name] : never;
type Known<Types, T> = T extends keyof Types ? Types[T] : Record<string, any>;

/**
 * Like `Client`, but through one WebSocket to the public port. If that breaks, the client connects
 * again, to the next node. Each call runs once, the calls to one actor run in order, and readers of
 * topics go on after their last message.
 */
export class SocketClient {
  /** @param nodes URLs of public ports, or of one load balancer, such as `"wss://example.com"`. */
  constructor(nodes: string | string[], options?: SocketOptions);

  actor<T extends ActorType>(type: T, key: string): Ref<T>;

  topic<T extends TopicType>(
    type: T,
    name: string,
    options?: TopicOptions,
  ): Topic<Known<Topics, T>, Known<TopicMessages, T>>;

  /**
   * Resolves once the subscription has its place in the topic. State that you read afterwards lacks
   * nothing that the subscription does not bring.
   */
  subscribe<T extends TopicType>(
    type: T,
    name: string,
    options?: TopicOptions,
  ): Promise<Subscription<Known<TopicMessages, T>>>;

  /**
   * Makes the user present at an actor, until `leave()`, the `signal` or the end of this client. The
   * signal also ends the wait for a connection.
   */
  join(type: ActorType, key: string, options?: { signal?: AbortSignal }): Promise<Presence>;

  /** Asks the `token` function now, for new claims. Once it resolves, requests use that token. */
  renew(): Promise<void>;

  /**
   * Goes on as another user, for example after signing in. Calls that are still unanswered fail.
   * Subscriptions and presences go on, as far as the rules allow them to the new user.
   */
  setToken(token: Token): void;

  readonly state: SocketState;
  /** The name by which the cluster knows the caller, once the client was open. */
  readonly user?: string;
  /** The URL of the node to which the client is connected. */
  readonly node?: string;

  /** Ends the client. Unanswered calls fail, and loops over topics end. */
  close(): void;
}

export type SocketState = "connecting" | "open" | "closed";

export interface SocketOptions {
  /**
   * If a node refuses the first token for another reason than its age, the client closes at once.
   * Otherwise it asks a function for new tokens for 30 seconds before it closes.
   */
  token?: Token;
  /**
   * How long a call may take, in milliseconds, through all connections. By default, it has 30
   * seconds, and more while a long message is still under way. `subscribe()` and `join()` wait as long.
   *
   * With `Infinity`, they and all calls outlast any outage. Only a call that may change something
   * still fails, five minutes after it was first sent, because a later retry could run it twice.
   */
  timeout?: number;
  /** Makes a call fail at once if a node is overloaded, instead of waiting for its turn. */
  failFast?: boolean;
  /**
   * After so many milliseconds of silence, an idle client asks whether its node is alive. The
   * default is 2,000. A client that waits for an answer asks after 200.
   */
  heartbeat?: number;
  /** Called when `state` changes. `error` says why a connection or the client has ended. */
  onState?: (state: SocketState, error?: TroupeError) => void;
  /** Replaces the global `WebSocket`. Node.js before 22 needs that of the package `ws`. */
  WebSocket?: new (url: string) => unknown;
}

/** The messages of a topic, for one loop. Leaving the loop closes the subscription. */
export interface Subscription<Messages> extends AsyncIterable<Message<Messages>> {
  close(): void;
}

export interface Presence {
  leave(): void;
  /** Resolves after `leave()`, or with the error if a node has ended the presence. */
  readonly ended: Promise<TroupeError | undefined>;
}
