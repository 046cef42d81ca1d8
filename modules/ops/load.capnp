# The messages by which workers move busy shards to less busy nodes (docs/protocol.md P3.23).
#
# A worker sends these messages to its linked worker on another node. It asks on the data link
# that it has dialed, and gets the reply there. A message may be lost, and no
# safety rule depends on it. A node with --move-busy-shards=false ignores them.

@0xf422766b66e17920;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::wire");
using Codec = import "/troupe/rpc/codec.capnp";
$Codec.include("troupe/ops/load/load_balance.h");

const kindLoad :UInt16 = 64;  # Header: LoadFrame.

struct LoadFrame $Codec.type("LoadMessage") {
  # All loads are thousandths of a worker's time.
  kind @0 :Kind;          # The receiver ignores a frame of a kind that it does not know.
  load @1 :UInt16;        # The load of the sending worker.
  shard @2 :UInt32;       # This field and the next two are set only in offers and acceptances.
  epoch @3 :UInt64;       # The epoch in which the offering node is the primary of the shard.
  shardLoad @4 :UInt16;

  enum Kind {
    question @0;        # A busy worker asks for the receiver's load. The receiver sends a report.
    report @1;          # Tells the sender's load. As the reply to an offer, it means no.
    offerForLoad @2;    # The sender is busy, and wants to hand the shard over to the receiver.
    offerForCount @3;   # The sender has too many primaries (P3.20), but no idle shard to hand over.
    acceptForLoad @4;   # The sender accepts the offer, and now counts the shard's load as its own.
    acceptForCount @5;  # The receiver of an acceptance may begin the hand-over (P3.14).
  }
}
