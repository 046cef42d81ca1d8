# The bootstrap capability that each node offers on its port to Cap'n Proto clients in any language.
#
# Clients use standard Cap'n Proto RPC over TCP: connect, ask for the bootstrap capability, and cast
# it to Node. The node forwards each call to the node that has the actor, and retries the call if
# needed while the client is connected. If a client loses its connection and retries a call on
# another connection, that counts as a new call.

@0x9d1cb6f0e2a74835;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::gateway");

interface Node {
  actor @0 (type :UInt64, key :Data) -> (actor :Capability);
  # `actor` returns an actor as an ordinary capability of the actor's interface. `type` is the id of
  # this interface. Answers at once. Fails if the cluster does not know the type.

  types @1 () -> (names :List(Text));
  # `types` returns the names of all actor types that the cluster hosts. This node itself may host
  # only some of them, or none.
}
