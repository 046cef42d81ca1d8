# The protocol between two processes on one stream: a preamble, a hello, then frames.
#
# A stream that begins with the 16-byte preamble is a troupe link. A stream that begins with
# anything else is treated as standard Cap'n Proto RPC, with the interface in actors/gateway.capnp.
#
#   preamble   "TROUPE\r\n" (8 bytes), kind of link (1 byte, as in LinkKind), encrypted (1 byte;
#              1: all that follows is encrypted with TLS 1.3, 0: nothing is), worker (16 bits; the
#              number of the acceptor's worker thread that shall get the link), 4 zero bytes
#   frame      length of the header and length of the payload (32 bits each, in words of 8 bytes),
#              kind (16 bits), 2 zero bytes, time of sending (32 bits; in milliseconds since the
#              sender's first frame on this stream), the header, and the payload if there is one
#
# All numbers are little-endian. Header and payload are whole Cap'n Proto messages in standard
# framing (segment table and segments). The kind says which struct the header's root is, and the
# header says what the payload's root is. A few kinds have a flat header or payload instead, and
# name the file that specifies it.
#
# The dialer sends the preamble and one hello frame. It then waits for the answer, which is a
# welcome or a refusal. A frame over the size limit, an unknown kind below 16, or anything that
# cannot be parsed ends the link. Unknown kinds from 16 on are skipped.
#
# After a preamble of the kind `relay`, a client names a member: it sends the cluster's id in hex, a
# slash and the node's name. The acceptor connects to that member and answers with an empty text, or
# says why it does not. Each text follows its length (16 bits). With certificates, these two texts
# have a TLS session of their own, which both sides then drop without closing it. The stream now
# begins again with a preamble of another kind, and the acceptor passes all bytes on unchanged.

@0xb4a1f2d07c3e9a55;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::wire");

struct Id128 {
  hi @0 :UInt64;
  lo @1 :UInt64;
}

enum LinkKind {
  control @0;  # Small messages about members and the cluster map. They never wait behind bulk data.
  data @1;     # Calls and replication between workers, and all messages of clients.
  bulk @2;     # Raw bytes of blobs and ranks, without frames (modules/compute/bulk/bulk_connection.h).
  relay @3;    # A client asks to be connected to a member that it cannot reach itself.
}

# Kinds of frames. rpc/ uses 0 to 16, membership/ 17 to 47, actors/ 48 to 79.
const kindHello :UInt16 = 0;    # The frame's header is a Hello.
const kindWelcome :UInt16 = 1;  # The frame's header is the Hello of the acceptor.
const kindRefusal :UInt16 = 2;  # The frame's header is a Refusal. The link then ends.
const kindSign :UInt16 = 3;     # The header is a Sign, a sign of life.
const kindRpc :UInt16 = 16;     # The header is a Message of Cap'n Proto RPC (capnp/rpc.capnp).
# The dialer calls the acceptor's bootstrap capability, and no other capability is passed. It gives
# each question the lowest free id. The acceptor ends the link if an id is above its limit.

struct Hello {
  # The first frame of each side. The acceptor's Hello is called the welcome. The acceptor must
  # refuse the dialer in these cases:
  # - The two ranges of link versions have no version in common.
  # - The dialer is a node, and `knownLevel` is below the format level of the acceptor's map.
  # - The cluster names differ.
  # - Both cluster ids are set, and differ.
  # - The dialer is a node, and its generation is older than the acceptor's.
  # - `target` is set, and is not the acceptor's name.
  #
  # All frames after the hellos have the highest link version that both sides speak
  # (docs/protocol.md P10.1). The preamble, Hello and Refusal come before that is known, so they may
  # only gain fields that an older side can ignore.

  highestVersion @0 :UInt16;  # The sender speaks the link versions from `lowestVersion` to this one.
  lowestVersion @13 :UInt16;
  knownLevel @14 :UInt32;     # The highest format level that the sender's program knows.
  clusterName @1 :Text;   # From --cluster; prevents joining another team's cluster by mistake.
  cluster @2 :Id128;      # Id of the cluster; zero while the sender does not know it.
  generation @3 :UInt64;  # The cluster's generation rises when `troupe recover --node` replaces
                          # lost voters. Zero while the sender does not know the generation.

  role @4 :Role;
  node @5 :Text;          # The node's name; for a client, any text that describes it in logs.
  nonce @6 :Id128;        # A random number, drawn when the process starts.
  boot @7 :UInt64;        # Number of this run of the node; zero before the node has joined.
  address @8 :Text;       # Where this node listens, as host:port; empty for clients.
  target @9 :Text;        # Name of the wanted node; empty if the dialer knows only an address.

  process @10 :Process;   # Lets a node on the same machine observe the end of this process
                          # (docs/protocol.md P5).
  mapVersion @11 :UInt64; # Version of the sender's newest cluster map. The side with the older map
                          # asks for the newer map.
  isExtra @12 :Bool;      # The client has another link to this node, and can do without this one.
                          # The acceptor refuses it if half of its room for clients is taken.

  enum Role { node @0; client @1; }
  struct Process {
    pid @0 :Int64;
    startTime @1 :UInt64;
    pidNamespace @2 :UInt64;
    bootIdHash @3 :UInt64;
  }
}

struct Sign {
  # A sign of life, which either side may send at any time after the hello. A side that receives a
  # Sign with `question` set must at once answer with a Sign without `question`. A side that gets no
  # answer ends the link (docs/protocol.md P1.8).
  question @0 :Bool;
}

struct Refusal {
  # The acceptor sends a Refusal instead of the welcome, and then ends the link.
  reason @0 :Reason;
  detail @1 :Text;  # An error message for people: what was expected and what came.

  enum Reason {
    version @0;
    clusterName @1;
    clusterId @2;
    generation @3;
    wrongTarget @4;  # Another node answers at this address now.
    ownAddress @5;   # The dialer has dialed its own address.
    stale @6;        # The name of the dialer's node now belongs to another process.
    malformed @7;
    busy @8;
    encryption @9;   # The acceptor takes only encrypted connections, and this one is not.
    certificate @10; # The dialer says that it is a node, but its certificate is not one of a node.
    formatLevel @11; # The dialer's program is too old for the cluster. Its process must end.
  }
}

struct Failure {
  # How a call failed, as its caller sees it. The kind tells the caller what to do.
  kind @0 :Kind;
  text @1 :Text;  # The error message. Names the actor, the method and the node.
  byTroupe @2 :Bool;  # True: troupe itself made the error. False: the called method ran and
                      # failed with this error.
  code @3 :UInt16;    # An ErrorCode (rpc/status.h). 0 unless `byTroupe` is set.
  declared @4 :UInt64;  # If the schema declares the error ($Troupe.throws): the id of its struct,
  value @5 :Data;       # and a message with that struct.
  isBug @6 :Bool;        # The method has thrown something that is no troupe::Error.
  isAfterEffect @7 :Bool;  # The method had had an effect, which another call would repeat.

  enum Kind {
    failed @0;         # The actor's own error, or a mistake of the caller: do not retry.
    overloaded @1;     # The caller should retry later.
    disconnected @2;   # The caller should retry elsewhere.
    unimplemented @3;  # The caller should give up: no such type, interface or method here.
  }
}
