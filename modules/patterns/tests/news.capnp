@0xf0b7d2c5816a93e4;
# Test actors: Reader reads a topic, and Editor publishes to a topic.

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe");
using Troupe = import "/troupe/actors/troupe.capnp";
using Topics = import "/troupe/patterns/topic.capnp";

interface News extends(Topics.Listener) $Troupe.actor() {
  item @0 (number :UInt64, text :Text) -> ();
  # item(): `number` rises by one with each item that the publisher sends.
  about @1 (subject :News) -> ();
}

interface Reader extends(News) $Troupe.actor(state = "ReaderState") {
  read @0 () -> (numbers :List(UInt64) $Troupe.reader, missed :UInt64, subjects :Text)
      $Troupe.readOnly;
  follow @1 (topic :Text) -> (first :UInt64);
  # follow() subscribes this reader to the topic.
  forget @2 (topic :Text) -> (was :Bool);
  join @3 (topic :Text) -> ();
  leave @4 (topic :Text) -> ();
  # join() and leave() do the same by one-way calls.
}
struct ReaderState {
  numbers @0 :List(UInt64);
  missed @1 :UInt64;
  subjects @2 :Text;
}

interface Editor $Troupe.actor(state = "EditorState") {
  print @0 (topic :Text, items :UInt32, fails :Bool) -> (printed :UInt64);
  # print() publishes `items` items and counts them. If print() fails, it publishes and counts
  # nothing.
  ask @1 (topic :Text) -> (first :UInt64);
  # ask() publishes one item and waits until the topic has it.
  order @2 (editor :Text, topic :Text) -> ();
  # order() tells another editor to print one item.
  printed @3 () -> (printed :UInt64) $Troupe.readOnly;
}
struct EditorState { printed @0 :UInt64; }
