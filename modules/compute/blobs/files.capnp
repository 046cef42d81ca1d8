# StoredFiles: the names of the files of a cluster (files.h). The cluster has one such actor.
#
# The content of a file is a list of blobs, which has a random number. A writer stores the blobs,
# adds them to a new content, and then gives the content a name. The actor erases the blobs of a
# content when its file is replaced or removed, or when the writer has neither added a blob nor
# committed for a day.

@0xd3a94be07c51f826;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::compute");
using Troupe = import "/troupe/actors/troupe.capnp";
using Blob = import "/troupe/compute/blob.capnp".Blob;

struct StoredFile {
  name @0 :Text;
  content @1 :UInt64;
  size @2 :UInt64;      # In bytes.
  storedAt @3 :Int64;   # In milliseconds since 1970.
}

interface StoredFiles $Troupe.actor(state = "StoredFilesState") {
  add @0 (content :UInt64, index :UInt32, part :Blob) -> ();
  # The indexes of a content rise from 0. A part has 1 byte to 64 MiB. `content` must not be 0.
  commit @1 (name :Text, content :UInt64, parts :UInt32) -> ();
  # Replaces the file of this name. Fails unless the content has this many parts.
  discard @2 (content :UInt64) -> ();
  # Erases a content that has no name.
  remove @3 (name :Text) -> (existed :Bool);
  find @4 (name :Text) -> (file :Troupe.Optional(StoredFile), parts :List(Blob)) $Troupe.readOnly;
  list @5 (prefix :Text, after :Text) -> (files :List(StoredFile), more :Bool) $Troupe.readOnly;
  # Returns the first files whose names begin with `prefix` and are greater than `after`.
}

struct StoredFilesState {}  # All data is in StateMaps.
