# Groups: named lists of actors. See docs/guide/groups.md. Programs use groups through
# troupe/patterns/group.h.

@0xb60d1a94c7f3e825;

using Cxx = import "/capnp/c++.capnp";
using Troupe = import "/troupe/actors/troupe.capnp";
$Cxx.namespace("troupe::schema");

interface Group {
  # Group is the interface of the actors that store groups. The key of such an actor is the group's
  # name, "@", and 16 hexadecimal digits: the id of the interface of the members.

  join @0 (member :Troupe.ActorRef) -> (joined :Bool, refused :Text);
  # `joined` is false if the actor was a member already. `refused` says why the actor cannot join.

  leave @1 (member :Troupe.ActorRef) -> (left :Bool);
  # `left` is false if the actor was not a member.

  members @2 () -> (members :List(Troupe.ActorRef)) $Troupe.readOnly;
  # `members` returns the members in the order in which they joined.
}

struct GroupState {
  members @0 :List(Troupe.ActorRef);
  owners @1 :List(UInt64);  # Who has added each member (topics/list_rules.h).
}
