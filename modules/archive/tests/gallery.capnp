@0xd61f3b7a92c4e085;
# A test actor with a secret, and with blobs wherever a schema can have them.

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::gallery_test");
using Troupe = import "/troupe/actors/troupe.capnp";
using Blob = import "/troupe/compute/blob.capnp".Blob;

interface Gallery $Troupe.actor(state = "GalleryState") {
  fill @0 () -> ();  # Also leaves a call of show() under way.
  show @1 (photo :Blob) -> ();
  sign @2 (partner :Gallery, entries :UInt32) -> ();
}

struct GalleryState {
  cover @0 :Blob;
  rooms @1 :Troupe.Map(Text, Room);
  pin @2 :Text $Troupe.secret;
  partner @3 :Gallery;
}

struct Room {
  photos @0 :List(Blob);
  code @1 :Text $Troupe.secret;
}
