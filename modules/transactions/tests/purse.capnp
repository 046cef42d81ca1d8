@0x9c3e5f17a2d84b60;
# A test actor that holds money, which transactions move between purses.

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe");
using Troupe = import "/troupe/actors/troupe.capnp";

interface Purse $Troupe.actor(state = "PurseState") {
  deposit @0 (amount :Int64) -> (balance :Int64);
  withdraw @1 (amount :Int64) -> (balance :Int64);
  # withdraw() fails as FAILED if the balance is smaller than `amount`.

  look @2 () -> (balance :Int64, deposits :UInt64, rings :UInt64) $Troupe.readOnly;

  move @3 (from :Text, to :Text, amount :Int64) -> (moves :UInt64);
  # move() runs a transaction that moves money between two other purses, and counts these
  # transactions.

  pass @4 (to :Text, amount :Int64) -> ();
  # pass() withdraws the amount here, and deposits it in the purse `to` by a one-way call.

  try @5 (what :Text) -> ();
  # try() does what `what` says, for example "erase". Some of these actions are not allowed in a
  # transaction.

  fill @6 (bytes :UInt32) -> ();
  # fill() makes the state `bytes` larger.

  linger @7 () -> ();
}

struct PurseState {
  balance @0 :Int64;
  deposits @1 :UInt64;
  moves @2 :UInt64;
  rings @3 :UInt64;
  filling @4 :Data;
}
