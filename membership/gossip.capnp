# Gossip: the messages by which members tell each other who is alive.
#
# A *datagram* is one UDP packet of at most 1400 bytes. The packet contains one Cap'n Proto message
# in flat form (segment table, one segment) and nothing else. With a gossip key the whole packet is
# encrypted, which is not part of this schema. A *push/pull* is a request and its answer over a
# control link.
#
# Receivers check every message against the limits in gossip_codec.h. Receivers count and drop
# malformed messages. A malformed message never ends a connection, and a malformed datagram is never
# answered.
@0x8b3cfd67f705b7f5;

using Cxx = import "/capnp/c++.capnp";
using Codec = import "/troupe/rpc/codec.capnp";
$Cxx.namespace("troupe::wire::gossip");
$Codec.include("troupe/membership/gossip/gossip_codec.h");
$Codec.textMax("kNodeNameBytesMax");

struct Header $Codec.type("GossipHeader") {
  # Every datagram and push/pull has a Header, in which the sender describes itself.

  version @0 :UInt16;
  # `version` is 1 in every troupe 1.x. Gossip also reaches nodes that know no cluster map yet, so
  # it may only gain fields that a receiver can ignore, and can drop when it passes a rumour on. A
  # receiver drops, counts and reports a message of another version.

  cluster :group { hi @1 :UInt64; lo @2 :UInt64; }
  # `cluster` is the id of the sender's cluster. A receiver of another cluster drops, counts and
  # reports the message. If the sender does not know its cluster yet, the id is zero, and every
  # receiver accepts the message.

  sender :group $Codec.check("CheckMemberId") {
    name @3 :Text;
    nonce :group { hi @4 :UInt64; lo @5 :UInt64; }
    boot @6 :UInt64;  # Zero until the process has joined.
  }

  mapVersion @7 :UInt64;
  # `mapVersion` is the version of the sender's cluster map. Nodes with an older map ask the sender
  # for its map.
}

enum State {
  alive @0;    # The member is alive. Only the member itself starts this rumour.
  suspect @1;  # The node `accuser` could not reach the member.
  dead @2;     # The node `accuser` says that the member did not refute a suspicion in time.
  left @3;     # The member has left the cluster. Only the member itself starts this rumour.
}

struct Update $Codec.type("Member") $Codec.check("CheckUpdate") {
  # An Update is a rumour about one member. The entries of a push/pull have the same form.
  #
  # Two rumours about one process (name and nonce) are compared by boot number, then by incarnation;
  # the higher one wins. If both numbers are equal, dead and left win over suspect, and suspect wins
  # over alive. If two processes have the same name, the rumour about the process with the higher
  # boot number wins. A process without a boot number replaces only a process that is dead or has
  # left. A receiver passes on every rumour that is new to it.
  #
  # A member that hears that it is suspect or dead refutes the rumour with a higher incarnation. A
  # member does not refute a rumour while it leaves, or if it has already announced a higher boot
  # number or incarnation than the rumour has.

  id :group $Codec.check("CheckMemberId") {
    name @0 :Text;
    nonce :group { hi @1 :UInt64; lo @2 :UInt64; }
    boot @3 :UInt64;
  }
  incarnation @4 :UInt64;
  # Only the member itself raises `incarnation`, and each process starts again at 0. If
  # `incarnation` is more than 2^20 above the last known one, receivers ignore the update, because
  # the packet must be damaged. If receivers accepted such an incarnation, the member might have no
  # higher one left to refute a suspicion with.

  state @5 :State;

  rpcAddress @6 :Text $Codec.max("kAddressBytesMax");
  gossipAddress @7 :Text $Codec.max("kAddressBytesMax");
  # `rpcAddress` and `gossipAddress` are "host:port". Datagrams contain the two addresses only if
  # `state` is `alive`.

  accuser @8 :Text;
  # `accuser` is the node that says that the member is suspect or dead. With each further accuser,
  # the member has less time to refute the suspicion.

  mapVersion @9 :UInt64;
  # `mapVersion` is the version of the member's cluster map. This version only rises. A rumour is
  # passed on even if only `mapVersion` is new.

