@0xd3b1c59a7e4f2a61;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::test");

interface Echo {
  echo @0 (text :Text, replyBytes :UInt32, other :Echo) -> (text :Text, bytes :Data);
  hang @1 ();  # Never answers.
}
