# The messages by which an operator sees all that is stored for one actor.
#
# An InspectRequest is the parameter of method 33 of interface 0 (see "Calls" in call.capnp). The
# actor's primary answers from its store, like a read, without the changes that can still be undone.
# It does not activate the actor. A node of 1.0.0-rc.1 refuses the method.

@0xb83f5c2d91e7a064;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::wire");

struct InspectRequest {
  entries @0 :Entries;  # If set, the answer has only one list: a page of these entries.

  struct Entries {  # See ShowsRows::EntryRequest.
    subject @0 :Text;
    name @1 :Data;
    after @2 :Data;  # Null for the first page.
    from @3 :Data;   # May be null.
    most @4 :UInt32;
  }
}

struct InspectAnswer {
  exists @0 :Bool;    # The actor has a state or rows.
  state @1 :Data;     # A snapshot (see RefTable in call.capnp), or empty.
  version @2 :Text;   # Differs for each other snapshot.
  lists @3 :List(Items);  # One for each module that shows rows.
  next @4 :Data;      # `after` for the next page of entries. Null on the last page.

  struct Items {
    subject @0 :Text;
    items @1 :List(Item);
  }
  struct Item {  # See ShownItem.
    json @0 :Text;
    messages @1 :List(Message);
  }
  struct Message {
    member @0 :Text;
    bytes @1 :Data;
    fields @2 :List(UInt16);  # Null for all.
  }
}
