# Annotations for the schemas of your actors, and types that Cap'n Proto lacks: maps, sets,
# optionals, times and durations.
#
#   using Troupe = import "/troupe/actors/troupe.capnp";
#
#   interface Account $Troupe.actor(state = "AccountState") {
#     deposit @0 (amount :UInt64) -> (balance :UInt64);
#     balance @1 () -> (balance :UInt64) $Troupe.readOnly;
#   }
#   struct AccountState { balance @0 :UInt64; }
#
# The code generator capnpc-troupe, which the CMake function troupe_schema() runs, reads all
# annotations, and refuses annotations that are used wrongly. When a node runs, it reads the
# annotation readOnly from the schema that is compiled into the program, so that one also works
# without capnpc-troupe.
#
# A schema says what callers and stored data rely on. How a program keeps and runs the actors of a
# type is not set here, but in ActorTypeOptions (actor_options.h).

@0xd8a5f9c3b1e04672;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::schema");

annotation actor @0xe2b7c04d9f5a3168 (interface) :ActorOptions;
# For an interface Account, $Troupe.actor generates two classes: Account::Actor, from which you
# derive the actor's class, and Account::Ref, by which callers call the actor.

struct ActorOptions {
  state @0 :Text;
  # `state` is the name of the struct in which the actor's state is saved. The struct must be in the
  # same file. Without `state`, that is, with `$Troupe.actor()`, the actor has no saved state: it
  # begins again each time that it has been removed from memory.
}

annotation index @0xd3b8e61f7a4c902d (struct) :IndexOptions;
# On the struct of an actor's state, lets callers find the actors by the values of some fields:
#
#   struct PurchaseState $Troupe.index(by = "restaurant, status", order = "placedAt") { ... }
#
# A struct may have several. See docs/guide/indexes.md.

struct IndexOptions {
  by @0 :Text;     # The fields whose values a lookup names, separated by commas. May be empty.
  order @1 :Text;  # The field by which the actors are sorted. Without one, their keys sort them.
  name @2 :Text;   # By default, it follows from the fields: "byRestaurantAndStatus".
}

annotation readOnly @0xc0f8a7b2d3e41596 (method) :Void;
# A readOnly method does not change the actor. Several calls of readOnly methods may run at the same
# time. These calls are answered without replication, and leave no trace, so a retry may run
# the method again.

annotation workflow @0xdb47f2a0c8196e53 (method) :Void;
# A call of such a method starts a workflow, and is answered once that start is stored. The first
# parameter is `id :Text`. The results are those of the workflow: for a workflow `collect`, the actor
# gets a further method `collectResult (id :Text)`, which waits for them. It also gets the methods of
# HasWorkflows in workflows.capnp. See docs/guide/workflows.md.

annotation signal @0xa94c61e7d20b83f5 (method) :Void;
# A call of such a method hands its parameters to a running workflow of the actor. The first
# parameter is the `id :Text` of that workflow, and there are no results. For a signal `decide` of
# Invoice, the workflow receives a struct Invoice::Decide with the other parameters.

annotation throws @0xa6e83c51f09d27b4 (method) :List(Text);
# Names the errors that callers should handle, which are structs of the same file. For
# `$Troupe.throws(["Overdrawn"])`, the method throws an Overdrawn::Error, and callers catch one. See
# declared_error.h.

annotation deadline @0x97d3f1a86c2e4b05 (method) :Timeout;
# The annotation `deadline` says how long a call of the method may take, counted from when the call
# is made. At most 5 minutes. The caller can set another deadline. Only generated refs use the
# annotation. Calls by a plain Cap'n Proto client have a deadline of 30 s.

struct Timeout {
  milliseconds @0 :UInt32;
}

annotation reader @0xd3b8e61f7a4c9025 (param, struct) :Void;
# Parameters, results and state are plain C++ values, which are copied out of their message. For
# large data, this annotation avoids the copy. Such a parameter is a Cap'n Proto reader, which is
# valid until the method ends. With such a result, the method writes all its results into a builder.
# On a struct, the annotation holds wherever the struct is used, and for whatever contains it. It
# changes only C++ signatures, so you may add and remove it at any time.

annotation secret @0xd3b8e61f7a4c9028 (field, param) :Void;
# Marks a password, a token or personal data. Logs, traces and errors show `<secret>` in place of
# its value. The value is still stored and sent like any other, so backups contain it.

annotation bigint @0xd3b8e61f7a4c9029 (field, param) :Void;
# JavaScript clients show a 64-bit integer as a `number`, and fail a call with a value beyond 2^53,
# which a `number` would round. With this annotation, the 64-bit integers of the field are `bigint`s,
# and have their whole range. Use it for ids and hashes. It changes neither the wire nor JSON.

annotation renamed @0xd3b8e61f7a4c902c (field, param, method, enumerant, group, union) :Text;
# Says that this had another name before, and still means the same. Without it, a node refuses a new
# name for an old number. See docs/guide/schemas.md.

annotation encodedCall @0xd3b8e61f7a4c9040 (field) :Void;
# A module marks with this a Data field that holds the parameters of a call. When troupe checks
# whether two calls are the same, it then compares their values, and not their bytes.

