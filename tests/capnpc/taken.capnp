# Names that C++, its headers or generated code use already. The test is that the generated code
# compiles, and means what the schema says.
@0x9c4de07a35b1f826;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("taken::std");
using Troupe = import "/troupe/actors/troupe.capnp";

struct Value { value @0 :Int32; errno @1 :Text; }  # Its C++ value type is Value::Value_.
struct Holder { struct Value { none @0 :Void; } it @0 :Value; }
struct Self { read @0 :Text; }
struct Errors { write @0 :Text; }
struct Point { x @0 :Int32; }
enum Kind { null @0; eof @1; nan @2; enoent @3; bigEndian @4; plain @5; }

struct Words {
  notEq @0 :Bool; errno @1 :Text; coAwait @2 :Int8; threadLocal @3 :Int8; constCast @4 :Int8; wcharT @5 :Int8;
  char8T @6 :Int8; uint64T @7 :UInt64; assert @8 :UInt64; stdin @9 :Text; unix @10 :Bool; std @11 :Kind = enoent;
  concept @12 :Bool; requires @13 :Bool; bitand @14 :Bool; compl @15 :Bool;
}

struct Defaults {
  data @0 :Data = 0x"00ff";
  text @1 :Text = "a\x00b";
  kind @2 :Kind = null;
  big @3 :Float32 = inf;
  less @4 :Float64 = -inf;
  no @5 :Float64 = nan;
  zero @6 :Float64 = -0.0;
  low @7 :Int64 = -9223372036854775808;
  point @8 :Value = (value = 7, errno = "set");
  after @9 :Kind = bigEndian;
}

interface Methods $Troupe.actor(state = "Words") {
  assert @0 (value :Value, notEq :Bool = true) -> (value :Value, errno :Text);
  errno @1 (errno :Text) -> (errno :Int32);
  operator @2 (data :Data = 0x"0001") -> ();
  requires @3 ();
  coAwait @4 () $Cxx.name("co_await");
  eof @5 () $Cxx.name("EOF");
  stdin @6 (words :Words) -> Words;
  save @7 (all :List(Value)) -> (saved :Holder);
  load @8 () -> ();
  self @9 (self :Self) -> (self :Self);
  onActivate @10 ();
  context @11 ();
  server @12 () -> (client :Methods, server :Text);
  ref @13 Defaults -> Defaults;
  done @14 (errors :Errors) -> stream;
  stream @15 (point :Point) -> stream;
  withDeadline @16 ();
  point @17 (point :Point) -> (point :Point);
  several @18 (a :Text, b :Text) -> (a :Text, b :Text);
  struct SeveralReply { a @0 :UInt8; }
  struct Ref { a @0 :UInt8; }
  struct SaveParams { a @0 :UInt8; }
  take @19 (ref :Ref, reply :SeveralReply, params :SaveParams);
}

interface Ref $Troupe.actor() { actor @0 (tell :Tell, writer :Writer) -> (actor :Actor); }
interface Actor $Troupe.actor() { get @0 () -> (ref :Ref); }
interface Tell $Troupe.actor() { tell @0 () -> (); }
interface Writer $Troupe.actor() { write @0 (bytes :Data) -> stream; }
struct Reader { reader :group { which @0 :Text; builder @1 :Text; } union { eof @2 :Void; null @3 :Void; } }
struct Unions {
  which @0 :Text; isRead @1 :Bool;
  union { read @2 :Text = "first"; write @3 :Void; point @4 :Point; kind @5 :Kind; value @6 :Value;
          errno @7 :Int8; setRead @8 :Void; unions @9 :List(Unions); }
}
interface Reads $Troupe.actor() { read @0 Reader -> (reader :Reader); }

const first :Later = (at = 3);
interface Heir extends(Parent) $Troupe.actor() { heir @0 (); }
# Declared before the interface that it extends.
interface Parent $Troupe.actor() { parent @0 (); }
struct Later { at @0 :UInt8; }
