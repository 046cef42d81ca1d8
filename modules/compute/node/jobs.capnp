# Jobs: the list of the teams and bags that have work for the nodes.
#
# The cluster has one Jobs actor. The actor of a team or bag calls touch() whenever the nodes should
# ask it what to do, and close() when it needs the nodes no more. Jobs then tells every node that the
# list has changed, and the nodes read the list. A node also reads the list every few seconds, so a
# notification that is lost only delays the work.

@0xc47d20b9e6a1f358;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::compute");
using Troupe = import "/troupe/actors/troupe.capnp";

struct JobEntry {
  isTeam @0 :Bool;     # False for a bag.
  name @1 :Text;
  version @2 :UInt64;  # Rises with each touch().
}

interface JobWatcher $Troupe.actor() {
  changed @0 () -> ();
}

interface Jobs $Troupe.actor(state = "JobsState") {
  touch @0 (isTeam :Bool, name :Text) -> ();
  close @1 (isTeam :Bool, name :Text) -> ();
  watch @2 (node :Text, watcher :JobWatcher) -> ();
  # Replaces the earlier watcher of this node. Jobs forgets the watcher when the node ends.
  list @3 (node :Text) -> (jobs :List(JobEntry) $Troupe.reader, watcher :JobWatcher)
      $Troupe.readOnly;
  # `watcher` is the watcher of the node, if Jobs has one.
}

struct JobsState {
  jobs @0 :List(JobEntry);
  version @1 :UInt64;
  watchers @2 :List(Watcher);
  struct Watcher {
    node @0 :Text;
    watcher @1 :JobWatcher;
  }
}