annotation jsonName @0xd3b8e61f7a4c902a (field, enumerant, group, union) :Text;
annotation snakeCase @0xd3b8e61f7a4c902b (struct) :Void;
# These give names for the JSON of a web service (troupe/json/json.h). With snakeCase, `paidAt` is
# written as "paid_at", also in the structs and enums within. Calls by HTTP ignore both.

annotation cppClass @0xd3b8e61f7a4c9027 (struct) :CppClass;
# Generated code uses an existing class for such a struct, and makes no `Value`. The class needs a
# default constructor, operator==, `static Class Read(Reader)` and `void Write(Builder) const`.

struct CppClass {
  name @0 :Text;    # With its namespace, such as "shop::Money".
  header @1 :Text;  # The header that defines the class, as in an #include.
}

# ---- Maps, sets, optionals, times and durations
#
#   struct TwinState {
#     reported @0 :Troupe.Map(Text, Troupe.BoxedFloat64);  # std::map of std::string to double
#     tags @1 :Troupe.Set(Text);                           # std::set of std::string
#     lastSeen @2 :Troupe.Optional(Troupe.Time);           # std::optional<absl::Time>
#     period @3 :Troupe.Duration = (seconds = 30);         # absl::Duration
#   }
#
# You can use these types wherever you can use a struct: in fields, parameters, results and lists,
# and in each other. They are ordinary structs on the wire, so any Cap'n Proto library reads them.

struct Map @0xe8a1c5d27b3f6001 (Key, Value) {
  # A key is a Text, Data, Time, Duration or ref of an actor, or a boxed integer, Bool or enum.
  # troupe writes the entries in the order of their keys, and reads them in any order. If a key
  # occurs twice, its last entry counts.

  entries @0 :List(Entry);

  struct Entry @0xe8a1c5d27b3f6002 {
    key @0 :Key;
    value @1 :Value;
  }
}

struct Set @0xe8a1c5d27b3f6003 (Key) {
  # A set has the same kinds of keys as a map, in the same order. A repeated key counts once.

  entries @0 :List(Entry);

  struct Entry @0xe8a1c5d27b3f6004 {
    key @0 :Key;
  }
}

struct Optional @0xe8a1c5d27b3f6005 (Value) {
  # A field of this type that was never set is `none`. So it differs from a zero or an empty text.

  union {
    none @0 :Void;
    some @1 :Value;
  }
}

struct Time @0xe8a1c5d27b3f6006 {
  # A point in time, as the Duration since 1970-01-01 00:00:00 UTC, which is also its default.

  seconds @0 :Int64;
  nanoseconds @1 :UInt32;
}

struct Duration @0xe8a1c5d27b3f6007 {
  # The sum of both fields. troupe writes fewer than 1,000,000,000 nanoseconds, so -0.5 s is -1 s
  # and 500,000,000 ns. The largest and the smallest Int64 as `seconds` stand for the infinities.

  seconds @0 :Int64;
  nanoseconds @1 :UInt32;
}

annotation boxed @0xd3b8e61f7a4c9026 (struct) :Void;
# Cap'n Proto does not allow numbers, Bool and enums in the parentheses of Map, Set and Optional. So
# they go into a box, which is a struct with the one field `value`. C++ and JSON do not show the
# box: a Troupe.Optional(Troupe.BoxedUInt32) is a std::optional<uint32_t>. For an enum, write
#
#   struct BoxedColor $Troupe.boxed { value @0 :Color; }

struct BoxedBool $boxed { value @0 :Bool; }
struct BoxedInt8 $boxed { value @0 :Int8; }
struct BoxedInt16 $boxed { value @0 :Int16; }
struct BoxedInt32 $boxed { value @0 :Int32; }
struct BoxedInt64 $boxed { value @0 :Int64; }
struct BoxedUInt8 $boxed { value @0 :UInt8; }
struct BoxedUInt16 $boxed { value @0 :UInt16; }
struct BoxedUInt32 $boxed { value @0 :UInt32; }
struct BoxedUInt64 $boxed { value @0 :UInt64; }
struct BoxedFloat32 $boxed { value @0 :Float32; }
struct BoxedFloat64 $boxed { value @0 :Float64; }

# ---- Other structs

struct ActorRef {
  # An ActorRef names an actor of any type by plain data. In C++, it is a troupe::ActorId, which a
  # ref's id() returns and Get<Account>() takes. For actors of one type, use a field of that type
  # instead, such as :Account.

  type @0 :UInt64;  # Id of the actor's interface. 0: an empty ref.
  key @1 :Data;
}

struct HttpRequest
    $cppClass(name = "troupe::WebhookRequest", header = "troupe/actors/webhook_request.h") {
  # An HttpRequest is an HTTP request as it was sent. A method with a parameter of this type can
  # receive webhooks, which are requests in a format that another service has chosen: see
  # docs/guide/web-services.md.

  headers @0 :List(Header);  # Names are in lower case.
  query @1 :Text;            # What follows the question mark of the URL.
  body @2 :Data;

  struct Header {
    name @0 :Text;
    value @1 :Text;
  }
}
