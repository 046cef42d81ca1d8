# What workers report to actors about the sessions of users, and what the actors store of it.
# README.md has the rules, and protocol/guest.h explains the fields.

@0xb6d41f7a93c2e058;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::wire");
using Wire = import "/troupe/rpc/wire.capnp";
using Codec = import "/troupe/rpc/codec.capnp";
$Codec.include("troupe/presence/protocol/guest.h");

enum SeatState {
  here @0;
  away @1;
  gone @2;
  refused @3;
}

struct SeatReport $Codec.type("presence::Report") {
  # The parameters of kSeatMethod, which only the workers of nodes may call.
  user @0 :Data $Codec.max("presence::kUserBytesMax");
  session @1 :UInt64;
  connection @2 :UInt64;
  step @3 :UInt64;
  state @4 :SeatState;
  boot @5 :UInt64;
  mapVersion @6 :UInt64;
}

struct SeatAnswer {
  union {
    done @0 :Void;
    again @1 :Void;  # The worker must retry its report.
    refused @2 :Wire.Failure;
  }
}

struct GuestSeat $Codec.type("presence::Seat") {
  session @0 :UInt64;
  connection @1 :UInt64;
  step @2 :UInt64;
  state @3 :SeatState;
  node @4 :UInt64;
  sinceMs @5 :Int64;
}

struct GuestRow $Codec.type("presence::Guest") {
  # The rows 1 to GuestHead.guests.
  user @0 :Data $Codec.max("presence::kUserBytesMax");
  present @1 :Bool;
  event @2 :UInt64;
  seats @3 :List(GuestSeat) $Codec.max("presence::kSeatsMax");
  refusal @4 :Data $Codec.max("presence::kRowBytesMax");
}

struct GuestNode $Codec.type("presence::SeatNode") {
  number @0 :UInt64;
  boot @1 :UInt64;
  endedMs @2 :Int64;
}

struct GuestHead $Codec.type("presence::Head") {
  cluster @0 :Wire.Id128;
  nonce @1 :UInt64;
  serial @2 :UInt64;
  guests @3 :UInt64;
  writtenMs @4 :Int64;
  aheadMs @5 :Int64;
  nodes @6 :List(GuestNode) $Codec.max("presence::kRowBytesMax");
}
