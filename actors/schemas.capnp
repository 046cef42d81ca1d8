# The messages by which programs exchange schemas.
#
# A client and a node check that they were built from compatible schemas (docs/protocol.md P1.9).
# The client sends the hashes of its schemas before its first call. If the node has the same hashes,
# it sends nothing back. Else it asks for the texts of the schemas that differ
# (membership/map/outline.h), and compares them with its own.

@0xa3c7e15b90f2d468;

using Cxx = import "/capnp/c++.capnp";
using Schema = import "/capnp/schema.capnp";
$Cxx.namespace("troupe::wire");

const kindSchemas :UInt16 = 56;      # Header: SchemasFrame. Sent by the client.
const kindSchemasPull :UInt16 = 57;  # Header: SchemasPull. Sent by the node.

struct SchemasFrame {
  schemas @0 :List(Schema);  # At most 2,048. Further schemas are not compared.

  struct Schema {
    id @0 :UInt64;    # Id of an actor's interface.
    hash @1 :UInt64;  # Hash of the schema's text.
    text @2 :Text;    # The schema as text. Null at first: the receiver asks for the text if its own
                      # schema has another hash.
  }
}

struct SchemasPull {
  ids @0 :List(UInt64);  # Ids of the schemas whose texts are wanted. Until a text has come, calls
                         # to actors of that type are answered `moved`.
}

struct TypeSchema {
  # The schema of an actor type. Method 24 of interface 0 (see "Calls" in call.capnp) returns it,
  # so that programs can call actors although they were built without their schema.
  interface @0 :UInt64;          # Id of the actor's interface.
  state @1 :UInt64;              # Id of the struct for the actor's state. 0 if it keeps no state.
  nodes @2 :List(Schema.Node);   # The interface, the state, the errors, and all types that these use.
  errors @3 :List(MethodError);
  maps @4 :List(StoredMap);      # A node of 1.0.0-rc.1 lists none.
  stateVersion @5 :UInt32;       # See ActorTypeOptions::state_version.

  struct StoredMap {  # A StateMap or a DiskMap.
    name @0 :Data;
    code @1 :Text;      # Of the types of its keys and values. Empty if the map is only declared.
    values @2 :UInt64;  # Id of the struct of its values, which is among `nodes`. 0 for other values.
  }

  struct MethodError {  # A struct that a method names in $Troupe.throws.
    interface @0 :UInt64;
    method @1 :UInt16;
    id @2 :UInt64;
  }
}