  metadata @10 :Data $Codec.max("kMetadataBytesMax");
  # `metadata` is at most 512 bytes that the failure detector does not read. Datagrams contain
  # `metadata` only if `state` is `alive`.
}

struct Ping $Codec.type("Ping") {
  # A Ping asks a member for an Ack, which proves that the member is alive. A node sends a Ping for
  # itself, or for another node that has asked for help (PingReq).

  sequence @0 :UInt64;   # Chosen by the sender, new for every ping.
  name @1 :Text $Codec.check("CheckName");
  nonce :group { hi @2 :UInt64; lo @3 :UInt64; }
  # `name` and the nonce say which process must answer. If another process has the address now, that
  # process does not answer.
}

struct Ack $Codec.type("PingAck") {
  # An Ack is the answer to a Ping. A node that has sent the Ping for another node (PingReq) passes
  # the Ack on to that node.

  sequence @0 :UInt64;   # The sequence of the ping or pingReq that is answered.
  nonce :group { hi @1 :UInt64; lo @2 :UInt64; }
  # The nonce identifies the process that is alive. A receiver ignores an Ack from any process but
  # the one that it asked about.
}

struct PingReq $Codec.type("PingReq") {
  # A PingReq asks a third node for help: "I cannot reach this member; can you?" The helper pings
  # the member at the address that the helper knows, and passes the Ack on. The helper sends a Nack
  # if no Ack comes within its own probe timeout, or if it does not know the member.

  sequence @0 :UInt64;
  name @1 :Text $Codec.check("CheckName");
  nonce :group { hi @2 :UInt64; lo @3 :UInt64; }
}

struct Nack $Codec.type("Nack") {
  # A helper sends a Nack to say: "I am here, but I cannot reach the member either." If not even a
  # Nack comes, the node that asked for help must assume that its own network is bad.

  sequence @0 :UInt64;   # The sequence of the pingReq that is answered.
}

struct Datagram $Codec.type("GossipDatagram") {
  header @0 :Header;
  updates @1 :List(Update) $Codec.max("kUpdatesMax");
  # `updates` are rumours that travel with the message. The receiver handles `updates` before the
  # body of the message.

  body :union {
    gossip @2 :Void;  # A datagram with updates only.
    ping @3 :Ping;
    ack @4 :Ack;
    pingReq @5 :PingReq;
    nack @6 :Nack;
  }
}

struct PushPull $Codec.type("PushPull") $Codec.check("CheckBuckets") {
  # A PushPull contains the sender's view: the sender itself, the live members, and the members that
  # the sender remembers as dead or left. The receiver of a request answers with its own view, and
  # both nodes merge the two views. If the other view says that a member is dead, a node only
  # suspects this member, so that a live member gets time to refute the rumour.

  # In a cluster of more than 32 members, a request does not contain the whole view. Instead, the
  # members are divided into 256 buckets by a hash of their names, and the request contains a digest
  # of each bucket. In `members`, this request has only the sender itself. The answer names the
  # buckets whose digests differ, and contains the members of these buckets. The asking node then
  # sends its own members of these buckets in a second request. The answer to the second request
  # contains no members.

  header @0 :Header;
  members @1 :List(Update) $Codec.max("kPushPullMembersMax");

  digests @2 :List(UInt64) $Codec.max("kDigestBuckets");
  # `digests` is empty or has 256 entries, one per bucket. The bucket of a member is
  # mix(fnv1a(name)) mod 256, with mix as in SplitMix64. The digest of a bucket is the sum, modulo
  # 2^64, of a hash h for each member in the bucket that is alive or suspect. The sender itself
  # counts as a member. To compute h, start with h = mix(fnv1a(name) + 1). Then set h = mix(h *
  # 0x9E3779B97F4A7C15 + part) for each of the parts nonce.hi, nonce.lo, boot, incarnation and
  # state, in this order.

  buckets @3 :List(UInt16) $Codec.max("kDigestBuckets");
  # In the answer to a request with digests, `buckets` names the buckets whose digests differ. In
  # the second request, `buckets` names the buckets whose members the request contains.
}
